/* dialer.c - keeps a bridge connected, and hands the far side's packets to the other parts.
 *
 *     WAITING -> RESOLVING -> DIALLING -> GREETING -> SUBSCRIBING -> UP
 *
 * Every failure leads back to WAITING, and to the next address of the name or else the next URL.
 * The connection is an ordinary conn without a user, so it has all rights.  A conn that the dialer
 * has given up has no state, and its remaining events are ignored.
 *
 * Output moves to the socket piece by piece.  The server stops reading from a conn that has much
 * output, so two brokers that sent large messages to each other would otherwise wait for ever. */
#include "bridge/bridge.h"

#include "base/mem.h"

#include <stdio.h>

#define PINGREQ_PACKET "\xc0\0"
#define DISCONNECT_PACKET "\xe0\0"

enum {
    SMALL_PACKET_BYTES = 64 << 10,
    OUTPUT_BYTES_MAX   = 64 << 20, /* reached only if the far side sends and never reads */
    BUFFER_BYTES_KEPT  = 1 << 20,
    STABLE_MS          = 10000, /* a connection that lasts so long resets the backoff */
    /* The time limit for an address that has a successor, and for a packet that the far side
     * may have dropped (limits.h). */
    IMPATIENT_MS = 5000,
};

/* A lookup cannot be cancelled, and may outlive its bridge. */
struct lookup {
    struct bridge *bridge; /* NULL: nobody waits for it */
};

static void
enter(struct bridge *b, enum dialer_state next)
{
    CHECK(next == DIALER_WAITING || next == b->dialer.state + 1);
    b->dialer.state      = next;
    b->dialer.entered_at = server_now(b->server);
}

/* Has the far side answered a PINGREQ that followed the packet for which the bridge waits? */
static bool
is_ignored(const struct bridge *b)
{
    return b->subscriptions.awaited_count > 0 ? b->subscriptions.next_ping <= b->dialer.pong_count
                                              : sender_is_ignored(b);
}

/* ---- the end of a connection ---- */

/* Returns the conn, if there is one, for the caller to close. */
static struct conn *
detach_conn(struct bridge *b)
{
    struct dialer *d = &b->dialer;
    struct conn   *c = d->conn;
    if (d->lookup)
        d->lookup->bridge = NULL;
    if (c)
        conn_set_state(c, NULL);
    d->lookup     = NULL;
    d->conn       = NULL;
    d->is_held    = false;
    d->pong_count = d->ping_count;
    transport_close(&d->transport);
    sender_on_disconnected(b);
    receiver_on_disconnected(b);
    subscriptions_on_disconnected(b);
    b->status.is_awaited = false;
    enter(b, DIALER_WAITING);
    bridge_wake(b, 0);
    return c;
}

__attribute__((format(printf, 2, 3))) static void
fail(struct bridge *b, const char *format, ...)
{
    struct dialer *d      = &b->dialer;
    bool           was_up = d->state == DIALER_UP;
    char           why[BRIDGE_TEXT_BYTES / 2];
    va_list        args;
    va_start(args, format);
    vsnprintf(why, sizeof why, format, args);
    va_end(args);
    bool tries_next = d->state < DIALER_SUBSCRIBING && d->addresses_left > 0;
    /* The answer of a server says more than a later address at which nothing listens. */
    bool is_telling = d->state >= DIALER_GREETING || (!tries_next && !d->has_answered);
    d->has_answered = tries_next && (d->has_answered || is_telling);
    struct conn *c  = detach_conn(b);
    if (c)
        conn_close(c);
    if (is_telling)
        bridge_complain(b, "%s %s: %s", was_up ? "lost the connection to" : "cannot connect to",
                        bridge_far_name(b), why);
    d->dialect = b->settings->first_dialect;
    d->address_index += tries_next;
    d->addresses_left  = tries_next ? d->addresses_left - 1 : 0;
    d->keeps_addresses = tries_next;
    if (tries_next)
        return;
    b->totals.failures++;
    /* A probe proves something only if it follows the refusal at once, at the same broker. */
    b->refusals.wants_probe &= was_up;
    if (!b->refusals.wants_probe)
        d->url_index = (d->url_index + 1) % b->settings->url_count;
    d->retry_at = mono_after(server_now(b->server),
                             bridge_backoff_ms(d->failure_count++ / b->settings->url_count));
}

