/* json_groups.c - work groups on a JSON socket (docs/reference/WORK.md).
 *
 * front/group_request.h validates and applies the requests; this file reads them from JSON and
 * writes the answers.  A definition or a settlement is answered once it is on disk, in the order of
 * the requests.
 *
 * A take waits for messages, and the connection handles no later request meanwhile.  Its answer is
 * sent when the take has ended and all earlier answers have been sent.  A question to the other
 * brokers waits in the same way, but begins only after all earlier answers.  Showing a group,
 * changing it, and settling the messages of another broker each need such a question. */
#include "front/json/json_conn.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/hash.h"
#include "base/mem.h"
#include "front/group_request.h"
#include "front/render.h"

#include <string.h>

enum {
    REQUEST_BYTES_MAX = 256 << 10,                  /* a million ids would block the loop */
    TAKE_BYTES        = PAGE_BYTES_MAX - (3 << 19), /* an answer of this size is full */
    HURRY_MS          = 200,
};

/* A pending take, or a pending question. */
struct json_take {
    bool                     is_question;
    bool                     is_ready; /* finished, but an earlier answer is still pending */
    struct buf               text;
    uint32_t                 count;
    uint64_t                 group; /* the id of the group that gave the messages, or changes */
    struct large_body_insert large;
    struct mono              began;
    struct group_settlement  settlement;
};

/* ---- reading the request ---- */

/* Sets *text to the digits of a number, or to the value of a string, which is unescaped into `room`
 * if necessary.  Returns false for any other value. */
static bool
read_text(const struct json_value *v, struct buf *room, struct str *text)
{
    uint8_t *at;
    if (v->kind == JSON_KIND_NUMBER) {
        *text = v->raw;
        return true;
    }
    CHECK(buf_room(room, v->raw.n + 1, &at) == ERR_OK);
    if (!json_text(v, at, text))
        return false;
    if (v->escaped)
        buf_grew(room, text->n);
    return true;
}

/* Reads one id, or an array of ids, as a comma-separated list. */
static bool
read_ids(const struct json_value *v, struct buf *room, struct str *ids)
{
    struct json_value one;
    struct str        rest, text;
    if (v->kind != JSON_KIND_ARRAY)
        return read_text(v, room, ids);
    size_t from = room->n;
    for (rest = json_items(v); json_items_next(&rest, &one);) {
        if (one.kind != JSON_KIND_STRING || one.escaped)
            return false;
        text = one.raw;
        render(room, text);
        render(room, STR(","));
    }
    *ids = str_cut(buf_str(room), from, room->n);
    return true;
}

static bool
read_filters(const struct json_value *v, struct buf *room, struct group_request *request)
{
    struct json_value one;
    if (v->kind != JSON_KIND_ARRAY)
        return false;
    for (struct str rest = json_items(v), text; json_items_next(&rest, &one);) {
        if (one.kind != JSON_KIND_STRING || !read_text(&one, room, &text))
            return false;
        group_request_add_filter(request, text);
    }
    return request->filter_count > 0;
}

/* Fills *request from the members of the object.  Returns NULL, or the error message. */
static const char *
read_group_request(const struct json_members *m, struct buf *room, struct group_request *request)
{
    const struct json_value *name = json_given(m, STR("group")), *ids = json_given(m, STR("id"));
    if (!name || name->kind != JSON_KIND_STRING || !read_text(name, room, &request->name))
        return "\"group\" must be the name of a group, in a string";
    for (int i = 0; i < GROUP_PARAMETERS; i++) {
        const struct json_value *v = json_given(m, str_of(group_parameter_name[i]));
        if (v && (i == GROUP_FINAL || i == GROUP_ALARM_DEAD) &&
            (v->kind == JSON_KIND_TRUE || v->kind == JSON_KIND_FALSE))
            request->given[i] = v->kind == JSON_KIND_TRUE ? STR("1") : STR("0");
        else if (v && !read_text(v, room, &request->given[i]) && i != GROUP_WORKER)
            return "the options of work groups are strings or numbers";
    }
    const struct json_value *filters = json_given(m, STR("topics"));
    if (filters && !read_filters(filters, room, request))
        return "\"topics\" must be a list of filters";
    if (ids && !read_ids(ids, room, &request->ids))
        return "\"id\" must be the id of a message, or a list of them";
    const struct json_value *leases = json_given(m, STR("leases"));
    if (leases && !read_ids(leases, room, &request->leases))
        return "\"leases\" must be a list of strings, each with an id, a colon and a lease_token";
    return NULL;
}

/* ---- answers ---- */

