/* adopt.h - turns the answers of the other brokers (takeover.h) into a local session.
 *
 * The session comes from the first of these sources that applies:
 *
 *   1. a handover, if there is no local session or the handover is more recent: the session
 *      itself, or else a lent copy or a QoS 2 replica, which may be out of date;
 *   2. the local session, unless it was lent to another broker;
 *   3. the local copy that was lent, if its record still exists;
 *   4. the session's records, with the dead broker's checkpoint as the position.
 *
 * A handover contains no subscriptions.  They come from the records of all sessions of this client
 * that have not ended, because each side of a network partition may have created one. */
#ifndef FRONT_MQTT_CONTROL_ADOPT_H
#define FRONT_MQTT_CONTROL_ADOPT_H

#include "front/mqtt/mqtt.h"

/* Makes the best source the client's local session, which may replace an older one.  If no source
 * is usable, the client has no session afterwards.  `is_complete` says that every other broker has
 * answered.  Returns true if the session may lack its latest state, and so has to be forked
 * (packet_ids.h). */
MUST_USE bool mqtt_adopt_session(struct conn *c, struct str client, const struct taken *taken,
                                 bool is_complete);
/* For Clean Start (MQTT-3.1.2-4): ends the records of all the client's sessions except `own`, the
 * local one, if that deletes its records when it ends.  This includes the sessions of brokers that
 * did not answer.  `own` and `records` may be NULL. */
void mqtt_end_other_sessions(struct mqtt_server *mqtt, const struct mqtt_session *own,
                             const struct record_set *records);

/* Returns true if `image`, which comes from a session's record, says that the client has been away
 * for longer than the session's expiry. */
bool mqtt_record_has_expired(const struct server *s, const struct session_image *image);

#endif
