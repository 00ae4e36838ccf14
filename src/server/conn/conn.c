#include "server/conn/conn.h"

#include "base/check.h"
#include "base/mem.h"
#include "base/trace.h"
#include "core/types/vector.h"
#include "front/access.h"
#include "front/refusal.h"
#include "server/access/access.h"
#include "server/dispatch/dispatch.h"
#include "server/peers/peers.h"

enum { REQUEST_US = 5 }; /* roughly, for budget_is_spent() */

static void on_deadline(void *ctx);

/* ---- begin and end ---- */

static void          on_opened(void *ctx);
static void          on_bytes(void *ctx, struct str s);
static uint8_t      *find_input_room(void *ctx, size_t *bytes);
static struct parser choose_parser(void *ctx);
static void          on_ended(void *ctx);
static void          on_leaving(void *ctx, struct buf *out);
static void          on_drained(void *ctx);
static void          on_bulk_sent(void *ctx, size_t bytes_waiting);
static void          on_doubted(void *ctx);
static bool          wants_input(void *ctx);
static void          on_present(void *ctx);
static bool          on_tls_failed(void *ctx, const char *problem, const char *certificate_remedy,
                                   const char *advice);
static void          on_closed(void *ctx, enum err why);

static const struct sock_events conn_events = {
    .opened      = on_opened,
    .bytes       = on_bytes,
    .input_room  = find_input_room,
    .parser      = choose_parser,
    .ended       = on_ended,
    .leaving     = on_leaving,
    .drained     = on_drained,
    .bulk_sent   = on_bulk_sent,
    .doubted     = on_doubted,
    .wants_input = wants_input,
    .present     = on_present,
    .tls_failed  = on_tls_failed,
    .closed      = on_closed,
};

static struct conn *
make(struct server *s)
{
    struct conn *c = pool_take(&s->conns.pool);
    if (!c)
        return NULL;
    c->server      = s;
    c->policy      = &s->conns.policy[0];
    c->number      = ++s->conns.made;
    c->meter.began = server_now(s);
    c->deadline    = (struct loop_timer){.fire = on_deadline, .ctx = c};
    list_init(&c->again);
    list_init(&c->busy);
    list_init(&c->recheck);
    list_init(&c->subs);
    list_init(&c->stalled);
    list_init(&c->input_wait);
    list_init(&c->waits);
    s->counters.conns_open++;
    return c;
}

static void
unmake(struct conn *c)
{
    struct server *s = c->server;
    loop_timer_stop(s->loop, &c->deadline);
    conn_free_pending_login(c);
    list_remove(&c->again);
    list_remove(&c->busy);
    list_remove(&c->recheck);
    s->conns.unsent -= c->unsent;
    s->conns.held -= c->held;
    input_forget(c);
    s->conns.handshakes -= c->shakes;
    access_drop_user(c);
    conn_free_proxy_header(c);
    s->counters.conns_open--;
    vector_fini(&c->after);
    mem_free(c->drain);
    pool_give(&s->conns.pool, c);
}

static void
await_first_byte(struct conn *c)
{
    conn_deadline(
        c, mono_after(server_now(c->server), conn_is_stranger(c) ? CLIENT_HEAD_MS : CONN_IDLE_MS));
}

/* When the shared address arrives, all devices connect at once.  If keepalived's checks waited
 * behind their handshakes, the address would move on, and the same would happen at the other
 * broker. */
static bool
may_be_check_of_keepalived(const struct conn *c)
{
    const struct config *config = c->server->config;
    struct endpoint      client, self = endpoint_of(&c->server->facts.self);
    if (config->shared_address[0] == '\0' || sock_listener_port(c->sock) != config->port)
        return false;
    sock_remote(c->sock, &client);
    return endpoint_is_loopback(&client) || endpoint_is_same_host(&client, &self);
}

void
conn_on_accepted(void *policy, struct sock *sock)
{
    struct server *s = ((const struct listener_policy *)policy)->server;
    struct conn   *c = life_is_ending(s->life) ? NULL : make(s);
    if (!c) {
        sock_close(sock);
        return;
    }
    c->sock = sock;
    sock_set_ctx(sock, &conn_events, c);
    c->is_early = !server_has_caught_up(s);
    c->policy   = policy;
    access_set_anonymous(c);
    if (may_be_check_of_keepalived(c))
        sock_favour(sock);
    if (c->policy->expects_proxy_header)
        conn_expect_proxy_header(c);
    else
        await_first_byte(c);
}