/* The next attempt follows at once, so that a far side that is only starting is unlikely to get
 * ready between the two. */
static bool
try_simpler_connect(struct bridge *b, uint8_t reason)
{
    if (!connect_fall_back(b, reason))
        return false;
    conn_close(detach_conn(b));
    b->dialer.keeps_addresses = true;
    return true;
}

/* Finds out what a far side may have disliked, and returns advice for the operator, or NULL.
 * `reason` is that of its DISCONNECT, or 0. */
static const char *
assign_blame(struct bridge *b, uint8_t reason, bool is_ignored)
{
    const char *advice;
    if (b->status.is_awaited) {
        b->status.hang_up_count++;
        return "it has not accepted the status; check the rights for the option status-topic";
    }
    if (!list_is_empty(&b->sender.sent)) /* the pauses of refusals.c replace the backoff */
        b->dialer.failure_count = 0;
    if (!limits_on_failure(b, reason, is_ignored, &advice))
        refusals_on_hang_up(b);
    return advice;
}

static void
on_hang_up(struct bridge *b)
{
    struct dialer *d = &b->dialer;
    if (d->state == DIALER_DIALLING) {
        if (d->doubt == DOUBT_NONE && d->addresses_left == 0 && b->settings->url_count == 1)
            d->doubt = DOUBT_WAS_DOWN;
        fail(b, "the connection was refused, or the host is unreachable; check the url, and that "
                "the broker there runs");
    } else if (d->state != DIALER_GREETING) {
        const char *advice = assign_blame(b, 0, false);
        fail(b, "it closed the connection; %s", advice ? advice : "its log may say why");
    } else if (!try_simpler_connect(b, 0)) {
        if (d->doubt == DOUBT_WAS_DOWN)
            d->doubt = DOUBT_MAY_BE_NEW;
        fail(b,
             "it closed the connection without an answer; check the scheme and port of the url%s",
             *b->settings->status_topic ? ", and the rights for a retained will on status-topic"
                                        : "");
    }
}

void
dialer_disconnect(struct bridge *b)
{
    struct dialer *d            = &b->dialer;
    bool           says_goodbye = d->state >= DIALER_SUBSCRIBING && !conn_is_closing(d->conn);
    if (says_goodbye) {
        status_publish(b, false);
        CHECK(buf_add(bridge_out(b), STR(DISCONNECT_PACKET)) == ERR_OK);
        transport_send(&d->transport, conn_out(d->conn));
    }
    struct conn *c = detach_conn(b);
    if (says_goodbye)
        conn_finish(c);
    else if (c)
        conn_close(c);
}

/* ---- packets ---- */

static void
on_connack(struct bridge *b, const struct mqtt_packet *p)
{
    struct dialer *d = &b->dialer;
    if (p->reason != MQTT_SUCCESS && try_simpler_connect(b, p->reason))
        return;
    if (p->reason != MQTT_SUCCESS) {
        fail(b, "it refused the bridge: %s (0x%02x)%s", mqtt_reason_text(p->reason), p->reason,
             connect_advice(p->reason));
        return;
    }
    d->round_trip_ms = mono_since(server_now(b->server), d->entered_at);
    enter(b, DIALER_SUBSCRIBING);
    connect_on_accepted(b, p);
}

static void
on_disconnect(struct bridge *b, uint8_t reason)
{
    static const uint8_t blameless[] = {MQTT_SERVER_UNAVAILABLE,   MQTT_SERVER_BUSY,
                                        MQTT_SERVER_SHUTTING_DOWN, MQTT_KEEP_ALIVE_TIMEOUT,
                                        MQTT_SESSION_TAKEN_OVER,   MQTT_ADMINISTRATIVE_ACTION};
    const char          *advice =
        memchr(blameless, reason, sizeof blameless) ? NULL : assign_blame(b, reason, false);
    fail(b, "it disconnected the bridge: %s (0x%02x)%s%s", mqtt_reason_text(reason), reason,
         advice ? "; " : "", advice ? advice : connect_advice(reason));
}

