/* JSON objects over TCP: docs/reference/JSON.md.
 *
 * Requests are taken where they lie in the input.  One that cannot be carried out now
 * (the server is busy, `after` is awaited, too much is unanswered or unread) stays
 * there, parsing stops, and resume() begins with it again.
 *
 * Answers leave in the order of the requests.  `due` is a ring with an item for each
 * publish that is not answered yet and for whatever else must stand behind one; their
 * texts (the `ref` of a publish, the whole line of the rest) follow one another in `texts`. */
#include "front/json/json_conn.h"

#include "base/check.h"
#include "base/mem.h"
#include "codec/cursor.h"
#include "core/types/vector.h"
#include "front/access.h"
#include "front/json/json_simple.h"
#include "front/render.h"

#include <string.h>

enum {
    DUE_MAX        = 16384, /* unanswered requests: then reading pauses */
    SIMPLE_AT_ONCE = 8,     /* publishes between two questions for the time */
};

/* ---- stopping and going on ---- */

static void
park(struct conn *c, struct json_conn *j)
{
    if (!j->paused)
        conn_pause(c);
    j->paused = true;
}

static void
go_on(struct conn *c, const struct json_conn *j)
{
    if (j->paused)
        conn_again(c);
}

/* A client that sent its last byte is done once all is answered, unless it listens. */
static void
finish_if_done(struct conn *c, struct json_conn *j)
{
    if (conn_has_ended(c) && json_pending_count(j) == 0 && j->object_n == 0 && j->in.n == 0 &&
        j->sub_count == 0)
        conn_finish(c);
}

/* ---- answers ---- */

void
json_answered(struct conn *c, struct json_conn *j)
{
    json_pending_drop(j);
    json_pending_flush(c, j);
    json_take_resume(c, j);
    if (j->held > 0)
        conn_again(c);
    if (json_pending_count(j) < DUE_MAX / 2 && j->after != AFTER_WAITING)
        go_on(c, j);
    finish_if_done(c, j);
}

static void
front_answer(struct conn *c, uint64_t ref, const struct outcome *o)
{
    struct json_conn *j = conn_state(c);
    CHECK(json_pending_count(j) > 0 && j->pending_first == ref);
    if (j->pending[j->pending_first % j->pending_cap].kind != PENDING_GROUP) {
        json_publish_answer(c, j, o);
        return;
    }
    json_group_answer(c, j, o);
}

static void
front_awaited(struct conn *c, uint64_t ref, bool reached, uint32_t copies)
{
    struct json_conn *j = conn_state(c);
    if (ref == JSON_AWAIT_COPIES) {
        json_publish_copied(c, j, reached, copies);
        return;
    }
    j->after = reached ? AFTER_COVERED : AFTER_GIVEN_UP;
    go_on(c, j);
}

/* ---- subscribe ---- */

static void
encode_cursor(struct conn *c, struct json_conn *j, struct sub *sub)
{
    uint64_t stamp;
    CHECK(server_cursor(c, sub, &j->vector, &stamp)); /* no FROM_SINCE here */
    buf_reset(&j->cursor);
    CHECK(cursor_encode(&j->cursor, j->tag, stamp, &j->vector) == ERR_OK);
}

static const char *
where_from(struct json_conn *j, const struct json_request *r, struct subscribe_args *args)
{
    const char *why = NULL;
    if (!r->has_cursor || str_eq(r->cursor, STR("latest"))) {
        args->from = FROM_LATEST;
    } else if (str_eq(r->cursor, STR("earliest"))) {
        args->from = FROM_EARLIEST;
    } else if (cursor_decode(r->cursor, j->tag, &j->vector, &args->cursor_stamp, &why) == ERR_OK) {
        args->from   = FROM_CURSOR;
        args->cursor = j->vector;
    }
    return why;
}

/* Sets *filter to the first filter that the client may not use, if there is one. */
static const char *
missing_right(const struct conn *c, const struct json_request *r, struct str *filter)
{
    for (uint32_t i = 0; i < r->topic_count; i++)
        if (!conn_may_subscribe(c, r->topic[i])) {
            *filter = r->topic[i];
            return "the right \"subscribe\" for this topic is missing: " JSON_ASK_FOR_IT;
        }
    return NULL;
}

