#include "front/http/http.h"

#include "base/check.h"
#include "base/mem.h"
#include "codec/cursor.h"
#include "core/types/vector.h"
#include "front/http/http_bodiless.h"
#include "front/http/http_preparse.h"
#include "front/http/http_poll.h"
#include "front/http/http_refusal.h"
#include "front/http/http_socket.h"
#include "front/access.h"
#include "front/lifecycle.h"
#include "front/refusal.h"
#include "front/render.h"
#include "front/stranger.h"

#include <string.h>

enum {
    IN_BYTES_MAX = 4 << 20,  /* one read beyond a request that has to wait, and more */
    AHEAD_BYTES  = 64 << 10, /* read while a solo call is carried out */
    MS_PER_BYTE  = 2,        /* that a request gets besides; who sends less is cut off */
};

/* ---- stopping and going on ---- */

void
http_go_on(struct conn *c, struct http_conn *h)
{
    if (h->paused || h->lost || h->owes_continue || conn_has_ended(c))
        conn_again(c);
}

void
http_set_timer(struct conn *c, struct http_conn *h, enum http_timer timer, struct mono at)
{
    h->timer = timer;
    if (timer == HTTP_TIMER_NONE)
        h->granted_ms = 0;
    conn_deadline(c, timer == HTTP_TIMER_NONE ? MONO_NEVER : at);
}

static void
park(struct conn *c, struct http_conn *h)
{
    if (!h->paused)
        conn_pause(c);
    h->paused = true;
}

/* ---- one request ---- */

void
http_call_end(struct http_conn *h)
{
    if (h->call && h->call->close)
        h->call->close(h);
    h->call       = NULL;
    h->call_state = NULL;
}

enum err
http_call_start(struct conn *c, struct http_conn *h, http_handler *handler, struct http_ask *ask)
{
    struct arena arena = {0};
    ask->arena         = &arena;
    enum err e         = handler(c, h, ask);
    ask->arena         = NULL;
    arena_fini(&arena);
    if (e == ERR_BUSY)
        http_call_end(h);
    return e;
}

/* A request that has to wait is tried again, and is the same one. */
static uint32_t
request_number(struct conn *c, struct http_conn *h, const struct http_request *r)
{
    if (h->counted)
        return h->requests;
    h->counted                = true;
    struct trace_about before = conn_about(c, ++h->requests);
    http_set_summary(h, r->method_text, r->path);
    tracef(TRACE_DEBUG, "%.*s %.*s", STR_ARG(r->method_text), STR_ARG(r->path));
    trace_about(before);
    return h->requests;
}

static enum err
dispatch(struct conn *c, struct http_conn *h, struct http_ask *ask)
{
    const struct http_route *to = http_route_find(c, ask->request, &ask->param);
    struct http_problem      problem;
    char                     why[HTTP_WHY_BYTES];
    bool                     fine = http_check_head(c, ask->request, &ask->as, &problem, why);
    uint64_t                 due  = h->due_next - h->due_first;

    if (due > 0 && (!to || to->solo))
        return ERR_BUSY;
    enum err e = ERR_REFUSED;
    if (h->refusal.status != 0)
        problem = h->refusal;
    else
        e = to && fine ? http_admit(c, ask->request, to->needs, &problem) : ERR_OK;
    if (e == ERR_BUSY)
        return e;
    fine = fine && e == ERR_OK;

    if (to && fine && !to->solo)
        return due < HTTP_DUE_MAX ? to->handler(c, h, ask) : ERR_BUSY;
    if (due > 0) {
        if (e == ERR_REFUSED)
            h->refusal = problem;
        return ERR_BUSY;
    }
    if (http_is_health_check_of_stranger(c, ask))
        ask->as.keep_alive = false;
    h->refusal = (struct http_problem){0};
    h->as      = ask->as;
    h->busy    = true;
    if (fine && to)
        return http_call_start(c, h, to->handler, ask);
    if (fine)
        http_route_none(c, h, ask);
    else if (problem.status == 421 && to && to->handler == http_root &&
             http_wants_page(ask->request))
        http_page_refuse_host(c, h, &problem);
    else
        http_reply_problem_with(c, h, &problem, NULL);
    return ERR_OK;
}

