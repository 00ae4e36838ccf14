/* POST /topics/{topic}: from a request to a receipt. */
#include "front/http/http.h"

#include "base/check.h"
#include "base/mem.h"
#include "base/utf8.h"
#include "codec/cursor.h"
#include "codec/http_url.h"
#include "core/filter.h"
#include "core/types_expiry.h"
#include "core/vector.h"
#include "front/delays.h"
#include "front/http/http_delay.h"
#include "front/http/http_feature.h"
#include "front/http/http_param.h"
#include "front/render.h"

enum {
    TIMEOUT_MS     = 5000,
    TIMEOUT_MS_MAX = 600000,
    SHORT_BYTES    = 32,
};

#define FINE ((struct http_problem){0})

/* ---- reading the request ---- */

static struct http_problem
read_acks(struct str text, int *copies)
{
    uint64_t n;
    if (str_eq(text, STR("majority")))
        *copies = COPIES_MAJORITY;
    else if (str_eq(text, STR("all")))
        *copies = COPIES_ALL;
    else if (str_to_u64(text, &n) && n >= 1 && n <= MEMBERS_MAX)
        *copies = (int)n;
    else
        return (struct http_problem){400, "bad_parameter",
                                     "acks must be a number from 1 to 16, majority or all"};
    return FINE;
}

static bool
is_more_copies(struct str value, const void *ctx)
{
    int copies = 1;
    (void)ctx;
    return !read_acks(value, &copies).status && copies != 1;
}

static bool
is_other_timeout(struct str value, const void *ctx)
{
    uint64_t ms;
    (void)ctx;
    return http_duration_ms(value, &ms) && ms <= TIMEOUT_MS_MAX && ms != TIMEOUT_MS;
}

/* A parameter of the query, without escapes where it is no longer than its good values. */
static bool
find_short(struct str query, struct str name, uint8_t room[SHORT_BYTES], struct str *value)
{
    if (!http_query_find(query, name, value))
        return false;
    if (value->n <= SHORT_BYTES && http_url_decode(*value, room, value) != ERR_OK)
        *value = STR("%"); /* none of them */
    return true;
}

/* The value of a header that may stand there once; two that differ are a mistake of the client or
 * of a proxy, and which of them counts is not for us to guess. */
static bool
find_one(const struct http_headers *h, struct str name, struct str *value, bool *differ)
{
    bool found = false;
    for (uint32_t i = 0; i < h->count; i++) {
        if (!str_eq_nocase(h->at[i].name, name))
            continue;
        *differ = *differ || (found && !str_eq(h->at[i].value, *value));
        *value  = h->at[i].value;
        found   = true;
    }
    return found;
}

struct http_problem
http_read_wish(const struct http_request *r, struct http_wish *w)
{
    struct str value;
    uint8_t    room[SHORT_BYTES];
    bool       differ = false;
    *w                = (struct http_wish){.copies = 1, .timeout_ms = TIMEOUT_MS};

    static const struct http_param known[] = {HTTP_PARAM("acks", is_more_copies),
                                              HTTP_PARAM("timeout", is_other_timeout)};
    const char *wrong = r->query.n > 0 ? http_near_miss(r->query, STR(""), known, 2, NULL) : NULL;
    if (wrong)
        return (struct http_problem){400, "bad_parameter", wrong};
    if (find_short(r->query, STR("acks"), room, &value)) {
        struct http_problem p = read_acks(value, &w->copies);
        if (p.status)
            return p;
    }
    if (find_short(r->query, STR("timeout"), room, &value) &&
        (!http_duration_ms(value, &w->timeout_ms) || w->timeout_ms > TIMEOUT_MS_MAX))
        return (struct http_problem){400, "bad_parameter",
                                     "timeout must be a time such as 500ms, 5s or 1m, at most 10m"};
    if (find_one(&r->headers, STR("Hearsay-Lamport"), &value, &differ) &&
        (!str_to_u64(value, &w->stamp) || w->stamp > STAMP_MAX))
        return (struct http_problem){400, "bad_parameter",
                                     "Hearsay-Lamport must be a whole number from 0 to 2^53-1"};
    if (find_one(&r->headers, STR("Idempotency-Key"), &w->key, &differ) &&
        (w->key.n == 0 || w->key.n > PUBLISH_KEY_BYTES_MAX))
        return (struct http_problem){400, "bad_parameter",
                                     "Idempotency-Key must have 1 to 255 bytes"};
    if (find_one(&r->headers, STR("Hearsay-Expire"), &value, &differ) &&
        !expiry_read(value, &w->expire_s))
        return (struct http_problem){400, "bad_parameter", "Hearsay-Expire " EXPIRY_TIMES};
    w->has_after = find_one(&r->headers, STR("Hearsay-After"), &w->after, &differ);
    if (differ)
        return (struct http_problem){400, "bad_parameter",
                                     "send Idempotency-Key and each Hearsay-* header at most once"};
    return FINE;
}

