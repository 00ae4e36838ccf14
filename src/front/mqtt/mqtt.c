/* MQTT on a conn: packets where they lie in the input, one after another.  One that cannot be
 * carried out now stays there, parsing stops, and resume() begins with it again. */
#include "front/mqtt/mqtt.h"

#include "base/check.h"
#include "base/mem.h"
#include "front/mqtt/ahead.h"
#include "front/mqtt/cluster/arrive.h"
#include "front/websocket.h"

enum {
    KEEP_BYTES   = 64 << 10, /* of input memory, once it is empty */
    SMALL_BYTES  = 1024,
    SMALL_ONES   = 4,       /* publishes that cost no more than to ask for the time */
    BEHIND_BYTES = 1 << 20, /* of what is read at once, behind a packet that is not whole */
};

/* ---- packets ---- */

enum err
mqtt_fail(struct conn *c, struct mqtt_conn *m, uint8_t reason)
{
    return mqtt_fail_since(c, m, reason, mqtt_reason_text(reason));
}

enum err
mqtt_fail_since(struct conn *c, struct mqtt_conn *m, uint8_t reason, const char *why)
{
    if (!m->session)
        return ERR_PROTO;
    tracef(TRACE_INFO, "mqtt: client '%.*s' is disconnected: %s (0x%02x)",
           STR_ARG(m->session->client), why, reason);
    mqtt_put_disconnect(conn_out(c), m->version, reason);
    mqtt_session_leave(c, m, true);
    return ERR_PROTO;
}

static enum err
disconnect(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p)
{
    struct mqtt_property expiry;
    CHECK(m->session);
    if (mqtt_property_find(p->properties, MQTT_SESSION_EXPIRY, &expiry)) {
        if (m->session->expiry_s == 0 && expiry.number > 0)
            return mqtt_fail(c, m, MQTT_PROTOCOL_ERROR);
        m->session->expiry_s = expiry.number;
    }
    mqtt_session_leave(c, m, p->reason != MQTT_SUCCESS);
    return ERR_REFUSED; /* nothing more is taken */
}

