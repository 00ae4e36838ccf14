/* connection.c - the callbacks (struct front) of an MQTT conn, and the loop over its incoming
 * packets.
 *
 * Packets are parsed where they lie in the input, and are handled one after another.  Bytes are
 * copied to mqtt_conn.in only if a packet is incomplete or has to wait.  A handler that cannot
 * finish now returns BUSY.  The packet then stays in the input, the conn stops reading, and
 * front_resume() later begins with the same packet.
 *
 * A PUBLISH takes effect only when its message is stored, and the conn goes on reading meanwhile.
 * A packet whose result depends on an earlier PUBLISH therefore waits for it: see
 * overtakes_publish(). */
#include "base/check.h"
#include "base/mem.h"
#include "base/varint.h"
#include "core/types/types_large.h"
#include "front/mqtt/cluster/qos2_dedup.h"
#include "front/mqtt/control/claim.h"
#include "front/mqtt/control/lifecycle.h"
#include "front/mqtt/control/takeover.h"
#include "front/mqtt/deliver/deliver.h"
#include "front/mqtt/deliver/retained.h"
#include "front/mqtt/deliver/subscribe.h"
#include "front/mqtt/entry/copies.h"
#include "front/mqtt/entry/packets.h"
#include "front/mqtt/entry/resent.h"
#include "front/mqtt/explain.h"
#include "front/mqtt/output/quota.h"
#include "front/mqtt/output/sys.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/preparse.h"
#include "front/mqtt/share/share.h"
#include "front/mqtt/wills/births.h"
#include "front/mqtt/wills/will.h"
#include "front/websocket.h"

enum {
    /* An empty input buffer is freed if it is larger than this. */
    KEEP_BYTES  = 64 << 10,
    SMALL_BYTES = 1024,
    /* The clock is read only once for this many publishes of up to SMALL_BYTES, because reading it
     * costs as much as handling them. */
    SMALL_PER_CLOCK_READ = 4,
    /* Room in the input buffer for the bytes that one read brings after an incomplete packet. */
    READ_SLACK_BYTES = 1 << 20,
    /* Once this much of a long packet has arrived, the rest is read straight into its buffer. */
    IN_PLACE_BYTES_MIN = 16 << 10,
    /* A PUBREL is compared with this many of the latest publishes; see is_pubrec_unsent(). */
    PUBREL_LOOKBACK = 16,
};

/* ---- packets ---- */

static enum err
handle_disconnect(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p)
{
    struct mqtt_property expiry;
    CHECK(m->session);
    if (mqtt_property_find(p->properties, MQTT_SESSION_EXPIRY, &expiry)) {
        if (m->session->expiry_s == 0 && expiry.number > 0)
            return mqtt_fail(c, m, MQTT_PROTOCOL_ERROR);
        m->session->expiry_s = expiry.number;
    }
    if (p->reason >= MQTT_UNSPECIFIED)
        conn_report_refusal(c, &(struct refusal){.kind = REFUSAL_LOST, .code = "client_error"},
                            "it sent DISCONNECT with the error 0x%02x (%s); see the client's log",
                            p->reason, mqtt_reason_text(p->reason));
    conn_set_end_code(c, "disconnected");
    if (p->reason == MQTT_SUCCESS)
        mqtt_birth_keep(m->session);
    mqtt_session_detach(c, m, p->reason != MQTT_SUCCESS);
    return ERR_REFUSED; /* closes the conn */
}

/* Returns true if the broker has yet to send PUBREC for this packet id.  A client that does not
 * wait for PUBREC sends PUBREL right after its PUBLISH, so the search covers only the latest
 * publishes, and costs other clients next to nothing. */
static bool
is_pubrec_unsent(const struct mqtt_conn *m, uint16_t id)
{
    for (uint64_t i = m->ack_next; i > m->ack_first && m->ack_next - i < PUBREL_LOOKBACK; i--) {
        const struct queued_ack *a = &m->acks[(i - 1) % m->ack_cap];
        if (a->id == id && a->type == MQTT_PUBREC)
            return true;
    }
    return false;
}

static bool
has_unstored_publish(const struct mqtt_conn *m)
{
    for (uint64_t i = m->ack_next; i > m->ack_first; i--)
        if (!m->acks[(i - 1) % m->ack_cap].is_known)
            return true;
    return false;
}