static struct str
lower(struct buf *out, struct str s)
{
    size_t before = out->n;
    for (size_t i = 0; i < s.n; i++) {
        uint8_t b = s.p[i] >= 'A' && s.p[i] <= 'Z' ? (uint8_t)(s.p[i] | 0x20) : s.p[i];
        render(out, (struct str){&b, 1});
    }
    return str_cut(buf_str(out), before, out->n);
}

/* Is there a line "name:" in the text already? */
static bool
has_line(struct str text, struct str name)
{
    while (text.n > 0) {
        size_t end = str_index(text, '\n');
        if (str_starts(text, name) && name.n < text.n && text.p[name.n] == ':')
            return true;
        text = str_cut(text, end + 1, text.n);
    }
    return false;
}

/* A header's value as it is stored, in UTF-8.  Node, Python and browsers send what fits in as
 * ISO-8859-1, whose letters beyond ASCII hardly ever make UTF-8. */
static void
add_value(struct buf *out, struct str value)
{
    if (utf8_is_valid(value)) {
        render(out, value);
        return;
    }
    for (size_t i = 0; i < value.n; i++) {
        uint8_t byte[4];
        render(out, (struct str){byte, utf8_encode(value.p[i], byte)});
    }
}

/* NULL, or what is wrong. */
static const char *
add_standing(const struct http_headers *headers, struct buf *out)
{
    struct str value  = STR("0");
    bool       differ = false;
    find_one(headers, STR("Hearsay-Retain"), &value, &differ);
    if (differ || (!str_eq(value, STR("0")) && !str_eq(value, STR("1"))))
        return "Hearsay-Retain must be 0 or 1, and be there at most once";
    if (str_eq(value, STR("1")))
        render(out, STR(STANDING_HEADER));
    return NULL;
}

/* Content-Type, and Content-Encoding where there is one. */
static bool
describes_body(struct str name, struct str value)
{
    const struct str type = STR("content-type"), coding = STR("content-encoding");
    return (name.n == type.n && str_eq_nocase(name, type)) ||
           (name.n == coding.n && str_eq_nocase(name, coding) && value.n > 0 &&
            !str_eq_nocase(value, STR("identity")));
}

const char *
http_stored_headers(const struct http_headers *headers, bool type, uint32_t expire_s,
                    struct buf *out)
{
    const struct str meta = STR("hearsay-meta-");
    for (uint32_t i = 0; i < headers->count; i++) {
        struct str name = headers->at[i].name, value = headers->at[i].value;
        bool       is_type = type && describes_body(name, value);
        bool       is_meta = name.n > meta.n && str_eq_nocase(str_cut(name, 0, meta.n), meta);
        if (!is_type && !is_meta)
            continue;
        size_t     kept   = out->n;
        struct str stored = lower(out, is_type ? name : str_cut(name, 8, name.n));
        if (has_line(str_cut(buf_str(out), 0, kept), stored))
            return "send Content-Type, Content-Encoding and each Hearsay-Meta-* at most once";
        render(out, STR(": "));
        add_value(out, value);
        render(out, STR("\n"));
    }
    if (expire_s > 0 && has_line(buf_str(out), STR("meta-message-expiry")))
        return "send Hearsay-Expire or Hearsay-Meta-Message-Expiry, not both";
    if (expire_s > 0)
        expiry_write(out, expire_s);
    const char *wrong = add_standing(headers, out);
    if (!wrong && out->n > HEADERS_BYTES_MAX)
        wrong = "Content-Type and Hearsay-Meta-* are longer than 16 KiB together";
    return wrong;
}

bool
http_retains(const struct http_headers *headers)
{
    struct str value;
    return http_header_find(headers, STR("Hearsay-Retain"), &value) && str_eq(value, STR("1"));
}

struct http_problem
http_copies_problem(struct server *s, struct str topic, const struct http_wish *w, bool stands)
{
    if ((w->copies == 1 && w->key.n == 0) || stands || server_stores(s, topic))
        return FINE;
    if (w->key.n > 0)
        return (struct http_problem){
            400, "not_stored",
            "this broker does not store this topic (store = no), so it cannot know a message "
            "again: leave out the key"};
    return (struct http_problem){400, "not_stored",
                                 "this broker does not store this topic (store = no), so there are "
                                 "no copies to wait for: leave out acks"};
}

struct http_problem
http_read_topic(struct str raw, uint8_t *room, struct str *topic)
{
    if (http_url_decode(raw, room, topic) != ERR_OK)
        return (struct http_problem){400, "bad_request",
                                     "a % in the path must be followed by two hex digits"};
    const char *wrong = client_topic_problem(*topic);
    return wrong ? (struct http_problem){400, "bad_topic", wrong} : FINE;
}

