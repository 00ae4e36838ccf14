/* sender.c - publishes the items of a bridge, within the limits of the far side.
 *
 * QoS 0 has no acknowledgement, so such an item is done when the far side has answered a later
 * PINGREQ.  A connection that dies silently thus loses none of them.
 *
 * Mosquitto passes a QoS 2 message on only when it is released.  To keep the order, a message with
 * a lower QoS waits until all of them are released. */
#include "bridge/bridge.h"

#include "core/types/types_expiry.h"
#include "core/types/types_retained.h"
#include "front/mqtt/headers.h"
#include "front/mqtt/trail.h"

enum {
    NS_PER_MS = 1000000,
    MS_PER_S  = 1000,
    BURST_MS  = 100, /* the rate limits allow this much to be made up at once */
    /* The time limit for an acknowledgement grows with the message, as on a link of 16 kbit/s. */
    SLOW_BYTES_PER_MS = 2,
};

void
sender_on_connected(struct bridge *b)
{
    b->sender.passed      = &b->backlog.items;
    b->sender.progress_at = server_now(b->server);
}

/* ---- sending ---- */

/* Only an acknowledgement shows that a probe was accepted.  With a higher QoS, the far side would
 * queue a message that the bridge itself does not queue. */
static uint8_t
choose_qos(const struct bridge *b, const struct item *item, uint8_t own_qos, bool is_probe)
{
    if (item_rule(b, item)->qos != BRIDGE_QOS_KEEP && (own_qos > 0 || b->settings->queues_qos0))
        return item_rule(b, item)->qos;
    return is_probe && own_qos == 0 ? 1 : own_qos;
}

static bool
has_room_for(const struct bridge *b, uint8_t qos)
{
    const struct sender *s = &b->sender;
    if (qos > 0 &&
        (s->in_flight >= b->dialer.far.in_flight || s->qos2_count >= b->dialer.far.qos2_in_flight))
        return false;
    return qos == 2 || s->pubrecs_awaited == 0;
}

static struct str
write_properties(struct bridge *b, const struct item *item, const struct mqtt_meta *meta)
{
    const struct entry *e = &item->entry;
    struct mqtt_writer  w = {.out = &b->properties, .version = MQTT_5};
    buf_reset(&b->properties);
    if (meta->expires) {
        int64_t left_s = (entry_expires(e).ms - b->server->wall.ms) / MS_PER_S + 1;
        mqtt_put_number(&w, MQTT_MESSAGE_EXPIRY,
                        left_s < meta->expiry_s ? (uint32_t)left_s : meta->expiry_s);
    }
    trail_extend(&b->properties, b->server, e, meta->properties);
    /* A stored message that has bypassed a full disk is a copy, too (core/unstored.h). */
    bool is_copy = item->is_retained_copy ||
                   (e->live == 0 && headers_have_line(e->headers, STR(BYPASS_HEADER)));
    if (is_copy && item->has_flag)
        mqtt_put_user(&w, STR(TRAIL_RESENT), STR("1"));
    return buf_str(&b->properties);
}

static void
charge_rate(struct bridge *b, size_t bytes)
{
    const uint64_t second_ns = (uint64_t)MS_PER_S * NS_PER_MS;
    uint64_t       by_count  = limits_rate(b) > 0 ? second_ns / limits_rate(b) : 0;
    uint64_t by_bytes = b->settings->byte_rate > 0 ? bytes * second_ns / b->settings->byte_rate : 0;
    uint64_t least_ns = mono_since(server_now(b->server), (struct mono){BURST_MS}) * NS_PER_MS;
    if (b->sender.due_ns < least_ns)
        b->sender.due_ns = least_ns;
    b->sender.due_ns += by_count > by_bytes ? by_count : by_bytes;
}

static void
begin_attempt(struct bridge *b, struct item *item, uint8_t qos)
{
    struct sender *s = &b->sender;
    item_enter(b, item, item->is_released ? ITEM_RELEASED : ITEM_SENT);
    item->qos       = qos;
    item->next_ping = b->dialer.ping_count + 1;
    item->sent_at   = server_now(b->server);
    list_push_back(&s->sent, &item->sent_link);
    s->in_flight += qos > 0;
    s->qos0_count += qos == 0;
    s->qos2_count += qos == 2;
    s->pubrecs_awaited += qos == 2 && !item->is_released;
}

