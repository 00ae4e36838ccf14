/* `hearsay delete`: deletes messages at all brokers, and reports where their bytes are gone. */
#include "base/hash.h"
#include "cli/correction.h"
#include "cli/layers.h"
#include "cli/print/progress.h"
#include "cli/print/view.h"
#include "cli/older_broker.h"

#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#define NAME "delete"

enum { POLL_MS = 100, CONNECT_MS = 3000, ANSWER_MS = 600000, PARAMS_MAX = 5 };

static const struct option_row rows[] = {
    CLI_BROKER_ROWS,
    {"topic", OPTION_LIST, NULL, "FILTER", "delete the messages of these topics"},
    {"before", OPTION_TEXT, NULL, "TIME",
     "only older messages: 30d, yesterday, \"2026-01-31 14:30\""},
    {"id", OPTION_LIST, NULL, "ID", "delete this message instead; repeatable"},
    {"messages-only", OPTION_FLAG, NULL, "", "keep the statistics, so that charts stay"},
    {"readings", OPTION_FLAG, NULL, "", "only remove readings from charts; the messages stay"},
    {"field", OPTION_PATH, NULL, "PATH",
     "with --readings: the value in a JSON body [the whole body]"},
    {"since", OPTION_PATH, NULL, "TIME", "with --readings: the start of the time range"},
    {"until", OPTION_PATH, NULL, "TIME", "with --readings: the end of the time range, exclusive"},
    {"retained", OPTION_FLAG, NULL, "", "only clear the retained messages; the history stays"},
    {"all", OPTION_FLAG, NULL, "", "allow a filter that has only wildcards, such as '#'"},
    {"dry-run", OPTION_FLAG, NULL, "", "only show what would be deleted"},
    {"yes", OPTION_FLAG, NULL, "", "do not ask for confirmation"},
    {"status", OPTION_FLAG, NULL, "", "only show each broker's progress with earlier deletions"},
    {"timeout", OPTION_TIME, "10m", "TIME", "how long to wait for the brokers to erase"},
};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "",
    .about    = "Permanently deletes messages from all brokers. Readers stop getting them at\n"
                "once, and the command waits until each reachable broker has erased them from\n"
                "its files. An offline broker does so when it returns. At a terminal, the\n"
                "command first shows what it would delete, and asks for confirmation.\n\n"
                "The statistics of these topics and times are deleted, too, even if their\n"
                "messages are long gone. To free space and keep the charts, use --messages-only.\n"
                "To take wrong values of one field out of the charts, use --readings.\n\n"
                "Deleting requires the admin role; --retained needs only the right to publish.\n"
                "--topic, --id, --all and --yes are never taken from the environment.",
    .examples =
        "  hearsay delete --topic 'cars/7/#'\n"
        "  hearsay delete --topic 'cars/+/position' --before 7d --dry-run\n"
        "  hearsay delete --topic 'home/#' --before 7d --messages-only\n"
        "  hearsay delete --readings --topic attic --field temp --since 14:30 --until 14:35\n"
        "  hearsay delete --id 00c0ffee00c0ffee-42\n"
        "  hearsay delete --topic 'lamps/#' --retained\n",
    CLI_ROWS(rows),
};
static const char *const reading_options[] = {"readings", "field", "since", "until", NULL};

struct request {
    struct buf          path, ids; /* zero-terminated */
    struct buf          heirs;     /* the remarks on them that have yet to be printed */
    char                since[WALL_TEXT_BYTES], before[WALL_TEXT_BYTES];
    struct hearsay_pair param[PARAMS_MAX];
    size_t              param_count;
    bool                is_retained, is_messages_only, is_readings;
};

/* ---- options ---- */

/* Returns NULL, or what is wrong with the options, like the next function. */
static const char *
read_readings_request(const struct options *o, struct request *r)
{
    const char *since = options_text(o, "since"), *until = options_text(o, "until");
    if (options_is_typed(o, "id") || options_is_typed(o, "before") ||
        options_is_typed(o, "status") || r->is_retained || r->is_messages_only)
        return "--readings excludes --id, --before, --status, --retained and --messages-only";
    if (options_value(o, "topic")->flags != 1 || options_value(o, "field")->flags > 1 || !since ||
        !until)
        return "--readings needs one --topic, --since and --until, and one --field for a JSON body";
    if (!correction_read_time(since, r->since) || !correction_read_time(until, r->before))
        return "--since and --until take " CORRECTION_TIMES;
    if (strcmp(r->since, r->before) >= 0)
        return "the span ends before it begins, or is empty: --until must be later than --since "
               "(an age counts back from now)";
    buf_sayf(&r->path, "/series/%s%c", options_text(o, "topic"), '\0');
    r->param[r->param_count++] = (struct hearsay_pair){"since", r->since};
    r->param[r->param_count++] = (struct hearsay_pair){"until", r->before};
    if (options_text(o, "field"))
        r->param[r->param_count++] = (struct hearsay_pair){"field", options_text(o, "field")};
    return NULL;
}