/* Carry out one whole request.  BUSY: it has to wait.  STALE: the conn is a link now and
 * `h` is gone. */
static enum err
carry_out(struct conn *c, struct http_conn *h, const struct http_request *r, struct str body,
          struct str rest)
{
    struct http_ask ask = {
        .request = r,
        .body    = body,
        .rest    = rest,
        .as      = {.version_minor = r->version_minor,
                    .keep_alive    = r->keep_alive,
                    .head          = r->method == METHOD_HEAD,
                    .unread        = r->method != METHOD_POST && body.n > 0,
                    .request       = request_number(c, h, r)},
    };
    struct trace_about before = conn_about(c, ask.as.request);
    enum err           e      = dispatch(c, h, &ask);
    if (e != ERR_STALE) {
        h->counted = e == ERR_BUSY;
        h->last    = e == ERR_OK && !r->keep_alive;
    }
    trace_about(before);
    return e;
}

/* ---- bytes to requests ---- */

/* The framing is lost: answer when all before is answered, then close.  `as` NULL: no head was
 * understood, so nothing is known of how. */
static void
lose(struct http_conn *h, const struct http_problem *p, const struct http_reply_as *as)
{
    struct http_reply_as how = {.version_minor = 1};
    if (as)
        how = *as;
    else
        how.request = ++h->requests;
    how.keep_alive = false;
    h->lost        = true;
    h->problem     = *p;
    h->lost_as     = how;
}

/* As its head says, should the rest of it be lost. */
static struct http_reply_as
answer_as(struct conn *c, struct http_conn *h, const struct http_request *r)
{
    struct http_reply_as as = {.version_minor = r->version_minor,
                               .keep_alive    = r->keep_alive,
                               .head          = r->method == METHOD_HEAD,
                               .request       = request_number(c, h, r)};
    struct http_problem  problem;
    char                 why[HTTP_WHY_BYTES];
    (void)http_check_head(c, r, &as, &problem, why);
    return as;
}

static void
say_lost(struct conn *c, struct http_conn *h)
{
    if (!h->lost || h->busy || h->due_next > h->due_first || conn_is_closing(c))
        return;
    h->as = h->lost_as;
    http_reply_problem_with(c, h, &h->problem, NULL);
}

/* No 100 may stand among the answers of earlier requests: it comes behind them. */
static void
say_continue(struct conn *c, struct http_conn *h, const struct http_request *r)
{
    h->owes_continue = h->due_next > h->due_first;
    if (!h->owes_continue && !http_refuse_by_head(c, h, r))
        conn_write(c, HTTP_CONTINUE);
}

static void
decode_kept(const struct http_conn *h, struct http_request *r)
{
    struct http_problem problem;
    size_t              seen = 0, used;
    CHECK(http_request_decode(buf_str(&h->head), &seen, r, &used, &problem) == ERR_OK);
}

/* A wrong path or origin is the more useful reason, if the request has one. */
static void
refuse_body_of_stranger(struct conn *c, struct http_conn *h)
{
    static const struct http_problem problem = {
        413, "body_too_large", "log in first: until then, the body of a request may have 8 KiB"};
    struct http_request r;
    decode_kept(h, &r);
    if (h->due_next > h->due_first || !http_refuse_by_head(c, h, &r))
        lose(h, &problem, &h->lost_as);
}

/* A head is whole and its body is not: both are kept until it is.  BUSY: the login has to wait, and
 * the head stays in the input, so that no body is read before the login is known to be right. */
