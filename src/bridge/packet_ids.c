#include "bridge/packet_ids.h"

#include "bridge/bridge.h"

/* A far side that hangs up on PUBREL so often has no QoS 2, and so holds no ids. */
enum { RELEASE_FAILURES_MAX = 2 };

void
packet_ids_take_back(struct bridge *b, struct item *item, bool is_answered)
{
    if (item->id != 0 && item->id <= ID_QOS2_LAST)
        b->ids.qos2[item->id] = is_answered ? QOS2_ID_FREE : QOS2_ID_STALE;
    item->id          = 0;
    item->is_released = false;
}

void
packet_ids_on_connected(struct bridge *b, bool has_session, bool is_resumed)
{
    struct packet_ids *ids = &b->ids;
    ids->release_failures  = ids->releasing_count > 0 ? ids->release_failures + 1 : 0;
    ids->releasing_count   = 0;
    LIST_EACH(node, &b->backlog.items)
    {
        if (!has_session || !is_resumed)
            packet_ids_take_back(b, ITEM_OF(node), false);
    }
    if (b->refusals.scouted)
        packet_ids_take_back(b, b->refusals.scouted, false);
    bool holds_none = !has_session || ids->release_failures >= RELEASE_FAILURES_MAX;
    bool holds_any  = !is_resumed && (b->position.has_used_qos2 || b->may_have_rival);
    for (uint8_t *state = ids->qos2 + 1; state <= ids->qos2 + ID_QOS2_LAST; state++)
        if (*state != QOS2_ID_TAKEN)
            *state =
                !holds_none && (holds_any || *state != QOS2_ID_FREE) ? QOS2_ID_STALE : QOS2_ID_FREE;
}

/* Returns the id above all that are taken, or 0.  Releases the stale ones. */
static uint16_t
find_qos2_id(struct bridge *b)
{
    struct packet_ids *ids  = &b->ids;
    uint16_t           next = 1;
    for (uint16_t id = 1; id <= (uint16_t)ID_QOS2_LAST; id++) {
        if (ids->qos2[id] == QOS2_ID_TAKEN)
            next = id + 1;
        if (ids->qos2[id] != QOS2_ID_STALE)
            continue;
        mqtt_put_ack(bridge_out(b), b->dialer.version, MQTT_PUBREL, id, MQTT_SUCCESS);
        ids->qos2[id]         = QOS2_ID_RELEASING;
        b->sender.progress_at = server_now(b->server);
        ids->releasing_count++;
    }
    return ids->releasing_count == 0 && next <= ID_QOS2_LAST ? next : 0;
}

bool
packet_ids_assign(struct bridge *b, struct item *item, uint8_t qos)
{
    struct packet_ids *ids = &b->ids;
    if (qos != item->qos)
        packet_ids_take_back(b, item, false);
    if (item->id != 0 || qos == 0)
        return true;
    if (qos == 2) {
        item->id            = find_qos2_id(b);
        ids->qos2[item->id] = QOS2_ID_TAKEN;
        return item->id != 0;
    }
    /* The backlog has far fewer items than there are ids for QoS 1, so the next one is free. */
    if (ids->next_qos1 < ID_QOS1_FIRST)
        ids->next_qos1 = ID_QOS1_FIRST;
    item->id = ids->next_qos1++;
    return true;
}

void
packet_ids_on_pubcomp(struct bridge *b, uint16_t id)
{
    if (id > ID_QOS2_LAST || b->ids.qos2[id] != QOS2_ID_RELEASING)
        return;
    b->ids.qos2[id] = QOS2_ID_FREE;
    b->ids.releasing_count--;
}