/* BUSY: it stays where it is.  Others end the conn. */
static enum err
carry_out(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p)
{
    switch (p->type) {
    case MQTT_CONNECT:
        return mqtt_connect(c, m, p);
    case MQTT_PUBLISH:
        return mqtt_publish(c, m, p);
    case MQTT_PUBACK:
    case MQTT_PUBREC:
    case MQTT_PUBCOMP:
        mqtt_acknowledged(c, m, p);
        return ERR_OK;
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
        return disconnect(c, m, p);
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
refuse(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p)
{
    if (!m->session && p->type == MQTT_CONNECT)
        mqtt_refuse_connect(c, p->connect.version, p->reason);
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

/* A long PUBLISH of the input, which `rest` begins with: its memory goes along with the message, so
 * what follows is copied first.  STALE: it did, and the input begins anew. */
static enum err
carry_out_long(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p, struct str behind)
{
    struct buf in;
    buf_init(&in, m->in.limit);
    CHECK(buf_add(&in, behind) == ERR_OK);
    m->long_in = &m->in;
    enum err e = carry_out(c, m, p);
    m->long_in = NULL;
    if (e != ERR_OK || m->in.cap > 0) {
        buf_fini(&in);
        return e;
    }
    m->in = in;
    return ERR_STALE;
}

/* Take what can be taken from the front of `in`.  MORE: all that is whole; BUSY; STALE: see above;
 * others end the conn. */
static enum err
take(struct conn *c, struct mqtt_conn *m, struct str in, size_t *taken)
{
    const struct mqtt_limits *limits = mqtt_limits_of(c);
    uint32_t                  small  = 0;
    *taken                           = 0;
    for (;;) {
        if (m->joining)
            return ERR_BUSY;
        struct mqtt_packet p;
        size_t             used;
        size_t             bytes_max = m->session ? limits->packet_bytes : limits->connect_bytes;
        if (!m->session && conn_is_stranger(c) && bytes_max > LOGIN_BYTES_MAX)
            bytes_max = LOGIN_BYTES_MAX;
        struct str rest = str_cut(in, *taken, in.n);
        enum err   e    = mqtt_asked_get(m, rest, &p, &used) || mqtt_parsed_get(c, rest, &p, &used)
                              ? ERR_OK
                              : mqtt_get(rest, m->version, bytes_max, &p, &used);
        if (e == ERR_MORE)
            return e;
        if (e != ERR_OK)
            return refuse(c, m, &p);
        bool is_long = p.type == MQTT_PUBLISH && p.publish.payload.n > BATCH_BODY_BYTES_MAX &&
                       in.p == buf_str(&m->in).p;
        e = is_long ? carry_out_long(c, m, &p, str_cut(rest, used, rest.n)) : carry_out(c, m, &p);
        m->asked_bytes = used;
        if (e != ERR_BUSY)
            count_received(&mqtt_home_of(c)->sys.traffic, &p, used);
        if (e == ERR_STALE)
            *taken = 0;
        if (e != ERR_OK)
            return e;
        *taken += used;
        small = p.type == MQTT_PUBLISH && used <= SMALL_BYTES ? small + 1 : 0;
        if (*taken < in.n && small % SMALL_ONES == 0 && conn_is_late(c))
            return ERR_BUSY;
    }
}

static enum err
settle(struct conn *c, struct mqtt_conn *m, enum err e)
{
    if (e == ERR_BUSY && !m->is_paused) {
        m->is_paused = true;
        conn_pause(c);
    }
    return e == ERR_MORE || e == ERR_BUSY ? ERR_OK : e;
}

static enum err
take_kept(struct conn *c, struct mqtt_conn *m)
{
    size_t   taken;
    enum err e;
    do {
        e = take(c, m, buf_str(&m->in), &taken);
        buf_consume(&m->in, taken);
    } while (e == ERR_STALE);
    if (m->in.n == 0 && m->in.cap > KEEP_BYTES)
        buf_clear_free(&m->in);
    return settle(c, m, e);
}

/* ---- the front ---- */

static void
front_open(struct conn *c)
{
    struct mqtt_conn         *m      = mem_new(sizeof *m);
    const struct mqtt_limits *limits = mqtt_limits_of(c);
    buf_init(&m->in, limits->packet_bytes + limits->connect_bytes + BEHIND_BYTES);
    buf_init(&m->held, 0);
    m->due_first = m->due_next = mqtt_twice_refs(mqtt_home_of(c));
    conn_deadline(c, mono_after(server_now(conn_server(c)), limits->connect_ms));
    conn_set_state(c, m);
}

static void
front_open_web(struct conn *c)
{
    front_open(c);
    struct mqtt_conn *m = conn_state(c);
    m->web              = websocket_new();
    m->web_framed       = conn_out(c)->n; /* the answer to the handshake */
}

enum err
mqtt_take(struct conn *c, struct str s)
{
    struct mqtt_conn *m = conn_state(c);
    m->heard            = server_now(conn_server(c));
    size_t missing      = mqtt_missing_bytes(c);
    if (missing > 0 && missing < s.n) { /* then what follows need not be copied */
        CHECK(buf_add(&m->in, str_cut(s, 0, missing)) == ERR_OK);
        enum err e = take_kept(c, m);
        if (e != ERR_OK)
            return e;
        s = str_cut(s, missing, s.n);
    }
    if (m->in.n == 0 && !m->is_paused) {
        size_t   taken;
        enum err e = settle(c, m, take(c, m, s, &taken));
        if (e != ERR_OK)
            return e;
        s = str_cut(s, taken, s.n);
    }
    if (s.n == 0)
        return ERR_OK;
    bool is_fresh = m->in.n > 0 && !m->is_paused;
    if (buf_add(&m->in, s) != ERR_OK)
        return ERR_LIMIT; /* only by reading on while paused */
    return is_fresh ? take_kept(c, m) : ERR_OK;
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
    if (mqtt_due_count(m) == 0 && !m->is_paused && m->held.n == 0)
        conn_finish(c);
}

static enum err
front_resume(struct conn *c)
{
    struct mqtt_conn *m = conn_state(c);
    if (m->fails_with != 0)
        return mqtt_fail(c, m, m->fails_with);
    if (m->joining) {
        mqtt_join(c, m);
        if (m->joining)
            return ERR_OK;
        mqtt_release(m->session);
    }
    if (m->is_paused) {
        m->is_paused = false;
        m->heard     = server_now(conn_server(c)); /* what it sent since may wait to be read */
        conn_unpause(c);
        enum err e = take_kept(c, m);
        if (e != ERR_OK)
            return e;
    }
    if (m->session)
        mqtt_deliver(c, m);
    if (conn_has_ended(c))
        front_end(c);
    return ERR_OK;
}

static void
front_ready(struct conn *c, struct sub *sub)
{
    struct mqtt_conn *m = conn_state(c);
    if (sub == m->sub || (m->session && sub == m->session->past.sub))
        mqtt_deliver(c, m);
    else
        mqtt_share_deliver(sub);
}

static void
front_deadline(struct conn *c)
{
    struct mqtt_conn *m   = conn_state(c);
    struct mono       end = mono_after(m->heard, m->keep_alive_ms);
    if (!m->session && m->is_paused) { /* CONNECT is here, and waits for other brokers */
        conn_deadline(c, mono_after(server_now(conn_server(c)), mqtt_limits_of(c)->connect_ms));
        return;
    }
    if (conn_waits_for_memory(c) || m->is_paused) /* it is not read: the delay is ours */
        end = mono_after(server_now(conn_server(c)), m->keep_alive_ms);
    if (m->session && !mono_reached(server_now(conn_server(c)), end)) {
        conn_deadline(c, end);
        return;
    }
    enum err e = mqtt_fail(c, m, MQTT_KEEP_ALIVE_TIMEOUT);
    (void)e; /* it ends in any case */
    conn_finish(c);
}

/* A client that still has its session did nothing to end it. */
void
mqtt_finishing(struct conn *c)
{
    struct mqtt_conn *m = conn_state(c);
    if (!m->session || server_readiness(conn_server(c)).kind != READINESS_STOPS)
        return;
    mqtt_put_disconnect(conn_out(c), m->version, MQTT_SERVER_SHUTTING_DOWN);
    mqtt_session_leave(c, m, true);
}

/* A client without a session has yet to get its CONNACK, and its login is checked right before. */
static void
front_ousted(struct conn *c)
{
    struct mqtt_conn *m = conn_state(c);
    if (!m->session)
        return;
    enum err e = mqtt_fail(c, m, MQTT_NOT_AUTHORIZED);
    (void)e; /* it ends in any case */
    conn_finish(c);
}

/* Nothing more can be said to the client. */
static void
front_missed(struct conn *c, uint64_t ref, const struct outcome *o)
{
    struct mqtt_conn *m = conn_state(c);
    if (!m->session) {
        mqtt_home_answered(mqtt_home_of(c), ref, o->err);
        return;
    }
    struct ack *a = &m->due[ref % m->due_cap];
    a->is_known   = true;
    a->has_failed = o->err != ERR_OK;
}

static void
front_gone(struct conn *c)
{
    mqtt_session_leave(c, conn_state(c), true);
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
    buf_fini(&m->held);
    websocket_free(m->web);
    mqtt_asked_free(m);
    mem_free(m->joining);
    mqtt_arrived(m, NULL);
    mem_free(m->due);
    mem_free(m->again.at);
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
    m->free = 0;
    mqtt_sys_count_sent(mqtt_home_of(c), m->version, buf_str(out));
}

static bool
front_may_share(struct conn *c, struct encoded_output *output)
{
    const struct mqtt_conn *m = conn_state(c);
    if (parcel_size(output->bytes) < SHARED_BODY_BYTES || !mqtt_may_share(m))
        return false;
    mqtt_sys_count_run(mqtt_home_of(c), m->version, output);
    return true;
}

#define WHAT_BOTH_DO                                                                               \
    .kept = front_kept, .end = front_end, .resume = front_resume, .answer = mqtt_answer,           \
    .ready = front_ready, .deadline = front_deadline, .standing = mqtt_retained_page,              \
    .minds_expiry = true, .missed = front_missed, .gone = front_gone, .ousted = front_ousted,      \
    .close = front_close

const struct front front_mqtt = {
    .name      = "mqtt",
    .open      = front_open,
    .bytes     = mqtt_take,
    .parser    = mqtt_parser,
    .may_share = front_may_share,
    .leaving   = front_leaving,
    .finishing = mqtt_finishing,
    WHAT_BOTH_DO,
};
const struct front front_mqtt_web = {
    .name      = "mqtt over WebSocket",
    .open      = front_open_web,
    .bytes     = mqtt_web_bytes,
    .parser    = mqtt_web_parser,
    .may_share = front_may_share,
    .leaving   = mqtt_web_leaving,
    .finishing = mqtt_web_finishing,
    WHAT_BOTH_DO,
};