static void
render_refusal(struct buf *out, const struct group_refusal *w, struct str ref)
{
    render(out, STR("{\"type\":\"error\",\"code\":"));
    render_text(out, str_of(w->code));
    render_string(out, "error", str_of(w->why));
    if (w->is_removed)
        render(out, STR(",\"removed\":true"));
    render_end(out, ref);
}

static enum err
send_refusal(struct conn *c, struct json_conn *j, const struct group_refusal *w, struct str ref)
{
    json_trace_refusal(c, j->requests + 1, w->why);
    buf_reset(&j->cursor);
    render_refusal(&j->cursor, w, ref);
    json_reply(c, j, buf_str(&j->cursor));
    return ERR_OK;
}

static void
queue_answer(struct json_conn *j, const struct buf *line, struct str ref)
{
    buf_reset(&j->cursor);
    render(&j->cursor, ref);
    render(&j->cursor, buf_str(line));
    json_pending_add(j,
                     (struct json_pending){.kind    = PENDING_GROUP,
                                           .request = j->requests + 1,
                                           .ref_n   = (uint16_t)ref.n},
                     buf_str(&j->cursor));
}

/* Answers a request whose write returned `e`.  After OK, `line` is queued until the write is on
 * disk.  After NOTFOUND there was nothing to write, and `line` is the answer at once.  Returns BUSY
 * if the request has to be handled again, and otherwise OK. */
static enum err
wait_for_disk(struct conn *c, struct json_conn *j, enum err e, const struct buf *line,
              struct str ref)
{
    if (e == ERR_OK)
        queue_answer(j, line, ref);
    else if (e == ERR_NOTFOUND)
        json_reply(c, j, buf_str(line));
    else if (e != ERR_BUSY)
        json_reply_error(c, j, json_engine_failure(c, e), ref);
    return e == ERR_BUSY ? e : ERR_OK;
}

/* Answers the PENDING_GROUP item that is first in the queue. */
static void
send_queued_answer(struct conn *c, struct json_conn *j, enum err e)
{
    const struct json_pending *d    = &j->pending[j->pending_first % j->pending_cap];
    struct str                 text = json_pending_text(j);
    if (e == ERR_OK) {
        conn_write(c, str_cut(text, d->ref_n, text.n));
    } else {
        json_trace_refusal(c, d->request, json_engine_failure(c, e));
        render_error(conn_out(c), str_of(json_engine_failure(c, e)), (struct mark){0},
                     str_cut(text, 0, d->ref_n));
    }
    if (j->take && j->take->is_question)
        json_take_close(j);
    json_answered(c, j);
}

static void
on_change_spread(struct conn *c, const struct group_answers *answers)
{
    (void)answers;
    send_queued_answer(c, conn_state(c), ERR_OK);
}

void
json_group_answer(struct conn *c, struct json_conn *j, const struct outcome *o)
{
    if (o->err == ERR_OK && j->take && j->take->is_question)
        server_spread_change(c, j->take->group, &o->mark, on_change_spread);
    else
        send_queued_answer(c, j, o->err);
}

/* ---- changing and showing a group ---- */

static bool
is_definition(const struct group_request *request)
{
    for (int i = GROUP_TOPIC; i <= GROUP_ORDERED_BY; i++)
        if (request->given[i].p)
            return true;
    return request->filter_count > 0;
}

/* Creates j->take and queues its answer.  Later requests wait until that answer is sent. */
static struct json_take *
begin_take(struct conn *c, struct json_conn *j, struct str ref)
{
    j->take        = mem_new(sizeof *j->take);
    j->take->began = server_now(conn_server(c));
    buf_init(&j->take->text, 0);
    json_pending_add(j, (struct json_pending){.kind = PENDING_TAKE, .request = j->requests + 1},
                     ref);
    return j->take;
}

static void
end_question(struct conn *c, struct json_conn *j)
{
    conn_write(c, buf_str(&j->take->text));
    json_take_close(j);
    json_answered(c, j);
}

static void
on_workers_found(struct conn *c, const struct group_answers *answers)
{
    struct json_conn *j = conn_state(c);
    group_request_render_workers(answers->workers, &j->take->text);
    render_end(&j->take->text, json_pending_text(j));
    end_question(c, j);
}

static enum err
show_group(struct conn *c, struct json_conn *j, const struct group_request *request, struct str ref)
{
    struct group_refusal refusal;
    if (json_pending_count(j) > 0)
        return ERR_BUSY;
    const struct group *g = group_request_find(c, request->name, GROUP_TO_SHOW, &refusal);
    if (!g)
        return send_refusal(c, j, &refusal, ref);
    struct json_take *t = begin_take(c, j, ref);
    t->is_question      = true;
    render(&t->text, STR("{\"type\":\"group\","));
    group_request_render_group(c, g, &t->text);
    server_find_workers(c, g, on_workers_found);
    return ERR_OK;
}

