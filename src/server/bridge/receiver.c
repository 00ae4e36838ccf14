/* receiver.c - subscribes at the far side, and stores its messages.
 *
 * The far side keeps a message in the bridge's session until it is acknowledged, which happens once
 * it is on this broker's disk.  If a message cannot be stored, the receiver stalls: it ignores all
 * further ones that need an acknowledgement, and reconnects when the disk works again, so that the
 * far side sends them again in their order.  The other direction goes on meanwhile. */
#include "server/bridge/bridge.h"

#include "base/text.h"
#include "core/topics/filter.h"
#include "front/mqtt/headers.h"
#include "front/mqtt/trail.h"
#include "server/services.h"

enum {
    ACKS_MAX       = 16384, /* a broker with MQTT 3.1.1 may send any number of messages */
    STORE_RETRY_MS = 5000,
    RESUBSCRIBE_MS = 30000,
    /* With more, the payload of a packet that dialer.c has shortened might fit into max-message. */
    PROPERTIES_BYTES_MAX = 512 << 10,
};

/* Subscription options (MQTT 5.0, section 3.8.3.1). */
enum { NO_LOCAL = 0x04, RETAIN_AS_PUBLISHED = 0x08, RETAINED_ONLY_IF_NEW = 0x10 };

struct ack {
    uint16_t id;
    uint8_t  qos;
    bool     is_due;
};

/* ---- subscriptions ---- */

/* Each filter has its own packet, because some brokers accept only a few in one. */
static void
write_filter(struct bridge *b, enum mqtt_type type, uint32_t id, struct str filter)
{
    struct mqtt_writer w;
    uint8_t options = b->settings->qos < b->dialer.far.qos ? b->settings->qos : b->dialer.far.qos;
    if (b->dialer.version == MQTT_5)
        options |= NO_LOCAL | RETAIN_AS_PUBLISHED | RETAINED_ONLY_IF_NEW;
    mqtt_begin(&w, bridge_out(b), b->dialer.version, type, 2);
    mqtt_put_u16(&w, (uint16_t)id);
    mqtt_properties_begin(&w);
    mqtt_properties_end(&w);
    mqtt_put_text(&w, filter);
    if (type == MQTT_SUBSCRIBE)
        mqtt_put_u8(&w, options);
    mqtt_end(&w);
}

static void
subscribe_rule(struct bridge *b, uint32_t index)
{
    write_filter(b, MQTT_SUBSCRIBE, ID_SUBSCRIBE + index, b->settings->in.at[index].from);
    b->receiver.awaited_bits |= UINT64_C(1) << index;
}

static void
unsubscribe_removed_rules(struct bridge *b)
{
    const struct bridge_rules *rules = &b->settings->in;
    struct str                 rest  = buf_str(&b->position.in), filter;
    for (uint32_t id = ID_UNSUBSCRIBE; text_next_line(&rest, &filter); id++) {
        bool is_kept = false;
        for (uint32_t i = 0; i < rules->count; i++)
            is_kept |= str_eq(rules->at[i].from, filter);
        if (!is_kept)
            write_filter(b, MQTT_UNSUBSCRIBE, id, filter);
    }
}

static void
save_filters(struct bridge *b)
{
    if (b->receiver.awaited_bits == 0 &&
        position_set_rules(&b->position.in, &b->settings->in, b->receiver.refused_bits))
        position_save(&b->position, b->server, true);
}

void
receiver_on_connected(struct bridge *b, bool has_session)
{
    const struct bridge_rules *rules = &b->settings->in;
    buf_init(&b->receiver.acks, 0);
    if (has_session)
        unsubscribe_removed_rules(b);
    else if (b->position.in.n > 0 && rules->count > 0)
        bridge_complain(b,
                        "%s has no session of this bridge any more, so incoming messages may be "
                        "missing; let it keep sessions on disk, and for longer",
                        b->settings->url[b->dialer.url_index].shown);
    /* With MQTT 3.1.1, each SUBSCRIBE brings all retained messages again. */
    bool trusts_session = has_session && b->dialer.version != MQTT_5 && b->settings->url_count == 1;
    for (uint32_t i = 0; i < rules->count; i++)
        if (!trusts_session || !position_has_rule(&b->position.in, rules->at[i].name))
            subscribe_rule(b, i);
    save_filters(b);
}

void
receiver_on_disconnected(struct bridge *b)
{
    buf_fini(&b->receiver.acks);
    b->receiver = (struct receiver){0};
}

void
receiver_on_suback(struct bridge *b, const struct mqtt_packet *p)
{
    struct receiver *r     = &b->receiver;
    uint32_t         index = (uint32_t)p->id - ID_SUBSCRIBE;
    uint64_t         bit   = index < BRIDGE_RULES_MAX ? UINT64_C(1) << index : 0;
    if (!(r->awaited_bits & bit))
        return;
    r->awaited_bits &= ~bit;
    r->refused_bits &= ~bit;
    if (p->reason >= MQTT_UNSPECIFIED) {
        r->refused_bits |= bit;
        r->retry_at = mono_after(server_now(b->server), RESUBSCRIBE_MS);
        bridge_complain(b,
                        "%s refuses the subscription to %.*s: %s (0x%02x); check the rights of the "
                        "bridge's user",
                        b->settings->url[b->dialer.url_index].shown,
                        STR_ARG(b->settings->in.at[index].from), mqtt_reason_text(p->reason),
                        p->reason);
    }
    save_filters(b);
}

