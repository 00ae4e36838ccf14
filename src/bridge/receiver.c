/* receiver.c - stores the messages of the far side.
 *
 * The far side keeps a message in the bridge's session until it is acknowledged, which happens once
 * it is on this broker's disk.  If a message cannot be stored, the receiver stalls: it ignores all
 * further ones that need an acknowledgement, and reconnects when the disk works again, so that the
 * far side sends them again in their order.  The other direction goes on meanwhile.
 *
 * A message with QoS 2 gets an idempotency key that lasts until its PUBREL.  So its repeat after a
 * lost connection is stored once, and is acknowledged only when the first is on disk. */
#include "bridge/bridge.h"

#include "base/mem.h"
#include "core/topics/filter.h"
#include "front/access.h"
#include "front/mqtt/headers.h"
#include "front/mqtt/trail.h"
#include "io/entropy.h"
#include "server/services.h"

#include <stdio.h>

enum {
    ACKS_MAX       = 16384, /* a broker with MQTT 3.1.1 may send any number of messages */
    STORE_RETRY_MS = 5000,
    WINDOW_MIN     = 10, /* hardly any broker sends fewer messages without acknowledgements */
    /* With more, the payload of a packet that dialer.c has shortened might fit into max-message. */
    PROPERTIES_BYTES_MAX = 512 << 10,
};

struct ack {
    uint16_t id;
    uint8_t  qos;
    bool     is_due;
};

void
receiver_on_connected(struct bridge *b, bool has_session)
{
    buf_init(&b->receiver.acks, 0);
    if (!has_session) {
        mem_free(b->receiver.unreleased);
        b->receiver.unreleased = NULL;
    }
}

void
receiver_on_disconnected(struct bridge *b)
{
    buf_fini(&b->receiver.acks);
    b->receiver = (struct receiver){.unreleased = b->receiver.unreleased};
}

void
receiver_on_pubrel(struct bridge *b, uint16_t id)
{
    if (b->receiver.unreleased)
        b->receiver.unreleased[id] = 0;
    mqtt_put_ack(bridge_out(b), b->dialer.version, MQTT_PUBCOMP, id, MQTT_SUCCESS);
}

void
receiver_tick(struct bridge *b)
{
    if (b->receiver.is_stalled && mono_reached(server_now(b->server), b->receiver.retry_at) &&
        server_services(b->server)->can_store(b->server))
        dialer_disconnect(b);
}

bool
receiver_has_full_window(const struct bridge *b)
{
    size_t count = b->receiver.acks.n / sizeof(struct ack);
    return count >= WINDOW_MIN || count >= b->settings->in_flight;
}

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
    if (!b->receiver.is_stalled)
        retained_on_store_failed(b);
    b->receiver.is_stalled = true;
    b->receiver.retry_at   = mono_after(server_now(b->server), STORE_RETRY_MS);
    bridge_complain(
        b, "incoming messages cannot be stored, and wait at the remote broker; check %s",
        b->server->engine != &engine_embedded ? "the NATS servers" : "this broker's disk");
}

static void
drop_message(struct bridge *b, struct str topic, const char *why)
{
    bridge_complain(b, "an incoming message is dropped, because %s; --trace debug shows its topic",
                    why);
    tracef(TRACE_DEBUG, "bridge \"%s\": dropped a message of '%.*s'", bridge_name(b),
           STR_ARG(topic));
}

/* A joint filter brings such messages as a matter of course. */
static void
drop_unmatched(struct bridge *b, struct str topic)
{
    const struct bridge_filters *all = &b->subscriptions.filters;
    for (uint32_t i = 0; i < all->count; i++)
        if (filter_match(buf_str(&all->at[i].text), topic))
            return;
    drop_message(b, topic, "no `in` rule matches it");
}

/* Sets b->topic to the message's name here.  Returns its rule, or NULL if it has to be dropped. */
static const struct bridge_rule *
find_rule(struct bridge *b, const struct mqtt_packet *p)
{
    const struct mqtt_publish *m        = &p->publish;
    bool                       is_valid = !topic_problem(m->topic);
    const struct bridge_rule  *rule =
        is_valid ? bridge_rules_match(&b->settings->in, m->topic) : NULL;
    if (is_valid && !rule)
        drop_unmatched(b, m->topic);
    else if (!rule || !bridge_rule_map(rule, m->topic, &b->topic) ||
             client_topic_problem(buf_str(&b->topic)) ||
             server_is_alarm_topic(b->server, buf_str(&b->topic)))
        drop_message(b, m->topic, "its topic is not valid here");
    else if (m->payload.n > server_facts(b->server)->message_bytes)
        drop_message(b, m->topic, "it is larger than max-message");
    else if (p->properties.n > PROPERTIES_BYTES_MAX)
        drop_message(b, m->topic, "its properties are too large");
    else
        return rule;
    return NULL;
}

