/* other_owners.h - applies the rule of owner.h to the copies of a session that other brokers have.
 */
#ifndef FRONT_MQTT_CONTROL_OTHER_OWNERS_H
#define FRONT_MQTT_CONTROL_OTHER_OWNERS_H

#include "front/mqtt/mqtt.h"

/* Decides about a CONNECT from everything that the cluster has for the client id.  `own` is this
 * broker's session, or NULL.  *taken holds the session and the records that the other brokers
 * supplied.  On DENY, *owner is the user who owns the session.
 *
 * During a network partition, each side may have created a session for a different user.  If one of
 * these sessions belongs to the user who is connecting, the verdict is RESUME, and the function
 * removes the sessions and records of all other users from *taken.  It releases the references that
 * it removes or replaces.  The code that calls it still has to release those that *taken holds
 * afterwards. */
enum owner_verdict mqtt_owner_judge_takeover(const struct conn *c, const struct mqtt_session *own,
                                             struct taken *taken, struct mqtt_owner *owner);

#endif
