#include "cli/pubsub/subscribe.h"

#include "base/check.h"
#include "cli/pubsub/cursor_file.h"
#include "cli/pubsub/execute.h"
#include "cli/print/format.h"
#include "cli/args/from.h"
#include "cli/print/plain.h"
#include "cli/print/progress.h"
#include "cli/pubsub/retained.h"

#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define NAME "subscribe"

static const struct option_row rows[] = {
    CLI_BROKER_ROWS,
    SUBSCRIBE_ROWS,
    {"timeout", OPTION_TIME, NULL, "TIME",
     "exit with code 124 after TIME without a message [0: never]"},
    {"quiet", OPTION_FLAG, NULL, "", "report only warnings and errors"},
};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "",
    .about    = "Prints messages as they arrive: the body on a line, after the topic if the\n"
                "filter can match several. If the broker fails, the command continues at another\n"
                "one, without losing or repeating a message. Messages that retention removed\n"
                "before they were read are reported on standard error, and with --json as\n"
                "{\"gap\":...}.\n\n"
                "A cursor file belongs to the topics that it was created with, and to one run at\n"
                "a time. It is written after each page of at most 1000 messages: after kill -9,\n"
                "up to 1000 messages may be printed again; after Ctrl-C, none. None are "
                "lost.\n\n" SUBSCRIBE_ABOUT,
    .examples = "  hearsay subscribe\n"
                "  hearsay subscribe --topic stocks\n"
                "  hearsay subscribe --topic stocks --last 10\n"
                "  hearsay subscribe --topic door --from yesterday --until today --order newest\n"
                "  hearsay subscribe --topic 'news/#' --from 1h --cursor-file news.cursor\n"
                "  hearsay subscribe --topic door --exec 'echo \"$MESSAGE_TIME: $(cat)\"'\n",
    CLI_ROWS(rows),
};

struct listen {
    struct hearsay       *h;
    const struct options *o;
    const char *const    *topic;
    unsigned              topic_count;
    bool                  has_file, from_file; /* the place to begin at is the file's */
    struct cursor_file    file;
    struct buf            from;
    struct buf            written;  /* the cursor that is in the file */
    struct buf            out;      /* printed, not yet written: whole messages */
    struct buf            to_clear; /* zero-terminated topics, for --remove-retained */
    struct subscribe_how  how;
    const char           *format, *exec;  /* exec NULL: messages are printed */
    bool                  has_end;        /* the format says how a message ends */
    bool                  is_terminal;    /* where they are printed */
    bool                  exec_failed;    /* once at least */
    bool                  is_past;        /* the retained messages are being read */
    bool                  retained_ended; /* by an error that was said */
    bool                  json, quiet;
    bool                  in_trouble; /* and said so */
    char                  at[300];    /* the broker that was named last */
    long                  left;       /* messages; LONG_MAX: no end */
    uint64_t              printed;
    uint64_t              last_ms;    /* when the last message came */
    int                   timeout_ms; /* 0: none */
    struct progress       progress;
    struct range_options  stored;     /* the range to read, if any */
    uint64_t              unreadable; /* its messages that were reported as such */
};

/* ---- printing ---- */

/* Ctrl-C and SIGTERM wait until what was printed is in the file too. */
static void
hold_signals(const struct listen *l, int how)
{
    sigset_t ends;
    sigemptyset(&ends);
    sigaddset(&ends, SIGINT);
    sigaddset(&ends, SIGTERM);
    sigaddset(&ends, SIGHUP);
    if (l->has_file)
        sigprocmask(how, &ends, NULL);
}

/* A write holds whole messages, so that a killed run ends within one as seldom as can be. */
enum { OUT_BYTES = 64 << 10 };

static bool
flush(struct listen *l)
{
    bool ok = cli_write(l->o->command, buf_str(&l->out));
    buf_reset(&l->out);
    return ok;
}

static bool
print_message(struct listen *l, const struct hearsay_message *m)
{
    if (l->out.n + m->json_bytes > OUT_BYTES && !flush(l))
        return false;
    size_t before = l->out.n;
    format_add(&l->out, l->format, m,
               (struct format_context){.plain = l->is_terminal, .retained = l->is_past});
    struct str is = str_cut(buf_str(&l->out), before, l->out.n);
    if (!l->has_end && !l->how.no_newline && (is.n == 0 || is.p[is.n - 1] != '\n'))
        CHECK(buf_add(&l->out, STR("\n")) == ERR_OK);
    return true;
}

