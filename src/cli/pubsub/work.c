/* `hearsay work`: runs a command for each message that a work group hands out
 * (docs/reference/WORK.md).
 *
 * Each of the --jobs workers is a process with its own connection.  A worker takes one message,
 * runs the command, and reports the result: "done" for exit code 0, "later" for 75, and "fail"
 * otherwise.  While the command runs, the worker extends the message's lease.  If its connection
 * ends, the broker gives the message to another worker.  Behind a proxy, the broker first waits for
 * a grace: the proxy may close its connection at any time, and the next extension then arrives on
 * another one.  The broker recognises a proxy because the worker states its own address.
 *
 * SIGTERM, SIGINT, SIGHUP and SIGPIPE are blocked while a command runs, so a worker finishes its
 * message before it exits. */
#include "base/check.h"
#include "base/limits.h"
#include "cli/cli.h"
#include "cli/groups.h"
#include "cli/pubsub/error_tail.h"
#include "cli/pubsub/execute.h"
#include "cli/print/plain.h"
#include "cli/print/view.h"
#include "client/fitness.h"
#include "client/handle.h"
#include "client/local.h"
#include "client/page.h"

#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define NAME "work"
/* The grace spans several EXTEND_MS.  The wait is short, because a worker leaves an unfit broker
 * only between two takes. */
#define TAKE_FORM "hold=1&grace=4s&wait=10"

enum {
    JOBS_MAX         = 64,
    EXTEND_MS        = 1000,  /* longest interval between extensions of a lease */
    FIRST_EXTEND_MS  = 30,    /* delay of the first extension; fast commands need none */
    ANSWER_MS        = 45000, /* must exceed the wait of a take */
    RETRY_S          = 1,
    REPORT_RETRIES   = 10, /* of a result, while no broker answers */
    FORM_BYTES       = 4096,
    GROUP_BYTES      = 128,
    LINE_EXTRA_BYTES = 512, /* room in a printed line, in addition to a topic */
    EX_TEMP_FAIL     = 75,  /* EX_TEMPFAIL of sysexits.h */
};

static const struct option_row rows[] = {
    CLI_BROKER_ROWS,
    {"group", OPTION_TEXT, NULL, "NAME", "the work group"},
    {"topic", OPTION_LIST, NULL, "FILTER",
     "create the group if needed, for future messages on these topics; repeatable"},
    {"ordered-by", OPTION_NUMBER, NULL, "N",
     "with --topic: process messages in order if their topics share the first N levels"},
    {"jobs", OPTION_NUMBER, "1", "N", "run up to N commands at a time"},
    {"worker", OPTION_TEXT, NULL, "NAME", "the name that operators see, instead of HOST:PID"},
    {"final-exit", OPTION_NUMBER, NULL, "CODE", "the exit code that makes a dead letter at once"},
    {"no-stderr-reason", OPTION_FLAG, NULL, "",
     "keep the command's standard error out of dead letters"},
    {"retry-dead", OPTION_FLAG, NULL, "", "requeue the group's dead letters, and exit"},
    {"quiet", OPTION_FLAG, NULL, "", "do not report failed commands"},
};
static const struct command_line usage = {
    .name         = NAME,
    .operands     = "-- COMMAND [ARGUMENT...]",
    .about        = "Shares the messages of a work group with other workers, and runs COMMAND\n"
                    "for each. The message is its standard input; MESSAGE_TOPIC, MESSAGE_ID,\n"
                    "MESSAGE_TYPE and MESSAGE_ATTEMPT are in its environment. If it exits with\n"
                    "0, the message is done; with 75, it is redelivered later. Any other exit\n"
                    "code is a failure, and the message is retried until it has no attempts\n"
                    "left. Its dead letter has the end of the standard error as the reason.\n"
                    "SIGTERM lets running commands finish.",
    .operands_max = OPERANDS_MAX - 1,
    .examples     = "  hearsay work --group resize --topic 'images/#' -- ./resize.sh\n"
                    "  hearsay work --group resize --retry-dead\n",
    CLI_ROWS(rows),
};