static void
subscribe(struct conn *c, struct json_conn *j, const struct json_request *r)
{
    struct subscribe_args args = {.filter       = r->topic,
                                  .filter_count = r->topic_count,
                                  .stamp        = r->options.stamp,
                                  .is_early     = r->is_early};
    struct sub           *sub;
    struct refusal        refusal = {.kind = REFUSAL_SUBSCRIPTION, .code = "request_refused"};
    const char           *why     = missing_right(c, r, &refusal.topic);

    if (!why)
        why = where_from(j, r, &args);
    enum err e = why ? ERR_INVALID : server_subscribe(c, &args, j->sub_count, &sub);
    if (!why && e != ERR_OK)
        why = e == ERR_UNAVAILABLE ? json_engine_failure(c, e)
                                   : server_limit_text(c, LIMIT_SUBSCRIPTIONS);
    if (why) {
        json_refuse(c, j, &refusal, why, r->ref);
        return;
    }
    if (!j->sub)
        j->sub = mem_new(SUBSCRIPTIONS_PER_CONN * sizeof *j->sub);
    CHECK(j->sub_count < SUBSCRIPTIONS_PER_CONN);
    struct json_sub *s = &j->sub[j->sub_count++];
    *s                 = (struct json_sub){.sub = sub};
    if (!r->ack)
        return;

    encode_cursor(c, j, sub);
    if (json_pending_count(j) == 0) {
        render_subscribed(conn_out(c), buf_str(&j->cursor), r->ref);
        return;
    }
    buf_reset(&j->room); /* the topic in it is copied by now, but `ref` is never in it */
    render_subscribed(&j->room, buf_str(&j->cursor), r->ref);
    json_pending_add(j, (struct json_pending){.kind = PENDING_TEXT}, buf_str(&j->room));
    s->not_before = j->pending_next;
    j->held++;
}

static void
deliver_long(struct conn *c, const struct entry *e, struct str cursor)
{
    struct buf text;
    size_t     at;
    buf_init(&text, 0);
    render_delivery_around(&text, e, cursor, &at);
    conn_write(c, str_cut(buf_str(&text), 0, at));
    conn_write_large(c, &(struct large_body){e->body, e->blob, "message", .mark = e->mark});
    conn_write(c, str_cut(buf_str(&text), at, text.n));
    buf_fini(&text);
}

/* A gap or a long message. */
static uint64_t
render_entry(struct conn *c, const struct entry *e)
{
    struct json_conn *j = conn_state(c);
    if (e->live == 0)
        encode_cursor(c, j, j->delivered);
    if (e->gap_to != 0)
        render_gap_delivery(conn_out(c), e, buf_str(&j->cursor));
    else
        deliver_long(c, e, buf_str(&j->cursor));
    return 0;
}

static void
deliver(struct conn *c, struct json_conn *j, struct json_sub *s)
{
    if (s->not_before > j->pending_first)
        return;
    j->held -= s->not_before > 0;
    s->not_before = 0;
    j->delivered  = s->sub;
    server_deliver(c, s->sub, OUTPUT_JSON, render_entry);
    if (j->cursor.cap > JSON_KEEP_BYTES) {
        buf_clear_free(&j->cursor);
        vector_fini(&j->vector);
    }
}

static void
front_ready(struct conn *c, struct sub *sub)
{
    struct json_conn *j = conn_state(c);
    CHECK(sub_ref(sub) < j->sub_count);
    deliver(c, j, &j->sub[sub_ref(sub)]);
}

/* ---- bytes ---- */

static void
drop_reading(struct json_reading *r)
{
    buf_fini(&r->in);
    buf_fini(&r->room);
    buf_fini(&r->body);
    mem_free(r);
}

static void
run_reading(struct background_work *w)
{
    struct json_reading *r = (struct json_reading *)w;
    r->err                 = json_request_decode(r->object, &r->room, &r->request, &r->why);
    struct str message     = r->request.message;
    if (r->err != ERR_OK || message.n <= BATCH_BODY_BYTES_MAX || buf_holds(&r->room, message))
        return;
    CHECK(buf_add(&r->body, message) == ERR_OK);
    r->request.message = buf_str(&r->body);
}

static void
on_reading_done(struct background_work *w)
{
    struct json_reading *r = (struct json_reading *)w;
    struct conn         *c = r->conn;
    if (!c) {
        drop_reading(r);
        return;
    }
    struct json_conn *j = conn_state(c);
    CHECK(j->in.n == 0); /* it was paused */
    buf_fini(&j->in);
    buf_fini(&j->room);
    j->in      = r->in;
    j->room    = r->room;
    r->in      = (struct buf){0};
    r->room    = (struct buf){0};
    r->is_done = true;
    conn_again(c);
}