static enum err
change_group(struct conn *c, struct json_conn *j, struct str verb,
             const struct group_request *request, struct str ref)
{
    struct group_refusal refusal;
    struct buf           line = {0};
    if (json_pending_count(j) > 0)
        return ERR_BUSY;
    render(&line, STR("{\"type\":\"group\","));
    enum err e = group_request_change(c, verb, request, &line, &refusal, j->pending_next);
    render_end(&line, ref);
    if (e == ERR_OK || e == ERR_NOTFOUND) {
        queue_answer(j, &line, ref);
        j->take  = mem_new(sizeof *j->take);
        *j->take = (struct json_take){.is_question = true, .group = hash64(request->name)};
        if (e == ERR_NOTFOUND)
            server_spread_change(c, j->take->group, NULL, on_change_spread);
    } else if (e == ERR_INVALID) {
        send_refusal(c, j, &refusal, ref);
    } else if (e != ERR_BUSY) {
        json_reply_error(c, j, json_engine_failure(c, e), ref);
    }
    buf_fini(&line);
    return e == ERR_BUSY ? e : ERR_OK;
}

/* ---- taking messages ---- */

/* Returns true if the take is first in the queue.  The length of the queue does not tell, because
 * errors for unreadable input may be queued behind the take. */
static bool
take_is_first(const struct json_conn *j)
{
    return j->pending[j->pending_first % j->pending_cap].kind == PENDING_TAKE;
}

static void
end_take(struct conn *c, struct json_conn *j)
{
    struct json_take *t = j->take;
    struct str        text;
    t->is_ready = !take_is_first(j);
    if (t->is_ready) {
        conn_deadline(c, MONO_NEVER);
        return;
    }
    if (t->count == 0)
        render(&t->text, STR("{\"type\":\"taken\",\"messages\":["));
    render(&t->text, STR("]"));
    render_end(&t->text, json_pending_text(j));
    text = buf_str(&t->text);
    if (t->large.body.blob) {
        conn_write(c, str_cut(text, 0, t->large.at));
        conn_write_large(c, &t->large.body);
        text = str_cut(text, t->large.at, text.n);
    }
    conn_write(c, text);
    conn_hold(c, 0);
    conn_deadline(c, MONO_NEVER);
    json_take_close(j);
    json_answered(c, j);
}

static bool
on_given(struct conn *c, uint64_t group, const struct entry *e, uint32_t attempt)
{
    struct json_conn *j = conn_state(c);
    struct json_take *t = j->take;
    t->group            = group;
    if (!e) {
        end_take(c, j);
        return false;
    }
    render(&t->text, t->count++ > 0 ? STR(",") : STR("{\"type\":\"taken\",\"messages\":["));
    if (entry_is_large(e)) {
        render_delivery_around(&t->text, e, STR(""), &t->large.at);
        t->large.body = (struct large_body){e->body, e->blob, "message", .mark = e->mark};
        blob_keep(e->blob);
    } else {
        render_delivery(&t->text, e, STR(""));
    }
    t->text.n -= sizeof "}\n" - 1; /* reopen the object to add a member */
    group_request_render_lease(c, group, e->mark, attempt, &t->text);
    render(&t->text, STR("}"));
    conn_hold(c, t->text.n);
    return !t->large.body.blob && t->text.n < TAKE_BYTES && t->text.n < conn_answer_room(c);
}

static enum err
take_messages(struct conn *c, struct json_conn *j, const struct group_request *request,
              struct group *g, struct str ref)
{
    struct group_refusal refusal;
    struct group_take    wanted;
    if (!group_request_read_take(request, &wanted, &refusal))
        return send_refusal(c, j, &refusal, ref);
    conn_deadline(c, mono_after(begin_take(c, j, ref)->began, wanted.wait_ms));
    server_group_wait(c, g, wanted.limit, true, on_given);
    server_group_set_grace(c, wanted.grace_ms, request->given[GROUP_OWN_ADDRESS]);
    server_group_name_worker(c, request->given[GROUP_WORKER]);
    return ERR_OK;
}

void
json_take_hurry(struct conn *c, const struct json_conn *j)
{
    if (!j->take->is_question)
        conn_deadline(c, mono_after(j->take->began, HURRY_MS));
}

void
json_take_resume(struct conn *c, struct json_conn *j)
{
    if (j->take && j->take->is_ready && take_is_first(j))
        end_take(c, j);
}