/* Returns false if the item has to wait. */
static bool
publish_item(struct bridge *b, struct item *item, bool is_probe)
{
    const struct entry *e = &item->entry;
    struct mqtt_meta    meta;
    headers_read(e->headers, &b->headers, &meta);
    struct mqtt_outgoing packet = {.qos     = choose_qos(b, item, meta.qos, is_probe),
                                   .retain  = item->fate == FATE_RETAIN,
                                   .payload = e->body};
    limits_fit(b, item, &packet.qos, &packet.retain);
    if (!has_room_for(b, packet.qos))
        return false;
    if (!bridge_rule_map(item_rule(b, item), e->topic, &b->topic)) {
        item_give_up(b, item, mqtt_reason_text(MQTT_TOPIC_INVALID));
        return true;
    }
    item->has_flag = packet.retain;
    packet.topic   = buf_str(&b->topic);
    if (b->dialer.version == MQTT_5)
        packet.properties = write_properties(b, item, &meta);
    size_t bytes = mqtt_publish_bytes(b->dialer.version, &packet);
    if (bytes > b->dialer.far.packet_bytes) {
        item_give_up(b, item, mqtt_reason_text(MQTT_PACKET_TOO_LARGE));
        return true;
    }
    packet.dup = item->id != 0 && item->qos == packet.qos;
    if (!packet_ids_assign(b, item, packet.qos))
        return false;
    begin_attempt(b, item, packet.qos);
    packet.id = item->id;
    mqtt_put_publish(bridge_out(b), b->dialer.version, &packet);
    charge_rate(b, bytes);
    limits_on_sent(b, item);
    return true;
}

/* Sends a waiting item, or finishes it if it need not be sent.  Returns false if it has to wait. */
static bool
send_item(struct bridge *b, struct item *item, bool is_probe)
{
    uint64_t wait_ms =
        mono_since((struct mono){b->sender.due_ns / NS_PER_MS}, server_now(b->server));
    if (wait_ms > 0) {
        bridge_wake(b, wait_ms);
        return false;
    }
    if (item->is_released) {
        begin_attempt(b, item, 2);
        mqtt_put_ack(bridge_out(b), b->dialer.version, MQTT_PUBREL, item->id, MQTT_SUCCESS);
        return true;
    }
    bool is_gone = item_is_gone(b, item);
    if (item->fate == FATE_UNDECIDED && !is_gone) {
        if (!b->retained.is_loaded)
            return false;
        retained_judge_outgoing(b, item);
    }
    /* Without its flag, a copy would only repeat a message that the far side has had. */
    bool is_useless =
        item->is_retained_copy && b->limits.retain == SUPPORT_LACKING && b->backlog.has_sent_copies;
    if (!is_gone && !is_useless && item->fate != FATE_SKIP)
        return publish_item(b, item, is_probe);
    item_enter(b, item, ITEM_DONE);
    return true;
}

void
sender_send(struct bridge *b)
{
    struct sender *s = &b->sender;
    if (b->status.is_awaited || server_stop_phase(b->server) != STOP_NONE)
        return;
    if (refusals_need_care(b)) {
        struct item *item = list_is_empty(&s->sent) ? refusals_next(b) : NULL;
        if (item && send_item(b, item, item != backlog_oldest(b)))
            dialer_ping(b);
        return;
    }
    refusals_end_scout(b);
    b->refusals.wants_probe = false;
    for (; s->passed->next != &b->backlog.items; s->passed = s->passed->next) {
        struct item *item = ITEM_OF(s->passed->next);
        if (item->state == ITEM_WAITING && !send_item(b, item, false))
            break;
    }
    if (s->qos0_count > 0 && backlog_is_full(b))
        dialer_ping(b);
}

/* ---- answers ---- */

