/* `hearsay groups`: reads the command line, shows the work groups, and pauses, resumes, rewinds or
 * retries one.  group_verbs.h has the other verbs. */
#include "cli/groups.h"

#include "base/mem.h"
#include "base/when.h"
#include "cli/group_verbs.h"
#include "cli/print/colour.h"
#include "cli/print/table.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define NAME "groups"

enum { CONNECT_MS = 3000, RETRY_MS = 3600000, IDS_MAX = 1000 };

/* The options after "json" belong to single verbs. */
static const struct option_row rows[] = {
    CLI_BROKER_ROWS,
    {"json", OPTION_FLAG, NULL, "", "with list, show, jobs and changes to chosen jobs: print JSON"},
    {"state", OPTION_TEXT, "unfinished", "STATE",
     "with jobs: waiting, leased, retrying, dead or settled"},
    {"contains", OPTION_TEXT, NULL, "TEXT",
     "with jobs: search topics, bodies and dead jobs' reasons"},
    {"limit", OPTION_NUMBER, "100", "N", "with jobs: list at most this many; 0 lists all"},
    {"all", OPTION_FLAG, NULL, "", "with discard: discard all dead letters"},
    {"topic", OPTION_LIST, NULL, "FILTER", "with create: the topics of the jobs; repeatable"},
    {"start", OPTION_TEXT, NULL, "TIME", "with create: where the group begins, instead of latest"},
    {"ordered-by", OPTION_NUMBER, NULL, "N",
     "with create: keep jobs in order if their topics share the first N levels"},
    {"lease", OPTION_TEXT, NULL, "TIME", "the time for a worker to finish a job, such as 30s"},
    {"attempts", OPTION_NUMBER, NULL, "N", "attempts before a job becomes a dead letter"},
    {"retry", OPTION_TEXT, NULL, "TIME", "the first retry delay, such as 1s; it doubles up to 1h"},
    {"in-flight", OPTION_NUMBER, NULL, "N", "the most jobs that are leased at once"},
    {"per-worker", OPTION_NUMBER, NULL, "N", "the same limit for one connection; 0 means none"},
    {"alarm-dead", OPTION_TEXT, NULL, "yes|no", "raise the broker's alarm for new dead letters"},
    {"alarm-after", OPTION_TEXT, NULL, "TIME",
     "raise that alarm when a job has waited this long; 0 means never"},
};
#define LIST_OPTIONS "state, contains, limit"
#define CHANGE_OPTIONS "lease, attempts, retry, in-flight, per-worker, alarm-dead, alarm-after"
#define CREATE_OPTIONS "topic, start, ordered-by, " CHANGE_OPTIONS
#define VERB_OPTIONS LIST_OPTIONS ", all, " CREATE_OPTIONS

static const struct command_line usage = {
    .name     = NAME,
    .operands = "[list | show | jobs | cancel | retry | discard | pause | resume | rewind | create "
                "| change | remove] [NAME] [ID... | TIME]",
    .about    = "Lists the work groups with their figures and warnings. 'show' adds the\n"
                "workers of one group. 'rewind' discards its progress, and restarts it at\n"
                "TIME: earliest, latest, an age such as 2h, or a time such as\n"
                "2026-01-02T15:04:05Z. 'create' and 'change' set a group's options, from\n"
                "--lease on. 'remove' deletes a group, and leaves its messages in the log.\n"
                "\n"
                "'jobs' lists a group's jobs, or shows the one with this ID in full. 'cancel'\n"
                "keeps unfinished jobs from running, 'retry' runs retrying or dead jobs now,\n"
                "and 'discard' gives up dead ones. If a job's state does not suit the verb,\n"
                "the job stays unchanged, and the exit code is 1. Without an ID, 'retry'\n"
                "requeues all dead letters.",
    .operands_max = GROUP_FIRST_ID_INDEX + IDS_MAX,
    .examples     = "  hearsay groups create resize --topic 'images/#' --attempts 5\n"
                    "  hearsay groups jobs resize --state dead --contains cat.jpg\n"
                    "  hearsay groups retry resize 00c0ffee00c0ffee-42\n"
                    "  hearsay groups discard resize --all\n"
                    "  hearsay groups pause resize\n"
                    "  hearsay groups rewind resize 2h\n",
    CLI_ROWS(rows),
};