/* Returns true if the packet has to wait for an earlier publish of its connection; the outcome of
 * that publish resumes the conn.  Otherwise, for example, a new subscription would get a retained
 * message that the client has just removed, or PUBCOMP would confirm a message that is not stored.
 *
 * Three kinds of packets need not wait.  Acknowledgements concern other messages.  PINGREQ must be
 * answered even if the disk is slow.  DISCONNECT does not stop the publishes, and a will follows
 * them in the log. */
static bool
overtakes_publish(const struct mqtt_conn *m, const struct mqtt_packet *p)
{
    if (p->type == MQTT_SUBSCRIBE || p->type == MQTT_UNSUBSCRIBE)
        return has_unstored_publish(m);
    return p->type == MQTT_PUBREL && is_pubrec_unsent(m, p->id);
}

/* Returns true if the packet's SUBACK or UNSUBACK would exceed the client's Maximum Packet Size
 * (MQTT-3.1.2-24).  That answer can be neither split nor shortened. */
static bool
is_answer_too_large(const struct mqtt_conn *m, const struct mqtt_packet *p)
{
    enum { ID_AND_PROPERTIES_BYTES = 3 };
    size_t body_bytes = ID_AND_PROPERTIES_BYTES + p->filter_count;
    return p->filter_count > 0 && 1 + varint_bytes(body_bytes) + body_bytes > m->bytes_max;
}

/* Handles one packet.  BUSY means that the packet must stay in the input and be handled again.  Any
 * other error closes the conn. */
static enum err
handle_packet(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p)
{
    if (p->type != MQTT_PUBLISH && overtakes_publish(m, p))
        return ERR_BUSY;
    if (is_answer_too_large(m, p))
        return mqtt_fail_with_text(c, m, MQTT_PACKET_TOO_LARGE,
                                   "the answer to its SUBSCRIBE or UNSUBSCRIBE would exceed its "
                                   "Maximum Packet Size; raise that in the client, or send fewer "
                                   "filters in each packet");
    switch (p->type) {
    case MQTT_CONNECT:
        return mqtt_connect(c, m, p);
    case MQTT_PUBLISH:
        return mqtt_publish(c, m, p);
    case MQTT_PUBACK:
    case MQTT_PUBREC:
    case MQTT_PUBCOMP:
        if (mqtt_on_ack(c, m, p) == ERR_OK)
            return ERR_OK;
        return mqtt_fail_with_text(c, m, MQTT_PROTOCOL_ERROR,
                                   "its acknowledgement is of the wrong kind for the message with "
                                   "this packet id; update the client's MQTT library");
    case MQTT_PUBREL:
        mqtt_pubrel(c, m, p->id);
        return ERR_OK;
    case MQTT_SUBSCRIBE:
        return mqtt_subscribe(c, m, p);
    case MQTT_UNSUBSCRIBE:
        return mqtt_unsubscribe(c, m, p);
    case MQTT_PINGREQ:
        conn_write(c, STR("\xd0\0"));
        return ERR_OK;
    case MQTT_DISCONNECT:
        return handle_disconnect(c, m, p);
    case MQTT_WILL:
    case MQTT_CONNACK:
    case MQTT_SUBACK:
    case MQTT_UNSUBACK:
    case MQTT_PINGRESP:
    case MQTT_AUTH:
        break;
    }
    CHECK(!"mqtt: a packet that only brokers send");
}

static enum err
refuse_packet(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p, size_t bytes_max)
{
    mqtt_explain_packet(c, p, bytes_max);
    if (!m->session && p->type == MQTT_CONNECT)
        mqtt_refuse_connect(c, &p->connect, p->reason, NULL);
    return mqtt_fail(c, m, p->reason);
}

static void
count_received(struct mqtt_traffic *t, const struct mqtt_packet *p, size_t bytes)
{
    t->messages_received++;
    t->bytes_received += bytes;
    if (p->type != MQTT_PUBLISH)
        return;
    t->publishes_received++;
    t->publish_bytes_received += p->publish.payload.n;
}

/* Handles a large PUBLISH that lies in m->in.  The message may take over that buffer's memory, so
 * the input after the packet, `behind`, is first copied to a new buffer.  Returns STALE if the
 * memory was taken over: the packet is then handled, and m->in is the new buffer. */
