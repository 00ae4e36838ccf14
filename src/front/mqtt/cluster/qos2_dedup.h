/* qos2_dedup.h - recognises a QoS 2 publish that a client repeats after it has lost its connection.
 *
 * A client that gets no PUBREC sends its PUBLISH again on its next connection, and the message must
 * not be delivered twice (MQTT-4.3.3-10).  Normally the session's set of identifiers that wait for
 * PUBREL detects the repeat.  This module covers two cases in which that set is not enough.
 *
 * The client reconnects to the same broker while the first publish is still "pending", that is, on
 * its way to the disk.  The repeat gets its PUBREC only when the first publish is stored.  If
 * storing fails, the identifier is freed, and the message counts as new when the client sends it
 * again.
 *
 * The client reconnects to another broker, because its broker has died.  The new broker may have
 * received the message by replication, without the session's identifiers.  So each broker of a
 * cluster remembers the client, identifier and digest of the last DEDUP_PUBLISHES_MAX stored QoS 2
 * publishes of all brokers.  A publish is a duplicate if it has the DUP flag, its client,
 * identifier, topic and payload match, and the broker knows of no PUBREL for the first one.  In
 * doubt the message is stored: a duplicate is better than a loss. */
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
    struct map  by_id;   /* the stored publishes, by client and packet identifier */
    struct list oldest;  /* the same publishes, the oldest first */
    struct map  pending; /* the pending publishes of ended connections, by their refs */
    uint64_t    refs;
};

void mqtt_dedup_init(struct mqtt_server *mqtt);
void mqtt_dedup_fini(struct mqtt_server *mqtt);
/* Returns the ref for the first publish of a new connection, which counts up from there.  A ref
 * matches the server's answer to its publish, and these refs are unique across connections, so that
 * an answer can be matched after its connection has ended. */
uint64_t mqtt_dedup_first_ref(struct mqtt_server *mqtt);
/* Call this when the connection `m` leaves its session.  The session keeps the connection's QoS 2
 * publishes that the disk has not answered yet as pending, and frees the identifiers of failed
 * ones. */
void mqtt_dedup_keep_pending(struct mqtt_session *s, const struct mqtt_conn *m);
/* Is a publish with this identifier, from an earlier connection, still on its way to the disk? */
bool mqtt_dedup_is_pending(const struct mqtt_session *s, uint16_t id);
/* With `on`, removes the identifiers of the pending publishes from the session's set that waits for
 * PUBREL; without, puts them back.  The session is saved in between, because its row must list only
 * messages that are on disk. */
void mqtt_dedup_hide_pending(struct mqtt_session *s, bool on);
/* Frees the pending publishes of a session that ends. */
void mqtt_dedup_forget_pending(struct mqtt_session *s);
/* Answers the repeats that wait for the pending publish `id`, which was stored or has failed with
 * `err`. The function is in publish.c. */
void mqtt_answer_repeated(struct conn *c, uint16_t id, enum err err);

/* Records that a copy of the session from another broker lists this identifier as waiting for
 * PUBREL.  The stored publish with that identifier then counts for mqtt_dedup_is_duplicate(),
 * although it is older than the copy. */
void mqtt_dedup_mark_unreleased(struct mqtt_session *s, uint16_t id);
/* Is this publish, which has the DUP flag, a repeat of a stored publish that still waits for
 * PUBREL? */
bool mqtt_dedup_is_duplicate(const struct mqtt_session *s, uint16_t id, struct str topic,
                             struct str payload);
/* Handles PUBREL: forgets the pending and stored publishes with this identifier, which the client
 * may now reuse (MQTT-4.3.3-12).  Returns true if a stored publish was waiting for this PUBREL. */
bool mqtt_dedup_release(const struct mqtt_session *s, uint16_t id);

#endif
