/* POST /topics/{topic}: from a request to a receipt. */
#include "front/http/http.h"

#include "base/check.h"
#include "base/mem.h"
#include "codec/cursor.h"
#include "codec/http_url.h"
#include "core/topics/filter.h"
#include "core/types/vector.h"
#include "front/access.h"
#include "front/cloudevents.h"
#include "front/http/http_feature.h"
#include "front/http/http_options.h"
#include "front/render.h"

#define FINE ((struct http_problem){0})

/* ---- reading the request ---- */

struct http_problem
http_read_topic(struct str raw, uint8_t *room, struct str *topic)
{
    if (http_url_decode(raw, room, topic) != ERR_OK)
        return (struct http_problem){400, "bad_request",
                                     "a % in the path must be followed by two hex digits"};
    const char *wrong = client_topic_problem(*topic);
    return wrong ? (struct http_problem){400, "bad_topic", wrong} : FINE;
}

/* What a request for one message says.  The headers that are stored with it are in h->text. */
struct publish_request {
    struct str             topic;
    struct publish_options options;
    struct wall            due; /* 0: now */
};

static struct http_problem
read_request(const struct conn *c, struct http_conn *h, const struct http_ask *ask, uint8_t *room,
             struct publish_request *r)
{
    struct http_problem p = http_read_topic(ask->param, room, &r->topic);
    buf_reset(&h->text);
    if (!p.status)
        p = http_options_read(ask->request, &r->options);
    if (!p.status)
        p = publish_options_problem(conn_server(c), &r->options, PUBLISH_BY_HTTP, r->topic,
                                    ask->body.n, &r->due);
    if (!p.status)
        p = http_options_add_headers(&ask->request->headers, true, &r->options, &h->text);
    if (!p.status && server_converts_events(conn_server(c), r->topic))
        p = http_options_check_event(&ask->request->headers, buf_str(&h->text));
    if (!p.status)
        publish_options_write(&r->options, &h->text);
    return p;
}

struct http_problem
http_condition_problem(const struct http_request *r)
{
    static const struct http_problem unmet = {
        412, "no_conditions",
        "a publish cannot depend on what the topic has: brokers take messages at the same time.  "
        "Leave out If-Match and If-None-Match"};
    for (uint32_t i = 0; r->conditional && i < r->headers.count; i++) {
        struct str list  = r->headers.at[i].value, tag;
        bool       match = str_eq_nocase(r->headers.at[i].name, STR("If-Match"));
        if (!match && !str_eq_nocase(r->headers.at[i].name, STR("If-None-Match")))
            continue;
        while (str_next_item(&list, &tag))
            if (match != str_eq(tag, STR("*")))
                return unmet;
    }
    return FINE;
}

/* ---- Hearsay-After ---- */

enum err
http_after_settle(struct conn *c, struct http_conn *h, struct str text, const char **why)
{
    if (h->after == HTTP_AFTER_WAITING)
        return ERR_BUSY;
    if (h->after != HTTP_AFTER_NONE)
        return ERR_OK;
    if (cursor_decode(text, h->tag, &h->after_vector, &h->after_stamp, why) != ERR_OK)
        return ERR_INVALID;
    if (vector_covers(server_visible_vector(conn_server(c)), &h->after_vector)) {
        h->after = HTTP_AFTER_COVERED;
        return ERR_OK;
    }
    struct await_args args = {
        .kind     = AWAIT_AFTER,
        .vector   = h->after_vector,
        .deadline = mono_after(server_now(conn_server(c)), HTTP_AFTER_WAIT_MS),
    };
    h->after = HTTP_AFTER_WAITING; /* the answer may come within the call */
    if (server_await(c, &args, HTTP_REF_AFTER) != ERR_OK)
        h->after = HTTP_AFTER_GIVEN_UP;
    return h->after == HTTP_AFTER_WAITING ? ERR_BUSY : ERR_OK;
}

void
http_after_awaited(struct conn *c, struct http_conn *h, bool reached)
{
    h->after = reached ? HTTP_AFTER_COVERED : HTTP_AFTER_GIVEN_UP;
    http_go_on(c, h);
}

bool
http_after_take(struct http_conn *h, struct vector *after, uint64_t *stamp)
{
    bool causal = h->after != HTTP_AFTER_GIVEN_UP;
    vector_init(after);
    if (!causal) {
        *after = h->after_vector;
        *stamp = h->after_stamp;
        vector_init(&h->after_vector);
    }
    h->after = HTTP_AFTER_NONE;
    return causal;
}

/* The cursor has to cover the message and all that the client has published before.  Those are on
 * disk only if this publish has waited for a commit. */
