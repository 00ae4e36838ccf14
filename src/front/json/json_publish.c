/* json_publish.c - a publish on a JSON socket, from the request to its answer.
 *
 * A publish can wait at three points.  With "after", the request stays in the input until this
 * broker has all messages that the cursor covers, for at most a second.  Then the message waits for
 * the disk, while the connection handles further requests.  With "acks", it finally waits for
 * copies on other brokers. */
#include "front/json/json_conn.h"

#include "codec/cursor.h"
#include "core/types/vector.h"
#include "front/access.h"
#include "front/receipts.h"
#include "front/render.h"

enum { AFTER_WAIT_MS = 1000, AFTER_TEXT_KEPT = 512 };

/* ---- errors ---- */

const char *
json_failure(enum err e)
{
    if (e == ERR_UNKNOWN)
        return "outcome unknown: the commit failed; the message may be stored under this id or not "
               "at all";
    if (e == ERR_DENIED)
        return "the right \"publish\" for this topic is missing: " JSON_ASK_FOR_IT;
    if (e == ERR_FULL)
        return "the disk is full: nothing was stored; try again later or at another broker";
    if (e == ERR_REFUSED)
        return "this broker is stopping: publish at another one";
    return "the message does not fit: make it smaller";
}

const char *
json_engine_failure(const struct conn *c, enum err e)
{
    const struct engine_facts *f   = &server_facts(conn_server(c))->engine;
    const char                *own = e == ERR_UNAVAILABLE ? f->unavailable
                                     : e == ERR_UNKNOWN   ? f->unknown
                                     : e == ERR_FULL      ? f->full
                                                          : NULL;
    if (e == ERR_INVALID)
        return PUBLISH_KEY_REUSED;
    if (e == ERR_FULL && !own)
        own = server_readiness(conn_server(c)).stream_problem;
    return own ? own : json_failure(e);
}

/* ---- the request ---- */

/* Waits for the messages that the "after" cursor `text` covers.  Returns OK when the wait is over,
 * and j->after says whether they arrived.  Returns BUSY while the wait lasts, and INVALID with *why
 * if `text` is not a cursor. */
static enum err
settle_after(struct conn *c, struct json_conn *j, struct str text, const char **why)
{
    uint64_t stamp;
    if (j->after == AFTER_WAITING)
        return ERR_BUSY;
    if (j->after != AFTER_NONE)
        return ERR_OK;
    if (str_eq(text, buf_str(&j->after_covered)) && text.n > 0) {
        j->after = AFTER_COVERED;
        return ERR_OK;
    }
    if (cursor_decode(text, j->tag, &j->vector, &stamp, why) != ERR_OK)
        return ERR_INVALID;
    if (vector_covers(server_visible_vector(conn_server(c)), &j->vector)) {
        buf_reset(&j->after_covered);
        if (text.n <= AFTER_TEXT_KEPT)
            render(&j->after_covered, text);
        j->after = AFTER_COVERED;
        return ERR_OK;
    }
    if (j->after_bytes == 0) {
        j->after_end   = mono_after(server_now(conn_server(c)), AFTER_WAIT_MS);
        j->after_bytes = j->left;
    }
    struct await_args args = {.kind = AWAIT_AFTER, .vector = j->vector, .deadline = j->after_end};
    j->after               = AFTER_WAITING; /* awaited() may come within the call */
    if (server_await(c, &args, JSON_AWAIT_AFTER) != ERR_OK)
        j->after = AFTER_GIVEN_UP;
    return j->after == AFTER_WAITING ? ERR_BUSY : ERR_OK;
}

/* Returns the buffer that holds `message`, if the server may take over that buffer for a large
 * message.  Returns NULL if the message has to be copied. */
static struct buf *
memory_of(struct json_conn *j, struct str message)
{
    if (buf_holds(&j->room, message))
        return &j->room;
    return j->reading && buf_holds(&j->reading->body, message) ? &j->reading->body : NULL;
}

static enum err
refuse_publish(struct conn *c, struct json_conn *j, const char *why, const struct json_request *r)
{
    const struct refusal refusal = {
        .kind = REFUSAL_PUBLISH, .code = "request_refused", .topic = r->topic[0]};
    j->after = AFTER_NONE;
    json_refuse(c, j, &refusal, why, r->ref);
    return ERR_OK;
}