struct worker {
    const struct options *options;
    struct hearsay       *h;
    char                  group[GROUP_BYTES];
    char                 *words[OPERANDS_MAX];
    struct error_tail     tail;
};

/* Prints a line to standard error.  Names and topics in it are untrusted, so characters that would
 * control a terminal are replaced. */
static void __attribute__((format(printf, 1, 2))) print_line(const char *format, ...)
{
    char       text[TOPIC_BYTES_MAX + LINE_EXTRA_BYTES];
    struct buf plain;
    va_list    ap;
    va_start(ap, format);
    vsnprintf(text, sizeof text, format, ap);
    va_end(ap);
    buf_init(&plain, 0);
    plain_add(&plain, str_of(text), PLAIN_LINE);
    fprintf(stderr, "hearsay " NAME ": %.*s\n", STR_ARG(buf_str(&plain)));
    buf_fini(&plain);
}

/* ---- requests ---- */

/* Posts `form` to /groups/NAME followed by `verb`, which is "" or a path such as "/take". *answer
 * is valid until the next request. */
static enum hearsay_status
post_to_group(const struct worker *w, const char *verb, const char *form, struct str *answer)
{
    char        path[GROUP_BYTES + 20];
    const char *body = "";
    size_t      n    = 0;
    snprintf(path, sizeof path, "/groups/%s%s", w->group, verb);
    const struct hearsay_request r = {.method     = "POST",
                                      .path       = path,
                                      .type       = "application/x-www-form-urlencoded",
                                      .body       = form,
                                      .body_bytes = strlen(form)};
    enum hearsay_status          s = hearsay_send(w->h, &r, &body, &n);
    *answer                        = (struct str){(const uint8_t *)body, n};
    return s;
}

/* A proxy answers with 502 or 504 if its broker stops, or has no message in time. */
static bool
is_refused_for_good(const struct worker *w, enum hearsay_status s)
{
    return s == HEARSAY_REFUSED &&
           (hearsay_http_status(w->h) < 502 || hearsay_http_status(w->h) > 504);
}

/* Creates the group with the filters from `first_index` on, unless it exists. */
static enum hearsay_status
post_filters(const struct worker *w, const struct option_value *filters, unsigned first_index,
             struct str *answer)
{
    struct buf  form  = {0};
    const char *order = options_text(w->options, "ordered-by");
    if (order)
        buf_sayf(&form, "ordered_by=%s", order);
    /* The last filter goes first, because a broker of 0.4.0 reads only one. */
    for (unsigned i = filters->count; i-- > first_index;) {
        buf_sayf(&form, "%stopic=", form.n > 0 ? "&" : "");
        for (const char *c = filters->text[i]; *c != '\0'; c++)
            buf_sayf(&form, "%%%02X", (unsigned char)*c);
    }
    buf_append(&form, STR("\0"));
    enum hearsay_status s = post_to_group(w, "", (const char *)buf_str(&form).p, answer);
    buf_fini(&form);
    return s;
}

/* Creates the group for each --topic, unless it exists.  On failure, it prints the reason and
 * returns false.  A group that 0.4.0 made from the same options has only the last --topic, and a
 * broker of 0.5.0 refuses the others for it. */
static bool
make_group(const struct worker *w)
{
    const struct option_value *filters = options_value(w->options, "topic");
    const unsigned             last    = filters->count - 1;
    struct str                 answer;
    struct view                defined;
    enum hearsay_status        s = post_filters(w, filters, 0, &answer);
    bool was_refused = last > 0 && s == HEARSAY_REFUSED && cli_has_code(w->h, "other_topic");
    if (was_refused)
        s = post_filters(w, filters, last, &answer);
    if (s != HEARSAY_OK) {
        cli_fail(NAME, w->h, s);
        return false;
    }
    if (was_refused || (view_open(&defined, answer) && view_get(&defined, "only_topic")))
        print_line(
            "warning: the group %s has only the topic %s; create another group for the others",
            w->group, filters->text[last]);
    if (view_open(&defined, answer) && view_get(&defined, "dead_letters_of"))
        print_line("the letters that %s finishes no longer count as dead in %.*s", w->group,
                   STR_ARG(view_raw(&defined, "dead_letters_of")));
    return true;
}

