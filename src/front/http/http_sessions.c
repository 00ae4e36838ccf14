/* http_sessions.c - the routes about clients: GET /sessions, DELETE /sessions/{id}, GET /programs
 * and GET /refusals.  Each turns its request into an inquiry (front/inquiry.h), and joins the
 * answers.
 *
 * The list of sessions goes through the brokers one after another, in parts of `limit` sessions.  A
 * part that is not the last has a number in "next", which the client passes as ?from=. */
#include "front/http/http.h"

#include "base/mem.h"
#include "codec/http_url.h"
#include "front/access.h"
#include "front/cluster.h"
#include "front/http/http_feature.h"
#include "front/inquiry.h"
#include "front/render.h"

#include <stdio.h>

/* ---- requests ---- */

enum { LIMIT, SEARCH, ALL, FROM, CLIENT, ENDED };
static const struct http_param session_rows[] = {
    [LIMIT] = HTTP_PARAM("limit", NUMBER, "the most sessions; 100 by default", .min = 1,
                         .max = INQUIRY_ROWS_MAX, .preset = 100, .has_near_misses = true),
    [SEARCH] =
        HTTP_PARAM("search", NAME, "any part of a client id, user, address or reason for leaving",
                   .is_single = true, .has_near_misses = true),
    [ALL]    = HTTP_PARAM("all", FLAG, "1 asks all brokers"),
    [FROM]   = HTTP_PARAM("from", NUMBER, HTTP_FROM_HELP, .has_near_misses = true,
                          .wrong = "from must be the `next` of the part before"),
    [CLIENT] = HTTP_PARAM("client", NAME, "show only the session with this client id",
                          .is_single = true, .has_near_misses = true),
    [ENDED]  = HTTP_PARAM("ended", FLAG, "1 also lists recent clients whose sessions have ended"),
};
static const struct http_param refusal_rows[] = {
    [LIMIT] =
        HTTP_PARAM("limit", NUMBER, "the most refusals; 1000 by default", .min = 1,
                   .max = INQUIRY_ROWS_MAX, .preset = INQUIRY_ROWS_MAX, .has_near_misses = true),
    [SEARCH] = HTTP_PARAM("search", NAME, "any part of a client id, user, address, subject or code",
                          .is_single = true, .has_near_misses = true),
    [ALL]    = HTTP_PARAM("all", FLAG, "1 asks all brokers"),
};
enum { SORT = ALL + 1 };
static const struct http_param program_rows[] = {
    [LIMIT]  = HTTP_PARAM("limit", NUMBER, "the most programs; 100 by default", .min = 1,
                          .max = INQUIRY_ROWS_MAX, .preset = 100, .has_near_misses = true),
    [SEARCH] = HTTP_PARAM("search", NAME, "any part of a user, address or protocol",
                          .is_single = true, .has_near_misses = true),
    [ALL]    = HTTP_PARAM("all", FLAG, "1 asks all brokers"),
    [SORT]   = HTTP_PARAM("sort", NAME, "messages (the default), bytes, reads or lag",
                          .is_single = true, .has_near_misses = true),
};
enum { END };
static const struct http_param kick_rows[] = {
    [END] = HTTP_PARAM("end", FLAG, "1 also ends the session", .is_single = true,
                       .has_near_misses = true),
};
const struct http_params http_sessions_params = {
    HTTP_ROWS(session_rows), .bad_escape = {400, "bad_parameter", HTTP_BAD_ESCAPE}};
const struct http_params http_refusals_params = {
    HTTP_ROWS(refusal_rows), .bad_escape = {400, "bad_parameter", HTTP_BAD_ESCAPE}};
const struct http_params http_programs_params = {
    HTTP_ROWS(program_rows), .bad_escape = {400, "bad_parameter", HTTP_BAD_ESCAPE}};
const struct http_params http_kick_params = {HTTP_ROWS(kick_rows)};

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

/* The inquiry with spaces, which follows if a text with '+' finds nothing. */
struct second_try {
    struct inquiry inquiry; /* its text follows the struct */
    inquiry_done  *done;
    bool           is_due;
};

static void
on_first_try(struct conn *c, const struct inquiry *q, const struct inquired_broker *broker,
             uint32_t count)
{
    struct second_try *t = ((struct http_conn *)conn_state(c))->call_state;
    t->is_due            = true;
    for (uint32_t i = 0; i < count; i++)
        t->is_due &= broker[i].answer.rows.n == 0;
    if (t->is_due)
        conn_again(c);
    else
        t->done(c, q, broker, count);
}

/* The answer ends the call, perhaps before server_inquire() has finished with the inquiry. */
static void
start_second_try(struct conn *c, struct http_conn *h)
{
    struct second_try *t = h->call_state;
    if (!t->is_due)
        return;
    h->call = NULL;
    (void)start_inquiry(c, NULL, &t->inquiry, t->done);
    mem_free(t);
}

static void
free_second_try(struct http_conn *h)
{
    mem_free(h->call_state);
}

static enum err
start_search(struct conn *c, struct http_conn *h, struct inquiry *q, const struct http_value *name,
             inquiry_done *done)
{
    static const struct solo_call call = {.resume = start_second_try, .close = free_second_try};
    q->text                            = name->text;
    if (name->spaced.p) {
        struct second_try *t = h->call_state = mem_new(sizeof *t + name->spaced.n);
        *t                                   = (struct second_try){*q, done, false};
        t->inquiry.text = str_copy(&(uint8_t *){(uint8_t *)(t + 1)}, name->spaced);
        h->call         = &call;
    }
    return start_inquiry(c, NULL, q, name->spaced.p ? on_first_try : done);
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
    render_string(out, "broker", str_of(from->name));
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
    http_reply_json(c, h, buf_str(out));
}

