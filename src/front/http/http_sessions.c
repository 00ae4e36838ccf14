/* http_sessions.c - the routes about clients: GET /sessions, DELETE /sessions/{id} and
 * GET /refusals.  Each turns its request into an inquiry (front/inquiry.h), and joins the answers.
 *
 * The list of sessions goes through the brokers one after another, in parts of `limit` sessions.  A
 * part that is not the last has a number in "next", which the client passes as ?from=. */
#include "front/http/http.h"

#include "base/mem.h"
#include "codec/http_url.h"
#include "front/access.h"
#include "front/cluster.h"
#include "front/http/http_feature.h"
#include "front/http/http_param.h"
#include "front/inquiry.h"
#include "front/render.h"

#include <stdio.h>

enum { SESSIONS = 100 };

#define BAD_PERCENT "a % in a parameter must be followed by two hex digits"

/* ---- requests ----
 *
 * The functions that read parameters return NULL, or the error message. */

static bool
is_other_limit(struct str value, const void *ctx)
{
    const struct inquiry *defaults = ctx;
    uint64_t              n;
    return str_to_u64(value, &n) && n >= 1 && n <= INQUIRY_ROWS_MAX && n != defaults->limit;
}

static bool
is_later_part(struct str value, const void *ctx)
{
    uint64_t n;
    (void)ctx;
    return str_to_u64(value, &n) && n > 0;
}

static bool
is_on(struct str value, const void *ctx)
{
    (void)ctx;
    return str_eq(value, STR("1"));
}

/* Adds `flag` to *flags if the parameter is 1.  Returns false if it is neither 0 nor 1. */
static bool
read_flag(struct str query, struct str name, uint64_t flag, uint64_t *flags)
{
    struct str value;
    if (!http_query_find(query, name, &value) || str_eq(value, STR("0")))
        return true;
    *flags |= flag;
    return is_on(value, NULL);
}

/* Reads the parameters that both lists have.  The search text is decoded into `room`. */
static const char *
read_list_query(struct str query, uint8_t *room, struct inquiry *q)
{
    static const struct http_param known[] = {HTTP_PARAM("limit", is_other_limit),
                                              HTTP_PARAM("search", http_param_is_not_empty)};
    struct str                     value;
    const char *typo = http_near_miss(query, STR(""), known, sizeof known / sizeof *known, q);
    if (typo)
        return typo;
    if (http_query_find(query, STR("limit"), &value) &&
        (!str_to_u64(value, &q->limit) || q->limit < 1 || q->limit > INQUIRY_ROWS_MAX))
        return "limit must be a number from 1 to 1000";
    if (!read_flag(query, STR("all"), INQUIRY_ALL, &q->flags))
        return "all must be 0 or 1";
    if (http_query_find(query, STR("search"), &value) &&
        http_url_decode(value, room, &q->text) != ERR_OK)
        return BAD_PERCENT;
    return NULL;
}

static const char *
read_sessions_query(struct str query, uint8_t *room, struct inquiry *q)
{
    static const struct http_param known[] = {HTTP_PARAM("from", is_later_part),
                                              HTTP_PARAM("client", http_param_is_not_empty)};
    struct str                     value;
    const char *wrong = http_near_miss(query, STR(""), known, sizeof known / sizeof *known, NULL);
    if (!wrong)
        wrong = read_list_query(query, room, q);
    if (wrong)
        return wrong;
    if (http_query_find(query, STR("from"), &value) && !str_to_u64(value, &q->from))
        return "from must be the `next` of the part before";
    if (!read_flag(query, STR("ended"), INQUIRY_ENDED, &q->flags))
        return "ended must be 0 or 1";
    if (!http_query_find(query, STR("client"), &value))
        return NULL;
    if (q->text.n > 0)
        return "give either client or search, not both";
    q->flags |= INQUIRY_EXACT;
    q->limit = MEMBERS_MAX;
    return http_url_decode(value, room, &q->text) == ERR_OK ? NULL : BAD_PERCENT;
}