struct conn *
conn_dial(struct server *s, const struct endpoint *to, const struct front *front,
          uint32_t timeout_ms)
{
    struct conn *c = make(s);
    if (!c)
        return NULL;
    if (front == &front_peer)
        localhost_on_dial(s, to);
    c->front = front;
    c->sock  = sock_dial(s->loop, to, timeout_ms, &conn_events, c);
    if (!c->sock) {
        unmake(c);
        return NULL;
    }
    return c;
}

static const char *
front_name(const struct conn *c)
{
    return c->front ? c->front->name : "no protocol";
}

static void
report_refused(struct conn *c, const char *code, const char *text)
{
    conn_report_refusal(c, &(struct refusal){.kind = REFUSAL_CONNECTION, .code = code}, "%s", text);
}

#define TLS_REMEDY                                                                                 \
    "check that the client trusts the broker's certificate, uses a name that is in it, and has "   \
    "the right time"

static bool
on_tls_failed(void *ctx, const char *problem, const char *certificate_remedy, const char *advice)
{
    struct conn   *c = ctx;
    struct refusal r = {.kind       = c->front ? REFUSAL_CLOSED : REFUSAL_CONNECTION,
                        .code       = certificate_remedy ? "bad_certificate" : "tls_failed",
                        .is_warning = certificate_remedy != NULL};
    if (!c->touched || c->front == &front_peer) /* the other side is no client */
        return false;
    if (certificate_remedy)
        conn_report_refusal(c, &r, "its certificate is not accepted: %s; %s", problem,
                            certificate_remedy);
    else
        conn_report_refusal(c, &r, "TLS failed: %s; %s", problem, advice ? advice : TLS_REMEDY);
    return true;
}

static void
on_closed(void *ctx, enum err why)
{
    struct conn       *c      = ctx;
    struct server     *s      = c->server;
    struct trace_about before = conn_about(c, 0);
    tracef(TRACE_DEBUG, "%s: closed%s%s", front_name(c), why == ERR_OK ? "" : ": ",
           why == ERR_OK ? "" : err_text(why));
    if (c->shakes && !life_is_ending(s->life) && !sock_is_tls_settled(c->sock))
        conn_report_refusal(c, &(struct refusal){.kind = REFUSAL_LOST, .code = "tls_failed"},
                            "it did not finish the TLS handshake; " TLS_REMEDY);
    if (why == ERR_REFUSED)
        peer_on_refused(c);
    if (c->front && c->front->gone)
        c->front->gone(c);
    LIST_EACH(at, &c->subs)
    {
        server_unsubscribe(c, LIST_OF(at, struct sub, in_conn));
    }
    LIST_EACH(at, &c->waits)
    {
        struct wait *w    = LIST_OF(at, struct wait, in_conn);
        struct fact  fact = {.kind = FACT_AWAIT_DROP, .await_drop = w->await};
        server_wait_over(s, w);
        server_step(s, &fact);
    }
    server_take_drop(c);
    dispatch_on_conn_closed(c);
    if (c->front)
        c->front->close(c);
    unmake(c);
    trace_about(before);
}

/* ---- what comes ---- */

void
conn_brake(struct conn *c, enum conn_brake brake, bool on)
{
    unsigned before = c->brakes;
    c->brakes       = on ? c->brakes | brake : c->brakes & ~(unsigned)brake;
    if (before == 0 && c->brakes != 0)
        sock_pause(c->sock);
    else if (before != 0 && c->brakes == 0)
        sock_resume(c->sock);
}

/* Written and not yet sent. */
static size_t
pending(const struct conn *c)
{
    return sock_pending_bytes(c->sock);
}

void
conn_count_unsent(struct conn *c)
{
    size_t own = sock_unshared_bytes(c->sock);
    size_t now = own < CONN_ROOM_BYTES || c->front == &front_peer ? 0 : own;
    c->server->conns.unsent += now - c->unsent;
    c->unsent = now;
    sock_count(c->sock);
}

/* Behind each call of the front that takes input.  What clients send stops for what they do not
 * read.  Two brokers that did so would stop for each other, for ever: limits.h says what bounds
 * what waits for a peer. */