/* ---- GET /sessions ---- */

static void
end_session_item(const struct conn *reader, struct buf *out, struct str filters)
{
    render(out, STR(",\"first_filters\":["));
    while (filters.n > 0) {
        struct str filter = str_take_until(&filters, '\n');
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
    render_count(out, "total", total);
    send_answer(c, q, broker, count);
}

enum err
http_sessions(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct http_arguments a;
    if (!http_params_read(c, ask, &http_sessions_params, &a))
        return ERR_OK;
    bool           is_exact = a.value[CLIENT].text.p;
    struct inquiry q        = {.kind = INQUIRY_SESSIONS, .from = a.value[FROM].number};
    q.limit                 = is_exact ? MEMBERS_MAX : a.value[LIMIT].number;
    q.flags                 = (a.value[ALL].number ? INQUIRY_ALL : 0) |
              (a.value[ENDED].number ? INQUIRY_ENDED : 0) | (is_exact ? INQUIRY_EXACT : 0);
    if (is_exact && a.value[SEARCH].text.n > 0)
        return start_inquiry(c, "give either client or search, not both", &q, on_sessions);
    return start_search(c, h, &q, &a.value[is_exact ? CLIENT : SEARCH], on_sessions);
}

/* ---- GET /refusals and GET /programs ---- */

/* Merges the brokers' lists, each of which has its highest `order` first, and ends the array. */
static void
merge_rows(struct buf *out, const struct inquiry *q, const struct inquired_broker *broker,
           uint32_t count)
{
    struct str         *rest     = mem_new(count * sizeof *rest);
    struct inquiry_row *head     = mem_new(count * sizeof *head);
    bool               *has_head = mem_new(count * sizeof *has_head);
    for (uint32_t i = 0; i < count; i++) {
        rest[i]     = buf_str(&broker[i].answer.rows);
        has_head[i] = inquiry_get_row(&rest[i], &head[i]);
    }
    for (uint64_t listed = 0; listed < q->limit; listed++) {
        uint32_t highest = count;
        for (uint32_t i = 0; i < count; i++)
            if (has_head[i] && (highest == count || head[i].order > head[highest].order))
                highest = i;
        if (highest == count)
            break;
        begin_item(out, &head[highest], &broker[highest]);
        render(out, STR("}"));
        has_head[highest] = inquiry_get_row(&rest[highest], &head[highest]);
    }
    mem_free(rest);
    mem_free(head);
    mem_free(has_head);
    render(out, STR("]"));
}

static void
on_refusals(struct conn *c, const struct inquiry *q, const struct inquired_broker *broker,
            uint32_t count)
{
    merge_rows(begin_answer(c, STR("{\"refusals\":[")), q, broker, count);
    send_answer(c, q, broker, count);
}

enum err
http_refusals(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct http_arguments a;
    if (!http_params_read(c, ask, &http_refusals_params, &a))
        return ERR_OK;
    struct inquiry q = {.kind = INQUIRY_REFUSALS, .limit = a.value[LIMIT].number};
    q.flags          = a.value[ALL].number ? INQUIRY_ALL : 0;
    return start_search(c, h, &q, &a.value[SEARCH], on_refusals);
}

static void
on_programs(struct conn *c, const struct inquiry *q, const struct inquired_broker *broker,
            uint32_t count)
{
    struct buf *out   = begin_answer(c, STR("{\"programs\":["));
    uint64_t    total = 0;
    merge_rows(out, q, broker, count);
    for (uint32_t i = 0; i < count; i++)
        total += broker[i].answer.result;
    render_count(out, "total", total);
    send_answer(c, q, broker, count);
}

enum err
http_programs(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    static const char *const order[] = {[PROGRAMS_BY_MESSAGES] = "messages",
                                        [PROGRAMS_BY_BYTES]    = "bytes",
                                        [PROGRAMS_BY_READS]    = "reads",
                                        [PROGRAMS_BY_LAG]      = "lag"};
    struct http_arguments    a;
    if (!http_params_read(c, ask, &http_programs_params, &a))
        return ERR_OK;
    struct inquiry q = {.kind = INQUIRY_PROGRAMS, .limit = a.value[LIMIT].number};
    q.flags          = a.value[ALL].number ? INQUIRY_ALL : 0;
    while (a.value[SORT].text.n > 0 && !str_eq(a.value[SORT].text, str_of(order[q.from])))
        if (++q.from == sizeof order / sizeof *order)
            return start_inquiry(c, "sort must be messages, bytes, reads or lag", &q, on_programs);
    return start_search(c, h, &q, &a.value[SEARCH], on_programs);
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
    struct http_arguments a;
    if (!http_params_read(c, ask, &http_kick_params, &a))
        return ERR_OK;
    uint8_t        room[HTTP_HEAD_BYTES_MAX];
    struct inquiry q     = {.flags = INQUIRY_ALL, .admin = conn_user(c)};
    const char    *wrong = NULL;
    (void)h;
    if (http_url_decode(ask->param, room, &q.text) != ERR_OK || q.text.n == 0)
        wrong = "the path must end with a client id, in which a % is followed by two hex digits";
    if (q.admin.n == 0)
        q.admin = conn_is_anonymous(c) ? STR("anonymous") : STR("local-admin");
    q.kind = a.value[END].number ? INQUIRY_END : INQUIRY_KICK;
    return start_inquiry(c, wrong, &q, on_kicked);
}