static enum err
begin_body(struct conn *c, struct http_conn *h, const struct http_request *r, struct str head)
{
    struct http_problem problem;
    enum err            e = http_admit_body(c, r, &problem);
    if (e == ERR_BUSY)
        return e;
    buf_reset(&h->head);
    buf_reset(&h->body);
    render(&h->head, head);
    h->lost_as = answer_as(c, h, r);
    h->stage   = HTTP_BODY;
    http_set_timer(c, h, HTTP_TIMER_BODY, mono_after(server_now(conn_server(c)), HTTP_BODY_MS));
    h->owes_continue       = false;
    h->is_body_of_stranger = conn_is_stranger(c);
    if (e != ERR_OK)
        lose(h, &problem, &h->lost_as);
    else if (h->is_body_of_stranger && r->content_length > LOGIN_BYTES_MAX)
        refuse_body_of_stranger(c, h);
    else if (r->expect_continue)
        say_continue(c, h, r);
    return ERR_OK;
}

/* The codec was told the limit, and has refused the body for it or for its chunks. */
static void
lose_body(struct conn *c, struct http_conn *h, struct http_problem *problem,
          const struct http_reply_as *as)
{
    if (problem->status == 413 && h->framing.limit != HTTP_FORM_BYTES_MAX)
        problem->detail = server_facts(conn_server(c))->message_long;
    else if (problem->status == 413)
        problem->detail =
            "the body is longer than 272 KiB (278528 bytes), the limit for the parameters of a GET";
    lose(h, problem, as);
}

/* Take what there is of the body; true: it is whole. */
static bool
take_body(struct conn *c, struct http_conn *h, struct str in, size_t *taken)
{
    struct http_problem problem;
    struct str          piece;
    size_t              used;
    for (;;) {
        enum err e =
            http_body_next(&h->framing, str_cut(in, *taken, in.n), &used, &piece, &problem);
        if (e == ERR_OK)
            render(&h->body, piece);
        *taken += used;
        if (e == ERR_PROTO)
            lose_body(c, h, &problem, &h->lost_as);
        if (e != ERR_OK)
            return false;
        if (h->is_body_of_stranger && h->body.n > LOGIN_BYTES_MAX) {
            refuse_body_of_stranger(c, h);
            return false;
        }
        if (piece.n == 0)
            return true;
    }
}

/* The request that was kept in pieces is whole. */
static enum err
carry_out_kept(struct conn *c, struct http_conn *h)
{
    struct http_request r;
    decode_kept(h, &r);
    enum err e = carry_out(c, h, &r, buf_str(&h->body), STR(""));
    if (e != ERR_OK)
        return e;
    h->stage = HTTP_HEAD;
    buf_reset(&h->head);
    if (h->body.cap > HTTP_KEEP_BYTES)
        buf_clear_free(&h->body);
    return ERR_OK;
}

/* Compressed lines would be taken for lines. */
static bool
is_plain(const struct http_request *r, struct http_problem *problem)
{
    struct str coding;
    *problem = (struct http_problem){
        415, "unsupported_type",
        "compressed lines are not supported: send them without a Content-Encoding"};
    /* Many clients put their character set there by mistake. */
    return !http_header_find(&r->headers, STR("Content-Encoding"), &coding) || coding.n == 0 ||
           str_eq_nocase(coding, STR("identity")) || str_eq_nocase(coding, STR("utf-8")) ||
           str_eq_nocase(coding, STR("utf8"));
}

/* A request of lines begins.  BUSY: others come first. */
static enum err
begin_lines(struct conn *c, struct http_conn *h, const struct http_request *r)
{
    struct http_problem  problem;
    char                 why[HTTP_WHY_BYTES];
    struct http_reply_as as = {.version_minor = r->version_minor,
                               .keep_alive    = r->keep_alive,
                               .request       = request_number(c, h, r)};
    if (h->due_next > h->due_first)
        return ERR_BUSY;
    bool     fine = http_check_head(c, r, &as, &problem, why);
    enum err e    = fine ? http_admit(c, r, HTTP_NEEDS_PUBLISH, &problem) : ERR_INVALID;
    if (e == ERR_BUSY) {
        h->counted = true;
        return e;
    }
    fine       = e == ERR_OK;
    as.coded   = fine && !is_plain(r, &problem);
    fine       = fine && !as.coded;
    h->as      = as;
    e          = fine ? http_lines_begin(c, h, r, &problem) : ERR_INVALID;
    h->counted = e == ERR_BUSY;
    if (e == ERR_INVALID) {
        lose(h, &problem, &as);
        say_lost(c, h); /* now: its text is here */
        return ERR_PROTO;
    }
    if (e == ERR_OK)
        h->stage = HTTP_LINES;
    return e;
}

