/* `hearsay try`: runs a section of a configuration file over a broker's history. */
#include "base/utf8.h"
#include "base/when.h"
#include "cli/args/range_options.h"
#include "cli/data/source.h"
#include "cli/print/plain.h"
#include "codec/base64.h"
#include "codec/json_write.h"
#include "core/topics/filter.h"
#include "io/clock.h"
#include "automation/alarms/trial.h"

#include <stdio.h>

#define NAME "try"

static const struct option_row rows[] = {
    CLI_NETWORK_ROWS,
    CLI_DATA_ROW(OPTION_PATH),
    {"config", OPTION_TEXT, NULL, "FILE",
     "file that contains the section; the broker need not have loaded it"},
    {"since", OPTION_TEXT, "24h", "TIME", "where to start: 7d ago, yesterday, 14:30"},
    {"until", OPTION_TEXT, NULL, "TIME", "where to end [now]"},
    {"json", OPTION_FLAG, NULL, "", "print one JSON object per line"},
};
static const struct command_line usage = {
    .name         = NAME,
    .operands     = "[alarm|republish|hook] NAME",
    .operands_max = 2,
    .about    = "Runs a section over the stored messages of a broker, and prints the time, topic\n"
                "and body of each message that the section would have published or posted. The\n"
                "command itself publishes and posts nothing. By default it reads from the broker\n"
                "that uses the --config file, if that broker runs on this machine.",
    .examples = "  hearsay try --config hearsay.conf warm\n"
                "  hearsay try --config new.conf --since 30d alarm quiet\n",
    CLI_ROWS(rows),
};

struct printer {
    bool       is_json;
    uint64_t   count;
    struct buf line;
};

static void
print_output(void *ctx, const struct entry *e)
{
    struct printer *p = ctx;
    char            time[WALL_TEXT_BYTES];
    wall_text(e->wall, time);
    buf_reset(&p->line);
    p->count++;
    if (p->is_json) {
        struct json_writer w;
        json_write_begin(&w, &p->line);
        json_write_open(&w, '{');
        json_write_key(&w, STR("time"));
        json_write_text(&w, str_of(time));
        json_write_key(&w, STR("topic"));
        json_write_text(&w, e->topic);
        json_write_key(&w, utf8_is_valid(e->body) ? STR("body") : STR("body_base64"));
        (utf8_is_valid(e->body) ? json_write_text : json_write_base64)(&w, e->body);
        json_write_close(&w, '}');
        CHECK(json_write_end(&w) == ERR_OK);
    } else {
        buf_sayf(&p->line, "%s  ", time);
        plain_add(&p->line, e->topic, PLAIN_LINE);
        buf_sayf(&p->line, "  ");
        plain_add(&p->line, e->body, PLAIN_LINE);
    }
    printf("%.*s\n", STR_ARG(buf_str(&p->line)));
}

/* Returns the text of a member, and advances *room past it. */
static struct str
read_text(const struct view *message, const char *key, uint8_t **room)
{
    struct str text = STR("");
    if (view_get(message, key) && json_text(view_get(message, key), *room, &text))
        *room += text.n;
    return text;
}

/* Returns the header lines that matter to a section.  They are shorter than their JSON. */
static struct str
read_headers(const struct view *message, uint8_t **room)
{
    static const char *const own_times[] = {"measured", "time-ns"};

    const uint8_t *first = *room;
    struct view    meta;
    if (view_get(message, "retain"))
        str_copy(room, STR(RETAIN_HEADER));
    bool has_meta = view_get(message, "meta") && view_open(&meta, view_get(message, "meta")->raw);
    for (size_t i = 0; has_meta && i < sizeof own_times / sizeof *own_times; i++) {
        if (!view_get(&meta, own_times[i]))
            continue;
        str_copy(room, STR("meta-"));
        str_copy(room, str_of(own_times[i]));
        str_copy(room, STR(": "));
        str_copy(room, view_get(&meta, own_times[i])->raw);
        str_copy(room, STR("\n"));
    }
    return (struct str){first, (size_t)(*room - first)};
}