/* Returns false if the packet has to wait. */
static bool
handle_packet(struct bridge *b, const struct mqtt_packet *p)
{
    struct dialer *d = &b->dialer;
    switch (p->type) {
    case MQTT_CONNACK:
        on_connack(b, p);
        break;
    case MQTT_PUBLISH:
        if ((!list_is_empty(&b->sender.sent) || b->subscriptions.awaited_count > 0 ||
             b->status.is_awaited) &&
            !is_ignored(b))
            d->excused_at = d->input_at;
        return receiver_on_publish(b, p);
    case MQTT_PUBREL:
        receiver_on_pubrel(b, p->id);
        break;
    case MQTT_PUBACK:
    case MQTT_PUBREC:
    case MQTT_PUBCOMP:
        sender_on_ack(b, p);
        break;
    case MQTT_SUBACK:
        subscriptions_on_suback(b, p);
        break;
    case MQTT_PINGRESP:
        d->pong_count = d->ping_count;
        sender_on_pong(b);
        break;
    case MQTT_DISCONNECT:
        on_disconnect(b, p->reason);
        break;
    case MQTT_UNSUBACK:
    case MQTT_WILL:
    case MQTT_CONNECT:
    case MQTT_SUBSCRIBE:
    case MQTT_UNSUBSCRIBE:
    case MQTT_PINGREQ:
    case MQTT_AUTH:
        break;
    }
    if (d->state == DIALER_SUBSCRIBING && b->subscriptions.awaited_count == 0)
        enter(b, DIALER_UP);
    return true;
}

/* MQTT 3.1.1 cannot announce a limit, and after a hang-up the far side would only send the same
 * message again.  So this function discards the bytes of a PUBLISH beyond the limit as they arrive,
 * and lowers its Remaining Length to match.  What is left still exceeds every max-message, so the
 * receiver acknowledges and drops it.  Returns false if it has to wait for more bytes. */
static bool
shorten_publish(struct buf *in)
{
    enum { LENGTH_BYTES = 4, DIGIT_BITS = 7, HAS_MORE = 1 << DIGIT_BITS }; /* from 2 MiB on */
    const size_t kept   = BRIDGE_PACKET_BYTES_MAX;
    uint8_t     *packet = in->p + in->start;
    size_t       length = 0;
    if (in->n <= kept)
        return false;
    for (int i = LENGTH_BYTES; i > 0; i--)
        length = length << DIGIT_BITS | packet[i] % HAS_MORE;
    size_t whole = 1 + LENGTH_BYTES + length, end = whole < in->n ? whole : in->n;
    memmove(packet + kept, packet + end, in->n - end);
    in->n -= end - kept;
    length -= end - kept;
    for (int i = 1; i <= LENGTH_BYTES; i++, length >>= DIGIT_BITS)
        packet[i] = (uint8_t)(length % HAS_MORE | (i < LENGTH_BYTES ? HAS_MORE : 0));
    return true;
}

static void
handle_packets(struct bridge *b)
{
    struct dialer *d = &b->dialer;
    while (d->conn && !d->is_held) {
        struct mqtt_packet p;
        size_t             used;
        bool               is_first = d->state == DIALER_GREETING;
        enum err           e        = mqtt_get_from_broker(buf_str(&d->transport.in), d->version,
                                          is_first ? SMALL_PACKET_BYTES : BRIDGE_PACKET_BYTES_MAX,
                                                           &p, &used);
        if (e == ERR_MORE)
            return;
        if (is_first && (e != ERR_OK || p.type != MQTT_CONNACK)) {
            fail(b, "its answer is not MQTT; check the scheme and port of the url");
        } else if (e == ERR_LIMIT && p.type == MQTT_PUBLISH) {
            if (!shorten_publish(&d->transport.in))
                return;
        } else if (e != ERR_OK || (!is_first && p.type == MQTT_CONNACK)) {
            fail(b, "it sent a bad packet of type %d: %s", (int)p.type,
                 mqtt_reason_text(e != ERR_OK ? p.reason : MQTT_PROTOCOL_ERROR));
        } else if (!handle_packet(b, &p)) {
            d->is_held = true;
            conn_pause(d->conn);
        } else if (d->conn) {
            buf_consume(&d->transport.in, used);
        }
    }
}

/* ---- events of the conn ---- */

static void
on_open(struct conn *c)
{
    struct bridge *b = conn_state(c);
    if (!b)
        return;
    struct dialer *d = &b->dialer;
    enter(b, DIALER_GREETING);
    d->version = d->dialect <= DIALECT_5_PLAIN ? MQTT_5 : MQTT_3_1_1;
    transport_open(&d->transport, b->settings, &b->settings->url[d->url_index], conn_out(c));
    connect_write(b);
    dialer_work(b);
}