/* Empty lines in front of a request are none yet: some clients end a body with one, and then
 * keep the connection for later (RFC 9112 2.2). */
static bool
has_begun(struct str in)
{
    for (size_t i = 0; i < in.n; i++)
        if (in.p[i] != '\r' && in.p[i] != '\n')
            return true;
    return false;
}

/* Of what is no request: is it a HEAD all the same, whose answer has no body? */
static bool
asks_head(struct str in)
{
    while (in.n > 0 && (in.p[0] == '\r' || in.p[0] == '\n'))
        in = str_cut(in, 1, in.n);
    return str_starts(in, STR("HEAD "));
}

/* Until it has logged in, a client may not send much. */
static enum err
refuse_stranger(struct http_conn *h, struct str in)
{
    static const struct http_problem problem = {
        431, "head_too_large",
        "log in first: until then, the request line and headers may have 8 KiB; send a long cursor "
        "in the body of a GET, as cursor=... of type application/x-www-form-urlencoded, or in "
        "JSON"};
    lose(h, &problem, NULL);
    h->lost_as.head = asks_head(in);
    return ERR_PROTO;
}

/* The next head.  OK: something was taken. */
static enum err
take_head(struct conn *c, struct http_conn *h, struct str in, size_t *taken)
{
    struct http_request r;
    struct http_problem problem;
    size_t              used, body_used = 0;
    struct str          body = {NULL, 0};

    if (in.n == 0)
        return ERR_MORE;
    enum err e = http_next_head(c, in, &r, &used, &problem);
    if (e == ERR_OK && !r.has_length && r.method == METHOD_POST && !r.chunked)
        e = http_admit_bodiless(c, &r, has_begun(str_cut(in, used, in.n)), &problem);
    if ((e == ERR_OK ? used : e == ERR_MORE ? in.n : 0) > LOGIN_BYTES_MAX && conn_is_stranger(c))
        return refuse_stranger(h, in);
    bool known = e == ERR_OK, lines = known && http_is_lines(&r);
    if (known)
        e = http_body_start(&h->framing, &r,
                            lines ? UINT64_MAX
                            : r.method == METHOD_GET || r.method == METHOD_HEAD ||
                                    str_eq(r.path, STR("/read"))
                                ? HTTP_FORM_BYTES_MAX
                                : server_facts(conn_server(c))->message_bytes,
                            &problem);
    if (e == ERR_PROTO && known) {
        struct http_reply_as as = answer_as(c, h, &r);
        lose_body(c, h, &problem, &as);
    } else if (e == ERR_PROTO) {
        lose(h, &problem, NULL);
        h->lost_as.head = asks_head(in);
    }
    if (e == ERR_MORE && h->timer == HTTP_TIMER_NONE && has_begun(in))
        http_set_timer(c, h, HTTP_TIMER_HEAD,
                       mono_after(server_now(conn_server(c)), CLIENT_HEAD_MS));
    if (e != ERR_OK)
        return e;
    h->seen = 0;
    if (h->timer != HTTP_TIMER_NONE)
        http_set_timer(c, h, HTTP_TIMER_NONE, MONO_NEVER);

    if (lines) {
        e = begin_lines(c, h, &r);
        *taken += e == ERR_OK ? used : 0;
        return e;
    }
    bool whole = h->framing.framing == FRAMING_NONE ||
                 (h->framing.framing == FRAMING_LENGTH && in.n - used >= r.content_length);
    if (!whole) {
        e = begin_body(c, h, &r, str_cut(in, 0, used));
        *taken += e == ERR_OK ? used : 0;
        return e;
    }
    if (h->framing.framing == FRAMING_LENGTH) {
        body      = str_cut(in, used, used + (size_t)r.content_length);
        body_used = body.n;
    }
    e = carry_out(c, h, &r, body, str_cut(in, used + body_used, in.n));
    if (e == ERR_OK)
        *taken += used + body_used;
    return e;
}