struct str
http_receipt_cursor(struct conn *c, struct http_conn *h, const struct outcome *o,
                    struct vector *after, uint64_t after_stamp)
{
    const struct server *s          = conn_server(c);
    bool                 has_waited = outcome_copies(o) > 0 && !o->is_repeated;
    const struct vector *v          = has_waited ? server_vector(s) : server_visible_vector(s);
    uint64_t             stamp      = has_waited ? server_stamp(s) : server_visible_stamp(s);
    server_drop_retired(s, after, after_stamp);
    if (after->count > 0 && vector_merge(after, v) == ERR_OK) {
        v     = after;
        stamp = after_stamp > stamp ? after_stamp : stamp;
    }
    return cursor_cache_text(&server_text_caches(conn_server(c))->receipt_cursor, h->tag, v, stamp);
}

/* ---- the call ---- */

/* An answer at once: it has to wait for those before it. */
static enum err
refuse(struct conn *c, struct http_conn *h, const struct http_ask *ask, struct http_problem p)
{
    if (h->due_next > h->due_first)
        return ERR_BUSY;
    h->as   = ask->as;
    h->busy = true;
    http_reply_problem(c, h, p.status, p.code, p.detail);
    return ERR_OK;
}

struct http_problem
http_publish_problem(const struct conn *c, enum err e)
{
    const struct server_facts *facts     = server_facts(conn_server(c));
    const char                *no_stream = server_readiness(conn_server(c)).stream_problem;
    if (e == ERR_FULL && no_stream)
        return (struct http_problem){507, "too_many_streams", no_stream};
    if (e == ERR_FULL)
        return (struct http_problem){507, "disk_full",
                                     facts->engine.full ? facts->engine.full : facts->disk_full};
    if (e == ERR_UNAVAILABLE)
        return http_unavailable(c);
    if (e == ERR_UNKNOWN && facts->engine.unknown)
        return (struct http_problem){503, "outcome_unknown", facts->engine.unknown};
    if (e == ERR_DENIED)
        return http_denied(c, HTTP_NEEDS_PUBLISH);
    if (e == ERR_UNKNOWN)
        return (struct http_problem){
            503, "outcome_unknown",
            "the commit failed: the message may be stored under this id or not at all"};
    if (e == ERR_INVALID)
        return (struct http_problem){422, "key_reused", PUBLISH_KEY_REUSED};
    if (e == ERR_REFUSED)
        return (struct http_problem){503, "stopping", "this broker is stopping: use another one"};
    return (struct http_problem){431, "head_too_large",
                                 "Content-Type and Hearsay-Meta-* are longer than 16 KiB together"};
}

struct http_problem
http_topic_problem(const struct conn *c, struct str topic, enum err e)
{
    if (e == ERR_DENIED && server_is_alarm_topic(conn_server(c), topic))
        return (struct http_problem){403, "alarm_topic", ALARM_TOPIC_REFUSAL};
    return http_publish_problem(c, e);
}

#define TO(s) (1u << HTTP_DUE_##s)

static const uint8_t allowed[HTTP_DUE_STATE_COUNT] = {
    [HTTP_DUE_STORE]  = TO(STORED) | TO(DONE),
    [HTTP_DUE_STORED] = TO(COPIES),
    [HTTP_DUE_COPIES] = TO(DONE),
};

/* The only place where `state` is written. */
static void
enter(struct http_due *d, enum http_due_state next)
{
    CHECK(allowed[d->state] & (1u << next));
    d->state = next;
}

static void
due_add(struct conn *c, struct http_conn *h, const struct http_ask *ask,
        const struct publish_request *r)
{
    struct http_due *d = &h->due[h->due_next++ % HTTP_DUE_MAX];

    *d = (struct http_due){
        .as            = ask->as,
        .copies_wanted = r->options.copies,
        .deadline      = mono_after(server_now(conn_server(c)), r->options.timeout_ms),
        .copies        = 1,
        .due           = r->due,
    };
    d->causal = http_after_take(h, &d->after, &d->after_stamp);
}

struct http_problem
http_publish_refusal(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    uint8_t                room[HTTP_HEAD_BYTES_MAX];
    struct publish_request r;
    struct http_problem    p = read_request(c, h, ask, room, &r);
    return p.status ? p : http_condition_problem(ask->request);
}

enum err
http_publish(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    uint8_t                room[HTTP_HEAD_BYTES_MAX];
    struct publish_request r   = {0};
    const char            *why = NULL;

    CHECK(ask->param.n <= sizeof room);
    struct http_problem p = read_request(c, h, ask, room, &r);
    if (!p.status && r.options.has_after) {
        enum err e = http_after_settle(c, h, r.options.after, &why);
        if (e == ERR_BUSY)
            return e;
        if (e != ERR_OK)
            p = (struct http_problem){400, "bad_cursor", why};
    }
    if (!p.status)
        p = http_condition_problem(ask->request);
    if (p.status) {
        enum err e = refuse(c, h, ask, p);
        if (e == ERR_OK)
            h->after = HTTP_AFTER_NONE;
        return e;
    }

    struct outcome      first;
    struct publish_args args = {.topic   = r.topic,
                                .headers = buf_str(&h->text),
                                .body    = ask->body,
                                .stamp   = r.options.stamp,
                                .memory  = h->stage == HTTP_WHOLE ? &h->body : NULL,
                                .first   = &first};
    enum err            e    = publish_options_submit(c, &r.options, &args, r.due, h->due_next);
    if (e == ERR_BUSY)
        return e;
    if (e != ERR_OK && e != ERR_STALE) {
        /* A refusal may have to wait, and then the same is asked again. */
        e = refuse(c, h, ask, http_topic_problem(c, r.topic, e));
        if (e == ERR_OK)
            h->after = HTTP_AFTER_NONE;
        return e;
    }
    if (!h->due)
        h->due = mem_new(HTTP_DUE_MAX * sizeof *h->due);
    due_add(c, h, ask, &r);
    if (e == ERR_STALE)
        http_publish_answer(c, h, h->due_next - 1, &first);
    return ERR_OK;
}