/* A command that fails ends nothing: the next message may be another matter. */
static bool
run_command(struct listen *l, const struct hearsay_message *m)
{
    char why[EXECUTE_WHY_BYTES];
    progress_clear(&l->progress);
    if (execute_shell(l->exec, m, why))
        return true;
    /* Ctrl-C that ended the command ends this one, too, before the message counts as read. */
    hold_signals(l, SIG_UNBLOCK);
    hold_signals(l, SIG_BLOCK);
    cli_sayf(l->o, "the command failed for message %s: %s\n", *m->id ? m->id : "without an id",
             why);
    l->exec_failed = true;
    return true;
}

/* Of topics that are not stored. */
static bool
print_lost(struct listen *l, const struct hearsay_message *m)
{
    if (m->lost == 0)
        return true;
    if (!flush(l)) /* the two outputs in their order */
        return false;
    progress_clear(&l->progress);
    cli_sayf(l->o, "%llu live message%s dropped, because this command did not read in time\n",
             (unsigned long long)m->lost, m->lost == 1 ? " was" : "s were");
    return true;
}

static bool
print_gap(struct listen *l, const struct hearsay_message *m)
{
    uint64_t   count = m->gap_to - m->gap_from + 1;
    struct buf origin;
    if (l->json)
        CHECK(buf_addf(&l->out, "{\"gap\":%.*s}\n", (int)m->json_bytes, m->json) == ERR_OK);
    if (!flush(l)) /* the two outputs in their order */
        return false;
    progress_clear(&l->progress);
    buf_init(&origin, 0);
    plain_add(&origin, str_of(*m->origin ? m->origin : "an unknown broker"), PLAIN_LINE);
    cli_sayf(l->o,
             "gap: %llu message%s of %.*s %s removed by retention or lost before %s could be "
             "read\n",
             (unsigned long long)count, count == 1 ? "" : "s", STR_ARG(buf_str(&origin)),
             count == 1 ? "was" : "were", count == 1 ? "it" : "they");
    buf_fini(&origin);
    return true;
}

/* ---- the place ---- */

/* Only what has left for standard output may count as read. */
static int
keep_cursor(struct listen *l)
{
    const char *cursor = hearsay_cursor(l->h);
    if (!flush(l))
        return EXIT_ERROR;
    if (!l->has_file || cursor[0] == '\0')
        return EXIT_OK;
    struct str is = {(const uint8_t *)cursor, strlen(cursor)};
    if (str_eq(is, buf_str(&l->written)))
        return EXIT_OK;
    if (cursor_file_write(&l->file, cursor) != ERR_OK) {
        progress_clear(&l->progress);
        cli_sayf(l->o, "%s\n", l->file.why);
        return EXIT_ERROR;
    }
    buf_reset(&l->written);
    CHECK(buf_add(&l->written, is) == ERR_OK);
    return EXIT_OK;
}

/* ---- the broker ---- */

/* A broker that is down, or not ready: wait for it, and say so once. */
static bool
is_passing(const struct listen *l, enum hearsay_status status)
{
    return status == HEARSAY_UNREACHABLE || status == HEARSAY_TIMEOUT ||
           (status == HEARSAY_REFUSED && hearsay_http_status(l->h) == 503);
}

static void
say_trouble(struct listen *l)
{
    if (!l->in_trouble) {
        progress_clear(&l->progress);
        cli_sayf(l->o, "%s; retrying\n", hearsay_text(l->h));
    }
    l->in_trouble = true;
}

static void
say_recovered(struct listen *l)
{
    if (!l->quiet && (l->in_trouble || strcmp(l->at, hearsay_broker(l->h)) != 0)) {
        progress_clear(&l->progress);
        cli_sayf(l->o, "continuing at %s\n", hearsay_broker(l->h));
    }
    snprintf(l->at, sizeof l->at, "%s", hearsay_broker(l->h));
    l->in_trouble = false;
}

static bool
ran_out(const struct listen *l)
{
    return l->timeout_ms > 0 && cli_now_ms() - l->last_ms >= (uint64_t)l->timeout_ms;
}

/* How long to wait before looking around: whether time ran out, or nobody reads us. */
static int
patience(const struct listen *l)
{
    enum { LOOK_MS = 1000 };
    uint64_t gone = cli_now_ms() - l->last_ms;
    uint64_t left = (uint64_t)l->timeout_ms > gone ? (uint64_t)l->timeout_ms - gone : 0;
    return l->timeout_ms == 0 || left > LOOK_MS ? LOOK_MS : (int)left;
}