/* Take what can be taken from the front of `in`; STALE: `h` is gone. */
static enum err
take(struct conn *c, struct http_conn *h, struct str in, size_t *taken)
{
    *taken = 0;
    while (!h->busy && !h->lost && !h->last && !conn_is_closing(c)) {
        enum err e = ERR_OK;
        if (*taken < in.n && conn_is_sending_large(c)) { /* each keeps its body in memory */
            park(c, h);
            break;
        }
        if (h->stage == HTTP_BODY) {
            if (h->owes_continue && in.n == 0 && h->due_next == h->due_first) {
                struct http_request r;
                decode_kept(h, &r);
                say_continue(c, h, &r);
                if (h->busy || conn_is_closing(c))
                    break;
            }
            if (!take_body(c, h, in, taken))
                break;
            h->stage = HTTP_WHOLE;
            http_set_timer(c, h, HTTP_TIMER_NONE, MONO_NEVER);
        }
        if (h->stage == HTTP_WHOLE) {
            e = carry_out_kept(c, h);
        } else if (h->stage == HTTP_LINES) {
            e        = http_lines_take(c, h, in, taken);
            h->stage = e == ERR_OK ? HTTP_HEAD : HTTP_LINES;
        } else
            e = take_head(c, h, str_cut(in, *taken, in.n), taken);
        if (e == ERR_STALE)
            return e;
        if (e == ERR_OK && h->stage == HTTP_HEAD && *taken < in.n && conn_is_late(c))
            e = ERR_BUSY;
        if (e == ERR_BUSY)
            park(c, h);
        if (e != ERR_OK)
            break;
    }
    if (h->lost || h->last)
        *taken = in.n;
    return ERR_OK;
}

/* A client that sent its last byte is done once all is answered; what is left of its
 * input is a request that will never be whole. */
static void
finish_if_done(struct conn *c, const struct http_conn *h)
{
    if (conn_has_ended(c) && !h->busy && !h->lost && !h->paused && h->due_next == h->due_first &&
        !http_lines_are_due(h))
        conn_finish(c);
}

/* STALE: `h` is gone. */
static enum err
take_kept(struct conn *c, struct http_conn *h)
{
    size_t   taken;
    enum err e = take(c, h, buf_str(&h->in), &taken);
    if (e == ERR_STALE)
        return e;
    buf_consume(&h->in, taken);
    if (h->in.n == 0 && h->in.cap > HTTP_KEEP_BYTES)
        buf_clear_free(&h->in);
    say_lost(c, h);
    return ERR_OK;
}

static enum err
front_bytes(struct conn *c, struct str s)
{
    struct http_conn *h      = conn_state(c);
    bool              parked = h->paused || h->busy;
    size_t            taken  = 0;
    if (h->socket)
        return http_socket_receive(c, h, s);
    if (h->lost || h->last)
        return ERR_OK;
    if (h->in.n == 0 && !parked) {
        if (take(c, h, s, &taken) == ERR_STALE)
            return ERR_OK;
        parked = true;
    }
    if (buf_add(&h->in, str_cut(s, taken, s.n)) != ERR_OK)
        return ERR_LIMIT;
    if (h->in.n > AHEAD_BYTES && h->busy)
        park(c, h);
    if (parked)
        say_lost(c, h);
    else
        (void)!take_kept(c, h); /* whether `h` is gone matters no more */
    return ERR_OK;
}

static size_t
front_kept(const struct conn *c)
{
    const struct http_conn *h = conn_state(c);
    return h->in.n + h->body.n + http_lines_kept(h) + http_socket_kept(h) +
           (h->call && h->call->kept ? h->call->kept(h) : 0);
}