/* ---- a message ---- */

/* Returns the interval between extensions: a third of the group's current lease time, but at most
 * EXTEND_MS. */
static long
extend_every_ms(const struct worker *w)
{
    char        path[GROUP_BYTES + 20];
    const char *body = "";
    size_t      n    = 0;
    struct view all;
    uint64_t    ms = 0;
    snprintf(path, sizeof path, "/groups/%s", w->group);
    const struct hearsay_request r = {.method = "GET", .path = path};
    if (hearsay_send(w->h, &r, &body, &n) == HEARSAY_OK &&
        view_open(&all, (struct str){(const uint8_t *)body, n}) && view_get(&all, "lease_ms") &&
        str_to_u64(view_get(&all, "lease_ms")->raw, &ms) && ms / 3 < EXTEND_MS)
        return (long)(ms / 3);
    return EXTEND_MS;
}

static void
wait_and_extend(const struct worker *w, pid_t pid, const char *form, int *status)
{
    struct str answer;
    sigset_t   child;
    long       every = 0;
    sigemptyset(&child);
    sigaddset(&child, SIGCHLD);
    while (waitpid(pid, status, WNOHANG) == 0) {
        long                  ms   = every > 0 ? every : FIRST_EXTEND_MS;
        const struct timespec next = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};
        if (sigtimedwait(&child, NULL, &next) >= 0)
            continue;
        /* An error is ignored here; the final report shows whether the lease was lost. */
        (void)post_to_group(w, "/extend", form, &answer);
        if (every == 0)
            every = extend_every_ms(w);
    }
}

/* Reports a result, and tries again while the broker is restarting.  A broker that stops in good
 * order hands its leases over, so the result still counts afterwards, and at any other broker. */
static bool
report_result(const struct worker *w, const char *verb, const char *form)
{
    struct str answer;
    for (int retries = 0;; retries++) {
        enum hearsay_status s = post_to_group(w, verb, form, &answer);
        if (s == HEARSAY_OK || retries == REPORT_RETRIES || is_refused_for_good(w, s))
            return s == HEARSAY_OK;
        sleep(RETRY_S);
    }
}

/* `why` describes the exit status, and `errors` is the end of the command's standard error. */
static bool
report_failure(const struct worker *w, const char *lease, int status, const char *why,
               struct str errors)
{
    char form[FORM_BYTES];
    bool is_final = options_text(w->options, "final-exit") && WIFEXITED(status) &&
                    WEXITSTATUS(status) == options_number(w->options, "final-exit");
    size_t n = (size_t)snprintf(form, sizeof form, "%s&final=%d&reason=%s%s", lease, is_final, why,
                                errors.n > 0 ? ": " : "");
    for (char *blank = form; (blank = strchr(blank, ' '));)
        *blank = '+';
    for (size_t i = 0; i < errors.n && n < sizeof form - 4; i++)
        n += (size_t)snprintf(form + n, sizeof form - n, "%%%02X", errors.p[i]);
    return report_result(w, "/fail", form);
}

/* Runs the command for one message, and reports the result.  After a lost connection, another
 * worker may hold the message, so each call names the lease.  A broker of an older release gives no
 * token, and understands only the number of the attempt. */