static void
begin_reading(struct conn *c, struct json_conn *j)
{
    struct json_reading *r = mem_new(sizeof *r);
    r->work                = (struct background_work){run_reading, on_reading_done};
    r->conn                = c;
    r->in                  = j->in;
    r->object              = str_cut(buf_str(&r->in), j->object_at, j->object_at + j->object_n);
    buf_init(&r->room, 0);
    buf_init(&r->body, 0);
    buf_init(&j->in, r->in.limit);
    j->reading     = r;
    j->reads_large = false;
    server_start_background_work(conn_server(c), &r->work);
}

static bool
is_reading(const struct json_conn *j)
{
    return j->reading && !j->reading->is_done;
}

/* BUSY: another thread has to read it first. */
static enum err
read_object(struct json_conn *j, struct str object, struct json_request *r, const char **why)
{
    if (j->reading) {
        *r   = j->reading->request;
        *why = j->reading->why;
        return j->reading->err;
    }
    j->reads_large = object.n > BACKGROUND_WORK_BYTES;
    return j->reads_large ? ERR_BUSY : json_request_decode(object, &j->room, r, why);
}

static enum err
log_in(struct conn *c, struct json_conn *j, const struct json_request *r)
{
    const char        *why = "login refused: there is no such user, or the secret is another one";
    const struct login l   = {.user = r->user, .secret = r->secret, .why = &why};
    enum err           e   = conn_login(c, &l);
    if (e == ERR_BUSY)
        return e;
    if (e != ERR_OK) {
        if (e == ERR_UNAVAILABLE)
            json_reply_error(c, j, server_login_obstacle(conn_server(c)), r->ref);
        else /* conn_login() has reported it */
            json_refuse(c, j, NULL, why, r->ref);
        return ERR_OK;
    }
    conn_deadline(c, MONO_NEVER);
    buf_reset(&j->cursor);
    render_ok(&j->cursor, r->ref);
    json_reply(c, j, buf_str(&j->cursor));
    return ERR_OK;
}

/* Carry out one object.  BUSY: it has to wait. */
static enum err
carry_out(struct conn *c, struct json_conn *j, struct str object)
{
    struct json_request r;
    const char         *why = NULL;

    if (j->take) {
        json_take_hurry(c, j);
        return ERR_BUSY;
    }
    enum err e = read_object(j, object, &r, &why);
    if (e == ERR_OK && r.verb != JSON_VERB_LOGIN && (e = conn_decide(c)) != ERR_OK)
        why = server_login_obstacle(conn_server(c));
    if (e == ERR_BUSY)
        return e;
    if (e != ERR_OK) {
        json_reply_error(c, j, why, r.ref);
        e = ERR_OK;
    } else if (r.verb == JSON_VERB_PUBLISH) {
        e = json_publish(c, j, &r);
    } else if (r.verb == JSON_VERB_LOGIN) {
        e = log_in(c, j, &r);
    } else if (r.verb == JSON_VERB_GROUP) {
        why = server_facts(conn_server(c))->engine.lacks[FEATURE_GROUPS];
        if (why)
            json_reply_error(c, j, why, r.ref);
        else
            e = json_group_call(c, j, &r);
    } else {
        subscribe(c, j, &r);
    }
    if (e == ERR_BUSY && j->reading)
        return e; /* what was read stays */
    if (j->reading)
        drop_reading(j->reading);
    j->reading = NULL;
    if (j->room.cap > JSON_KEEP_BYTES)
        buf_clear_free(&j->room);
    j->requests += e != ERR_BUSY;
    return e;
}

static size_t
take_bytes(struct json_conn *j, size_t bytes)
{
    j->after_bytes -= bytes < j->after_bytes ? bytes : j->after_bytes;
    return bytes;
}