static enum err
on_bytes(struct conn *c, struct str bytes)
{
    struct bridge *b = conn_state(c);
    if (!b)
        return ERR_OK;
    struct dialer        *d      = &b->dialer;
    enum transport_result result = transport_receive(&d->transport, bytes, conn_out(c));
    d->input_at                  = server_now(b->server);
    if (d->transport.in.n > bytes.n + SMALL_PACKET_BYTES && !sender_is_ignored(b))
        d->excused_at = d->input_at;
    handle_packets(b);
    if (d->conn && result == TRANSPORT_ENDED)
        on_hang_up(b);
    else if (d->conn && result == TRANSPORT_FAILED)
        fail(b, "%s", d->transport.problem);
    else if (d->conn && bridge_out(b)->n > OUTPUT_BYTES_MAX)
        fail(b, "it sends packets, but does not read the answers");
    bridge_work(b);
    return ERR_OK;
}

static enum err
on_resume(struct conn *c)
{
    struct bridge *b = conn_state(c);
    if (!b)
        return ERR_OK;
    b->dialer.is_held = false;
    conn_unpause(c);
    handle_packets(b);
    bridge_work(b);
    return ERR_OK;
}

static void
on_end(struct conn *c)
{
    if (conn_state(c))
        on_hang_up(conn_state(c));
}

static void
on_answer(struct conn *c, uint64_t ref, const struct outcome *o)
{
    if (conn_state(c))
        receiver_on_stored(conn_state(c), ref, o->err);
    conn_again(c);
}

static void
on_retained(struct conn *c, uint64_t ref, enum err err, const struct page *page, struct str next)
{
    if (conn_state(c))
        retained_on_page(conn_state(c), ref, err == ERR_OK ? page : NULL, next);
}

static void
on_latest(struct conn *c, uint64_t ref, enum err err, const struct entry *newest)
{
    (void)ref;
    if (conn_state(c))
        inherited_on_latest(conn_state(c), err, newest);
}

static const struct front front_bridge = {
    .name     = "bridge",
    .open     = on_open,
    .bytes    = on_bytes,
    .resume   = on_resume,
    .answer   = on_answer,
    .standing = on_retained,
    .latest   = on_latest,
    .drained  = conn_again,
    .end      = on_end,
    .close    = on_end,
};

/* ---- connecting, and time ---- */

/* The address that has worked last is tried first. */
static void
dial_address(struct bridge *b)
{
    struct dialer *d = &b->dialer;
    d->address_index %= d->addresses.count;
    d->keeps_addresses = false;
    enter(b, DIALER_DIALLING);
    /* The time limit of dialer_tick() comes first, and gives a better message. */
    d->conn = conn_dial(b->server, &d->addresses.at[d->address_index], &front_bridge,
                        2 * (uint32_t)b->settings->timeout_ms);
    if (d->conn)
        conn_set_state(d->conn, b);
    else
        fail(b, "this broker has too many connections");
}

static void
on_resolved(void *ctx, const struct endpoints *addresses)
{
    struct bridge *b = ((struct lookup *)ctx)->bridge;
    mem_free(ctx);
    if (!b)
        return;
    struct dialer *d  = &b->dialer;
    d->lookup         = NULL;
    d->addresses      = *addresses;
    d->has_answered   = false;
    d->addresses_left = addresses->count > 0 ? addresses->count - 1 : 0;
    if (addresses->count > 0)
        dial_address(b);
    else
        fail(b, "the name does not resolve; check the url and DNS");
}

static void
connect_if_due(struct bridge *b)
{
    struct dialer           *d       = &b->dialer;
    const struct bridge_url *url     = &b->settings->url[d->url_index];
    uint64_t                 wait_ms = mono_since(d->retry_at, server_now(b->server));
    if (wait_ms > 0) {
        bridge_wake(b, wait_ms);
        return;
    }
    enter(b, DIALER_RESOLVING);
    if (d->keeps_addresses) {
        dial_address(b);
        return;
    }
    d->lookup         = mem_new(sizeof *d->lookup);
    d->lookup->bridge = b;
    resolve_start_all(b->server->loop, str_of(url->host), url->port, on_resolved, d->lookup);
}