static void
settle(struct conn *c, enum err e)
{
    bool is_full = pending(c) > CONN_OUTPUT_BYTES && c->front != &front_peer;
    conn_count_unsent(c);
    input_count(c, c->front->kept ? c->front->kept(c) : 0);
    if (c->user) /* an open broker has no strangers */
        conn_watch_login(c);
    if (e != ERR_OK)
        conn_finish(c);
    else if (is_full && !(c->brakes & BRAKE_OUTPUT)) {
        conn_brake(c, BRAKE_OUTPUT, true);
        conn_recheck(c);
        loop_again(c->server->loop);
    }
}

void
conn_resume_front(struct conn *c)
{
    if (conn_is_closing(c) || !c->front)
        return;
    struct trace_about before = conn_about(c, 0);
    settle(c, c->front->resume(c));
    trace_about(before);
}

/* The first byte of a packet of MQTT that may not come first, and of text as well. */
static bool
may_be_packet(uint8_t first)
{
    return (first >= 0x30 && first <= 0x40) || first == 0x50 || first == 0x62 || first == 0x70;
}

/* ... Behind it stands a length, and in text hardly ever a control character. */
static bool
is_packet(uint8_t first, uint8_t second)
{
    return may_be_packet(first) && second < ' ' && second != '\r' && second != '\n';
}

enum { TLS_HANDSHAKE = 0x16 }; /* the first byte of a connection */

static const struct front *
front_of(uint8_t first)
{
    if ((first | 0x20) >= 'a' && (first | 0x20) <= 'z')
        return &front_http;
    /* Also what may be meant for an object, so that it is told: a byte order mark, which is
     * ignored, that of UTF-16, a quote of the Windows shell, an array. */
    if ((first > ' ' && first < 0x7f) || first == 0xef || first >= 0xfe)
        return &front_json;
    if (first == TLS_HANDSHAKE)
        return &front_tls;
    return first >> 4 == 1 ? &front_mqtt : NULL;
}

static void
tell_opened(const struct conn *c)
{
    struct endpoint from;
    char            text[ENDPOINT_TEXT_BYTES];
    if (!trace_is_on(TRACE_DEBUG))
        return;
    sock_remote(c->sock, &from);
    endpoint_text(&from, text);
    tracef(TRACE_DEBUG, "%s: opened from %s", front_name(c), text);
}

static void
begin_front(struct conn *c, const struct front *front)
{
    c->front              = front;
    c->program.is_counted = front == &front_http || front == &front_json;
    access_set_anonymous(c);
    tell_opened(c);
    if (!front) {
        c->server->counters.conns_unknown_protocol++;
        report_refused(c, "unknown_protocol",
                       "its first bytes are not an MQTT CONNECT, HTTP, JSON or TLS; check the "
                       "protocol and the port in the client");
        conn_close(c);
    } else if (front->open) {
        front->open(c);
    }
}

static void
touch(struct conn *c)
{
    if (!c->touched)
        conn_deadline(c, mono_after(server_now(c->server), CLIENT_HEAD_MS));
    c->touched = true;
}

/* Pick the front.  False: no byte that tells has come, or nobody speaks that. */
static bool
recognize(struct conn *c, struct str *s)
{
    touch(c);
    while (c->first == 0 && s->n > 0 && byte_is_space(s->p[0]))
        *s = str_cut(*s, 1, s->n);
    if (s->n == 0)
        return false;
    if (c->first == 0 && s->n == 1 && may_be_packet(s->p[0])) {
        c->first = s->p[0];
        return false;
    }
    uint8_t first  = c->first != 0 ? c->first : s->p[0];
    uint8_t second = s->p[c->first == 0 && s->n > 1];
    begin_front(c, is_packet(first, second) ? NULL : front_of(first));
    return !conn_is_closing(c);
}

static void
feed(struct conn *c, struct str s)
{
    c->server->counters.client_bytes_in += s.n;
    if (c->drain)
        conn_drain_on_input(c, s.n);
    if (c->key_wait == KEY_WAIT_OVER)
        c->key_wait = KEY_WAIT_UNCHECKED;
    settle(c, c->front->bytes(c, s));
}

static void
end_handshake(struct conn *c)
{
    c->server->conns.handshakes -= c->shakes;
    c->shakes = false;
}

static void
feed_first(struct conn *c)
{
    uint8_t first = c->first;
    c->first      = 0;
    if (first != 0)
        feed(c, (struct str){&first, 1});
}