static void
end_attempt(struct bridge *b, struct item *item, enum item_state next)
{
    struct sender *s         = &b->sender;
    bool           is_oldest = item == sender_oldest(b);
    if (is_oldest)
        s->progress_at = server_now(b->server);
    list_remove(&item->sent_link);
    s->in_flight -= item->qos > 0;
    s->qos0_count -= item->qos == 0;
    s->qos2_count -= item->qos == 2;
    s->pubrecs_awaited -= item->qos == 2 && item->state == ITEM_SENT;
    item_enter(b, item, next);
    if (next == ITEM_WAITING) {
        s->passed = &b->backlog.items;
    } else {
        limits_on_accepted(b, item, is_oldest);
        b->totals.sent += !item->was_accepted;
        item->was_accepted = true;
        refusals_on_accepted(b, item);
    }
}

static struct item *
find_sent(const struct sender *s, uint16_t id)
{
    LIST_EACH(node, &s->sent)
    {
        if (SENT_ITEM(node)->id == id)
            return SENT_ITEM(node);
    }
    return NULL;
}

static enum mqtt_type
awaited_answer(const struct item *item)
{
    return item->qos == 1 ? MQTT_PUBACK : item->state == ITEM_SENT ? MQTT_PUBREC : MQTT_PUBCOMP;
}

/* An answer that fits no item is ignored.  If the right one never comes, the time limit applies. */
void
sender_on_ack(struct bridge *b, const struct mqtt_packet *p)
{
    struct sender *s    = &b->sender;
    struct item   *item = find_sent(s, p->id);
    if (p->type == MQTT_PUBCOMP)
        packet_ids_on_pubcomp(b, p->id);
    if (p->type == MQTT_PUBACK && p->id == ID_STATUS)
        status_on_puback(b, p->reason);
    if (!item || p->type != awaited_answer(item))
        return;
    if (p->type != MQTT_PUBCOMP && p->reason >= MQTT_UNSPECIFIED) {
        end_attempt(b, item, ITEM_WAITING);
        packet_ids_take_back(b, item, true);
        refusals_on_refused(b, item, p->reason);
    } else if (p->type == MQTT_PUBREC) {
        item_enter(b, item, ITEM_RELEASED);
        item->is_released = true;
        s->pubrecs_awaited--;
        limits_on_accepted(b, item, false);
        if (!b->position.has_used_qos2) {
            b->position.has_used_qos2 = true;
            position_save(&b->position, b->server, true);
        }
        mqtt_put_ack(bridge_out(b), b->dialer.version, MQTT_PUBREL, p->id, MQTT_SUCCESS);
    } else {
        end_attempt(b, item, ITEM_DONE);
    }
}

void
sender_on_pong(struct bridge *b)
{
    LIST_EACH(node, &b->sender.sent)
    {
        if (SENT_ITEM(node)->qos == 0 && SENT_ITEM(node)->next_ping <= b->dialer.pong_count)
            end_attempt(b, SENT_ITEM(node), ITEM_DONE);
    }
}

void
sender_on_disconnected(struct bridge *b)
{
    LIST_EACH(node, &b->sender.sent)
    {
        end_attempt(b, SENT_ITEM(node), ITEM_WAITING);
    }
}

struct item *
sender_oldest(const struct bridge *b)
{
    return list_is_empty(&b->sender.sent) ? NULL : SENT_ITEM(b->sender.sent.next);
}

/* The PINGREQ or PUBREL that the oldest item waits for may be queued behind all the others. */
struct mono
sender_waits_since(const struct bridge *b)
{
    const struct sender *s = &b->sender;
    if (list_is_empty(&s->sent))
        return b->ids.releasing_count > 0 || b->status.is_awaited ? s->progress_at : MONO_NEVER;
    const struct item *oldest = SENT_ITEM(s->sent.next);
    size_t             bytes  = oldest->qos == 1 ? oldest->entry.body.n : b->backlog.bytes;
    return mono_after(oldest->sent_at.ms > s->progress_at.ms ? oldest->sent_at : s->progress_at,
                      bytes / SLOW_BYTES_PER_MS);
}

bool
sender_is_ignored(const struct bridge *b)
{
    const struct list *sent = &b->sender.sent;
    return !list_is_empty(sent) && SENT_ITEM(sent->next)->next_ping <= b->dialer.pong_count;
}