static enum err
handle_large_publish(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p,
                     struct str behind)
{
    struct buf in;
    buf_init(&in, m->in.limit);
    CHECK(buf_add(&in, behind) == ERR_OK);
    m->large_in = &m->in;
    enum err e  = handle_packet(c, m, p);
    m->large_in = NULL;
    if (e != ERR_OK || m->in.cap > 0) {
        buf_fini(&in);
        return e;
    }
    m->in = in;
    return ERR_STALE;
}

/* Handles the packets at the start of `in`, and sets *taken to the number of bytes consumed.
 *
 *     MORE    all complete packets are handled
 *     BUSY    the next packet has to wait, or the conn has used up its turn
 *     STALE   m->in was replaced (see handle_large_publish()); call again with the new buffer
 *
 * Any other result closes the conn. */
static enum err
handle_packets(struct conn *c, struct mqtt_conn *m, struct str in, size_t *taken)
{
    const struct mqtt_limits *limits = mqtt_limits_of(c);
    uint32_t                  small  = 0;
    *taken                           = 0;
    for (;;) {
        if (m->resubscribe)
            return ERR_BUSY;
        struct mqtt_packet p;
        size_t             used;
        size_t             bytes_max = m->session ? limits->packet_bytes : limits->connect_bytes;
        if (!m->session && conn_is_stranger(c) && bytes_max > LOGIN_BYTES_MAX)
            bytes_max = LOGIN_BYTES_MAX;
        struct str rest = str_cut(in, *taken, in.n);
        enum err   e =
            mqtt_filter_request_get(m, rest, &p, &used) || mqtt_parsed_get(c, rest, &p, &used)
                  ? ERR_OK
                  : mqtt_get(rest, m->version, bytes_max, &p, &used);
        if (e == ERR_MORE)
            return e;
        if (e != ERR_OK)
            return refuse_packet(c, m, &p, bytes_max);
        if (m->is_connect_last && m->session)
            mqtt_will_on_first_packet(m->session);
        m->is_connect_last = !m->session && used == rest.n;
        bool is_large      = p.type == MQTT_PUBLISH && p.publish.payload.n >= UNCOPIED_BYTES_MIN &&
                        in.p == buf_str(&m->in).p;
        e = is_large ? handle_large_publish(c, m, &p, str_cut(rest, used, rest.n))
                     : handle_packet(c, m, &p);
        m->filter_request_bytes = used;
        if (e != ERR_BUSY)
            count_received(&mqtt_server_of(c)->sys->traffic, &p, used);
        if (e == ERR_STALE)
            *taken = 0;
        if (e != ERR_OK)
            return e;
        *taken += used;
        small = p.type == MQTT_PUBLISH && used <= SMALL_BYTES ? small + 1 : 0;
        if (*taken < in.n && small % SMALL_PER_CLOCK_READ == 0 && conn_is_late(c))
            return ERR_BUSY;
    }
}

/* Converts a result of handle_packets() to one for the server, and pauses the conn on BUSY.  While
 * only a CONNECT waits, the socket is still read, so that the broker notices if the client gives
 * up. */
static enum err
pause_if_busy(struct conn *c, struct mqtt_conn *m, enum err e)
{
    if (e == ERR_BUSY && !m->is_paused) {
        m->is_paused = true;
        if (m->session || !m->is_connect_last)
            conn_pause(c);
    }
    return e == ERR_MORE || e == ERR_BUSY ? ERR_OK : e;
}

static enum err
handle_buffered(struct conn *c, struct mqtt_conn *m)
{
    size_t   taken;
    enum err e;
    do {
        e = handle_packets(c, m, buf_str(&m->in), &taken);
        buf_consume(&m->in, taken);
    } while (e == ERR_STALE);
    if (m->in.n == 0 && m->in.cap > KEEP_BYTES)
        buf_clear_free(&m->in);
    return pause_if_busy(c, m, e);
}

/* ---- the front ---- */

static void
front_open(struct conn *c)
{
    struct mqtt_conn         *m      = mem_new(sizeof *m);
    const struct mqtt_limits *limits = mqtt_limits_of(c);
    buf_init(&m->in, limits->packet_bytes + limits->connect_bytes + READ_SLACK_BYTES);
    m->held      = LAZY_ZEROS;
    m->resend    = LAZY_ZEROS;
    m->pacing    = LAZY_ZEROS;
    m->absence   = LAZY_ZEROS;
    m->ack_first = m->ack_next = mqtt_dedup_first_ref(mqtt_server_of(c));
    conn_deadline(c, mono_after(server_now(conn_server(c)), limits->connect_ms));
    conn_set_state(c, m);
}