static const char *
read_request(const struct options *o, struct request *r)
{
    const struct option_value *ids    = options_value(o, "id");
    const char                *before = options_text(o, "before");
    r->is_retained                    = options_flag(o, "retained");
    r->is_messages_only               = options_flag(o, "messages-only");
    r->is_readings = options_is_typed(o, "readings") && options_flag(o, "readings");
    if (r->is_readings)
        return read_readings_request(o, r);
    if (options_is_typed(o, "field") || options_is_typed(o, "since") ||
        options_is_typed(o, "until"))
        return "--field, --since and --until need --readings; for older messages, use --before";
    if (options_value(o, "topic")->flags + options_is_typed(o, "id") + options_flag(o, "status") !=
        1)
        return "give either one --topic FILTER, or --id ID, or --status";
    if ((before != NULL) + r->is_retained > options_is_typed(o, "topic"))
        return "--before and --retained need --topic, and exclude each other";
    if ((before || options_is_typed(o, "before")) &&
        !(before && correction_read_time(before, r->before)))
        return "--before takes an age such as 30d, or a moment such as yesterday or 2026-01-31";
    if (r->is_messages_only && r->is_retained)
        return "--retained deletes no history, so leave out either it or --messages-only";
    if (r->is_messages_only)
        r->param[r->param_count++] = (struct hearsay_pair){"messages-only", "1"};
    if (before)
        r->param[r->param_count++] = (struct hearsay_pair){"before", r->before};
    if (options_is_typed(o, "all") && options_flag(o, "all"))
        r->param[r->param_count++] = (struct hearsay_pair){"all", "1"};
    if (options_is_typed(o, "topic")) {
        buf_sayf(&r->path, "/%s/%s%c", r->is_retained ? "retained" : "topics",
                 options_text(o, "topic"), '\0');
        return NULL;
    }
    buf_sayf(&r->path, "/topics%c", '\0');
    for (unsigned i = 0; i < ids->count; i++)
        buf_sayf(&r->ids, "%s%c", ids->text[i], i + 1 < ids->count ? ',' : '\0');
    r->param[r->param_count++] = (struct hearsay_pair){"id", (const char *)r->ids.p};
    return NULL;
}

/* ---- the state of the brokers ---- */

static const struct broker_state {
    const char *name, *meaning;
    int         code; /* EXIT_TIMEOUT: the command waits for another state */
} states[] = {
    {"erased", "has erased any matching messages", EXIT_OK},
    {"removed", "the NATS servers have removed the messages, but their files may still hold copies",
     EXIT_OK},
    {"erasing", "hides the messages, and is still erasing them", EXIT_TIMEOUT},
    {"wiping", "hides the messages; the bytes stay while a program reads its broker.db",
     EXIT_TIMEOUT},
    {"pending", "has not confirmed the deletion yet", EXIT_TIMEOUT},
    {"unreachable",
     "cannot be reached, and deletes when it returns; repeat the command then if it has accepted "
     "such messages meanwhile",
     EXIT_OK},
    {"unsupported", "runs a release that cannot delete, or lacks --messages-only; upgrade it",
     EXIT_ERROR},
    {"hanging", "has a disk that hangs, and deletes when it answers again", EXIT_ERROR},
    {"damaged", "cannot erase the messages; see its log", EXIT_ERROR},
};

/* An unknown state counts as the last one. */
static const struct broker_state *
state_of(const struct view *broker)
{
    const struct json_value *name = view_get(broker, "state");
    size_t                   i    = 0;
    while (i + 1 < sizeof states / sizeof *states &&
           !(name && json_text_is(name, str_of(states[i].name))))
        i++;
    return &states[i];
}

/* Writes a line for each broker, and the progress of the slowest.  Returns the highest exit code.
 */
static int
describe_brokers(const struct view *answer, bool is_readings, struct buf *lines, uint64_t *percent)
{
    struct str        rest = view_items(view_get(answer, "brokers"));
    struct json_value item;
    struct view       broker;
    int               code = rest.n > 0 ? EXIT_OK : EXIT_ERROR;
    *percent               = 100;
    buf_reset(lines);
    while (view_next(&rest, &item) && view_open(&broker, item.raw)) {
        const struct broker_state *state = state_of(&broker);
        view_show(view_get(&broker, "address"), lines);
        buf_sayf(lines, ": %s\n",
                 is_readings && state == states ? "has removed any matching readings"
                                                : state->meaning);
        code = state->code > code ? state->code : code;
        if (state->code == EXIT_TIMEOUT && view_count(&broker, "percent") < *percent)
            *percent = view_count(&broker, "percent");
    }
    return code;
}