static enum err
start_inquiry(struct conn *c, const char *wrong, const struct inquiry *q, inquiry_done *done)
{
    if (wrong)
        http_reply_problem(c, conn_state(c), 400, "bad_parameter", wrong);
    /* Such a broker cannot tell yet whether the cluster is closed to this caller. */
    else if (server_facts(conn_server(c))->engine.sessions && !server_has_caught_up(conn_server(c)))
        http_reply_unavailable(c, conn_state(c));
    else if (server_inquire(c, q, done) != ERR_OK)
        http_reply_problem(c, conn_state(c), 503, "too_many",
                           "too many requests about clients wait for other brokers: try again");
    return ERR_OK;
}

/* ---- answers ---- */

static struct buf *
begin_answer(struct conn *c, struct str start)
{
    struct http_conn *h = conn_state(c);
    buf_reset(&h->text);
    render(&h->text, start);
    return &h->text;
}

/* Writes a comma unless the array has just begun. */
static void
separate_item(struct buf *out)
{
    if (buf_str(out).p[out->n - 1] != '[')
        render(out, STR(","));
}

/* Writes the row's object with the name of its broker, and leaves the object open. */
static void
begin_item(struct buf *out, const struct inquiry_row *row, const struct inquired_broker *from)
{
    separate_item(out);
    render(out, str_cut(row->object, 0, row->object.n - 1));
    render(out, STR(",\"broker\":"));
    render_text(out, str_of(from->name));
}

static void
send_answer(struct conn *c, const struct inquiry *q, const struct inquired_broker *broker,
            uint32_t count)
{
    struct http_conn *h   = conn_state(c);
    struct buf       *out = &h->text;
    if (q->flags & INQUIRY_ALL) {
        render(out, STR(",\"missing\":["));
        for (uint32_t i = 0; i < count; i++) {
            if (!broker[i].problem)
                continue;
            separate_item(out);
            render(out, STR("{\"broker\":"));
            render_text(out, str_of(broker[i].name));
            buf_sayf(out, ",\"detail\":\"%s\"}", broker[i].problem);
        }
        render(out, STR("]"));
    }
    render(out, STR("}\n"));
    http_reply(c, h, &(struct http_said){.status = 200, .type = HTTP_JSON, .body = buf_str(out)});
}

/* ---- GET /sessions ---- */

static void
end_session_item(const struct conn *reader, struct buf *out, struct str filters)
{
    render(out, STR(",\"first_filters\":["));
    while (filters.n > 0) {
        struct str filter = str_cut(filters, 0, str_index(filters, '\n'));
        filters           = str_cut(filters, filter.n + 1, filters.n);
        if (!conn_may_subscribe(reader, filter))
            continue;
        separate_item(out);
        render_text(out, filter);
    }
    render(out, STR("]}"));
}

static void
on_sessions(struct conn *c, const struct inquiry *q, const struct inquired_broker *broker,
            uint32_t count)
{
    struct buf *out    = begin_answer(c, STR("{\"sessions\":["));
    uint64_t    listed = 0, total = 0, next = 0;
    for (uint32_t rank = 0; rank < count; rank++) {
        const struct inquiry_answer *a    = &broker[rank].answer;
        struct str                   rows = buf_str(&a->rows);
        struct inquiry_row           row  = {0};
        total += a->result;
        if (next > 0)
            continue;
        for (; listed < q->limit && inquiry_get_row(&rows, &row); listed++) {
            begin_item(out, &row, &broker[rank]);
            end_session_item(c, out, row.filters);
        }
        uint64_t position = rows.n > 0 ? row.order : a->next;
        if (rows.n > 0 || a->next > 0)
            next = ((uint64_t)rank << 32) + (broker[rank].is_store ? position : (uint32_t)position);
    }
    render(out, STR("],\"next\":"));
    if (next > 0)
        render_u64(out, next);
    else
        render(out, STR("null"));
    render(out, STR(",\"total\":"));
    render_u64(out, total);
    send_answer(c, q, broker, count);
}

enum err
http_sessions(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    uint8_t        room[HTTP_HEAD_BYTES_MAX];
    struct inquiry q = {.kind = INQUIRY_SESSIONS, .limit = SESSIONS};
    (void)h;
    return start_inquiry(c, read_sessions_query(ask->request->query, room, &q), &q, on_sessions);
}