static void
process_message(struct worker *w, const struct hearsay_message *m, const struct page *page)
{
    char       why[EXECUTE_WHY_BYTES], form[120], done[80], id[40], attempt[24];
    struct str answer;
    struct buf errors = {0};
    int        status = -1;
    snprintf(id, sizeof id, "%s", m->id);
    snprintf(attempt, sizeof attempt, "%llu",
             page->attempt > 0 ? (unsigned long long)page->attempt : 1);
    snprintf(done, sizeof done, "id=%s%s%.*s", id, page->lease_token.n > 0 ? "&lease_token=" : "",
             STR_ARG(str_cut(page->lease_token, 0, 16)));
    snprintf(form, sizeof form, "%s&attempt=%s", done, attempt);
    setenv("MESSAGE_ATTEMPT", attempt, 1);
    pid_t pid = execute_start(w->words, m, w->tail.streams, why);
    if (pid == 0) { /* a misspelt command must not use up the message's attempts */
        (void)post_to_group(w, "/later", form, &answer);
        print_line("%s: %s", w->words[0], why);
        _exit(EXIT_ERROR);
    }
    wait_and_extend(w, pid, form, &status);
    if (!error_tail_take(&w->tail, &errors)) { /* the next run sees the errors of its writes */
        (void)report_result(w, "/later", form);
        return;
    }
    execute_describe_status(status, why);
    bool is_late = WIFEXITED(status) && WEXITSTATUS(status) == EX_TEMP_FAIL;
    if (status != 0 && !is_late && !options_flag(w->options, "quiet"))
        print_line("%s has failed (attempt %s): %s", id, attempt, why);
    bool is_reported = status == 0 ? report_result(w, "/done", done)
                       : is_late   ? report_result(w, "/later", form)
                                   : report_failure(w, form, status, why, buf_str(&errors));
    if (!is_reported)
        print_line("%s comes again: %s", id, hearsay_text(w->h));
    buf_fini(&errors);
}

/* Handles the message in the answer to a take.  Returns false if the answer is malformed. */
static bool
handle_take_answer(struct worker *w, struct str answer)
{
    struct page            page;
    struct buf             text;
    struct hearsay_message m;
    const char            *why;
    page_init(&page);
    buf_init(&text, 0);
    /* The page parser requires a cursor, which this answer lacks, so an empty one is added. */
    CHECK(buf_addf(&text, "%.*s,\"cursor\":\"\"}", (int)answer.n - 2, (const char *)answer.p) ==
          ERR_OK);
    bool ok = page_start(&page, buf_str(&text), &why) == ERR_OK &&
              page_message(&page, &m, &why) == ERR_OK;
    if (ok)
        process_message(w, &m, &page);
    buf_fini(&text);
    page_fini(&page);
    return ok;
}

/* Blocks or unblocks the signals that end the program.  A pending signal is delivered as soon as it
 * is unblocked. */
static void
hold_signals(bool hold)
{
    sigset_t ends;
    sigemptyset(&ends);
    sigaddset(&ends, SIGTERM);
    sigaddset(&ends, SIGINT);
    sigaddset(&ends, SIGHUP);
    sigaddset(&ends, SIGPIPE);
    sigprocmask(hold ? SIG_BLOCK : SIG_UNBLOCK, &ends, NULL);
}

/* Takes and processes messages until a signal arrives or the broker refuses.  After a connection
 * failure or a 503, it tries again. */
static int
run_take_loop(struct worker *w)
{
    struct str answer;
    char       name[3 * HANDLE_WORKER_BYTES] = "";
    hearsay_set_worker(w->h, options_text(w->options, "worker"));
    const char *plain_name = handle_worker_name(w->h);
    for (size_t i = 0; plain_name[i] != '\0'; i++)
        snprintf(name + 3 * i, sizeof name - 3 * i, "%%%02X", (unsigned char)plain_name[i]);
    for (;;) {
        char address[LOCAL_ADDRESS_BYTES], form[FORM_BYTES];
        fitness_review_broker(w->h);
        while (!local_connect(w->h, address))
            sleep(RETRY_S);
        snprintf(form, sizeof form, TAKE_FORM "&own_address=%s&worker=%s", address, name);
        enum hearsay_status s = post_to_group(w, "/take", form, &answer);
        hold_signals(true);
        if (s == HEARSAY_OK && answer.n > 2 && !handle_take_answer(w, answer)) {
            fprintf(stderr, "hearsay " NAME ": the broker's answer makes no sense\n");
            return EXIT_ERROR;
        }
        hold_signals(false);
        if (is_refused_for_good(w, s))
            return cli_fail(NAME, w->h, s);
        if (s != HEARSAY_OK)
            sleep(RETRY_S);
    }
}

/* ---- worker processes ---- */