/* Simple publishes at the front of `in`; returns their bytes.  *has_to_wait: what follows does. */
static size_t
take_simple(struct conn *c, struct json_conn *j, struct str in, bool *has_to_wait)
{
    struct json_request r;
    uint8_t             room[JSON_SIMPLE_BYTES_MAX];
    size_t              taken = 0;
    *has_to_wait              = false;
    if (j->take || j->object_n > 0 || !json_scan_is_fresh(&j->scan) || conn_is_undecided(c))
        return 0;
    for (uint32_t count = 1; !*has_to_wait && json_pending_count(j) < DUE_MAX; count++) {
        struct json_simple simple;
        struct str         rest = str_cut(in, taken, in.n);
        size_t             used = parsed_take(conn_parsed(c), json_simple_parse, rest, &simple);
        if (used == 0 && (used = json_simple_read(rest, room, &simple)) == 0)
            break;
        if (count == 1)
            r = (struct json_request){
                .verb = JSON_VERB_PUBLISH, .topic_count = 1, .options = PUBLISH_OPTIONS_DEFAULT};
        r.topic[0]            = simple.topic;
        r.message             = simple.message;
        r.ref                 = simple.ref;
        r.options.stamp       = simple.stamp;
        r.ack                 = simple.ack;
        r.options.retain      = simple.retain;
        r.options.is_deferred = simple.is_deferred;
        r.options.expire_s    = simple.expire_s;
        r.options.after       = simple.after;
        r.options.has_after   = simple.after.n > 0;
        j->left               = rest.n;
        *has_to_wait          = json_publish(c, j, &r) == ERR_BUSY;
        if (*has_to_wait)
            break;
        j->requests++;
        taken += take_bytes(j, used);
        *has_to_wait = count % SIMPLE_AT_ONCE == 0 && taken < in.n && conn_is_late(c);
    }
    return taken;
}

/* Take what can be taken from the front of `in`; returns how many bytes. */
static size_t
take(struct conn *c, struct json_conn *j, struct str in)
{
    size_t taken = 0;
    for (;;) {
        bool has_to_wait = j->copies.state != JSON_COPIES_NONE;
        if (!has_to_wait)
            taken += take_simple(c, j, str_cut(in, taken, in.n), &has_to_wait);

        struct str  rest = str_cut(in, taken, in.n), object;
        const char *why;
        size_t      used;
        if (has_to_wait || json_pending_count(j) >= DUE_MAX) { /* maybe of mistakes alone */
            park(c, j);
            return taken;
        }
        if (j->object_n == 0) {
            enum err e = json_find(&j->scan, rest, &object, &used, &why);
            if (e != ERR_OK)
                taken += take_bytes(j, used);
            if (e == ERR_MORE)
                return taken;
            if (e == ERR_PROTO) {
                json_reply_error(c, j, why, STR(""));
                j->requests++;
                continue;
            }
            j->object_at = used - object.n;
            j->object_n  = object.n;
        }
        object  = str_cut(rest, j->object_at, j->object_at + j->object_n);
        j->left = rest.n;
        if (carry_out(c, j, object) == ERR_BUSY) {
            park(c, j);
            return taken;
        }
        taken += take_bytes(j, j->object_at + j->object_n);
        j->object_n = 0;
        if (taken < in.n && conn_is_late(c)) {
            park(c, j);
            return taken;
        }
    }
}

static void
take_kept(struct conn *c, struct json_conn *j)
{
    buf_consume(&j->in, take(c, j, buf_str(&j->in)));
    if (j->reads_large)
        begin_reading(c, j);
    if (j->in.n == 0 && j->in.cap > JSON_KEEP_BYTES)
        buf_clear_free(&j->in);
}

/* Mostly the object that has begun ends with its line; then the rest need not be copied. */
static struct str
finish_line(struct conn *c, struct json_conn *j, struct str s)
{
    size_t end = str_index(s, '\n');
    if (j->in.n == 0 || j->paused || end == s.n || buf_add(&j->in, str_cut(s, 0, end)) != ERR_OK)
        return s;
    take_kept(c, j);
    return str_cut(s, end, s.n);
}

static struct parser
front_parser(const struct conn *c)
{
    (void)c;
    return (struct parser){.parse = json_simple_parse};
}

static enum err
front_bytes(struct conn *c, struct str s)
{
    struct json_conn *j = conn_state(c);
    if (j->in.n < JSON_KEEP_BYTES) /* a long object goes to another thread, with all the input */
        s = finish_line(c, j, s);
    if (j->in.n == 0 && !j->paused)
        s = str_cut(s, take(c, j, s), s.n);
    if (s.n == 0)
        return ERR_OK;
    bool fresh = j->in.n > 0 && !j->paused;
    if (buf_add(&j->in, s) != ERR_OK)
        return ERR_LIMIT; /* only by reading on while paused */
    if (fresh)
        take_kept(c, j);
    /* Paused, it may wait for its login, with a long message right behind that. */
    if (j->paused || j->in.n <= LOGIN_BYTES_MAX || !conn_is_stranger(c))
        return ERR_OK;
    json_reply_error(c, j, "log in before you send more than 8 KiB", STR(""));
    return ERR_LIMIT;
}