static void
front_open_web(struct conn *c)
{
    front_open(c);
    struct mqtt_conn *m = conn_state(c);
    m->web              = websocket_new();
    m->web_framed       = conn_out(c)->n; /* the handshake's response needs no frame */
}

/* Makes room for the long packet with which the input begins.  `arrived` is the part of the input
 * that is known, and `more` bytes are about to follow it.  Returns the packet's length, or 0 if it
 * is short, complete or unacceptable.
 *
 * The buffer ends up with exactly the packet's size, so that the message can take it over.  But a
 * client may announce a length and then send nothing, so the buffer grows in step with the input.
 */
static size_t
reserve_long_packet(struct conn *c, struct mqtt_conn *m, struct str arrived, size_t more)
{
    struct mqtt_packet p;
    size_t             length, bytes = arrived.n + more;
    if (!m->session || m->is_paused ||
        mqtt_get(arrived, m->version, mqtt_limits_of(c)->packet_bytes, &p, &length) != ERR_MORE ||
        length < UNCOPIED_BYTES_MIN || length > m->in.limit)
        return 0;
    size_t trusted = bytes <= UNCOPIED_BYTES_MIN ? 5 * bytes : 2 * bytes;
    if (bytes > m->in.cap - m->in.start)
        buf_reserve(&m->in, length < trusted ? length : trusted);
    return length;
}

static uint8_t *
input_end(const struct mqtt_conn *m)
{
    return m->in.p + m->in.start + m->in.n;
}

static uint8_t *
front_input_room(struct conn *c, size_t *bytes)
{
    struct mqtt_conn *m = conn_state(c);
    size_t            length =
        m->in.n >= IN_PLACE_BYTES_MIN ? reserve_long_packet(c, m, buf_str(&m->in), 1) : 0;
    if (length == 0)
        return NULL;
    size_t cap = m->in.cap - m->in.start;
    *bytes     = (length < cap ? length : cap) - m->in.n;
    return input_end(m);
}

static enum err
keep_input(struct conn *c, struct mqtt_conn *m, struct str s)
{
    if (m->in.n == 0) {
        reserve_long_packet(c, m, s, 0);
    } else if (s.p == input_end(m) && buf_holds(&m->in, s)) { /* see front_input_room() */
        buf_grew(&m->in, s.n);
        return ERR_OK;
    } else {
        reserve_long_packet(c, m, buf_str(&m->in), s.n);
    }
    return buf_add(&m->in, s);
}

enum err
mqtt_receive(struct conn *c, struct str s)
{
    struct mqtt_conn *m = conn_state(c);
    m->last_input_at    = server_now(conn_server(c));
    size_t missing      = mqtt_missing_bytes(c);
    if (m->is_paused)
        conn_pause(c);
    /* Complete the buffered packet first, so that the bytes after it need not be copied. */
    if (missing > 0 && missing < s.n) {
        enum err e = keep_input(c, m, str_cut(s, 0, missing));
        if (e == ERR_OK)
            e = handle_buffered(c, m);
        if (e != ERR_OK)
            return e;
        s = str_cut(s, missing, s.n);
    }
    if (m->in.n == 0 && !m->is_paused) {
        size_t   taken;
        enum err e = pause_if_busy(c, m, handle_packets(c, m, s, &taken));
        if (e != ERR_OK)
            return e;
        s = str_cut(s, taken, s.n);
    }
    if (s.n == 0)
        return ERR_OK;
    bool is_fresh = m->in.n > 0 && !m->is_paused;
    if (keep_input(c, m, s) != ERR_OK)
        return ERR_LIMIT; /* possible only if input arrives while the conn is paused */
    return is_fresh ? handle_buffered(c, m) : ERR_OK;
}

static size_t
front_kept(const struct conn *c)
{
    return ((const struct mqtt_conn *)conn_state(c))->in.n;
}

