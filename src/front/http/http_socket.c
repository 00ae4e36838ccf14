#include "front/http/http_socket.h"

#include "base/mem.h"
#include "codec/json.h"
#include "front/access.h"
#include "front/refusal.h"
#include "front/render.h"
#include "front/websocket.h"

enum { REQUEST_MS = 30000 }; /* the longest request needs that at 10 KB/s */

/* A socket goes through these stages in their order. */
enum socket_stage { SOCKET_LOGIN, SOCKET_REQUEST, SOCKET_STREAM };

struct http_socket {
    enum socket_stage stage;
    struct websocket *frames;
    struct buf        lines;         /* unwrapped, and not carried out yet */
    size_t            seen_bytes;    /* of `lines`, without a newline */
    struct buf        authorization; /* the value of that header; empty without a login */
};

static enum err
refuse_line(struct conn *c, uint16_t status, const char *code, const char *detail)
{
    http_reply_problem(c, conn_state(c), status, code, detail);
    return ERR_REFUSED;
}

static void
set_time_limit(struct conn *c, struct http_conn *h, uint64_t ms)
{
    http_set_timer(c, h, HTTP_TIMER_POLL, mono_after(server_now(conn_server(c)), ms));
}

/* ---- the two lines ---- */

/* Returns false unless the line is an object in which `key` is a string or is missing.  *text lies
 * in the line or in the arena, and stays as it is if the key is missing. */
static bool
read_member(struct str line, struct str key, struct arena *arena, struct str *text)
{
    struct json_members members;
    const char         *why;
    if (json_parse(line, &members, &why) != ERR_OK)
        return false;
    const struct json_value *value = json_given(&members, key);
    return !value || json_text(value, arena_take(arena, value->raw.n + 1), text);
}

/* The request borrows both texts. */
static void
make_request(struct http_request *r, struct str target, struct str authorization)
{
    *r      = (struct http_request){.method        = METHOD_GET,
                                    .method_text   = STR("GET"),
                                    .target        = target,
                                    .query         = target,
                                    .version_minor = 1};
    r->path = str_take_until(&r->query, '?');
    r->headers.at[r->headers.count++] =
        (struct http_header){STR("Accept"), STR("application/x-ndjson")};
    if (authorization.n > 0)
        r->headers.at[r->headers.count++] =
            (struct http_header){STR("Authorization"), authorization};
}

/* BUSY: the login has to wait, which does not count towards the client's time. */
static enum err
admit_request(struct conn *c, struct http_conn *h, const struct http_request *r)
{
    struct http_problem problem;
    http_set_timer(c, h, HTTP_TIMER_NONE, MONO_NEVER);
    enum err e = http_admit(c, r, HTTP_NEEDS_SUBSCRIBE, &problem);
    return e == ERR_OK || e == ERR_BUSY
               ? e
               : refuse_line(c, problem.status, problem.code, problem.detail);
}

static enum err
take_login(struct conn *c, struct http_conn *h, struct str line, struct arena *arena)
{
    struct http_socket *s             = h->socket;
    struct str          authorization = {0};
    struct http_request r;
    if (!read_member(line, STR("authorization"), arena, &authorization) ||
        !http_is_field_value(authorization))
        return refuse_line(
            c, 400, "bad_request",
            "the first frame must be the login: {\"authorization\":\"Bearer SECRET\"}, or {}");
    if (authorization.p) {
        buf_reset(&s->authorization);
        render(&s->authorization, str_trim(authorization));
    }
    make_request(&r, STR("/stream"), buf_str(&s->authorization));
    enum err e = admit_request(c, h, &r);
    if (e == ERR_OK) {
        s->stage = SOCKET_REQUEST;
        set_time_limit(c, h, REQUEST_MS);
    }
    return e;
}

/* The handlers rely on these rules of http_request_decode(). */
static bool
is_valid_target(struct str target)
{
    for (size_t i = 0; i < target.n; i++)
        if (target.p[i] <= ' ' || target.p[i] > '~' || target.p[i] == '#')
            return false;
    return str_starts(target, STR("/")) && str_index(target, '?') < HTTP_HEAD_BYTES_MAX;
}

/* Returns NULL unless the route has an endless answer.  http_read() is http_topics() without the
 * list of topics, and http_retained() insists on watch=1 by itself. */
static http_handler *
find_handler(const struct conn *c, const struct http_request *r, struct str *param)
{
    const struct http_route *route   = http_route_find(c, r, param);
    http_handler            *handler = route ? route->handler : NULL;
    if (handler == http_topics)
        return http_read;
    return handler == http_poll || handler == http_retained ? handler : NULL;
}

static enum err
take_request(struct conn *c, struct http_conn *h, struct str line, struct arena *arena)
{
    struct str          target = STR("");
    struct http_request r;
    struct http_ask     ask = {.request = &r, .as = h->as};
    if (!read_member(line, STR("get"), arena, &target) || !is_valid_target(target))
        return refuse_line(c, 400, "bad_request",
                           "the second frame must be the request, with a percent-encoded path: "
                           "{\"get\":\"/topics/news/%23\"}");
    make_request(&r, target, buf_str(&h->socket->authorization));
    http_set_summary(h, r.method_text, r.path);
    http_handler *handler = find_handler(c, &r, &ask.param);
    if (!handler)
        return refuse_line(c, 404, "not_found",
                           "a WebSocket carries only /topics/FILTER, /topics?filter=FILTER and "
                           "/retained/FILTER?watch=1");
    enum err e = admit_request(c, h, &r); /* the user may have changed since the login */
    if (e != ERR_OK)
        return e;
    h->socket->stage = SOCKET_STREAM;
    http_call_end(h);
    return http_call_start(c, h, handler, &ask);
}

