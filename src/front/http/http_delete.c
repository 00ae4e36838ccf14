/* http_delete.c - DELETE /topics/{filter}, DELETE /topics?id= and GET /deletions
 * (docs/operation/DELETE.md). */
#include "front/http/http_removal.h"

#include "base/when.h"
#include "core/types/types_text.h"
#include "front/cluster.h"
#include "front/deletions.h"
#include "front/http/http_feature.h"
#include "front/inquiry.h"
#include "front/partners.h"
#include "front/past.h"
#include "front/releases.h"
#include "front/render.h"
#include "front/take.h"

/* Ends the JSON object in h->text with the member "brokers", and sends it. */
static void
reply_with_brokers(struct conn *c, struct http_conn *h)
{
    static const char *const name[] = {
        [ERASURE_DONE]        = "erased",
        [ERASURE_RUNNING]     = "erasing",
        [ERASURE_WIPING]      = "wiping",
        [ERASURE_DAMAGED]     = "damaged",
        [ERASURE_HANGING]     = "hanging",
        [ERASURE_PENDING]     = "pending",
        [ERASURE_UNREACHABLE] = "unreachable",
        [ERASURE_UNSUPPORTED] = "unsupported",
        [ERASURE_REMOVED]     = "removed",
    };
    struct erasure member[MEMBERS_MAX];
    uint32_t       count = server_erasures(conn_server(c), member);
    render(&h->text, STR("\"brokers\":["));
    for (uint32_t i = 0; i < count; i++) {
        char address[ADDR_TEXT_BYTES];
        addr_text(&member[i].broker, address);
        buf_sayf(&h->text, "%s{\"address\":\"%s\",\"state\":\"%s\",\"percent\":%u}",
                 i > 0 ? "," : "", address, name[member[i].state], member[i].percent);
    }
    render(&h->text, STR("]}\n"));
    http_reply(c, h,
               &(struct http_said){.status = 200, .type = HTTP_JSON, .body = buf_str(&h->text)});
}

struct http_problem
http_delete_problem(enum err err)
{
    if (err == ERR_NOTFOUND)
        return (struct http_problem){
            404, "not_found",
            "this broker knows no message with one of these ids, so nothing was deleted: check the "
            "ids, or use the broker that accepted the message"};
    if (err == ERR_REFUSED)
        return (struct http_problem){409, "older_broker",
                                     "a reachable broker runs a release that cannot delete: "
                                     "'hearsay delete --status' names it; upgrade it first"};
    if (err == ERR_BUSY)
        return (struct http_problem){503, "too_many",
                                     "too many requests to delete are under way: try again later"};
    if (err == ERR_LIMIT)
        return (struct http_problem){
            507, "too_many",
            "the deletions have reached a limit (65,536 of them, 64 MiB, or 24,576 streams in "
            "one), because a broker has not erased their messages: 'hearsay delete --status' names "
            "it; start it, upgrade it or forget it"};
    if (err == ERR_FULL)
        return (struct http_problem){507, "disk_full",
                                     "the disk is too full to record the deletion: free "
                                     "a few MiB, or use another broker"};
    return (struct http_problem){
        503, "unreadable",
        "the messages cannot be read from disk, so nothing was deleted: use another broker"};
}

static struct http_problem
explain_failure(struct conn *c, const struct delete_result *result)
{
    if (result->err == ERR_UNAVAILABLE)
        return http_unavailable(c);
    if (result->err == ERR_STALE)
        return (struct http_problem){
            409, "older_broker",
            server_find_older_member(conn_server(c), deletion_first_release(DELETE_UNDO))};
    if (result->err == ERR_INVALID)
        return (struct http_problem){
            409, "no_undo",
            "the import may have replaced rows whose individual readings were gone. An undo cannot "
            "bring them back, so nothing was deleted: import the right readings, or remove the "
            "times with 'hearsay delete --readings'"};
    if (result->err == ERR_MORE)
        return (struct http_problem){
            409, "no_undo",
            "an undo would cost whole rows, because no reachable broker has all their individual "
            "readings, so nothing was deleted: start a broker that has them, or remove the times "
            "with 'hearsay delete --readings'"};
    if (result->err == ERR_BUSY)
        return (struct http_problem){503, "too_many",
                                     "the statistics cannot check the undo now, so nothing was "
                                     "deleted: see 'hearsay status', and try again"};
    return http_delete_problem(result->err);
}