/* Returns false if the broker's message is malformed.  The texts of *e lie in `room`. */
static bool
read_message(const struct source_message *m, struct buf *room, struct entry *e)
{
    const struct json_value *coded   = view_get(&m->view, "body_base64"),
                            *lamport = view_get(&m->view, "lamport");
    buf_reserve(room, m->json.n);
    uint8_t *at = room->p;
    *e          = (struct entry){.mark = {m->stream, m->seq}};
    e->headers  = read_headers(&m->view, &at);
    e->topic    = read_text(&m->view, "topic", &at);
    e->body     = read_text(&m->view, "body", &at);
    return !topic_problem(e->topic) && lamport && str_to_u64(lamport->raw, &e->lamport) &&
           when_parse(read_text(&m->view, "time", &at), e->wall, &e->wall) &&
           (!coded || base64_decode(coded->raw, at, &e->body) == ERR_OK);
}

static void
report_counts(const struct options *o, const struct trial *t, uint64_t read_count,
              uint64_t output_count)
{
    const char *last;
    uint64_t    failure_count = trial_failures(t, &last);
    if (read_count == 0)
        cli_sayf(o, "no stored message matches the section: check its topic, or widen --since\n");
    else
        cli_sayf(o, "read %llu message%s, for which the section would have sent %llu\n",
                 (unsigned long long)read_count, read_count == 1 ? "" : "s",
                 (unsigned long long)output_count);
    if (failure_count > 0)
        cli_sayf(o, "the section has failed %llu times; the last failure: %s\n",
                 (unsigned long long)failure_count, last);
}

static int
run_trial(const struct options *o, struct hearsay *h, struct trial *t,
          const struct hearsay_range *range)
{
    struct option_value   filters = {0};
    struct printer        printer = {.is_json = options_flag(o, "json")};
    struct buf            room    = {0};
    struct source         from;
    struct source_message m;
    struct entry          e, end = {.wall = wall_now()};
    uint64_t              read_count = 0;
    while ((filters.text[filters.count] = trial_filter(t, filters.count)))
        filters.count++;
    if (range->until)
        when_parse_past(str_of(range->until), wall_now(), &end.wall);
    end.wall.ms = end.wall.ms < wall_now().ms ? end.wall.ms : wall_now().ms;
    int code    = source_open_range(&from, NAME, h, &filters, range);
    for (; code == EXIT_OK && source_next(&from, &m, &code); read_count++)
        if (read_message(&m, &room, &e))
            trial_take(t, &e, print_output, &printer);
    if (code == EXIT_OK) {
        trial_take(t, &end, print_output, &printer);
        code = cli_finish(NAME);
        report_counts(o, t, read_count, printer.count);
    }
    source_close(&from);
    buf_fini(&room);
    buf_fini(&printer.line);
    return code;
}

int
cli_try(int argc, char **argv)
{
    struct options       o;
    struct range_options part    = {0};
    struct buf           problem = {0};
    int                  code    = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    if (o.operand_count == 0 || !options_text(&o, "config")) {
        cli_sayf(
            &o,
            "name a file and one of its sections, as in: hearsay try --config hearsay.conf warm\n");
        return EXIT_USAGE;
    }
    if (!range_options_read_bound(&o, "since", part.since, &part.range.since) ||
        !range_options_read_bound(&o, "until", part.until, &part.range.until))
        return EXIT_USAGE;
    struct trial *t =
        trial_open(options_text(&o, "config"), o.operand_count > 1 ? o.operand[0] : NULL,
                   o.operand[o.operand_count - 1], &problem);
    struct hearsay *h = t ? cli_open(&o, NAME) : NULL;
    if (!t)
        cli_sayf(&o, "%.*s\n", STR_ARG(buf_str(&problem)));
    code = !t ? EXIT_ERROR : !h ? EXIT_USAGE : run_trial(&o, h, t, &part.range);
    if (h)
        hearsay_close(h);
    if (t)
        trial_close(t);
    buf_fini(&problem);
    return code;
}