static enum err
front_resume(struct conn *c)
{
    struct http_conn *h = conn_state(c);
    http_publish_resume(c, h);
    if (h->lines)
        http_lines_resume(c, h);
    if (h->call && h->call->resume)
        h->call->resume(c, h);
    if (h->socket)
        return http_socket_receive(c, h, STR(""));
    if (h->after == HTTP_AFTER_WAITING || h->busy)
        return ERR_OK;
    if (h->paused) {
        h->paused = false;
        conn_unpause(c);
    }
    if (take_kept(c, h) == ERR_OK)
        finish_if_done(c, h);
    return ERR_OK;
}

static void
front_end(struct conn *c)
{
    const struct http_conn *h = conn_state(c);
    if (h->socket || (h->call && h->call->ends_with_input))
        conn_finish(c);
    else
        finish_if_done(c, h);
}

/* ---- events ---- */

static void
front_answer(struct conn *c, uint64_t ref, const struct outcome *o)
{
    struct http_conn *h = conn_state(c);
    if (ref == HTTP_REF_USER)
        http_users_answer(c, h, o);
    else if (ref == HTTP_REF_CALL)
        h->call->answer(c, h, o);
    else if (h->lines)
        http_lines_answer(c, h, ref, o);
    else
        http_publish_answer(c, h, ref, o);
}

void
http_call_abort(struct conn *c, struct http_conn *h)
{
    (void)h;
    conn_report_closing(c, "user_changed",
                        "its user was changed or removed; the client has to repeat its request");
    conn_finish(c);
}

/* Each request has its own login, so only the running one has to end.  A request that is about to
 * be answered keeps its rights, and its answer ends the connection. */
static void
front_ousted(struct conn *c)
{
    struct http_conn *h = conn_state(c);
    if (h->call && h->call->ousted)
        h->call->ousted(c, h);
    else if (h->lines || h->is_reading_range)
        http_call_abort(c, h);
    if (h->busy)
        h->as.keep_alive = false;
    else
        conn_log_out(c);
}

static bool
front_owes_answer(const struct conn *c)
{
    const struct http_conn *h = conn_state(c);
    return h->due_next > h->due_first;
}

static void
front_awaited(struct conn *c, uint64_t ref, bool reached, uint32_t copies)
{
    struct http_conn *h = conn_state(c);
    if (ref == HTTP_REF_CALL) {
        http_poll_awaited(c, h, reached);
    } else if (ref == HTTP_REF_AFTER) {
        http_after_awaited(c, h, reached);
    } else if (h->lines) {
        http_lines_awaited(c, h, reached, copies);
    } else {
        http_publish_awaited(c, h, ref, reached, copies);
    }
}

static void
front_ready(struct conn *c, struct sub *sub)
{
    struct http_conn *h = conn_state(c);
    (void)sub;
    if (h->call && h->call->ready)
        h->call->ready(c, h);
}

/* Over a slow link a long request takes its time; a byte now and then earns next to none. */
static bool
is_coming(struct conn *c, struct http_conn *h, enum http_timer timer)
{
    uint64_t earned = (h->stage == HTTP_BODY ? h->body.n : h->in.n) * MS_PER_BYTE;
    if (earned <= h->granted_ms)
        return false;
    http_set_timer(c, h, timer, mono_after(server_now(conn_server(c)), earned - h->granted_ms));
    h->granted_ms = earned;
    return true;
}

static void
front_deadline(struct conn *c)
{
    static const struct http_problem head_late = {408, "head_timeout",
                                                  "the request line and headers came too slowly: "
                                                  "they may take 10 s, plus 2 ms for each byte"};
    static const struct http_problem body_late = {
        408, "head_timeout",
        "the body came too slowly: it may take 5 minutes, plus 2 ms for each byte"};
    struct http_conn *h     = conn_state(c);
    enum http_timer   timer = h->timer;
    h->timer                = HTTP_TIMER_NONE;
    if (timer == HTTP_TIMER_POLL) {
        if (h->call && h->call->deadline)
            h->call->deadline(c, h);
    } else if (timer == HTTP_TIMER_NONE || is_coming(c, h, timer)) {
        return;
    } else if (timer == HTTP_TIMER_BODY) {
        lose(h, &body_late, &h->lost_as);
        say_lost(c, h);
    } else if (timer == HTTP_TIMER_HEAD) {
        lose(h, &head_late, NULL);
        say_lost(c, h);
    }
}

