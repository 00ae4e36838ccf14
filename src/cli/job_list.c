/* `hearsay groups jobs`: lists the jobs of a group, or shows one in full. */
#include "base/utf8.h"
#include "base/when.h"
#include "cli/group_verbs.h"
#include "cli/older_broker.h"
#include "cli/print/message_view.h"
#include "cli/print/table.h"
#include "codec/json_write.h"

#include <stdio.h>
#include <time.h>

enum { PAGE_JOBS_MAX = 1000 };
enum { WORKER_COLUMNS = 32, REASON_COLUMNS = 60, TOPIC_COLUMNS = 80, BODY_COLUMNS = 40 };

static const struct table_column column[] = {
    {.key = "id", .title = "ID"},
    {.key = "state", .title = "STATE", .bad = "dead"},
    {.key = "attempt", .title = "ATTEMPT", .right = true},
    {.key = "worker", .title = "WORKER"},
    {.key = "next_attempt", .title = "NEXT ATTEMPT"},
    {.key = "reason", .title = "REASON"},
    {.key = "topic", .title = "TOPIC"},
    {.key = "body", .title = "BODY"},
};

struct listing {
    struct buf rows; /* of the table, as JSON objects */
    struct buf next; /* names the next page, zero-terminated; empty if there is none */
    uint64_t   count;
    bool       is_json, is_partial;
};

/* ---- the table ---- */

/* Appends a member with the start of a text, in one line. */
static void
add_cell(struct buf *row, const struct view *job, const char *key, size_t columns_max)
{
    struct buf text = {0};
    size_t     end  = 0;
    uint32_t   code_point;
    view_show(view_get(job, key), &text);
    for (size_t columns = 0; end < text.n && columns < columns_max; columns++) {
        size_t bytes = utf8_decode(str_cut(buf_str(&text), end, text.n), &code_point);
        end += bytes > 0 ? bytes : 1;
    }
    if (end < text.n) {
        text.n = end;
        buf_sayf(&text, "...");
    }
    buf_sayf(row, ",\"%s\":", key);
    CHECK(json_add_text(row, buf_str(&text)) == ERR_OK);
    buf_fini(&text);
}

static void
add_next_attempt(struct buf *row, const struct view *job)
{
    enum { MINUTE = 60, HOUR = 60 * MINUTE };
    const struct wall now = {(int64_t)time(NULL) * 1000};
    struct wall       due;
    if (!when_parse(view_raw(job, "next_attempt"), now, &due))
        return;
    long long s = (due.ms - now.ms) / 1000;
    buf_sayf(row, ",\"next_attempt\":");
    if (s <= 0)
        buf_sayf(row, "\"now\"");
    else if (s < 2 * MINUTE)
        buf_sayf(row, "\"in %lld s\"", s);
    else if (s < 2 * HOUR)
        buf_sayf(row, "\"in %lld min\"", (s + MINUTE / 2) / MINUTE);
    else
        buf_sayf(row, "\"in %lld h\"", (s + HOUR / 2) / HOUR);
}

static void
add_row(struct buf *rows, const struct view *job)
{
    buf_sayf(rows, "%s{\"id\":\"%.*s\"", rows->n > 0 ? "," : "", STR_ARG(view_raw(job, "id")));
    add_cell(rows, job, "state", SIZE_MAX);
    add_cell(rows, job, "attempt", SIZE_MAX);
    add_cell(rows, job, "worker", WORKER_COLUMNS);
    add_next_attempt(rows, job);
    add_cell(rows, job, "reason", REASON_COLUMNS);
    add_cell(rows, job, "topic", TOPIC_COLUMNS);
    if (view_get(job, "body_base64"))
        buf_sayf(rows, ",\"body\":\"(binary)\"");
    else
        add_cell(rows, job, "body", BODY_COLUMNS);
    buf_sayf(rows, "}");
}

/* ---- listing ---- */