/* Another broker may have released the id meanwhile, so the key also covers the content. */
static void
write_qos2_key(struct bridge *b, const struct mqtt_packet *p, struct trail_verdict *trail)
{
    struct receiver *r = &b->receiver;
    if (!r->unreleased)
        r->unreleased = mem_new((UINT16_MAX + 1) * sizeof *r->unreleased);
    if (r->unreleased[p->id] == 0 || (!p->publish.dup && server_has_others(b->server)))
        r->unreleased[p->id] = (uint32_t)entropy_u64() | 1;
    snprintf(
        trail->key, sizeof trail->key, "%04x%08x%016llx", p->id, r->unreleased[p->id],
        (unsigned long long)(b->publisher ^ hash64(p->publish.topic) ^ hash64(p->publish.payload)));
}

static enum err
publish_message(struct bridge *b, const struct mqtt_packet *p, const struct mqtt_meta *meta,
                const char *key, uint64_t ref)
{
    struct outcome first;
    buf_reset(&b->headers);
    enum err                  e    = headers_write(&b->headers, meta);
    const struct publish_args args = {.topic       = buf_str(&b->topic),
                                      .headers     = buf_str(&b->headers),
                                      .body        = p->publish.payload,
                                      .is_deferred = p->publish.qos == 0,
                                      .key         = str_of(key),
                                      .is_bridged  = true,
                                      .first       = &first};
    if (e == ERR_OK)
        e = server_publish(b->dialer.conn, &args, ref);
    if (e == ERR_LIMIT)
        drop_message(b, p->publish.topic, "its properties are too large");
    return e == ERR_LIMIT ? ERR_STALE : e;
}

/* Returns the result of server_publish(), and STALE for every message that needs no storing. */
static enum err
store_message(struct bridge *b, const struct mqtt_packet *p, uint64_t ref)
{
    const struct mqtt_publish *m    = &p->publish;
    const struct bridge_rule  *rule = find_rule(b, p);
    if (!rule || subscriptions_is_extra_copy(b, p))
        return ERR_STALE;
    if (m->retain && (!retained_takes_incoming(b) ||
                      !inherited_prepare_row(b, m->topic, buf_str(&b->topic), m->payload)))
        return ERR_BUSY;
    struct trail_verdict trail =
        trail_judge(b->server, p->properties, buf_str(&b->topic), m->payload);
    enum retained_verdict verdict =
        m->retain       ? retained_judge_incoming(b, m->topic, m->payload, trail.is_loop)
        : trail.is_loop ? RETAINED_DROP
                        : RETAINED_STORE_PLAIN;
    struct mqtt_meta meta = {.qos        = m->qos < rule->qos ? m->qos : rule->qos,
                             .retain     = verdict != RETAINED_STORE_PLAIN,
                             .publisher  = b->publisher,
                             .properties = p->properties};
    (void)trail_take_resent(&meta.properties);
    if (m->qos == 2 && trail.key[0] == '\0')
        write_qos2_key(b, p, &trail);
    enum err e =
        verdict == RETAINED_DROP ? ERR_STALE : publish_message(b, p, &meta, trail.key, ref);
    if (e == ERR_STALE && verdict == RETAINED_STORE_AGAIN)
        e = publish_message(b, p, &meta, "", ref);
    if (m->retain && (e == ERR_OK || e == ERR_STALE))
        retained_on_incoming(b, m->topic, buf_str(&b->topic), m->payload, trail.is_loop, verdict,
                             e == ERR_STALE);
    return e;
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
    if (receiver_has_full_window(b) && b->retained.phase == RETAINED_DRAINING)
        b->retained.active_at = server_now(b->server);
    if (err != ERR_OK)
        begin_stall(b);
    ack_at(r, number - r->first_ack)->is_due = err == ERR_OK;
    send_due_acks(b);
}