static const struct table_column group_column[] = {
    {.key = "group", .title = "GROUP"},
    {.key = "state", .title = "STATE", .bad = "paused"},
    {.key = "waiting", .title = "WAITING", .right = true},
    {.key = "leased", .title = "LEASED", .right = true},
    {.key = "retrying", .title = "RETRYING", .right = true},
    {.key = "age_ms", .title = "OLDEST", .ago = true},
    {.key = "dead", .title = "DEAD", .right = true},
    {.key = "removed", .title = "REMOVED", .right = true},
};

static const struct table_column worker_column[] = {
    {.key = "worker", .title = "WORKER"},
    {.key = "broker", .title = "BROKER"},
    {.key = "messages", .title = "JOBS", .right = true},
    {.key = "since", .title = "SINCE"},
};

/* ---- showing ---- */

/* Each object begins with the name of its group. */
static int
compare_groups(const void *a, const void *b)
{
    return str_compare(*(const struct str *)a, *(const struct str *)b);
}

/* Appends the group's object, with the further keys that the table needs. */
static void
add_row(struct buf *table, struct str object, const struct view *group)
{
    const struct wall now = {(int64_t)time(NULL) * 1000};
    struct wall       oldest;
    bool              is_paused = false;
    if (view_get(group, "paused"))
        (void)!json_bool(view_get(group, "paused"), &is_paused);
    bool is_counting = view_get(group, "counting") || !view_get(group, "backlog");
    buf_sayf(table, "%s{\"state\":\"%s\",", table->n > 0 ? "," : "",
             is_paused     ? "paused"
             : is_counting ? "counting"
                           : "active");
    if (when_parse(view_raw(group, "oldest"), now, &oldest))
        buf_sayf(table, "\"age_ms\":%lld,",
                 (long long)(now.ms > oldest.ms ? now.ms - oldest.ms : 0));
    buf_sayf(table, "%.*s", STR_ARG(str_cut(object, 1, object.n)));
}

static void
add_warnings(struct buf *lines, const struct view *group)
{
    struct json_value item;
    struct view       warning;
    struct str        rest = view_items(view_get(group, "warnings"));
    while (view_next(&rest, &item) && view_open(&warning, item.raw)) {
        buf_sayf(lines, "%swarning%s", colour_escape(COLOUR_BAD), colour_escape(COLOUR_RESET));
        view_show_member(lines, "      ", &warning, "text");
        buf_sayf(lines, "\n");
    }
}

static void
note_removed_letters(struct buf *lines, const struct view *group)
{
    unsigned long long count = view_count(group, "dead_removed");
    if (count == 0)
        return;
    view_show_member(lines, "The work group ", group, "group");
    buf_sayf(lines, " has lost %llu dead letter%s to retention or deletion.\n", count,
             count == 1 ? "" : "s");
}

void
cli_print_groups(struct str items)
{
    struct buf        table = {0}, warnings = {0}, notes = {0};
    struct str       *sorted = NULL;
    size_t            count  = 0;
    struct json_value item;
    struct view       group;
    while (view_next(&items, &item)) {
        sorted          = mem_resize(sorted, (count + 1) * sizeof *sorted);
        sorted[count++] = item.raw;
    }
    if (count > 0)
        qsort(sorted, count, sizeof *sorted, compare_groups);
    for (size_t i = 0; i < count && view_open(&group, sorted[i]); i++) {
        if (count > 1 && view_get(&group, "dead_letters_of"))
            continue;
        add_row(&table, sorted[i], &group);
        add_warnings(&warnings, &group);
        note_removed_letters(&notes, &group);
    }
    table_print(buf_str(&table), group_column, sizeof group_column / sizeof *group_column);
    if (warnings.n > 0)
        printf("%.*s", STR_ARG(buf_str(&warnings)));
    if (notes.n > 0 && fflush(stdout) == 0)
        fprintf(stderr, "%.*s", STR_ARG(buf_str(&notes)));
    buf_fini(&notes);
    buf_fini(&table);
    buf_fini(&warnings);
    mem_free(sorted);
}