/* Adds up to `room` further jobs to the listing, or prints them if it is in JSON. */
static enum hearsay_status
read_page(struct hearsay *h, const struct options *o, uint64_t room, struct listing *list)
{
    char                path[GROUP_PATH_BYTES], limit[24];
    struct hearsay_pair param[4]    = {{"limit", limit}, {"state", options_text(o, "state")}};
    size_t              param_count = 2, bytes;
    const char         *body;
    struct view         page, job;
    struct json_value   item;
    snprintf(path, sizeof path, "/groups/%.128s/jobs", o->operand[1]);
    snprintf(limit, sizeof limit, "%d", room < PAGE_JOBS_MAX ? (int)room : PAGE_JOBS_MAX);
    if (options_text(o, "contains"))
        param[param_count++] = (struct hearsay_pair){"contains", options_text(o, "contains")};
    if (list->next.n > 0)
        param[param_count++] = (struct hearsay_pair){"page", (const char *)buf_str(&list->next).p};
    enum hearsay_status status = hearsay_get(h, path, param, param_count, &body, &bytes);
    if (status != HEARSAY_OK)
        return status;
    if (!view_open(&page, str_of(body)))
        return HEARSAY_BROKEN;

    struct str rest = view_items(view_get(&page, "jobs"));
    for (; view_next(&rest, &item) && view_open(&job, item.raw); list->count++) {
        if (list->is_json)
            message_view_print_json(item.raw);
        else
            add_row(&list->rows, &job);
        list->is_partial |= view_get(&job, "partial") != NULL;
    }
    list->is_partial |= view_get(&page, "partial") != NULL;
    buf_reset(&list->next);
    if (view_get(&page, "next")) {
        buf_append(&list->next, view_raw(&page, "next"));
        buf_append(&list->next, STR("\0"));
    }
    return HEARSAY_OK;
}

/* The job that an operator is looking for may have died, and the default list lacks those. */
static void
mention_dead_jobs(struct hearsay *h, const struct options *o)
{
    struct view group;
    if (group_look_up(h, o->operand[1], &group) != HEARSAY_OK)
        return;
    unsigned long long count = view_count(&group, "dead");
    if (count > 0 && options_text(o, "contains"))
        cli_sayf(o,
                 "this has searched only the unfinished jobs: add --state dead to search the %llu "
                 "dead job%s of %s\n",
                 count, count == 1 ? "" : "s", o->operand[1]);
    else if (count > 0)
        cli_sayf(o, "%s also has %llu dead job%s, which --state dead lists\n", o->operand[1], count,
                 count == 1 ? "" : "s");
}

static int
list_jobs(struct hearsay *h, const struct options *o)
{
    struct listing      list  = {.is_json = options_flag(o, "json")};
    long                given = options_number(o, "limit");
    uint64_t            limit = given > 0 ? (uint64_t)given : UINT64_MAX;
    enum hearsay_status status;
    do
        status = read_page(h, o, limit - list.count, &list);
    while (status == HEARSAY_OK && list.next.n > 0 && list.count < limit && !ferror(stdout));
    if (status == HEARSAY_OK && !list.is_json)
        table_print(buf_str(&list.rows), column, sizeof column / sizeof *column);
    bool has_more = list.next.n > 0;
    buf_fini(&list.rows);
    buf_fini(&list.next);
    if (status != HEARSAY_OK)
        return older_broker_fail_job_call(o->command, h, status);
    if (cli_finish(o->command) != EXIT_OK)
        return EXIT_ERROR;

    if (has_more)
        cli_sayf(o, "there may be more jobs: raise --limit, or give --limit 0 for all\n");
    if (list.is_partial)
        cli_sayf(o, JOB_PARTIAL_REMARK);
    if (!options_is_typed(o, "state"))
        mention_dead_jobs(h, o);
    return EXIT_OK;
}

/* ---- one job ---- */

static int
show_job(struct hearsay *h, const struct options *o, const char *id)
{
    char        path[GROUP_PATH_BYTES];
    const char *body;
    size_t      bytes;
    struct view job;
    snprintf(path, sizeof path, "/groups/%.128s/jobs/%s", o->operand[1], id);
    enum hearsay_status status = hearsay_get(h, path, NULL, 0, &body, &bytes);
    if (status != HEARSAY_OK || !view_open(&job, str_of(body)))
        return older_broker_fail_job_call(o->command, h,
                                          status == HEARSAY_OK ? HEARSAY_BROKEN : status);
    if (options_flag(o, "json"))
        message_view_print_json(str_of(body));
    else
        message_view_print(&job);
    int code = cli_finish(o->command);
    if (view_get(&job, "whole_bytes"))
        cli_sayf(o, "the body is cut short: 'hearsay message %s' prints all of it\n", id);
    return code;
}

int
job_list_show(struct hearsay *h, const struct options *o)
{
    if (o->operand_count > GROUP_FIRST_ID_INDEX)
        return show_job(h, o, o->operand[GROUP_FIRST_ID_INDEX]);
    return list_jobs(h, o);
}