static int
run_worker(const struct options *o)
{
    struct worker w = {.options = o};
    if (!options_flag(o, "retry-dead"))
        w.tail = options_flag(o, "no-stderr-reason") ? error_tail_none() : error_tail_open();
    w.h = cli_open(o, NAME);
    if (!w.h)
        return EXIT_USAGE;
    for (unsigned i = 0; i < o->operand_count; i++)
        w.words[i] = (char *)(uintptr_t)o->operand[i];
    hearsay_set_timeouts(w.h, ANSWER_MS, ANSWER_MS);
    snprintf(w.group, sizeof w.group, "%s", options_text(o, "group"));
    const char *topic = options_text(o, "topic");
    int         code  = EXIT_REFUSED;
    if (options_flag(o, "retry-dead"))
        code = cli_retry_dead(w.h, NAME, w.group, true);
    else if (!topic || make_group(&w))
        code = run_take_loop(&w);
    hearsay_close(w.h);
    return code;
}

/* Forks the workers, and forwards a terminating signal to them as SIGTERM.  When one worker exits,
 * it stops the others, since they would fail for the same reason. */
static int
run_workers(const struct options *o, long jobs)
{
    pid_t    pid[JOBS_MAX];
    sigset_t all, before;
    int      code = EXIT_OK, signal = SIGCHLD, status;
    sigemptyset(&all);
    sigaddset(&all, SIGTERM);
    sigaddset(&all, SIGINT);
    sigaddset(&all, SIGHUP);
    sigaddset(&all, SIGCHLD);
    sigprocmask(SIG_BLOCK, &all, &before);
    for (long i = 0; i < jobs; i++) {
        pid[i] = fork();
        if (pid[i] != 0)
            continue;
        prctl(PR_SET_PDEATHSIG, SIGTERM);
        sigdelset(&before, SIGTERM);
        sigaddset(&before, SIGCHLD);
        sigprocmask(SIG_SETMASK, &before, NULL);
        _exit(run_worker(o));
    }
    sigwait(&all, &signal);
    for (long i = 0; i < jobs; i++)
        if (pid[i] > 0)
            kill(pid[i], SIGTERM);
    for (long i = 0; i < jobs; i++) {
        if (pid[i] <= 0 || waitpid(pid[i], &status, 0) != pid[i])
            continue;
        if (WIFEXITED(status) && WEXITSTATUS(status) != 0)
            code = WEXITSTATUS(status);
        if (WIFSIGNALED(status) && !sigismember(&all, WTERMSIG(status))) {
            fprintf(stderr, "hearsay " NAME ": a worker was ended by signal %d (%s)\n",
                    WTERMSIG(status), strsignal(WTERMSIG(status)));
            code = EXIT_ERROR;
        }
    }
    return code;
}

int
cli_work(int argc, char **argv)
{
    struct options o;
    int            code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    long        jobs  = options_number(&o, "jobs");
    const char *group = options_text(&o, "group");
    if (group && strpbrk(group, "/?%# ")) { /* it becomes part of a path */
        fprintf(stderr,
                "hearsay " NAME ": the name of a group has 1 to 64 letters, digits, '-', "
                "'_' and '.', which '%s' has not\n",
                group);
        return EXIT_USAGE;
    }
    if (options_text(&o, "ordered-by") && !options_text(&o, "topic")) {
        fprintf(stderr,
                "hearsay " NAME ": --ordered-by needs --topic, since it is for a new group\n");
        return EXIT_USAGE;
    }
    long final_exit = options_text(&o, "final-exit") ? options_number(&o, "final-exit") : 1;
    if (final_exit < 1 || final_exit > 255 || final_exit == EX_TEMP_FAIL) {
        fprintf(stderr, "hearsay " NAME ": --final-exit must be 1 to 255, and not 75\n");
        return EXIT_USAGE;
    }
    if (options_flag(&o, "retry-dead") && group && o.operand_count == 0)
        return run_worker(&o);
    if (!group || o.operand_count == 0 || jobs < 1 || jobs > JOBS_MAX) {
        fprintf(stderr, "hearsay " NAME ": %s\n",
                !group                 ? "name the work group: --group NAME"
                : o.operand_count == 0 ? "write the command behind the options: -- COMMAND"
                                       : "--jobs must be 1 to 64");
        return EXIT_USAGE;
    }
    return run_workers(&o, jobs);
}