static bool
is_same_answer(const struct inquired_broker *a, const struct inquired_broker *b)
{
    return a->problem == b->problem && str_eq(buf_str(&a->answer.rows), buf_str(&b->answer.rows));
}

/* Appends the object for the first of these brokers, and names all that have the same answer. */
static void
render_loss(struct buf *out, const struct inquired_broker *broker, uint32_t count)
{
    struct str         rows = buf_str(&broker->answer.rows);
    struct inquiry_row row;
    for (uint32_t i = 0; i < count; i++)
        if (is_same_answer(broker, &broker[i])) {
            render(out, i == 0 ? STR("{\"brokers\":[") : STR(","));
            render_text(out, str_of(broker[i].name));
        }
    render(out, STR("],"));
    if (inquiry_get_row(&rows, &row))
        render(out, str_cut(row.object, 1, row.object.n));
    else
        buf_sayf(out, "\"problem\":\"%s\"}", broker->problem);
}

/* Ends the answer to a dry run.  Each broker has statistics of its own, which may reach further
 * back than those of this one. */
static void
reply_with_losses(struct conn *c, const struct inquiry *q, const struct inquired_broker *broker,
                  uint32_t count)
{
    struct http_conn *h = conn_state(c);
    (void)q;
    render(&h->text, STR("\"statistics\":["));
    for (uint32_t i = 0, shown = 0; i < count; i++) {
        uint32_t first = 0;
        while (!is_same_answer(&broker[first], &broker[i]))
            first++;
        if (first < i || (!broker[i].problem && broker[i].answer.rows.n == 0))
            continue;
        render(&h->text, shown++ > 0 ? STR(",") : STR(""));
        render_loss(&h->text, broker + i, count - i);
    }
    render(&h->text, STR("],"));
    reply_with_brokers(c, h);
}

void
http_delete_reply(struct conn *c, const struct delete_result *result)
{
    struct http_conn *h = conn_state(c);
    if (result->err != ERR_OK) {
        const struct http_problem p = explain_failure(c, result);
        http_reply_problem_with(c, h, &p, NULL);
        return;
    }
    if (result->is_dry_run && result->is_undo)
        render(&h->text, STR("\"undo\":true,"));
    if (result->retained > 0)
        buf_sayf(&h->text, "\"retained\":%llu,", (unsigned long long)result->retained);
    if (server_past(conn_server(c)).is_behind && server_has_others(conn_server(c)) &&
        server_past(conn_server(c)).phase != PAST_FETCHING)
        render(&h->text, STR("\"behind\":true,"));
    const struct inquiry q = {
        .kind = INQUIRY_DELETION, .flags = INQUIRY_ALL, .text = result->question};
    const struct http_problem busy = http_delete_problem(ERR_BUSY);
    if (!result->is_dry_run)
        reply_with_brokers(c, h);
    else if (q.text.n == 0)
        reply_with_losses(c, &q, NULL, 0);
    else if (server_inquire(c, &q, reply_with_losses) != ERR_OK)
        http_reply_problem_with(c, h, &busy, NULL);
}

static void
on_delete_done(struct conn *c, const struct delete_result *result)
{
    struct http_conn *h = conn_state(c);
    buf_reset(&h->text);
    if (result->is_dry_run)
        buf_sayf(&h->text, "{\"messages\":%llu,\"bytes\":%llu,\"delayed\":%llu,",
                 (unsigned long long)result->messages, (unsigned long long)result->bytes,
                 (unsigned long long)result->delayed);
    else
        render(&h->text, STR("{\"deleted\":true,"));
    http_delete_reply(c, result);
}

/* Returns NULL or the error message, as does the next function. */
static const char *
read_before(struct str text, struct wall now, struct wall *before)
{
    uint64_t age_ms;
    if (text.n == 0)
        return NULL;
    if (http_duration_ms(text, &age_ms))
        before->ms = now.ms - (int64_t)age_ms;
    else if (!when_has_zone(text) || !when_parse(text, now, before))
        return "before must be an age such as 30d, or a moment such as 2026-01-02T15:04:05Z";
    before->ms = before->ms > 0 ? before->ms : 0;
    return NULL;
}