static struct http_problem
read_request(const struct conn *c, const struct http_ask *ask, uint8_t *room, struct str *topic,
             struct http_wish *w)
{
    bool                stands = http_retains(&ask->request->headers);
    struct http_problem p      = http_read_topic(ask->param, room, topic);
    if (p.status)
        return p;
    p = http_read_wish(ask->request, w);
    if (!p.status)
        p = http_read_due(conn_server(c), ask->request, &w->due);
    if (!p.status)
        p = http_wish_feature_problem(conn_server(c), w);
    if (!p.status && w->due.ms != 0)
        p = http_due_problem(c, *topic, w, stands);
    return p.status ? p : http_copies_problem(conn_server(c), *topic, w, stands);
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
    if (vector_covers(server_vector(conn_server(c)), &h->after_vector)) {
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

struct str
http_receipt_cursor(struct conn *c, struct http_conn *h, struct vector *after, uint64_t after_stamp)
{
    const struct server *s     = conn_server(c);
    const struct vector *v     = server_vector(s);
    uint64_t             stamp = server_stamp(s);
    server_drop_retired(s, after, after_stamp);
    if (after->count > 0 && vector_merge(after, v) == ERR_OK) {
        v     = after;
        stamp = after_stamp > stamp ? after_stamp : stamp;
    }
    return http_cursor_text(h, v, stamp);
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
    const struct server_facts *facts = server_facts(conn_server(c));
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
        return (struct http_problem){
            422, "key_reused",
            "another topic or body was published with this key in the last 24 hours: use a new "
            "key for each message, and the same only to repeat it"};
    if (e == ERR_REFUSED)
        return (struct http_problem){503, "stopping", "this broker is stopping: use another one"};
    return (struct http_problem){431, "head_too_large",
                                 "Content-Type and Hearsay-Meta-* are longer than 16 KiB together"};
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
due_add(struct conn *c, struct http_conn *h, const struct http_ask *ask, const struct http_wish *w)
{
    struct http_due *d = &h->due[h->due_next++ % HTTP_DUE_MAX];
    *d                 = (struct http_due){
                        .as            = ask->as,
                        .copies_wanted = w->copies,
                        .deadline      = mono_after(server_now(conn_server(c)), w->timeout_ms),
                        .copies        = 1,
                        .due           = w->due,
    };
    d->causal = http_after_take(h, &d->after, &d->after_stamp);
}

struct http_problem
http_publish_refusal(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    uint8_t             room[HTTP_HEAD_BYTES_MAX];
    struct http_wish    w;
    struct str          topic;
    const char         *why;
    struct http_problem p = read_request(c, ask, room, &topic, &w);
    buf_reset(&h->text);
    if (!p.status &&
        (why = http_stored_headers(&ask->request->headers, true, w.expire_s, &h->text)))
        p = (struct http_problem){400, "bad_header", why};
    return p.status ? p : http_condition_problem(ask->request);
}

enum err
http_publish(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    uint8_t          room[HTTP_HEAD_BYTES_MAX];
    struct http_wish w = {0};
    struct str       topic;
    const char      *why = NULL;

    CHECK(ask->param.n <= sizeof room);
    buf_reset(&h->text);
    struct http_problem p = read_request(c, ask, room, &topic, &w);
    if (!p.status &&
        (why = http_stored_headers(&ask->request->headers, true, w.expire_s, &h->text)))
        p = (struct http_problem){400, "bad_header", why};
    if (!p.status && w.due.ms != 0 && ask->body.n > DELAYED_BYTES_MAX)
        p = (struct http_problem){413, "body_too_large",
                                  "a message that is published later may have at most 256 KiB"};
    if (!p.status && w.has_after) {
        enum err e = http_after_settle(c, h, w.after, &why);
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
    struct publish_args args = {.topic   = topic,
                                .headers = buf_str(&h->text),
                                .body    = ask->body,
                                .stamp   = w.stamp,
                                .memory  = h->stage == HTTP_WHOLE ? &h->body : NULL,
                                .key     = w.key,
                                .first   = &first};
    enum err            e    = w.due.ms != 0 ? server_publish_later(c, &args, w.due, h->due_next)
                                             : server_publish(c, &args, h->due_next);
    if (e == ERR_BUSY)
        return e;
    if (e != ERR_OK && e != ERR_STALE) {
        /* A refusal may have to wait, and then the same is asked again. */
        e = refuse(c, h, ask, http_publish_problem(c, e));
        if (e == ERR_OK)
            h->after = HTTP_AFTER_NONE;
        return e;
    }
    if (!h->due)
        h->due = mem_new(HTTP_DUE_MAX * sizeof *h->due);
    due_add(c, h, ask, &w);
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
        .cursor      = http_receipt_cursor(c, h, &d->after, d->after_stamp),
        .copies      = live ? 0 : d->copies,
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
            .is_long  = d->outcome.is_long,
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