/* `| head` is satisfied: end as if the next write had found out. */
static void
end_with_the_reader(void)
{
    struct pollfd p = {.fd = STDOUT_FILENO};
    if (poll(&p, 1, 0) > 0 && (p.revents & (POLLERR | POLLHUP)))
        raise(SIGPIPE);
}

/* One at a time where each is to be done with before the next: it brings its own cursor. */
static int
page_size(const struct listen *l)
{
    int most = l->exec ? 1 : 1000;
    return l->left < most ? (int)l->left : most;
}

/* Who used the file of another cluster knows no cursors. */
static int
refused(const struct listen *l, enum hearsay_status status)
{
    int code = cli_fail(l->o->command, l->h, status);
    if (!cli_has_code(l->h, "bad_cursor"))
        return code;
    if (l->from_file)
        cli_sayf(l->o,
                 "the cursor is from %s; use a broker of the cluster that it came "
                 "from, or remove the file to start again with --from\n",
                 l->file.path);
    else
        cli_sayf(l->o, "--from takes " FROM_EXPECTED "\n");
    return code;
}

static int
begin(struct listen *l)
{
    struct hearsay_subscribe s = {.filter       = l->topic,
                                  .filter_count = l->topic_count,
                                  .from         = (const char *)buf_str(&l->from).p,
                                  .page         = page_size(l)};
    for (;;) {
        enum hearsay_status status = l->stored.is_given
                                         ? hearsay_subscribe_range(l->h, &s, &l->stored.range)
                                         : hearsay_subscribe(l->h, &s);
        if (status == HEARSAY_OK)
            break;
        if (!is_passing(l, status))
            return refused(l, status);
        say_trouble(l);
        if (ran_out(l))
            return EXIT_UNREACHABLE;
    }
    l->in_trouble = false;
    snprintf(l->at, sizeof l->at, "%s", hearsay_broker(l->h));
    if (!l->quiet)
        fprintf(stderr, "subscribed to");
    for (unsigned i = 0; !l->quiet && i < l->topic_count; i++)
        fprintf(stderr, " %s", l->topic[i]);
    if (!l->quiet)
        fprintf(stderr, " at %s%s%s\n", hearsay_broker(l->h), l->from_file ? ", on from " : "",
                l->from_file ? l->file.path : "");
    return keep_cursor(l);
}

/* -1: go on. */
static int
on_timeout(struct listen *l)
{
    int code = keep_cursor(l);
    if (code != EXIT_OK)
        return code;
    end_with_the_reader();
    if (!ran_out(l))
        return -1;
    progress_clear(&l->progress);
    cli_sayf(l->o, "no message came in time\n");
    return l->in_trouble ? EXIT_UNREACHABLE : EXIT_TIMEOUT;
}

static bool
take_message(struct listen *l, const struct hearsay_message *m)
{
    if (!(l->exec ? run_command(l, m) : print_message(l, m)))
        return false;
    if (!l->how.is_total)
        l->last_ms = cli_now_ms();
    l->printed++;
    if (l->left != LONG_MAX)
        l->left--;
    return true;
}

static int
on_message(struct listen *l, const struct hearsay_message *m)
{
    bool is_gap = m->gap_to > 0;
    hold_signals(l, SIG_BLOCK);
    say_recovered(l);
    if (!(is_gap ? print_gap(l, m) : print_lost(l, m) && take_message(l, m)))
        return EXIT_ERROR;
    if (l->left != LONG_MAX && !is_gap)
        hearsay_set_page(l->h, page_size(l));
    progress_show(&l->progress, l->printed, "messages/s", "%llu messages, %ld to go",
                  (unsigned long long)l->printed, l->left);
    if (!m->cursor)
        return EXIT_OK; /* the rest of the page is here already: it is written as one */
    int code = keep_cursor(l);
    hold_signals(l, SIG_UNBLOCK);
    return code;
}

/* ---- what was retained ---- */

static bool
take_retained(void *data, const struct hearsay_message *m)
{
    struct listen *l = data;
    if (l->how.removes_retained)
        buf_sayf(&l->to_clear, "%s%c", m->topic, '\0');
    if (l->how.removes_retained && !l->how.retained)
        return true;
    l->retained_ended = !take_message(l, m);
    return !l->retained_ended && l->left > 0;
}