static void
front_end(struct conn *c)
{
    struct mqtt_conn *m = conn_state(c);
    bool              awaits_commit =
        m->held->packets.n > 0 || (m->held->pubcomps.queue.n > 0 && mqtt_is_holding(m));
    /* Waiting for copies can take seconds, and must not delay the will of a departed client. */
    bool delays_will = m->copies_wait && m->session && m->session->will;
    if ((mqtt_queued_ack_count(m) == 0 || delays_will) && !m->is_paused && !awaits_commit)
        conn_finish(c);
}

static enum err
front_resume(struct conn *c)
{
    struct mqtt_conn *m = conn_state(c);
    if (m->fail_reason != 0)
        return mqtt_fail(c, m, m->fail_reason);
    if (m->resubscribe) {
        mqtt_resubscribe_step(c, m);
        if (m->resubscribe)
            return ERR_OK;
        mqtt_release(m->session);
    }
    if (m->is_paused) {
        m->is_paused = false;
        /* Restart the keep-alive, because the client's packets may have been waiting unread. */
        m->last_input_at = server_now(conn_server(c));
        conn_unpause(c);
        /* If a packet has waited for a publish, the subscriptions get that message first. */
        if (m->session)
            mqtt_deliver(c, m);
        enum err e = handle_buffered(c, m);
        if (e != ERR_OK)
            return e;
    }
    if (m->web && !m->is_paused && websocket_is_end_postponed(m->web))
        return ERR_REFUSED; /* closes the conn */
    if (m->session)
        mqtt_deliver(c, m);
    if (m->session && m->pacing->window.widened_for_shares > 0)
        mqtt_shares_deliver(m->session);
    if (conn_has_ended(c))
        front_end(c);
    return ERR_OK;
}

static void
front_ready(struct conn *c, struct sub *sub)
{
    struct mqtt_conn *m = conn_state(c);
    if (sub == m->sub || (m->session && sub == m->session->history->sub))
        mqtt_deliver(c, m);
    else
        mqtt_share_deliver(sub);
}

static void
front_deadline(struct conn *c)
{
    struct mqtt_conn *m   = conn_state(c);
    struct mono       end = mono_after(m->last_input_at, m->keep_alive_ms);
    if (!m->session && m->is_paused) { /* CONNECT has arrived, and waits for other brokers */
        const struct readiness ready = server_readiness(conn_server(c));
        if (ready.disk_hangs && ready.is_relieved) /* ... or for the session's records */
            conn_close(c);
        else
            conn_deadline(c, mono_after(server_now(conn_server(c)), mqtt_limits_of(c)->connect_ms));
        return;
    }
    /* While the broker does not read the conn, the silence is not the client's fault. */
    if (conn_waits_for_memory(c) || m->is_paused)
        end = mono_after(server_now(conn_server(c)), m->keep_alive_ms);
    if (m->session && !mono_reached(server_now(conn_server(c)), end)) {
        conn_deadline(c, end);
        return;
    }
    if (m->session)
        conn_report_refusal(c,
                            &(struct refusal){.kind = REFUSAL_CLOSED, .code = "keep_alive_timeout"},
                            "it was silent for longer than its keep alive of %u s allows; check "
                            "its power and its network, or raise its keep alive",
                            m->session->visit.keep_alive_s);
    else
        conn_report_closing(
            c, "connect_timeout",
            "its CONNECT did not arrive in time; check its network, or raise mqtt-connect-time");
    enum err e = mqtt_fail(c, m, MQTT_KEEP_ALIVE_TIMEOUT);
    (void)e; /* the conn closes in any case */
    conn_finish(c);
}

/* If the conn still has its session here, it was not the client that ended the connection. */
void
mqtt_on_finishing(struct conn *c)
{
    struct mqtt_conn *m = conn_state(c);
    if (!m->session || server_readiness(conn_server(c)).kind != READINESS_STOPPING)
        return;
    mqtt_session_detach(c, m, true);
    mqtt_put_disconnect(conn_out(c), m->version, MQTT_SERVER_SHUTTING_DOWN);
}

/* Disconnects a client whose user was changed or removed.  A conn without a session can stay,
 * because its login is checked again just before CONNACK. */
static void
front_user_changed(struct conn *c)
{
    struct mqtt_conn *m = conn_state(c);
    if (!m->session)
        return;
    conn_report_closing(c, "user_changed",
                        "its user was changed or removed; the client has to log in again");
    mqtt_session_close(m->session, MQTT_NOT_AUTHORIZED, true);
}

