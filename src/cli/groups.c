/* `hearsay groups`: shows the work groups, and pauses, resumes, rewinds or retries one. */
#include "cli/groups.h"

#include "base/mem.h"
#include "base/when.h"
#include "cli/print/colour.h"
#include "cli/print/table.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define NAME "groups"

enum { PATH_BYTES = 256, CONNECT_MS = 3000, RETRY_MS = 3600000 };

static const struct option_row rows[] = {
    CLI_BROKER_ROWS,
    {"json", OPTION_FLAG, NULL, "", "with list and show: print the broker's JSON answer"},
};
static const struct command_line usage = {
    .name         = NAME,
    .operands     = "[list|show|pause|resume|rewind|retry] [NAME] [TIME]",
    .about        = "Lists the work groups with their figures and warnings. 'show' adds the\n"
                    "workers of one group, and 'retry' requeues its dead letters. 'rewind'\n"
                    "discards its progress, and restarts it at TIME: earliest, latest, an age\n"
                    "such as 2h, or a time such as 2026-01-02T15:04:05Z.",
    .operands_max = 3,
    .examples     = "  hearsay groups pause resize\n"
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

/* Shows all groups if `name` is NULL. */
static int
show_groups(struct hearsay *h, const char *name, bool is_json)
{
    char        path[PATH_BYTES];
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
    return cli_finish(NAME);
}

/* ---- changing ---- */

/* `start` may be NULL. */
static enum hearsay_status
post_verb(struct hearsay *h, const char *group, const char *verb, const char *start,
          struct view *answer)
{
    char        path[PATH_BYTES];
    struct buf  form = {0};
    const char *body;
    size_t      bytes;
    snprintf(path, sizeof path, "/groups/%.128s/%s", group, verb);
    for (const char *c = start; c && *c != '\0'; c++)
        buf_sayf(&form, "%s%%%02X", c == start ? "start=" : "", (unsigned char)*c);
    const struct hearsay_request request = {.method = "POST",
                                            .path   = path,
                                            .type   = "application/x-www-form-urlencoded",
                                            .body =
                                                form.n > 0 ? (const char *)buf_str(&form).p : "",
                                            .body_bytes = form.n};
    enum hearsay_status          status  = hearsay_send(h, &request, &body, &bytes);
    buf_fini(&form);
    return status == HEARSAY_OK && !view_open(answer, str_of(body)) ? HEARSAY_BROKEN : status;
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
    hearsay_set_timeouts(h, CONNECT_MS, RETRY_MS);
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

static const struct verb {
    const char *name;
    unsigned    operand_count;
    const char *needs;
    const char *result; /* of a verb that is the broker's call of the same name; or NULL */
} verbs[] = {
    {"list", 0, "no further word", NULL},
    {"show", 1, "the name of a group", NULL},
    {"retry", 1, "the name of a group", NULL},
    {"pause", 1, "the name of a group", "paused"},
    {"resume", 1, "the name of a group", "resumed"},
    {"rewind", 2, "the name of a group, and a time such as 2h or earliest", "rewound"},
};

/* Returns NULL after it has said what is wrong. */
static const struct verb *
read_verb(const struct options *o)
{
    const struct verb *v = verbs, *end = verbs + sizeof verbs / sizeof *verbs;
    if (o->operand_count == 0)
        return v;
    while (v < end && strcmp(v->name, o->operand[0]) != 0)
        v++;
    if (v == end)
        cli_sayf(o, "'%s' is none of list, show, pause, resume, rewind and retry\n", o->operand[0]);
    else if (o->operand_count != v->operand_count + 1)
        cli_sayf(o, "%s takes %s\n", v->name, v->needs);
    else if (v->operand_count > 0 && (o->operand[1][0] == '\0' || strpbrk(o->operand[1], "/?%# ")))
        cli_sayf(o, "'%s' is not the name of a group: 'hearsay groups' lists them\n",
                 o->operand[1]);
    else
        return v;
    return NULL;
}

static int
run_verb(struct hearsay *h, const struct options *o, const struct verb *v)
{
    const char *group = v->operand_count > 0 ? o->operand[1] : "";
    struct view answer;
    if (strcmp(v->name, "retry") == 0)
        return cli_retry_dead(h, NAME, group, false);
    if (!v->result)
        return show_groups(h, v->operand_count > 0 ? group : NULL, options_flag(o, "json"));
    enum hearsay_status status =
        post_verb(h, group, v->name, v->operand_count > 1 ? o->operand[2] : NULL, &answer);
    if (status != HEARSAY_OK)
        return report_failed_verb(NAME, h, status, v->name);
    cli_sayf(o, "%s is %s\n", group, v->result);
    unsigned long long skipped = view_count(&answer, "skipped");
    if (view_get(&answer, "skipped"))
        cli_sayf(o, "that has skipped %s%llu unfinished job%s; rewind further back to run %s\n",
                 view_get(&answer, "counting") ? "at least " : "", skipped, skipped == 1 ? "" : "s",
                 skipped == 1 ? "it" : "them");
    return EXIT_OK;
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
    code = run_verb(h, &o, v);
    hearsay_close(h);
    return code;
}
