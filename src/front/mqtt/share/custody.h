/* custody.h - follows the messages of a shared subscription that are in flight to its members.
 *
 * A message stays unfinished in the share's progress (progress.h) until its member sends PUBACK or
 * PUBREC.  The progress names the broker, the client and the packet id.  The member's session has
 * the flight itself, and takes it along to another broker.  A session may also arrive without its
 * flights, for example after a crash.  The share then returns the message, so that it is sent
 * again.  A message is therefore never lost with a session's state.
 *
 * A held message changes hands in these ways:
 *
 *   its member's connection ends      QoS 1: returned.  QoS 2: it waits (MQTT-4.8.2-4).
 *   its member's session ends         QoS 2: given up (MQTT-4.8.2-5), but returned if the client
 *                                     may have continued at a broker that is out of reach
 *   the session moves with the flight the new broker takes over the message
 *   the session has lost the flight   returned
 *   its broker stops in good order    it waits if it is BOUND, and is returned otherwise
 *   its broker is lost                returned; if it is BOUND, only after CUSTODY_BOUND_MS, since
 *                                     the client may still resume with a replica of its session
 *
 * A flight may be missing only because the client has acknowledged it at another broker.  So before
 * a broker returns a message whose flight it misses, it asks its peers for their progress.
 *
 * A flight may also outlive its message, in a session from a backup or in a lent copy.  A peer's
 * progress that calls a held message finished therefore ends its flight, too.  And a session with
 * flights is neither resumed nor handed over until the linked peers have sent their progress. */
#ifndef FRONT_MQTT_SHARE_CUSTODY_H
#define FRONT_MQTT_SHARE_CUSTODY_H

#include "front/mqtt/share/share.h"

enum {
    CUSTODY_BOUND_MS = 60000,
    /* While a share has this many messages in flight at all brokers, it sends no more. */
    CUSTODY_HELD_MAX = 65536,
};

/* Lists the message of the new flight `f` as held by `member`. */
void custody_hold(struct mqtt_share *s, const struct mqtt_session *member, const struct flight *f);
/* Compares the held messages with the local sessions, and takes over or returns messages as
 * described above.  Call it before the share's progress is sent to a peer, and once a second. */
void custody_review(struct mqtt_share *s);
/* Finds the member's flights that are messages of the share, and takes them over.  Call it when the
 * member has connected, before its flights are sent again. */
void custody_on_connect(struct mqtt_share *s, struct mqtt_session *member);
/* Returns the member's QoS 1 messages to the share, and ends their flights. */
void custody_on_disconnect(struct mqtt_share *s, struct mqtt_session *member);
/* Gives up the QoS 2 messages of a client whose stored session has ended (stored.h). */
void custody_give_up(struct mqtt_share *s, uint64_t client);
/* Gives up the flights of disconnected members whose messages are finished in `theirs`.  Call it
 * before that progress, which must be of the share's life, is merged. */
void custody_on_peer_progress(struct mqtt_share *s, const struct share_progress *theirs);
/* Gives the restored flights their marks, which the rows of sessions do not contain. */
void custody_restore(struct mqtt_share *s);
/* Parks or returns all messages that this broker holds, because it is stopping. */
void custody_hand_over(struct mqtt_share *s);

#endif