enum hearsay_status
group_look_up(struct hearsay *h, const char *group, struct view *answer)
{
    char        path[GROUP_PATH_BYTES];
    const char *body;
    size_t      bytes;
    snprintf(path, sizeof path, "/groups/%.128s", group);
    enum hearsay_status status = hearsay_get(h, path, NULL, 0, &body, &bytes);
    return status == HEARSAY_OK && !view_open(answer, str_of(body)) ? HEARSAY_BROKEN : status;
}

/* The brokers do the jobs of a hook themselves. */
bool
group_lacks_workers(const struct view *group)
{
    const struct json_value *workers = view_get(group, "workers");
    return workers && view_items(workers).n == 0 && !view_get(group, "hook");
}

void
group_mention_absent_workers(const char *group)
{
    fprintf(stderr, "hearsay " NAME ": no worker of %s is connected, so its jobs wait\n", group);
}

/* Shows all groups if `name` is NULL. */
static int
show_groups(struct hearsay *h, const char *name, bool is_json)
{
    char        path[GROUP_PATH_BYTES];
    const char *body;
    size_t      bytes;
    struct view answer;
    snprintf(path, sizeof path, "/groups%s%s", name ? "/" : "", name ? name : "");
    enum hearsay_status status = hearsay_get(h, path, NULL, 0, &body, &bytes);
    if (status != HEARSAY_OK || !view_open(&answer, str_of(body)))
        return cli_fail(NAME, h, status == HEARSAY_OK ? HEARSAY_BROKEN : status);
    struct str workers = view_items(view_get(&answer, "workers"));
    if (is_json)
        fputs(body, stdout);
    else
        cli_print_groups(name ? str_of(body) : view_items(view_get(&answer, "groups")));
    if (!is_json && workers.n > 0) {
        putchar('\n');
        table_print(workers, worker_column, sizeof worker_column / sizeof *worker_column);
    }
    int code = cli_finish(NAME);
    if (name && !is_json && group_lacks_workers(&answer))
        group_mention_absent_workers(name);
    return code;
}

/* ---- changing ---- */

void
group_form_add(struct buf *form, const char *name, const char *value)
{
    buf_sayf(form, "%s%s=", form->n > 0 ? "&" : "", name);
    for (const char *c = value; *c != '\0'; c++)
        buf_sayf(form, "%%%02X", (unsigned char)*c);
}

enum hearsay_status
group_post(struct hearsay *h, const char *group, const char *call, struct str form,
           struct str *answer)
{
    char        path[GROUP_PATH_BYTES];
    const char *body;
    size_t      bytes;
    struct view object;
    snprintf(path, sizeof path, "/groups/%.128s%s%s", group, call ? "/" : "", call ? call : "");
    const struct hearsay_request request = {.method     = "POST",
                                            .path       = path,
                                            .type       = "application/x-www-form-urlencoded",
                                            .body       = form.n > 0 ? (const char *)form.p : "",
                                            .body_bytes = form.n};
    enum hearsay_status          status  = hearsay_send(h, &request, &body, &bytes);
    if (status != HEARSAY_OK)
        return status;
    *answer = str_of(body);
    return view_open(&object, *answer) ? HEARSAY_OK : HEARSAY_BROKEN;
}

void
group_allow_long_call(struct hearsay *h)
{
    hearsay_set_timeouts(h, CONNECT_MS, RETRY_MS);
}

/* `start` may be NULL. */
static enum hearsay_status
post_verb(struct hearsay *h, const char *group, const char *verb, const char *start,
          struct view *answer)
{
    struct buf form = {0};
    struct str json;
    if (start && *start != '\0')
        group_form_add(&form, "start", start);
    enum hearsay_status status = group_post(h, group, verb, buf_str(&form), &json);
    buf_fini(&form);
    return status == HEARSAY_OK && !view_open(answer, json) ? HEARSAY_BROKEN : status;
}

/* Brokers up to 0.4.0 know none of these verbs. */
static int
report_failed_verb(const char *command, const struct hearsay *h, enum hearsay_status status,
                   const char *verb)
{
    if (status != HEARSAY_REFUSED || !cli_has_code(h, "not_found"))
        return cli_fail(command, h, status);
    fprintf(stderr,
            "hearsay %s: this broker runs an older release, which lacks the call %s: upgrade it to "
            "0.5.0 or later (not_found)\n",
            command, verb);
    return cli_exit_code(status);
}