/* A handshake, where there is a certificate: what it leads to comes here again. */
static bool
begin_tls(struct conn *c, struct str s)
{
    if (c->front || c->touched || s.p[0] != TLS_HANDSHAKE || !c->server->conns.tls)
        return false;
    touch(c);
    if (c->server->conns.handshakes >= c->server->conns.handshakes_max) {
        c->server->counters.conns_over_limit++;
        report_refused(
            c, "too_many_connections",
            "too many TLS handshakes are under way; try again later, or use another broker");
        conn_close(c); /* each takes 40 KiB, and nothing can be said before its end */
        return true;
    }
    sock_remote(c->sock, &c->last_remote); /* a client that distrusts us often resets */
    c->shakes = true;
    c->server->conns.handshakes++;
    c->server->counters.conns_tls++;
    sock_begin_tls(c->sock, c->server->conns.tls, s);
    return true;
}

static void
on_bytes(void *ctx, struct str s)
{
    struct conn       *c      = ctx;
    struct trace_about before = conn_about(c, 0);
    if (c->proxy_header && conn_take_proxy_header(c, &s))
        await_first_byte(c);
    if (c->proxy_header || s.n == 0 || begin_tls(c, s)) {
        trace_about(before);
        return;
    }
    end_handshake(c); /* what comes is text */
    if (c->front || (conn_admit_first_bytes(c, s) && recognize(c, &s))) {
        feed_first(c);
        if (!conn_is_closing(c))
            feed(c, s);
    }
    trace_about(before);
}

static uint8_t *
find_input_room(void *ctx, size_t *bytes)
{
    struct conn *c = ctx;
    return c->front && c->front->input_room ? c->front->input_room(c, bytes) : NULL;
}

static struct parser
choose_parser(void *ctx)
{
    const struct conn *c = ctx;
    return c->front && c->front->parser ? c->front->parser(c) : (struct parser){0};
}

struct parsed *
conn_parsed(const struct conn *c)
{
    return sock_parsed(c->sock);
}

static void
on_ended(void *ctx)
{
    struct conn       *c      = ctx;
    struct trace_about before = conn_about(c, 0);
    c->ended                  = true;
    if (!c->front && c->first != 0) {
        begin_front(c, front_of(c->first));
        feed_first(c);
    }
    if (c->front)
        c->front->end(c);
    else
        conn_close(c);
    dispatch_suspend_worker(c);
    trace_about(before);
}

static void
on_opened(void *ctx)
{
    struct conn       *c      = ctx;
    struct trace_about before = conn_about(c, 0);
    if (c->front->open)
        c->front->open(c);
    trace_about(before);
}

static void
on_deadline(void *ctx)
{
    struct conn *c = ctx;
    if (conn_is_closing(c))
        return;
    struct trace_about before = conn_about(c, 0);
    if (c->front && c->front->deadline) {
        c->front->deadline(c);
    } else {
        c->server->counters.heads_too_slow += c->touched;
        conn_close(c);
    }
    trace_about(before);
}

void
conn_become(struct conn *c, const struct front *front)
{
    if (c->front)
        c->front->close(c);
    c->front   = front;
    c->program = (struct program_link){0};
    conn_deadline(c, MONO_NEVER);
    conn_unpause(c);
}

void
conn_switch(struct conn *c, const struct front *front, struct str rest)
{
    struct buf kept; /* it lies in the state of the front that is about to go */
    buf_init(&kept, 0);
    CHECK(buf_add(&kept, rest) == ERR_OK);
    conn_become(c, front);
    conn_deadline(c, mono_after(server_now(c->server), CLIENT_HEAD_MS));
    tell_opened(c);
    front->open(c);
    if (kept.n > 0)
        settle(c, front->bytes(c, buf_str(&kept)));
    buf_fini(&kept);
}

/* ---- what goes ---- */

void
conn_recheck(struct conn *c)
{
    if (c->recheck.next == &c->recheck)
        list_push_back(&c->server->conns.recheck, &c->recheck);
}

static void
on_leaving(void *ctx, struct buf *out)
{
    struct conn *c = ctx;
    if (c->front && c->front->leaving)
        c->front->leaving(c, out);
}

static void
on_drained(void *ctx)
{
    struct conn *c = ctx;
    conn_count_unsent(c);
    if (c->brakes & BRAKE_OUTPUT || !list_is_empty(&c->stalled)) {
        conn_recheck(c);
        loop_touch(c->server->loop);
    }
    if (c->owes && !sock_has_source(c->sock)) {
        c->owes = false;
        conn_again(c);
    }
    if (c->front && c->front->drained)
        c->front->drained(c);
}