void
json_take_deadline(struct conn *c, struct json_conn *j)
{
    if (server_group_leave(c, 0))
        end_take(c, j);
    else /* its messages are still being read, and may turn out to be removed */
        conn_deadline(c, mono_after(server_now(conn_server(c)), HURRY_MS));
}

void
json_take_gone(struct conn *c, const struct json_conn *j)
{
    if (j->take && j->take->is_ready && j->take->count > 0)
        server_group_return_unseen(c, j->take->group, j->take->began);
}

void
json_take_close(struct json_conn *j)
{
    if (!j->take)
        return;
    blob_drop(j->take->large.body.blob);
    buf_fini(&j->take->text);
    group_settlement_fini(&j->take->settlement);
    mem_free(j->take);
    j->take = NULL;
}

/* ---- settling messages ---- */

static void
render_settlement(const struct group_settlement *settlement, struct str ref, struct buf *out)
{
    render(out, STR("{\"type\":\"settled\","));
    group_settlement_render(settlement, out);
    render_end(out, ref);
}

static void
on_result_forwarded(struct conn *c, const struct group_answers *answers)
{
    struct json_conn    *j = conn_state(c);
    struct group_refusal refusal;
    enum err             e = group_settlement_merge(&j->take->settlement, answers, &refusal);
    if (e == ERR_MORE)
        return;
    if (e == ERR_OK) {
        render_settlement(&j->take->settlement, json_pending_text(j), &j->take->text);
    } else {
        json_trace_refusal(c, j->requests, refusal.why);
        render_refusal(&j->take->text, &refusal, json_pending_text(j));
    }
    end_question(c, j);
}

static enum err
settle_messages(struct conn *c, struct json_conn *j, const struct group_request *request,
                struct group *g, const struct json_request *r)
{
    struct group_refusal    refusal;
    struct group_settlement settlement;
    struct buf              line = {0};
    enum err                e    = ERR_OK;
    if (!server_group_has_room(c))
        return ERR_BUSY;
    if (!group_request_read_settlement(c, g, r->group_call, request, &settlement, &refusal))
        return send_refusal(c, j, &refusal, r->ref);
    if (json_pending_count(j) > 0 && !group_settlement_is_held(g, &settlement)) {
        e = ERR_BUSY; /* the result needs a question, which must be first in the queue */
    } else if (group_settlement_apply(c, g, &settlement)) {
        render_settlement(&settlement, r->ref, &line);
        e = wait_for_disk(c, j, server_group_write(c, g, j->pending_next), &line, r->ref);
    } else {
        struct json_take *t = begin_take(c, j, r->ref);
        t->is_question      = true;
        t->settlement       = settlement;
        group_settlement_forward(c, g, &t->settlement, on_result_forwarded);
        return ERR_OK;
    }
    group_settlement_fini(&settlement);
    buf_fini(&line);
    return e;
}

enum err
json_group_call(struct conn *c, struct json_conn *j, const struct json_request *r)
{
    struct json_members  m;
    struct group_request request = {0};
    struct group_refusal refusal;
    const char          *why;
    uint8_t             *room;
    if (r->object.n > REQUEST_BYTES_MAX) {
        json_reply_error(c, j, "longer than 256 KiB: name fewer messages at a time", r->ref);
        return ERR_OK;
    }
    CHECK(json_parse(r->object, &m, &why) == ERR_OK);
    buf_reset(&j->room);
    /* Reserve all memory now, so that the buffer does not move while the request points into it. */
    CHECK(buf_room(&j->room, 2 * r->object.n + JSON_MEMBERS_MAX, &room) == ERR_OK);
    why = read_group_request(&m, &j->room, &request);
    if (why) {
        json_reply_error(c, j, why, r->ref);
        return ERR_OK;
    }
    if (!server_group_is_known(c, str_eq(r->group_call, STR("take")) ? request.name : STR("")))
        return ERR_BUSY;
    if (str_eq(r->group_call, STR("group")))
        return is_definition(&request) ? change_group(c, j, STR(""), &request, r->ref)
                                       : show_group(c, j, &request, r->ref);
    if (group_request_is_change_verb(r->group_call))
        return change_group(c, j, r->group_call, &request, r->ref);
    struct group *g = group_request_find(c, request.name, GROUP_TO_WORK, &refusal);
    if (!g)
        return send_refusal(c, j, &refusal, r->ref);
    if (str_eq(r->group_call, STR("take")))
        return take_messages(c, j, &request, g, r->ref);
    return settle_messages(c, j, &request, g, r);
}