/* A broker reports on its own deletions.  So if the handle has moved on to another broker, which
 * may not have the new deletion, the answer proves nothing. */
static int
await_brokers(struct hearsay *h, bool is_readings, uint64_t timeout_ms)
{
    struct progress progress;
    struct buf      lines;
    struct view     answer;
    uint64_t        percent, end_ms = cli_now_ms() + timeout_ms;
    uint64_t        first_broker = hash64(str_of(hearsay_broker(h)));
    int             code;
    progress_init(&progress, true);
    buf_init(&lines, 0);
    while ((code = view_ask(&answer, h, NAME, "/deletions", false)) < 0) {
        if (timeout_ms > 0 && hash64(str_of(hearsay_broker(h))) != first_broker) {
            buf_sayf(&lines, "the broker that took the deletion has failed; repeat the command\n");
            code = EXIT_UNREACHABLE;
            break;
        }
        code = describe_brokers(&answer, is_readings, &lines, &percent);
        if (code != EXIT_TIMEOUT || cli_now_ms() >= end_ms)
            break;
        progress_share(&progress, "erasing", percent, 100);
        poll(NULL, 0, POLL_MS);
    }
    progress_clear(&progress);
    bool is_written = cli_write(NAME, buf_str(&lines));
    buf_fini(&lines);
    return is_written ? code : EXIT_ERROR;
}

/* ---- deleting ---- */

/* Returns -1 and the answer, or else the exit code. */
static int
send_request(struct hearsay *h, struct request *r, bool is_dry_run, struct view *answer)
{
    const char *body;
    size_t      bytes;
    r->param[r->param_count]   = (struct hearsay_pair){"dry-run", "1"};
    enum hearsay_status status = hearsay_delete(h, (const char *)r->path.p, r->param,
                                                r->param_count + is_dry_run, &body, &bytes);
    if (status == HEARSAY_REFUSED && r->is_messages_only &&
        older_broker_lacks_parameter(h, "messages-only"))
        fprintf(stderr, "hearsay " NAME ": this broker lacks --messages-only, and would delete the "
                        "statistics without that option: upgrade it first\n");
    if (status != HEARSAY_OK)
        return r->is_readings ? correction_fail(NAME, h, status) : cli_fail(NAME, h, status);
    if (view_open(answer, str_of(body)))
        return -1;
    fprintf(stderr, "hearsay " NAME ": %s does not answer like a Hearsay broker\n",
            hearsay_broker(h));
    return EXIT_ERROR;
}

/* Returns true if statistics would be deleted.  The brokers may have a layer that we lack. */
static bool
preview_series(FILE *to, const struct view *answer)
{
    struct json_value item;
    struct view       loss;
    if (program_commands.readings)
        return program_commands.readings->preview_series(to, answer);
    for (struct str rest = view_items(view_get(answer, "statistics"));
         view_next(&rest, &item) && view_open(&loss, item.raw);)
        if (view_count(&loss, "count") > 0 || view_get(&loss, "problem")) {
            fprintf(to, "Any statistics of these topics would be deleted, too.\n");
            return true;
        }
    return false;
}

static void
print_count(FILE *to, FILE *details, const struct request *r, const struct view *answer,
            const char *ending)
{
    unsigned long long count   = view_count(answer, r->is_retained ? "retained" : "messages");
    unsigned long long delayed = view_count(answer, "delayed");
    fprintf(to, "%llu %smessage%s", count, r->is_retained ? "retained " : "",
            count == 1 ? "" : "s");
    if (delayed > 0)
        fprintf(to, " and %llu delayed message%s", delayed, delayed == 1 ? "" : "s");
    fprintf(to, " %s\n", ending);
    fflush(to);
    if (r->is_messages_only)
        fprintf(details, "The statistics would stay.\n");
    bool has_series = !r->is_retained && preview_series(details, answer);
    if (count + delayed == 0 && !has_series && r->ids.n == 0 && r->before[0] == '\0')
        fprintf(stderr, "hearsay " NAME ": nothing matches at this broker; 'hearsay topics' lists "
                        "the topics, and a filter such as 'home/#' includes subtopics\n");
}

/* A subscriber that shows the retained message of a topic goes on showing it. */
static void
warn_of_retained(const struct request *r, const struct view *answer, bool is_done)
{
    unsigned long long count = view_count(answer, "retained");
    if (r->is_retained || count == 0)
        return;
    fflush(stdout);
    fprintf(stderr,
            "hearsay " NAME ": this %s %llu retained message%s without telling subscribers. %s\n",
            is_done ? "removes" : "would remove", count, count == 1 ? "" : "s",
            is_done ? "To tell them, publish an empty retained message to each topic: hearsay "
                      "publish --topic TOPIC --retain ''"
                    : "To tell them, first run 'hearsay delete --retained --topic FILTER'");
}