static const char *
read_ids(struct str list, struct delete_request *request)
{
    static const char wrong[] = "name a filter, as in /topics/cars/%23, or 1 to 256 ids with "
                                "commas between them, as in /topics?id=00c0ffee00c0ffee-42";
    for (struct str id; str_next_item(&list, &id); request->id_count++)
        if (request->id_count == DELETE_IDS_MAX ||
            !mark_parse(id, &request->ids[request->id_count]))
            return wrong;
    return request->id_count > 0 ? NULL : wrong;
}

static struct http_problem
start_delete(struct conn *c, const struct http_ask *ask, bool has_filter)
{
    struct http_removal r;
    struct http_problem p =
        http_removal_read(ask, has_filter ? &http_delete_params : &http_delete_ids_params, &r);
    if (p.status != 0)
        return p;
    struct delete_request request = {.filter     = r.filter,
                                     .before     = DELETION_ANY_TIME,
                                     .is_dry_run = r.is_dry_run,
                                     .kind       = r.kind};

    const char *wrong = has_filter
                            ? read_before(r.extra, server_wall(conn_server(c)), &request.before)
                            : read_ids(r.extra, &request);
    if (wrong)
        return (struct http_problem){400, "bad_parameter", wrong};
    enum err err = server_start_deletion(c, &request, on_delete_done);
    if (err == ERR_STALE)
        return (struct http_problem){
            409, "older_broker",
            server_find_older_member(conn_server(c), deletion_first_release(request.kind))};
    return err == ERR_OK ? p : http_delete_problem(err);
}

/* A deletion covers the messages that the peers have announced, so it waits for a broker's first
 * link as long as work groups do. */
bool
http_delete_must_wait(struct conn *c, struct http_conn *h)
{
    if (!server_past(conn_server(c)).is_behind || server_has_caught_up(conn_server(c)))
        return false;
    conn_wait_for_engine(c);
    h->busy = false;
    return true;
}

static enum err
handle_delete(struct conn *c, struct http_conn *h, const struct http_ask *ask, bool has_filter)
{
    if (http_delete_must_wait(c, h))
        return ERR_BUSY;
    const struct http_problem p = start_delete(c, ask, has_filter);
    if (p.status != 0)
        http_reply_problem_with(c, h, &p, NULL);
    return ERR_OK;
}

enum err
http_delete(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    return handle_delete(c, h, ask, true);
}

enum err
http_delete_ids(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    return handle_delete(c, h, ask, false);
}

static void
render_deletion(struct buf *out, const struct deletion *d)
{
    char time[WALL_TEXT_BYTES];
    wall_text(d->made, time);
    buf_sayf(out, "{\"id\":\"%016llx\",\"time\":\"%s\",", (unsigned long long)d->id, time);
    if (d->before.ms != DELETION_ANY_TIME.ms) {
        wall_text(d->before, time);
        buf_sayf(out, "\"before\":\"%s\",", time);
    }
    if (d->kind != DELETE_EVERYTHING)
        buf_sayf(out, "\"kind\":\"%.*s\",", STR_ARG(deletion_kind_name(d->kind)));
    if (d->kind == DELETE_READINGS) {
        wall_text(d->since, time);
        buf_sayf(out, "\"since\":\"%s\",\"field\":", time);
        render_text(out, d->field);
        render(out, STR(","));
    }
    if (d->filter.n > 0) {
        render(out, STR("\"filter\":"));
        render_text(out, d->filter);
    } else {
        buf_sayf(out, "\"ids\":%u", d->mark_count);
    }
    render(out, STR("}"));
}

enum err
http_deletions(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    const struct deletions *set = server_deletions(conn_server(c));
    (void)ask;
    buf_reset(&h->text);
    render(&h->text, STR("{\"deletions\":["));
    for (uint32_t i = 0, shown = 0; set && i < set->count; i++) {
        if (deletion_is_retirement(&set->at[i]))
            continue;
        render(&h->text, shown++ > 0 ? STR(",") : STR(""));
        render_deletion(&h->text, &set->at[i]);
    }
    render(&h->text, STR("],"));
    reply_with_brokers(c, h);
    return ERR_OK;
}