/* ---- from bytes to lines ---- */

/* `bytes` is the length of a line that may be unfinished. */
static enum err
check_length(struct conn *c, enum socket_stage stage, size_t bytes)
{
    switch (stage) {
    case SOCKET_LOGIN:
        if (bytes <= (conn_is_stranger(c) ? LOGIN_BYTES_MAX : HTTP_HEAD_BYTES_MAX))
            return ERR_OK;
        return refuse_line(c, 431, "head_too_large",
                           "the first frame may have 16 KiB, or 8 KiB if a login is required: send "
                           "only the login in it");
    case SOCKET_REQUEST:
        if (bytes <= HTTP_FORM_BYTES_MAX)
            return ERR_OK;
        return refuse_line(c, 414, "head_too_large",
                           "the request is longer than 272 KiB: name fewer filters");
    case SOCKET_STREAM:
        break;
    }
    return bytes == 0
               ? ERR_OK
               : refuse_line(c, 400, "bad_request",
                             "a WebSocket carries one request: open another one for the next");
}

/* OK: a line was taken.  MORE: none is whole.  BUSY: it has to wait.  REFUSED: the client was told.
 */
static enum err
take_line(struct conn *c, struct http_conn *h)
{
    struct http_socket *s     = h->socket;
    struct arena        arena = {0};
    struct str          lines = buf_str(&s->lines);
    size_t end    = s->seen_bytes + str_index(str_cut(lines, s->seen_bytes, lines.n), '\n');
    s->seen_bytes = end;
    enum err e    = check_length(c, s->stage, end);
    if (e != ERR_OK || end == lines.n)
        return e == ERR_OK ? ERR_MORE : e;
    if (end > 0)
        e = (s->stage == SOCKET_LOGIN ? take_login : take_request)(c, h, str_cut(lines, 0, end),
                                                                   &arena);
    arena_fini(&arena);
    if (e != ERR_OK)
        return e;
    buf_consume(&s->lines, end + 1);
    s->seen_bytes = 0;
    return ERR_OK;
}

enum err
http_socket_receive(struct conn *c, struct http_conn *h, struct str in)
{
    struct http_socket *s = h->socket;
    if (conn_is_closing(c))
        return ERR_OK;
    /* h->in has the bytes that came together with the handshake, and those may have paused it. */
    enum err e = websocket_receive(s->frames, buf_str(&h->in), &s->lines, conn_out(c));
    buf_clear_free(&h->in);
    conn_unpause(c);
    if (e == ERR_OK)
        e = websocket_receive(s->frames, in, &s->lines, conn_out(c));
    if (e != ERR_OK && !websocket_was_closed(s->frames))
        conn_report_closing(c, "bad_websocket_frame",
                            "it sent a binary frame or a malformed frame; send the login and the "
                            "request in text frames");
    if (e != ERR_OK)
        return e;
    while (e == ERR_OK && !conn_is_closing(c))
        e = take_line(c, h);
    if (e == ERR_BUSY)
        conn_pause(c);
    if (s->lines.n == 0)
        buf_clear_free(&s->lines);
    return ERR_OK;
}

/* ---- the beginning and the end ---- */

static void
on_deadline(struct conn *c, struct http_conn *h)
{
    http_reply_problem(c, h, 408, "head_timeout",
                       "the frames came too slowly: send the login within 10 s, and the request "
                       "within 30 s after it");
}

/* This call lasts until the request's handler starts its own. */
static const struct solo_call opening_call = {.deadline = on_deadline};

void
http_socket_begin(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct str authorization;
    h->socket         = mem_new(sizeof *h->socket);
    h->socket->frames = websocket_new_for_lines();
    h->call           = &opening_call;
    /* A proxy may add the login to the handshake.  A browser adds the one that its user has typed,
     * even for a page of another origin, which must not get that user's rights. */
    if (ask->as.origin.n == 0 &&
        http_header_find(&ask->request->headers, STR("Authorization"), &authorization))
        render(&h->socket->authorization, authorization);
    set_time_limit(c, h, CLIENT_HEAD_MS);
    conn_again(c);
}

void
http_socket_refuse(struct conn *c, struct str problem)
{
    websocket_write_text(conn_out(c), WEBSOCKET_TEXT_WHOLE, problem);
    conn_finish(c);
}

void
http_socket_end(struct conn *c, struct http_conn *h)
{
    websocket_end(h->socket->frames, conn_out(c));
}

size_t
http_socket_kept(const struct http_conn *h)
{
    return h->socket ? h->socket->lines.n : 0;
}

void
http_socket_close(struct http_conn *h)
{
    if (!h->socket)
        return;
    websocket_free(h->socket->frames);
    buf_fini(&h->socket->lines);
    buf_fini(&h->socket->authorization);
    mem_free(h->socket);
}
