/* qos2_dedup.h - a client that publishes with QoS 2 is cut off before PUBREC, and sends the message
 * once more.
 *
 * Here, it gets PUBREC once the first is on disk; if that failed, the message counts as new.
 * Another broker may have it from the first.
 *
 * It is the same message if the client says that it sends it again (DUP), and topic and payload are
 * equal, and the broker knows of no PUBREL for the first.  In doubt the message is stored: a repeat
 * is better than a loss.  Brokers of a cluster remember the last DEDUP_PUBLISHES_MAX publishes. */
#ifndef FRONT_MQTT_CLUSTER_QOS2_DEDUP_H
#define FRONT_MQTT_CLUSTER_QOS2_DEDUP_H

#include "base/err.h"
#include "base/list.h"
#include "base/map.h"
#include "base/pool.h"
#include "base/str.h"

struct conn;
struct mqtt_conn;
struct mqtt_server;
struct mqtt_session;

enum { DEDUP_PUBLISHES_MAX = 65536 };

struct mqtt_dedup {
    struct pool pool;
    struct map  by_id;   /* of the client, and of its packet */
    struct list oldest;  /* first */
    struct map  pending; /* publishes whose conns ended before they were answered, by their refs */
    uint64_t    refs;
};

void mqtt_dedup_init(struct mqtt_server *h);
void mqtt_dedup_fini(struct mqtt_server *h);
/* Of the first publish of a conn: no other publish of any conn has the same. */
uint64_t mqtt_dedup_first_ref(struct mqtt_server *h);
/* The session leaves its conn: what is not answered yet will be. */
void mqtt_dedup_keep_pending(struct mqtt_session *s, const struct mqtt_conn *m);
/* Is the first one on its way to the disk? */
bool mqtt_dedup_is_pending(const struct mqtt_session *s, uint16_t id);
/* While it is, it does not count as received in a note. */
void mqtt_dedup_hide_pending(struct mqtt_session *s, bool on);
/* The session ends. */
void mqtt_dedup_forget_pending(struct mqtt_session *s);
/* publish.c: the first one is stored, or that failed. */
void mqtt_answer_repeated(struct conn *c, uint16_t id, enum err err);

/* The broker that had this client before said that no PUBREL has come for this identifier. */
void mqtt_dedup_mark_unreleased(struct mqtt_session *s, uint16_t id);
/* Is this publish, with DUP, stored already? */
bool mqtt_dedup_is_duplicate(const struct mqtt_session *s, uint16_t id, struct str topic,
                             struct str payload);
/* The client may use the identifier for another message.  Did a publish wait for PUBREL? */
bool mqtt_dedup_release(const struct mqtt_session *s, uint16_t id);

#endif