enum err
json_publish(struct conn *c, struct json_conn *j, const struct json_request *r)
{
    struct publish_options     options = r->options, *o = &options;
    const struct server       *s     = conn_server(c);
    const struct server_facts *facts = server_facts(s);
    struct json_pending item = {.kind = PENDING_PUBLISH, .request = j->requests + 1, .ack = r->ack};
    const char         *why  = r->message.n > facts->message_bytes ? facts->message_long : NULL;
    if (o->key.n > 0 && !r->ack && !o->retain && !server_stores(s, r->topic[0]))
        o->key.n = 0; /* it may be the device's own member, and could prevent no repeat here */
    if (!why && publish_options_can_fail(o))
        why = publish_options_problem(s, o, PUBLISH_BY_SOCKET, r->topic[0], r->message.n,
                                      &item.publish_at)
                  .detail;
    if (!why && o->has_after) {
        if (settle_after(c, j, o->after, &why) == ERR_BUSY)
            return ERR_BUSY;
        item.causal = j->after == AFTER_COVERED ? CAUSAL_YES : CAUSAL_NO;
    }
    if (why)
        return refuse_publish(c, j, why, r);

    buf_reset(&j->cursor);
    if (r->headers.n > 0)
        render(&j->cursor, r->headers);
    publish_options_write(o, &j->cursor);
    if (j->cursor.n > HEADERS_BYTES_MAX)
        return refuse_publish(c, j, JSON_HEADERS_TOO_LONG, r);
    struct outcome      first;
    struct publish_args args = {.topic         = r->topic[0],
                                .headers       = buf_str(&j->cursor),
                                .body          = r->message,
                                .memory        = memory_of(j, r->message),
                                .stamp         = o->stamp,
                                .may_reuse_key = !r->ack,
                                .first         = &first};
    enum err            e = publish_options_submit(c, o, &args, item.publish_at, j->pending_next);
    if (e == ERR_BUSY || (e == ERR_STALE && json_pending_count(j) > 0))
        return ERR_BUSY; /* a duplicate is answered at once, so it waits for earlier answers */
    if (e == ERR_DENIED && server_is_alarm_topic(conn_server(c), args.topic))
        return refuse_publish(c, j, ALARM_TOPIC_REFUSAL, r);
    if (e != ERR_OK && e != ERR_STALE)
        return refuse_publish(c, j, json_engine_failure(c, e), r);
    j->after = AFTER_NONE;
    json_pending_add(j, item, r->ref);
    if (o->copies != 1)
        j->copies = (struct json_copies){.state    = JSON_COPIES_STORING,
                                         .wanted   = o->copies,
                                         .deadline = mono_after(server_now(s), o->timeout_ms)};
    if (e == ERR_STALE)
        json_publish_answer(c, j, &first);
    return ERR_OK;
}

/* ---- the answer ---- */

/* Writes an acknowledgement with the rarer members: copies, duplicate and due.  `copies` is 0 if
 * the client did not ask for any. */
static void
write_full_ack(struct conn *c, const struct json_conn *j, const struct outcome *o, bool reached,
               uint32_t copies)
{
    const struct json_pending *d = &j->pending[j->pending_first % j->pending_cap];
    const struct receipt       r = {.mark        = o->mark,
                                    .lamport     = o->lamport,
                                    .copies      = copies,
                                    .is_deferred = o->is_deferred,
                                    .is_repeated = o->is_repeated,
                                    .due         = d->publish_at,
                                    .fewer       = !reached};
    render_full_ack(conn_out(c), &r, (enum causal)d->causal, json_pending_text(j));
}

void
json_publish_answer(struct conn *c, struct json_conn *j, const struct outcome *o)
{
    const struct json_pending *d = &j->pending[j->pending_first % j->pending_cap];
    if (j->copies.state == JSON_COPIES_STORING && json_pending_count(j) == 1) {
        j->copies.state   = o->err == ERR_OK && !o->live ? JSON_COPIES_STORED : JSON_COPIES_NONE;
        j->copies.outcome = *o;
    }
    if (j->copies.state == JSON_COPIES_STORED) {
        conn_again(c); /* answer() may only write */
        return;
    }
    if (o->err != ERR_OK) {
        json_trace_refusal(c, d->request, json_engine_failure(c, o->err));
        render_error(conn_out(c), str_of(json_engine_failure(c, o->err)), o->mark,
                     json_pending_text(j));
    } else if (d->ack && (o->is_deferred || o->is_repeated || d->publish_at.ms != 0)) {
        write_full_ack(c, j, o, true, 0);
    } else if (d->ack) {
        receipts_write_ack(c, o->mark, o->lamport, (enum causal)d->causal, json_pending_text(j));
    }
    json_answered(c, j);
}

void
json_publish_resume(struct conn *c, struct json_conn *j)
{
    if (j->copies.state != JSON_COPIES_STORED)
        return;
    const struct await_args args = {.kind     = AWAIT_COPIES,
                                    .mark     = j->copies.outcome.mark,
                                    .copies   = j->copies.wanted,
                                    .is_long  = j->copies.outcome.is_large,
                                    .deadline = j->copies.deadline};
    j->copies.state              = JSON_COPIES_AWAITED; /* awaited() may come within the call */
    if (server_await(c, &args, JSON_AWAIT_COPIES) != ERR_OK)
        json_publish_copied(c, j, false, 1); /* the server's table of waits is full */
}

void
json_publish_copied(struct conn *c, struct json_conn *j, bool reached, uint32_t copies)
{
    CHECK(j->copies.state == JSON_COPIES_AWAITED);
    j->copies.state = JSON_COPIES_NONE;
    if (j->pending[j->pending_first % j->pending_cap].ack || !reached)
        write_full_ack(c, j, &j->copies.outcome, reached, copies);
    json_answered(c, j);
}