void
receiver_tick(struct bridge *b)
{
    struct receiver *r = &b->receiver;
    if (!mono_reached(server_now(b->server), r->retry_at))
        return;
    for (uint32_t i = 0; i < b->settings->in.count; i++)
        if ((r->refused_bits & ~r->awaited_bits) >> i & 1)
            subscribe_rule(b, i);
    if (r->is_stalled && server_services(b->server)->can_store(b->server))
        dialer_disconnect(b);
}

/* ---- messages ---- */

static struct ack *
ack_at(const struct receiver *r, uint64_t index)
{
    return (struct ack *)(void *)(r->acks.p + r->acks.start) + index;
}

static void
send_due_acks(struct bridge *b)
{
    struct receiver *r = &b->receiver;
    for (; r->acks.n > 0 && ack_at(r, 0)->is_due; r->first_ack++) {
        const struct ack *a = ack_at(r, 0);
        mqtt_put_ack(bridge_out(b), b->dialer.version, a->qos == 1 ? MQTT_PUBACK : MQTT_PUBREC,
                     a->id, MQTT_SUCCESS);
        buf_consume(&r->acks, sizeof *a);
    }
}

static void
begin_stall(struct bridge *b)
{
    b->receiver.is_stalled = true;
    b->receiver.retry_at   = mono_after(server_now(b->server), STORE_RETRY_MS);
    bridge_complain(b, "incoming messages cannot be stored, and wait at the far side; check %s",
                    b->server->jetstream ? "the NATS servers" : "this broker's disk");
}

static enum err
drop_message(struct bridge *b, struct str topic, const char *why)
{
    bridge_complain(b, "an incoming message is dropped, because %s; --trace debug shows its topic",
                    why);
    tracef(TRACE_DEBUG, "bridge \"%s\": dropped a message of '%.*s'", bridge_name(b),
           STR_ARG(topic));
    return ERR_STALE;
}

/* Returns the result of server_publish(), and STALE for every message that needs no storing. */
static enum err
store_message(struct bridge *b, const struct mqtt_packet *p, uint64_t ref)
{
    const struct mqtt_publish *m    = &p->publish;
    const struct mqtt_meta     meta = {
            .qos        = m->qos,
            .retain     = m->retain,
            .publisher  = b->publisher,
            .properties = p->properties,
    };
    if (topic_problem(m->topic))
        return drop_message(b, m->topic, "its topic is not valid here");
    const struct bridge_rule *rule = bridge_rules_match(&b->settings->in, m->topic);
    if (!rule)
        return drop_message(b, m->topic, "no `in` rule matches it");
    if (!bridge_rule_map(rule, m->topic, &b->topic) || client_topic_problem(buf_str(&b->topic)))
        return drop_message(b, m->topic, "its topic is not valid here");
    if (m->payload.n > server_facts(b->server)->message_bytes)
        return drop_message(b, m->topic, "it is larger than max-message");
    if (p->properties.n > PROPERTIES_BYTES_MAX)
        return drop_message(b, m->topic, "its properties are too large");
    struct trail_verdict trail =
        trail_judge(b->server, p->properties, buf_str(&b->topic), m->payload);
    if (trail.is_loop)
        return ERR_STALE;
    buf_reset(&b->headers);
    enum err                  e = headers_write(&b->headers, &meta);
    struct outcome            first;
    const struct publish_args args = {.topic       = buf_str(&b->topic),
                                      .headers     = buf_str(&b->headers),
                                      .body        = m->payload,
                                      .is_deferred = m->qos == 0,
                                      .key         = str_of(trail.key),
                                      .is_bridged  = true,
                                      .first       = &first};
    if (e == ERR_OK)
        e = server_publish(b->dialer.conn, &args, ref);
    return e == ERR_LIMIT ? drop_message(b, m->topic, "its properties are too large") : e;
}

/* The `ref` of a publish with QoS 0, which has no acknowledgement. */
#define NO_ACK UINT64_MAX

bool
receiver_on_publish(struct bridge *b, const struct mqtt_packet *p)
{
    struct receiver *r     = &b->receiver;
    size_t           count = r->acks.n / sizeof(struct ack);
    if (server_stop_phase(b->server) != STOP_NONE)
        return true;
    if (p->publish.qos == 0)
        return store_message(b, p, NO_ACK) != ERR_BUSY;
    if (r->is_stalled)
        return true;
    enum err e = count < ACKS_MAX ? store_message(b, p, r->first_ack + count) : ERR_BUSY;
    if (e == ERR_OK || e == ERR_STALE) {
        const struct ack a = {p->id, p->publish.qos, .is_due = e == ERR_STALE};
        CHECK(buf_add(&r->acks, (struct str){(const uint8_t *)&a, sizeof a}) == ERR_OK);
        send_due_acks(b);
    } else if (e != ERR_BUSY) {
        begin_stall(b);
    }
    return e != ERR_BUSY;
}

void
receiver_on_stored(struct bridge *b, uint64_t number, enum err err)
{
    struct receiver *r = &b->receiver;
    b->totals.received += err == ERR_OK;
    if (number == NO_ACK)
        return;
    if (err != ERR_OK)
        begin_stall(b);
    ack_at(r, number - r->first_ack)->is_due = err == ERR_OK;
    send_due_acks(b);
}