static void
on_bulk_sent(void *ctx, size_t bytes_waiting)
{
    struct conn *c = ctx;
    peer_bulk_sent(c, bytes_waiting);
}

static void
on_doubted(void *ctx)
{
    struct conn *c = ctx;
    if (c->front && c->front->doubted)
        c->front->doubted(c);
}

static bool
wants_input(void *ctx)
{
    return conn_holds_input(ctx);
}

static void
on_present(void *ctx)
{
    dispatch_resume_worker(ctx);
}

void
conn_finish(struct conn *c)
{
    if (c->front && c->front->finishing && !conn_is_closing(c))
        c->front->finishing(c);
    sock_finish(c->sock, CONN_FLUSH_MS);
}

void
conn_close(struct conn *c)
{
    sock_close(c->sock);
}

bool
conn_is_closing(const struct conn *c)
{
    return sock_is_closing(c->sock);
}

bool
conn_has_ended(const struct conn *c)
{
    return c->ended;
}

bool
conn_is_hung_up(const struct conn *c)
{
    return c->ended || sock_has_fin(c->sock);
}

/* ---- for the fronts ---- */

struct trace_about
conn_about(const struct conn *c, uint64_t request)
{
    return trace_about((struct trace_about){c->number, request});
}

void *
conn_state(const struct conn *c)
{
    return c->state;
}

void
conn_set_state(struct conn *c, void *state)
{
    c->state = state;
}

struct server *
conn_server(const struct conn *c)
{
    return c->server;
}

struct buf *
conn_out(struct conn *c)
{
    return sock_out(c->sock);
}

void
conn_write(struct conn *c, struct str s)
{
    CHECK(buf_add(sock_out(c->sock), s) == ERR_OK);
}

void
conn_send_ahead(struct conn *c, struct str next)
{
    sock_send_ahead(c->sock, next);
}

void
conn_send_blank(struct conn *c)
{
    sock_send_blank(c->sock);
}

/* What is kept for subscribers yet to come has a limit of their own. */
static size_t
waiting_bytes(const struct server *s)
{
    size_t all = sock_unsent_bytes(s->loop), kept = delivery_cached_bytes(&s->conns.out);
    return all > kept ? all - kept : 0;
}

/* Each may take a share of what all of them have left; so they never take much more than
 * all, and who reads gets on beside thousands that do not. */
size_t
conn_room(const struct conn *c)
{
    size_t taken = waiting_bytes(c->server), room = 0;
    if (taken < DELIVERY_BYTES_MAX)
        room = (DELIVERY_BYTES_MAX - taken) / CONN_ROOM_SHARE;
    if (room > CONN_ROOM_BYTES)
        room = CONN_ROOM_BYTES;
    size_t unsent = pending(c);
    return room > unsent ? room - unsent : 0;
}

bool
conn_has_room(const struct conn *c)
{
    return !sock_has_source(c->sock) && (conn_room(c) > 0 || pending(c) == 0);
}

void
conn_hold(struct conn *c, size_t bytes)
{
    c->server->conns.held += bytes - c->held;
    c->held = bytes;
}

/* Thousands may wait for the same messages, and then never read what they are answered. */
size_t
conn_answer_room(const struct conn *c)
{
    size_t taken = waiting_bytes(c->server) + c->server->conns.held;
    return taken < ANSWERS_BYTES_MAX ? (ANSWERS_BYTES_MAX - taken) / CONN_ANSWER_SHARE : 0;
}

void
conn_pause(struct conn *c)
{
    conn_brake(c, BRAKE_FRONT, true);
}

void
conn_unpause(struct conn *c)
{
    conn_brake(c, BRAKE_FRONT, false);
}

/* local-admin.sock has the policy of the main port, but only the owner of the data can reach it. */
bool
conn_lacks_tls(const struct conn *c)
{
    return c->policy->requires_tls && !sock_has_tls(c->sock) &&
           !(conn_is_at_main_port(c) && sock_listener_port(c->sock) == 0);
}

void
conn_again(struct conn *c)
{
    if (c->again.next == &c->again)
        list_push_back(&c->server->conns.again, &c->again);
    loop_touch(c->server->loop);
}

bool
conn_is_late(struct conn *c)
{
    bool is_late = budget_is_spent(&c->server->share, REQUEST_US);
    if (is_late)
        conn_again(c);
    return is_late;
}

void
conn_deadline(struct conn *c, struct mono at)
{
    loop_timer_set(c->server->loop, &c->deadline, at);
}
