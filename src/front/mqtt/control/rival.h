/* rival.h - finds out from records and checkpoints that a session here is stale, and reports that
 * to its state machine (image/ownership.h), which explains rivals.
 *
 * A rival's record also shows that the client has crossed a cut.  Suppose that it got the states 1
 * and 2 here, and then got 1 again on the other side, which lacked 2.  The copy here has nothing
 * new for it.  So the client gets the retained messages that lie after the rival's position.  A
 * rival whose disk takes nothing writes no record.  So beside such a peer, a client whose session
 * is in doubt gets all of its retained messages (adopt.c).
 *
 * The rival may be this broker's own past.  A broker normally trusts the sessions on its disk more
 * than any copy of them.  After a restore from a backup, that would send clients all messages since
 * the backup again, and would drop the subscriptions that they have made since.  The peers reveal
 * such an old disk while the broker catches up.  They send something that an earlier process of
 * this broker wrote, and whose stamp is higher than any that the disk had at the start:
 *
 *   - a session's record, which shows that this session has changed since the backup;
 *   - a checkpoint, which shows that the clients that were connected at the backup have gone on. */
#ifndef FRONT_MQTT_CONTROL_RIVAL_H
#define FRONT_MQTT_CONTROL_RIVAL_H

#include "front/mqtt/mqtt.h"

/* Looks for such a checkpoint.  Call this when the broker has caught up, before the sessions are
 * reviewed. */
void mqtt_rival_on_caught_up(struct mqtt_server *mqtt);
/* Takes note of the ends of sessions that other brokers have named in a takeover (struct taken),
 * as if their records had arrived. */
void mqtt_rival_on_named_ends(struct mqtt_server *mqtt, struct str lines);

#endif