/* ---- GET /refusals ---- */

/* Merges the brokers' lists, each of which has its newest refusal first. */
static void
on_refusals(struct conn *c, const struct inquiry *q, const struct inquired_broker *broker,
            uint32_t count)
{
    struct buf         *out      = begin_answer(c, STR("{\"refusals\":["));
    struct str         *rest     = mem_new(count * sizeof *rest);
    struct inquiry_row *head     = mem_new(count * sizeof *head);
    bool               *has_head = mem_new(count * sizeof *has_head);
    for (uint32_t i = 0; i < count; i++) {
        rest[i]     = buf_str(&broker[i].answer.rows);
        has_head[i] = inquiry_get_row(&rest[i], &head[i]);
    }
    for (uint64_t listed = 0; listed < q->limit; listed++) {
        uint32_t newest = count;
        for (uint32_t i = 0; i < count; i++)
            if (has_head[i] && (newest == count || head[i].order > head[newest].order))
                newest = i;
        if (newest == count)
            break;
        begin_item(out, &head[newest], &broker[newest]);
        render(out, STR("}"));
        has_head[newest] = inquiry_get_row(&rest[newest], &head[newest]);
    }
    mem_free(rest);
    mem_free(head);
    mem_free(has_head);
    render(out, STR("]"));
    send_answer(c, q, broker, count);
}

enum err
http_refusals(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    uint8_t        room[HTTP_HEAD_BYTES_MAX];
    struct inquiry q = {.kind = INQUIRY_REFUSALS, .limit = INQUIRY_ROWS_MAX};
    (void)h;
    return start_inquiry(c, read_list_query(ask->request->query, room, &q), &q, on_refusals);
}

/* ---- DELETE /sessions/{id} ---- */

static void
on_kicked(struct conn *c, const struct inquiry *q, const struct inquired_broker *broker,
          uint32_t count)
{
    const struct inquired_broker *found = NULL, *unsure = NULL;
    char                          why[sizeof broker->name + 200];
    for (const struct inquired_broker *b = broker; b < broker + count; b++) {
        if (b->problem || b->answer.result == KICK_NOT_READY)
            unsure = b;
        else if (b->answer.result == KICK_WAS_CONNECTED ||
                 (b->answer.result == KICK_WAS_AWAY && !found))
            found = b;
    }
    if (!found && unsure) {
        snprintf(why, sizeof why, "the client may be at %s, but %s", unsure->name,
                 unsure->problem ? unsure->problem
                                 : "that broker is starting or stopping; try again");
        http_reply_problem(c, conn_state(c), 503, "not_ready", why);
        return;
    }
    if (!found) {
        http_reply_problem(
            c, conn_state(c), 404, "not_found",
            "no broker has a session with this client id; 'hearsay clients' lists them");
        return;
    }
    struct buf *out = begin_answer(c, STR("{\"broker\":"));
    render_text(out, str_of(found->name));
    buf_sayf(out, ",\"disconnected\":%s",
             found->answer.result == KICK_WAS_CONNECTED ? "true" : "false");
    send_answer(c, q, broker, count);
}

enum err
http_kick(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    static const struct http_param known = HTTP_PARAM("end", is_on);
    uint8_t                        room[HTTP_HEAD_BYTES_MAX];
    uint64_t                       ends = 0;
    struct inquiry                 q    = {.flags = INQUIRY_ALL, .admin = conn_user(c)};
    const char *wrong = http_near_miss(ask->request->query, STR(""), &known, 1, NULL);
    (void)h;
    if (!read_flag(ask->request->query, STR("end"), 1, &ends))
        wrong = "end must be 0 or 1";
    if (http_url_decode(ask->param, room, &q.text) != ERR_OK || q.text.n == 0)
        wrong = "the path must end with a client id, in which a % is followed by two hex digits";
    if (q.admin.n == 0)
        q.admin = conn_is_anonymous(c) ? STR("anonymous") : STR("local-admin");
    q.kind = ends ? INQUIRY_END : INQUIRY_KICK;
    return start_inquiry(c, wrong, &q, on_kicked);
}