static void
front_topics(struct conn *c, uint64_t ref, const struct topic_list *topics)
{
    (void)ref;
    http_topics_answer(c, conn_state(c), topics);
}

static void
front_doubted(struct conn *c)
{
    http_poll_doubted(c, conn_state(c));
}

static void
front_latest(struct conn *c, uint64_t ref, enum err err, const struct entry *newest)
{
    struct http_conn *h = conn_state(c);
    h->call->latest(c, h, ref, err, newest);
}

static void
front_standing(struct conn *c, uint64_t ref, enum err err, const struct page *page, struct str next)
{
    struct http_conn *h = conn_state(c);
    (void)ref;
    h->call->standing(c, h, err, page, next);
}

/* ---- life ---- */

static void
front_open(struct conn *c)
{
    const struct server_facts *facts = server_facts(conn_server(c));
    struct http_conn          *h     = mem_new(sizeof *h);
    buf_init(&h->in, IN_BYTES_MAX);
    buf_init(&h->head, 0);
    buf_init(&h->body, 0);
    buf_init(&h->text, 0);
    buf_init(&h->origin, 0);
    vector_init(&h->after_vector);
    h->timer = HTTP_TIMER_HEAD; /* the server has set it */
    h->tag   = cursor_cluster_tag(facts->cluster);
    render(&h->origin, facts->host);
    render(&h->origin, STR(":"));
    render_u64(&h->origin, facts->self.port);
    conn_set_state(c, h);
}

/* A page that is not allowed any more gets no permission with the answers on their way. */
static void
judge_again(const struct server_facts *facts, struct http_reply_as *as)
{
    struct str was = as->origin;
    if (was.n > 0 && http_origin_problem(facts, was, &as->origin))
        as->origin = (struct str){NULL, 0};
}

static void
front_options(struct conn *c)
{
    struct http_conn          *h     = conn_state(c);
    const struct server_facts *facts = server_facts(conn_server(c));
    judge_again(facts, &h->as);
    judge_again(facts, &h->lost_as);
    for (uint64_t i = h->due_first; i < h->due_next; i++)
        judge_again(facts, &h->due[i % HTTP_DUE_MAX].as);
}

/* A stop does not wait for reads of history, which can take minutes. */
static void
front_finishing(struct conn *c)
{
    struct http_conn *h = conn_state(c);
    if (h && h->is_reading_range && server_stop_phase(conn_server(c)) == STOP_GOODBYE) {
        h->is_reading_range = false;
        h->as.keep_alive    = false;
        http_reply_problem(c, h, 503, "stopping", "this broker is stopping: use another one");
    } else if (h && h->socket) {
        http_socket_end(c, h);
    }
}

static void
front_close(struct conn *c)
{
    struct http_conn *h = conn_state(c);
    http_publish_close(h);
    http_call_end(h);
    http_lines_close(h);
    http_socket_close(h);
    buf_fini(&h->in);
    buf_fini(&h->head);
    buf_fini(&h->body);
    cursor_cache_clear(&h->cursor);
    buf_fini(&h->text);
    buf_fini(&h->origin);
    vector_fini(&h->after_vector);
    mem_free(h->page);
    mem_free(h);
    conn_set_state(c, NULL);
}

const struct front front_http = {
    .name        = "http",
    .open        = front_open,
    .bytes       = front_bytes,
    .parser      = http_parser,
    .kept        = front_kept,
    .end         = front_end,
    .resume      = front_resume,
    .answer      = front_answer,
    .awaited     = front_awaited,
    .ready       = front_ready,
    .doubted     = front_doubted,
    .deadline    = front_deadline,
    .topics      = front_topics,
    .latest      = front_latest,
    .standing    = front_standing,
    .options     = front_options,
    .ousted      = front_ousted,
    .owes_answer = front_owes_answer,
    .finishing   = front_finishing,
    .close       = front_close,
};