/* Records the outcome of a publish for a conn that is closing, and can no longer be sent the
 * acknowledgement. */
static void
front_missed(struct conn *c, uint64_t ref, const struct outcome *o)
{
    struct mqtt_conn *m = conn_state(c);
    if (!m->session) {
        mqtt_server_on_late_answer(mqtt_server_of(c), ref, o->err);
        return;
    }
    struct queued_ack *a = &m->acks[ref % m->ack_cap];
    a->is_known          = true;
    a->has_failed        = o->err != ERR_OK;
    m->queued_failure_count += a->has_failed;
    if (a->type == MQTT_PUBREC)
        mqtt_dedup_on_outcome(m->session, a->id, o->err);
}

static void
front_gone(struct conn *c)
{
    struct mqtt_conn *m = conn_state(c);
    if (m->session)
        mqtt_visit_report_loss(m->session);
    else if (m->version == 0 && m->in.n > 0 && server_stop_phase(conn_server(c)) == STOP_NONE)
        conn_report_refusal(c, &(struct refusal){.kind = REFUSAL_LOST, .code = "connection_lost"},
                            "it ended before its CONNECT was complete and answered; check the "
                            "client's network and timeout");
    mqtt_session_detach(c, m, true);
}

static struct str
front_client_id(const struct conn *c)
{
    const struct mqtt_conn *m = conn_state(c);
    return m && m->session ? m->session->client : STR("");
}

static void
free_aliases(struct str *alias, uint32_t count)
{
    for (uint32_t i = 0; alias && i < count; i++)
        mem_free((void *)(uintptr_t)alias[i].p);
    mem_free(alias);
}

static void
front_close(struct conn *c)
{
    struct mqtt_conn *m = conn_state(c);
    buf_fini(&m->in);
    mqtt_held_free(m);
    mqtt_pacing_free(c, m);
    websocket_free(m->web);
    mqtt_filter_request_free(m);
    mem_free(m->resubscribe);
    mqtt_resent_free(m);
    mqtt_takeover_finish(m, NULL);
    mqtt_claim_end_wait(m);
    mqtt_copies_cancel(m);
    mem_free(m->acks);
    mem_free(m->resend->at);
    LAZY_FREE(m->resend);
    mqtt_absence_fini(&m->absence);
    free_aliases(m->alias_in, MQTT_ALIASES_MAX);
    free_aliases(m->alias_out, m->alias_out_count);
    mem_free(m);
    conn_set_state(c, NULL);
}

static void
front_leaving(struct conn *c, struct buf *out)
{
    struct mqtt_conn *m = conn_state(c);
    mqtt_hold(c, m);
    m->released_bytes = 0;
    mqtt_sys_count_sent(mqtt_server_of(c), m->version, buf_str(out));
}

static bool
front_may_share(struct conn *c, struct encoded_output *output)
{
    const struct mqtt_conn *m = conn_state(c);
    if (parcel_size(output->bytes) < SHARED_BODY_BYTES || !mqtt_may_send_cached(m))
        return false;
    mqtt_sys_count_cached(mqtt_server_of(c), m->version, output);
    return true;
}

#define COMMON_CALLBACKS                                                                           \
    .kept = front_kept, .end = front_end, .resume = front_resume,                                  \
    .answer = mqtt_on_publish_outcome, .ready = front_ready, .deadline = front_deadline,           \
    .standing = mqtt_resent_on_page, .minds_expiry = true, .missed = front_missed,                 \
    .gone = front_gone, .ousted = front_user_changed, .client_id = front_client_id,                \
    .close = front_close

const struct front front_mqtt = {
    .name       = "mqtt",
    .open       = front_open,
    .bytes      = mqtt_receive,
    .input_room = front_input_room,
    .parser     = mqtt_parser,
    .may_share  = front_may_share,
    .leaving    = front_leaving,
    .finishing  = mqtt_on_finishing,
    COMMON_CALLBACKS,
};
const struct front front_mqtt_web = {
    .name      = "mqtt over WebSocket",
    .open      = front_open_web,
    .bytes     = mqtt_web_receive,
    .parser    = mqtt_web_parser,
    .may_share = front_may_share,
    .leaving   = mqtt_web_on_flush,
    .finishing = mqtt_web_on_finishing,
    COMMON_CALLBACKS,
};