/* Before the first new message, as MQTT has it; the new ones go on from there. */
static int
show_retained(struct listen *l)
{
    struct buf cursor;
    int        code = EXIT_OK;
    l->is_past      = true;
    buf_init(&cursor, 0);
    for (unsigned i = 0; code == EXIT_OK && i < l->topic_count && l->left > 0;) {
        enum hearsay_status status = retained_read(l->h, l->topic[i], options_flag(l->o, "early"),
                                                   take_retained, l, i == 0 ? &l->from : &cursor);
        if (l->retained_ended)
            code = EXIT_ERROR;
        else if (status == HEARSAY_OK)
            i++;
        else if (!is_passing(l, status))
            code = cli_fail(l->o->command, l->h, status);
        else {
            say_trouble(l);
            poll(NULL, 0, patience(l));
            code = ran_out(l) ? EXIT_UNREACHABLE : EXIT_OK;
        }
    }
    if (l->from.n <= 1)
        CHECK(from_parse(&l->from, "latest"));
    buf_fini(&cursor);
    l->is_past = false;
    return code == EXIT_OK && !flush(l) ? EXIT_ERROR : code;
}

static int
follow(struct listen *l)
{
    struct hearsay_message m;
    int                    code = begin(l);
    l->last_ms                  = cli_now_ms();
    while (code <= EXIT_OK && l->left > 0) {
        enum hearsay_status status = hearsay_next(l->h, patience(l), &m);
        range_report_unreadable(l->o->command, hearsay_unreadable(l->h) - l->unreadable);
        l->unreadable = hearsay_unreadable(l->h);
        if (status == HEARSAY_END)
            break;
        if (status == HEARSAY_OK || status == HEARSAY_GAP)
            code = on_message(l, &m);
        else if (status == HEARSAY_TIMEOUT)
            code = on_timeout(l);
        else if (is_passing(l, status))
            say_trouble(l);
        else
            code = cli_fail(l->o->command, l->h, status);
        if (code <= EXIT_OK && l->how.is_total && l->left > 0 && ran_out(l))
            code = on_timeout(l);
    }
    bool is_complete = flush(l) && l->unreadable == 0; /* a range may stop between two cursors */
    return code > EXIT_OK || is_complete ? code : EXIT_ERROR;
}

static int
listen_on(struct listen *l)
{
    int  code   = EXIT_OK;
    bool is_now = !l->from_file && str_eq(buf_str(&l->from), STR("latest\0"));
    if (l->how.removes_retained && !is_now) {
        cli_sayf(l->o,
                 "--remove-retained starts at the present: leave out --from and --cursor-file\n");
        return EXIT_USAGE;
    }
    if (l->how.only_retained || l->how.removes_retained || (l->how.retained && is_now))
        code = show_retained(l);
    if (code == EXIT_OK && l->how.removes_retained) {
        enum hearsay_status status = retained_clear(l->h, buf_str(&l->to_clear));
        code = status == HEARSAY_OK ? EXIT_OK : cli_fail(l->o->command, l->h, status);
    }
    if (code == EXIT_OK && !l->how.only_retained && l->left > 0)
        code = follow(l);
    progress_clear(&l->progress);
    return code > EXIT_OK ? code : l->exec_failed ? EXIT_ERROR : EXIT_OK;
}

/* The place in the file wins: that is what it is kept for. */
static int
choose_place(struct listen *l)
{
    const char *path  = options_text(l->o, "cursor-file");
    const char *given = options_text(l->o, "from");
    enum err    e     = ERR_NOTFOUND;
    l->has_file       = path != NULL;
    if (path)
        e = cursor_file_open(&l->file, path, &l->from);
    l->from_file = e == ERR_OK;
    if (e == ERR_OK || (e == ERR_NOTFOUND && from_parse(&l->from, given)))
        return EXIT_OK;
    if (e == ERR_NOTFOUND) {
        cli_sayf(l->o, "--from takes " FROM_EXPECTED ", not '%s'\n", given);
        return EXIT_REFUSED; /* as a broker says of a cursor that is none */
    }
    cli_sayf(l->o, "%s\n", l->file.why);
    return EXIT_ERROR;
}

/* Makes --from the start of the range.  The default, "latest", would leave the range empty. */
static int
choose_range_start(struct listen *l)
{
    struct range_options *r = &l->stored;
    if (options_text(l->o, "cursor-file") || l->how.only_retained || l->how.removes_retained) {
        cli_sayf(l->o, "--last, --until and --order do not work with --%s: leave out one of them\n",
                 l->how.only_retained      ? "retained-only"
                 : l->how.removes_retained ? "remove-retained"
                                           : "cursor-file");
        return EXIT_USAGE;
    }
    int code        = choose_place(l);
    r->range.follow = !r->range.until && !options_text(l->o, "order");
    if (from_parse_bound(r->since, options_text(l->o, "from")))
        r->range.since = r->since;
    if (r->range.since || str_eq(buf_str(&l->from), STR("latest\0")))
        CHECK(from_parse(&l->from, "earliest"));
    return code;
}