void
dialer_work(struct bridge *b)
{
    struct dialer *d = &b->dialer;
    if (d->state == DIALER_WAITING && server_stop_phase(b->server) == STOP_NONE)
        connect_if_due(b);
    if (d->state < DIALER_GREETING || bridge_out(b)->n == 0 || conn_is_closing(d->conn))
        return;
    while (conn_has_room(d->conn) && transport_send(&d->transport, conn_out(d->conn)))
        d->output_at = server_now(b->server);
    if (bridge_out(b)->n > 0 && !conn_has_room(d->conn))
        sock_tell_drained(d->conn->sock);
}

void
dialer_ping(struct bridge *b)
{
    struct dialer *d = &b->dialer;
    if (d->pong_count < d->ping_count)
        return;
    CHECK(buf_add(bridge_out(b), STR(PINGREQ_PACKET)) == ERR_OK);
    d->ping_count++;
    d->ping_at = server_now(b->server);
}

/* Returns the time from which the far side owes an answer, or MONO_NEVER.  A lookup ends by itself,
 * and giving up on it would only queue more of them. */
static struct mono
waits_since(const struct bridge *b)
{
    const struct dialer *d = &b->dialer;
    switch (d->state) {
    case DIALER_WAITING:
    case DIALER_RESOLVING:
        return MONO_NEVER;
    case DIALER_DIALLING:
    case DIALER_GREETING:
        return d->entered_at;
    case DIALER_SUBSCRIBING:
    case DIALER_UP:
        break;
    }
    struct mono since =
        b->subscriptions.awaited_count > 0 ? b->subscriptions.progress_at : sender_waits_since(b);
    if (since.ms != MONO_NEVER.ms || d->pong_count == d->ping_count)
        return since;
    return d->input_at.ms > d->ping_at.ms ? d->input_at : d->ping_at;
}

static void
on_timeout(struct bridge *b, uint64_t limit_ms)
{
    struct dialer *d          = &b->dialer;
    bool           awaits_ack = !list_is_empty(&b->sender.sent);
    const char    *advice = "check the network and the broker there, or raise the option timeout";
    if (is_ignored(b) || b->status.is_awaited || d->state == DIALER_SUBSCRIBING) {
        advice = assign_blame(b, 0, is_ignored(b));
        advice = advice ? advice
                        : "it answers pings, so it may drop messages; check its log, its rights "
                          "and its limits, and the options rate and timeout";
    }
    if (d->state == DIALER_GREETING && d->doubt == DOUBT_WAS_DOWN)
        d->doubt = DOUBT_MAY_BE_NEW;
    fail(b, "%s within %llu s; %s", awaits_ack ? "no acknowledgement" : "no answer",
         (unsigned long long)limit_ms / 1000, advice);
}

static void
trim_buffer(struct buf *buffer)
{
    if (buffer->n == 0 && buffer->cap > BUFFER_BYTES_KEPT)
        buf_clear_free(buffer);
}

void
dialer_tick(struct bridge *b)
{
    struct dialer *d   = &b->dialer;
    struct mono    now = server_now(b->server);
    if (d->is_held && !sender_is_ignored(b))
        d->excused_at = now;
    uint64_t waited_ms = mono_since(now, waits_since(b)), limit_ms = b->settings->timeout_ms;
    uint64_t ping_ms       = limit_ms / 2;
    bool     suspects_drop = d->state >= DIALER_SUBSCRIBING && limits_suspect_drop(b);
    if (limit_ms > IMPATIENT_MS &&
        (suspects_drop || (d->state == DIALER_DIALLING && d->addresses_left > 0))) {
        ping_ms  = IMPATIENT_MS / 2;
        limit_ms = suspects_drop && !is_ignored(b) ? limit_ms : IMPATIENT_MS;
    }
    if (waited_ms >= limit_ms && mono_since(now, d->excused_at) >= limit_ms)
        on_timeout(b, limit_ms);
    if (d->state < DIALER_SUBSCRIBING)
        return;
    uint64_t quiet_ms = mono_since(now, mono_min(d->input_at, d->output_at));
    if (b->sender.qos0_count > 0 || waited_ms >= ping_ms ||
        quiet_ms + BRIDGE_TICK_MS >= d->far.keep_alive_ms)
        dialer_ping(b);
    if (d->state == DIALER_UP && mono_since(now, d->entered_at) >= STABLE_MS)
        d->failure_count = 0;
    trim_buffer(&d->transport.in);
    trim_buffer(&d->transport.out);
}