/* ---- the answers ---- */

static void
write_failure(struct conn *c, struct http_conn *h, const struct http_due *d)
{
    struct http_problem p = http_publish_problem(c, d->outcome.err);
    buf_reset(&h->text);
    http_problem_text(c, &d->as, &h->text, &p, d->outcome.mark);
    http_write(
        c, &d->as,
        &(struct http_said){.status = p.status, .type = HTTP_PROBLEM, .body = buf_str(&h->text)});
}

static void
write_receipt(struct conn *c, struct http_conn *h, struct http_due *d)
{
    bool       enough = d->copies_wanted == 1 || d->reached;
    bool       live   = d->outcome.live;
    struct str origin = buf_str(&h->origin);
    if (d->outcome.is_repeated)
        origin = server_origin_of(conn_server(c), d->outcome.mark);
    const struct receipt r = {
        .mark        = d->outcome.mark,
        .lamport     = d->outcome.lamport,
        .origin      = origin,
        .cursor      = http_receipt_cursor(c, h, &d->outcome, &d->after, d->after_stamp),
        .copies      = outcome_copies(&d->outcome) > 0 ? d->copies : 0,
        .causal      = d->causal,
        .is_repeated = d->outcome.is_repeated,
        .due         = d->due,
    };
    buf_reset(&h->text);
    render_receipt(&h->text, &r);
    http_write(c, &d->as,
               &(struct http_said){.status = live     ? 200
                                             : enough ? 201
                                                      : 202,
                                   .type   = HTTP_JSON,
                                   .body   = buf_str(&h->text)});
}

/* All that is done and has nothing undone before it; true: something was. */
static bool
flush(struct conn *c, struct http_conn *h)
{
    uint64_t before = h->due_first;
    while (h->due_first < h->due_next) {
        struct http_due *d = &h->due[h->due_first % HTTP_DUE_MAX];
        if (d->state != HTTP_DUE_DONE || conn_is_closing(c))
            break;
        if (d->outcome.err == ERR_OK)
            write_receipt(c, h, d);
        else
            write_failure(c, h, d);
        vector_fini(&d->after);
        h->due_first++;
    }
    return h->due_first > before;
}

void
http_publish_answer(struct conn *c, struct http_conn *h, uint64_t ref, const struct outcome *o)
{
    CHECK(ref >= h->due_first && ref < h->due_next);
    struct http_due *d = &h->due[ref % HTTP_DUE_MAX];
    d->outcome         = *o;
    if (o->err == ERR_OK && d->copies_wanted != 1) {
        enter(d, HTTP_DUE_STORED);
        conn_again(c); /* to wait is a step of its own */
        return;
    }
    enter(d, HTTP_DUE_DONE);
    if (flush(c, h))
        http_go_on(c, h);
}

void
http_publish_awaited(struct conn *c, struct http_conn *h, uint64_t ref, bool reached,
                     uint32_t copies)
{
    CHECK(ref >= h->due_first && ref < h->due_next);
    struct http_due *d = &h->due[ref % HTTP_DUE_MAX];
    d->reached         = reached;
    d->copies          = copies;
    enter(d, HTTP_DUE_DONE);
    if (flush(c, h))
        http_go_on(c, h);
}

void
http_publish_resume(struct conn *c, struct http_conn *h)
{
    bool done = false;
    for (uint64_t i = h->due_first; i < h->due_next; i++) {
        struct http_due  *d    = &h->due[i % HTTP_DUE_MAX];
        struct await_args args = {
            .kind     = AWAIT_COPIES,
            .mark     = d->outcome.mark,
            .copies   = d->copies_wanted,
            .is_long  = d->outcome.is_large,
            .deadline = d->deadline,
        };
        if (d->state != HTTP_DUE_STORED)
            continue;
        enter(d, HTTP_DUE_COPIES);
        if (server_await(c, &args, i) == ERR_OK)
            continue;
        enter(d, HTTP_DUE_DONE); /* stored, but nobody can wait: 202 */
        done = true;
    }
    if (done)
        flush(c, h);
}

void
http_publish_close(struct http_conn *h)
{
    for (uint64_t i = h->due_first; i < h->due_next; i++)
        vector_fini(&h->due[i % HTTP_DUE_MAX].after);
    mem_free(h->due);
}