/* What is a pattern or a list elsewhere is the name of one topic here, and would wait for ever. */
static void
warn_of_patterns(const struct listen *l)
{
    for (unsigned i = 0; !l->quiet && i < l->topic_count; i++) {
        const char *topic = l->topic[i];
        size_t      n     = strlen(topic);
        if (strchr(topic, '*') || topic[n - 1] == '>')
            cli_sayf(l->o,
                     "'%s' is taken as the name of one topic; use + for one "
                     "level, and '#' for all the rest\n",
                     topic);
        else if (strchr(topic, ','))
            cli_sayf(l->o, "'%s' is taken as the name of one topic; for several, repeat --topic\n",
                     topic);
    }
}

/* False: the options contradict each other, or the format; that was said. */
/* The value of --format or --exec.  A variable gives way to another choice of output: to a flag,
 * and to HEARSAY_JSON. */
static const char *
find_output(const struct options *o, const char *name)
{
    bool has_other =
        options_flag(o, "json") || options_is_typed(o, "format") || options_is_typed(o, "exec");
    return options_is_typed(o, name) || !has_other ? options_text(o, name) : NULL;
}

static bool
read_form(struct listen *l)
{
    const char *format = find_output(l->o, "format");
    const char *wrong  = format ? format_find_invalid(format) : NULL;
    l->exec            = find_output(l->o, "exec");
    if (options_flag(l->o, "json") + !!format + !!l->exec > 1) {
        cli_sayf(l->o, "give only one of --json, --format and --exec\n");
        return false;
    }
    if (wrong) {
        cli_sayf(l->o, "--format: '%.2s' stands for nothing; there is %s\n", wrong, FORMAT_LETTERS);
        return false;
    }
    l->has_end = format && format_has_terminator(format);
    l->format  = format                       ? format
                 : options_flag(l->o, "json") ? "%j"
                 : l->how.with_topic          ? "%t %p"
                                              : "%p";
    return true;
}

int
subscribe_run(const struct options *o, const struct subscribe_how *how)
{
    static const char *const   all[] = {"#"};
    const struct option_value *given = options_value(o, "topic");
    struct listen              l     = {.o           = o,
                                        .how         = *how,
                                        .topic       = given->count > 0 ? given->text : all,
                                        .topic_count = given->count > 0 ? given->count : 1,
                                        .is_terminal = isatty(STDOUT_FILENO),
                                        .json        = options_flag(o, "json"),
                                        .quiet       = options_flag(o, "quiet"),
                                        .left        = options_number(o, "count"),
                                        .timeout_ms  = options_ms(o, "timeout"),
                                        .last_ms     = cli_now_ms()};
    if (!read_form(&l) || !range_options_read(&l.stored, o))
        return EXIT_USAGE;
    warn_of_patterns(&l);
    /* Messages that scroll by on the same terminal are progress enough. */
    progress_init(&l.progress, l.left > 0 && !l.quiet && !l.is_terminal);
    if (l.left == 0)
        l.left = LONG_MAX;
    buf_init(&l.from, 0);
    buf_init(&l.written, 0);
    buf_init(&l.out, 0);
    buf_init(&l.to_clear, 0);
    int code = l.stored.is_given ? choose_range_start(&l) : choose_place(&l);
    l.h      = code == EXIT_OK ? cli_open(o, o->command) : NULL;
    if (l.h) {
        hearsay_set_early(l.h, options_flag(o, "early"));
        code = listen_on(&l);
    } else if (code == EXIT_OK) {
        code = EXIT_USAGE;
    }
    hearsay_close(l.h);
    if (l.has_file)
        cursor_file_close(&l.file);
    buf_fini(&l.from);
    buf_fini(&l.written);
    buf_fini(&l.out);
    buf_fini(&l.to_clear);
    return code;
}

int
cli_subscribe(int argc, char **argv)
{
    struct options o;
    int            code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    const struct option_value *topic = options_value(&o, "topic");
    struct subscribe_how how = {.with_topic = topic->count != 1 || strpbrk(topic->text[0], "+#")};
    return subscribe_run(&o, &how);
}
