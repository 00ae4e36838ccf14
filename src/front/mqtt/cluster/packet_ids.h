/* packet_ids.h - chooses packet ids towards a client that cannot collide with those of another
 * broker.
 *
 * A client holds the id of a QoS 2 message from PUBLISH to PUBREL, and drops any other message with
 * that id as a repeat (MQTT-4.3.3-10).  A broker that has the session's latest state knows all held
 * ids.  A broker that resumes the session from a copy or from its records, or without an answer
 * from every other broker, does not.  The session is then "forked": another broker may have a
 * different state of it, and the client may go back and forth between the two.  A forked session
 * stays forked, wherever it moves.
 *
 * In a cluster, the ids are therefore divided:
 *
 *         1 to 32767   sessions that were never forked, and so have only one history of ids
 *     32768 to 65535   forked sessions with a QoS 2 subscription: 2048 ids for each broker
 *
 * A broker may also have forgotten ids of its own range, because it has discarded its earlier copy
 * of the session, or has lost its disk.  So it uses only a window of its range, at a random offset,
 * and first releases the ids of that window: it sends PUBREL for each, and waits for the last
 * PUBCOMP.  The window doubles in the same way when half of it is in flight.  At a session's first
 * fork, no broker has used its range yet, and the first window needs no release.
 *
 * When a cut heals, this broker fetches messages that the client's former broker has sent already,
 * and whose ids the client may still hold.  That broker answers the announcement of the client with
 * a QoS 2 replica, and this one sends such a message with the same id, so that the client takes it
 * only once.  To let the replica arrive first, a session that was resumed in a cut gets no messages
 * for up to 1.5 s after delayed messages have arrived, and for three seconds at most.
 *
 * A broker of an older release does not keep to these ranges. */
#ifndef FRONT_MQTT_CLUSTER_PACKET_IDS_H
#define FRONT_MQTT_CLUSTER_PACKET_IDS_H

#include "base/err.h"
#include "core/types/types.h"

struct mqtt_session;

/* Chooses the session's ids when its client has connected.  `forks` says that this broker cannot be
 * sure to have the latest state of the session, and `is_complete` that every other broker has
 * answered. */
void mqtt_packet_ids_on_connect(struct mqtt_session *s, bool forks, bool is_complete);
/* Call this when the connected client has got a subscription with QoS 2.  A forked session then
 * changes to this broker's own range. */
void mqtt_packet_ids_on_qos2(struct mqtt_session *s);
/* Does the session use this broker's own range, and is `id` in its window at the largest size? */
bool mqtt_packet_ids_is_in_window(const struct mqtt_session *s, uint16_t id);
/* Sends PUBREL for further ids if the window is empty or half full.  The client must be connected,
 * and must have been sent CONNACK. */
void mqtt_packet_ids_release(struct mqtt_session *s);
/* Call this for each PUBCOMP whose id has no flight.  Returns true if the window has grown. */
bool mqtt_packet_ids_on_pubcomp(struct mqtt_session *s, uint16_t id);
/* Returns true if the connected client must get no message now, because a cut may just have healed.
 * The wait ends with a tick. */
bool mqtt_packet_ids_must_wait(struct mqtt_session *s);
/* Returns the id with which the client's former broker has sent this QoS 2 message, if that broker
 * got no PUBREC and the id is free here.  Otherwise it returns 0. */
uint16_t mqtt_packet_ids_former(struct mqtt_session *s, struct mark message);
/* Call this each second while the client is connected.  Some clients ignore a PUBREL for an id that
 * they do not hold, so a release counts as finished after five seconds.  Returns true if the caller
 * has to continue the delivery. */
MUST_USE bool mqtt_packet_ids_tick(struct mqtt_session *s);

#endif