int
cli_retry_dead(struct hearsay *h, const char *command, const char *group, bool names_each)
{
    struct view       answer;
    struct json_value topic;
    group_allow_long_call(h);
    enum hearsay_status status = post_verb(h, group, "retry-dead", NULL, &answer);
    if (status != HEARSAY_OK)
        return report_failed_verb(command, h, status, "retry-dead");
    unsigned long long count = view_count(&answer, "retried");
    struct str         rest  = view_items(view_get(&answer, "topics"));
    for (; names_each && view_next(&rest, &topic); count--) {
        struct buf text = {0};
        view_show(&topic, &text);
        fprintf(stderr, "hearsay %s: %.*s is sent back\n", command, STR_ARG(buf_str(&text)));
        buf_fini(&text);
    }
    if (count > 0 || !names_each)
        fprintf(stderr, "hearsay %s: retried %llu %sdead letter%s\n", command, count,
                names_each ? "more " : "", count == 1 ? "" : "s");
    count = view_count(&answer, "skipped");
    if (count > 0)
        fprintf(stderr, "hearsay %s: skipped %llu dead letter%s outside the group's topics\n",
                command, count, count == 1 ? "" : "s");
    return EXIT_OK;
}

/* Sends the broker's call that has the name of the verb. */
static int
steer_group(struct hearsay *h, const struct options *o, const char *result)
{
    const char         *verb = o->operand[0], *group = o->operand[1];
    struct view         answer;
    enum hearsay_status status =
        post_verb(h, group, verb, o->operand_count > 2 ? o->operand[2] : NULL, &answer);
    if (status != HEARSAY_OK)
        return report_failed_verb(NAME, h, status, verb);
    cli_sayf(o, "%s is %s\n", group, result);
    unsigned long long skipped = view_count(&answer, "skipped");
    if (view_get(&answer, "skipped"))
        cli_sayf(o, "that has skipped %s%llu unfinished job%s; rewind further back to run %s\n",
                 view_get(&answer, "counting") ? "at least " : "", skipped, skipped == 1 ? "" : "s",
                 skipped == 1 ? "it" : "them");
    return EXIT_OK;
}

/* ---- the verbs ---- */

static bool
has_ids(const struct options *o)
{
    return o->operand_count > GROUP_FIRST_ID_INDEX;
}

static int
run_show(struct hearsay *h, const struct options *o)
{
    return show_groups(h, o->operand_count > 1 ? o->operand[1] : NULL, options_flag(o, "json"));
}

static int
run_retry(struct hearsay *h, const struct options *o)
{
    return has_ids(o) ? job_change_chosen(h, o) : cli_retry_dead(h, NAME, o->operand[1], false);
}

static int
run_discard(struct hearsay *h, const struct options *o)
{
    return has_ids(o) ? job_change_chosen(h, o) : job_change_discard_all(h, o);
}

/* The letters are counted first, because the figures are incomplete right after a rewind. */
static int
run_rewind(struct hearsay *h, const struct options *o)
{
    struct view         group;
    enum hearsay_status status = group_look_up(h, o->operand[1], &group);
    if (status != HEARSAY_OK && status != HEARSAY_REFUSED)
        return cli_fail(NAME, h, status);
    unsigned long long dead = status == HEARSAY_OK ? view_count(&group, "dead") : 0;
    int                code = steer_group(h, o, "rewound");
    if (code == EXIT_OK && dead > 0)
        cli_sayf(o,
                 "%llu dead letter%s dead even if the rewind repeats the job, so a retry would run "
                 "it once more: 'hearsay groups discard %s --all' prevents that\n",
                 dead, dead == 1 ? " stays" : "s stay", o->operand[1]);
    return code;
}

#define A_GROUP "the name of a group"