static void
front_deadline(struct conn *c)
{
    struct json_conn *j = conn_state(c);
    if (j->take) {
        json_take_deadline(c, j);
    } else if (conn_is_stranger(c) && !(j->paused && conn_is_undecided(c))) {
        json_reply_error(c, j, "no login came in time: send {\"type\":\"login\",...}", STR(""));
        conn_finish(c);
    }
}

static void
front_ousted(struct conn *c)
{
    const char *why = "this user was changed, or its token has expired: connect and log in again";
    conn_report_closing(c, "user_changed", why);
    render_error(conn_out(c), str_of(why), (struct mark){0}, STR("")); /* what is due never comes */
    conn_finish(c);
}

static size_t
front_kept(const struct conn *c)
{
    const struct json_conn *j = conn_state(c);
    return is_reading(j) ? j->reading->in.n : j->in.n;
}

static enum err
front_resume(struct conn *c)
{
    struct json_conn *j = conn_state(c);
    for (uint32_t i = 0; j->held > 0 && i < j->sub_count; i++)
        if (j->sub[i].not_before > 0)
            deliver(c, j, &j->sub[i]);
    json_publish_resume(c, j);
    if (j->after == AFTER_WAITING || json_pending_count(j) >= DUE_MAX || is_reading(j) ||
        j->copies.state != JSON_COPIES_NONE)
        return ERR_OK;
    if (j->paused) {
        j->paused = false;
        conn_unpause(c);
    }
    take_kept(c, j);
    if (conn_has_ended(c))
        front_json.end(c);
    return ERR_OK;
}

static void
front_end(struct conn *c)
{
    struct json_conn *j = conn_state(c);
    if (!j->paused && j->object_n == 0 && j->in.n > 0) { /* else resume() comes here again */
        if (!json_scan_is_idle(&j->scan))
            json_reply_error(c, j, "the connection ended inside an object", STR(""));
        buf_clear_free(&j->in);
    }
    finish_if_done(c, j);
}

static void
front_doubted(struct conn *c)
{
    const struct json_conn *j = conn_state(c);
    if (conn_has_ended(c) || j->take || j->copies.state != JSON_COPIES_NONE)
        conn_send_blank(c);
}

/* ---- life ---- */

static void
front_open(struct conn *c)
{
    struct json_conn *j = mem_new(sizeof *j);
    buf_init(&j->in, (size_t)JSON_OBJECT_BYTES_MAX + (1 << 20));
    buf_init(&j->room, 0);
    buf_init(&j->texts, 0);
    buf_init(&j->after_covered, 0);
    buf_init(&j->cursor, 0);
    vector_init(&j->vector);
    j->tag = cursor_cluster_tag(server_facts(conn_server(c))->cluster);
    conn_set_state(c, j);
    /* A device may keep quiet for as long as it likes, once it is known. */
    conn_deadline(c, conn_is_stranger(c) ? mono_after(server_now(conn_server(c)), CLIENT_HEAD_MS)
                                         : MONO_NEVER);
    if (!conn_lacks_tls(c))
        return;
    conn_report_refusal(c, &(struct refusal){.kind = REFUSAL_CONNECTION, .code = "tls_required"},
                        "this port requires TLS; switch it on in the client");
    conn_write(c,
               STR("{\"type\":\"error\",\"code\":\"tls_required\",\"error\":\"this broker refuses "
                   "clients without TLS\"}\n"));
    conn_finish(c);
}

static void
front_gone(struct conn *c)
{
    json_take_gone(c, conn_state(c));
}

static void
front_close(struct conn *c)
{
    struct json_conn *j = conn_state(c);
    json_take_close(j);
    if (is_reading(j))
        j->reading->conn = NULL;
    else if (j->reading)
        drop_reading(j->reading);
    buf_fini(&j->in);
    buf_fini(&j->room);
    buf_fini(&j->texts);
    buf_fini(&j->after_covered);
    buf_fini(&j->cursor);
    vector_fini(&j->vector);
    mem_free(j->pending);
    mem_free(j->sub);
    mem_free(j);
    conn_set_state(c, NULL);
}

const struct front front_json = {
    .name     = "json",
    .open     = front_open,
    .bytes    = front_bytes,
    .parser   = front_parser,
    .kept     = front_kept,
    .end      = front_end,
    .resume   = front_resume,
    .answer   = front_answer,
    .awaited  = front_awaited,
    .ready    = front_ready,
    .doubted  = front_doubted,
    .deadline = front_deadline,
    .ousted   = front_ousted,
    .gone     = front_gone,
    .close    = front_close,
};
