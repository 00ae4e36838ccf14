/* packet_ids.h - the packet ids of a bridge's outgoing messages.
 *
 * An item keeps its id from one connection to the next, and is sent again with DUP, so that the far
 * side delivers QoS 2 once (MQTT 5.0, section 4.4).
 *
 * After a restart or a takeover, the far side's session may hold ids of QoS 2 that no item has.  It
 * would take a new message with such a *stale* id for a repeat.  So QoS 2 uses only a few ids, and
 * the stale ones are released before the next message with QoS 2.  A bridge that has never used
 * QoS 2 has no stale ids.
 *
 * Mosquitto passes a QoS 2 message on only when it is released.  To keep the order, the ids in use
 * therefore always rise. */
#ifndef SERVER_BRIDGE_PACKET_IDS_H
#define SERVER_BRIDGE_PACKET_IDS_H

#include "bridge/settings.h"

/* Each kind of packet has its own range. */
enum {
    ID_QOS2_LAST   = 128,
    ID_SUBSCRIBE   = ID_QOS2_LAST + 1, /* plus the index of the filter */
    ID_UNSUBSCRIBE = ID_SUBSCRIBE + BRIDGE_RULES_MAX,
    ID_STATUS      = ID_UNSUBSCRIBE + BRIDGE_RULES_MAX,
    ID_QOS1_FIRST,
};

enum qos2_id_state { QOS2_ID_FREE, QOS2_ID_TAKEN, QOS2_ID_STALE, QOS2_ID_RELEASING };

/* A zeroed struct is the initial state. */
struct packet_ids {
    uint8_t  qos2[ID_QOS2_LAST + 1]; /* enum qos2_id_state */
    uint16_t next_qos1;
    uint32_t releasing_count;
    uint32_t release_failures; /* connections that ended while ids were being released */
};

struct bridge;
struct item;

/* `is_resumed`: the session is as this process has left it. */
void packet_ids_on_connected(struct bridge *b, bool has_session, bool is_resumed);
/* Gives the item an id for this QoS, unless it has one.  Returns false if it has to wait. */
bool packet_ids_assign(struct bridge *b, struct item *item, uint8_t qos);
/* Takes the item's id away.  Without `is_answered`, the far side may still hold it. */
void packet_ids_take_back(struct bridge *b, struct item *item, bool is_answered);
void packet_ids_on_pubcomp(struct bridge *b, uint16_t id);

#endif