static const struct verb {
    const char *name;
    unsigned    word_count; /* after the verb, and before any ids */
    unsigned    ids_min, ids_max;
    const char *needs;
    const char *options; /* those of VERB_OPTIONS that it takes, unless ids are given */
    int (*run)(struct hearsay *h, const struct options *o);
    const char *result; /* instead of `run`, for steer_group() */
} verbs[] = {
    {"list", 0, 0, 0, "no further word", "", run_show, NULL},
    {"show", 1, 0, 0, A_GROUP, "", run_show, NULL},
    {"jobs", 1, 0, 1, A_GROUP ", and at most one id", LIST_OPTIONS, job_list_show, NULL},
    {"cancel", 1, 1, IDS_MAX, A_GROUP ", and the ids of jobs", "", job_change_chosen, NULL},
    {"retry", 1, 0, IDS_MAX, A_GROUP, "", run_retry, NULL},
    {"discard", 1, 1, IDS_MAX, A_GROUP ", and the ids of dead jobs or --all", "all", run_discard,
     NULL},
    {"pause", 1, 0, 0, A_GROUP, "", NULL, "paused"},
    {"resume", 1, 0, 0, A_GROUP, "", NULL, "resumed"},
    {"rewind", 2, 0, 0, A_GROUP ", and a time such as 2h or earliest", "", run_rewind, NULL},
    {"create", 1, 0, 0, A_GROUP, CREATE_OPTIONS, group_create, NULL},
    {"change", 1, 0, 0, A_GROUP, CHANGE_OPTIONS, group_change, NULL},
    {"remove", 1, 0, 0, A_GROUP, "", group_remove_by_name, NULL},
};

static bool
is_listed(const char *list, struct str name)
{
    for (struct str rest = str_of(list), item; str_next_item(&rest, &item);)
        if (str_eq(item, name))
            return true;
    return false;
}

/* An option must not be ignored: `retry NAME --contains TEXT` would retry all dead letters. */
static bool
check_options(const struct options *o, const struct verb *v)
{
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const char *name = rows[i].name;
        if (!is_listed(VERB_OPTIONS, str_of(name)) || !options_is_typed(o, name))
            continue;
        if (!is_listed(v->options, str_of(name)))
            cli_sayf(o, "%s does not take --%s (hearsay groups --help)\n", v->name, name);
        else if (has_ids(o))
            cli_sayf(o, "%s takes either an id or --%s, but not both\n", v->name, name);
        else
            continue;
        return false;
    }
    return true;
}

static bool
check_operands(const struct options *o, const struct verb *v)
{
    unsigned first_id = 1 + v->word_count;
    unsigned ids_min  = options_flag(o, "all") ? 0 : v->ids_min;
    if (o->operand_count < first_id + ids_min || o->operand_count > first_id + v->ids_max) {
        cli_sayf(o, "%s takes %s\n", v->name, v->needs);
        return false;
    }
    if (v->word_count > 0 && (o->operand[1][0] == '\0' || strpbrk(o->operand[1], "/?%# "))) {
        cli_sayf(o,
                 "'%s' is not the name of a group, which has 1 to 64 letters, digits, '-', '_' and "
                 "'.'\n",
                 o->operand[1]);
        return false;
    }
    for (unsigned i = first_id; i < o->operand_count; i++)
        if (!cli_check_id(o, o->operand[i])) {
            if (o->operand[i][0] != '\0')
                cli_sayf(
                    o, "to find a job by its text, use 'hearsay groups jobs %s --contains TEXT'\n",
                    o->operand[1]);
            return false;
        }
    return true;
}

/* Returns NULL after it has said what is wrong. */
static const struct verb *
read_verb(const struct options *o)
{
    if (o->operand_count == 0)
        return check_options(o, verbs) ? verbs : NULL;
    for (const struct verb *v = verbs; v < verbs + sizeof verbs / sizeof *verbs; v++)
        if (strcmp(v->name, o->operand[0]) == 0)
            return check_operands(o, v) && check_options(o, v) ? v : NULL;
    cli_sayf(o,
             "'%s' is none of list, show, jobs, cancel, retry, discard, pause, resume, rewind, "
             "create, change and remove\n",
             o->operand[0]);
    return NULL;
}

int
cli_groups(int argc, char **argv)
{
    struct options o;
    int            code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    const struct verb *v = read_verb(&o);
    struct hearsay    *h = v ? cli_open(&o, NAME) : NULL;
    if (!h)
        return EXIT_USAGE;
    code = v->run ? v->run(h, &o) : steer_group(h, &o, v->result);
    hearsay_close(h);
    return code;
}