/* Notes the series that have inherited the readings by a rename.  `preview` is the answer to a dry
 * run, and is invalid afterwards.  If it is NULL, a dry run is made only if it may find an heir. */
static void
find_heirs(struct hearsay *h, const struct options *o, struct request *r,
           const struct view *preview)
{
    const struct layer_readings *layer = program_commands.readings;
    const char                  *field = options_text(o, "field") ? options_text(o, "field") : "";
    struct view                  answer;
    const char                  *body;
    size_t                       bytes;

    const struct layer_deletion d = {.filter  = r->ids.n > 0 ? NULL : options_text(o, "topic"),
                                     .field   = r->is_readings ? field : NULL,
                                     .preview = preview ? preview : &answer,
                                     .is_messages_only = r->is_messages_only,
                                     .is_dry_run       = options_flag(o, "dry-run")};
    if (!layer || r->is_retained)
        return;
    r->param[r->param_count] = (struct hearsay_pair){"dry-run", "1"};
    if (preview || (layer->may_have_heirs(h, d.filter) &&
                    hearsay_delete(h, (const char *)r->path.p, r->param, r->param_count + 1, &body,
                                   &bytes) == HEARSAY_OK &&
                    view_open(&answer, str_of(body))))
        layer->describe_heirs(h, &d, &r->heirs);
}

static void
print_heirs(struct request *r)
{
    fflush(stdout);
    if (r->heirs.n > 0)
        fprintf(stderr, "%.*s", STR_ARG(buf_str(&r->heirs)));
    buf_reset(&r->heirs);
}

static bool
is_confirmed(void)
{
    char line[16];
    fprintf(stderr, "Go ahead? This cannot be undone. [y/N] ");
    if (fgets(line, sizeof line, stdin) &&
        (str_eq_nocase(str_of(line), STR("y\n")) || str_eq_nocase(str_of(line), STR("yes\n"))))
        return true;
    fprintf(stderr, "nothing was deleted\n");
    return false;
}

static int
run_request(struct hearsay *h, const struct options *o, struct request *r)
{
    struct view answer;
    bool        is_dry_run = options_flag(o, "dry-run");
    int         code;
    hearsay_set_timeouts(h, CONNECT_MS, ANSWER_MS); /* counting reads the whole log */
    bool asks = isatty(STDIN_FILENO) && !(options_is_typed(o, "yes") && options_flag(o, "yes"));
    if (is_dry_run || asks || r->is_readings) {
        code = send_request(h, r, true, &answer);
        if (code >= 0)
            return code;
        /* A script takes the number from the only line of a dry run. */
        FILE *to      = is_dry_run || !asks ? stdout : stderr;
        FILE *details = is_dry_run && !isatty(STDOUT_FILENO) ? stderr : to;
        if (r->is_readings)
            program_commands.readings->preview_readings(to, details, &answer,
                                                        is_dry_run ? "would" : "will");
        else
            print_count(to, details, r, &answer,
                        r->is_retained ? "would be cleared" : "would be deleted");
        warn_of_retained(r, &answer, false);
        find_heirs(h, o, r, &answer);
        print_heirs(r);
        if (is_dry_run)
            return cli_finish(NAME);
        if (asks && !is_confirmed())
            return EXIT_ERROR;
    } else {
        find_heirs(h, o, r, NULL);
    }
    code = send_request(h, r, false, &answer);
    if (code >= 0)
        return code;
    print_heirs(r);
    warn_of_retained(r, &answer, true);
    if (view_get(&answer, "behind"))
        fprintf(stderr,
                "hearsay " NAME
                ": this broker has met no other one since its start, so the deletion misses the "
                "messages that only they have. Repeat the command when they are linked\n");
    if (!r->is_retained)
        return await_brokers(h, r->is_readings, (uint64_t)options_ms(o, "timeout"));
    print_count(stdout, stdout, r, &answer, "cleared");
    return cli_finish(NAME);
}

int
cli_delete(int argc, char **argv)
{
    struct options o;
    struct request r    = {0};
    int            code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    if (!cli_check_reading_options(&o, reading_options))
        return EXIT_USAGE;
    buf_init(&r.path, 0);
    buf_init(&r.ids, 0);
    const char     *wrong = read_request(&o, &r);
    struct hearsay *h     = wrong ? NULL : cli_open(&o, NAME);
    code                  = EXIT_USAGE;
    if (wrong)
        cli_sayf(&o, "%s\n", wrong);
    if (h)
        code = options_flag(&o, "status") ? await_brokers(h, false, 0) : run_request(h, &o, &r);
    hearsay_close(h);
    buf_fini(&r.path);
    buf_fini(&r.ids);
    buf_fini(&r.heirs);
    return code;
}
