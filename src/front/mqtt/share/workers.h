/* workers.h - lets MQTT clients be the workers of a work group (core/groups/groups.h).
 *
 * If a work group has the name GROUP and the filter FILTER, then the members of
 * "$share/GROUP/FILTER" get their messages from that group.  The share does not read the log
 * itself.
 *
 * A message that is sent with QoS 0 is done at once.  With QoS 1, PUBACK marks it as done.  It has
 * failed if the PUBACK has an error code or the connection ends, and the group then decides about a
 * retry; no message waits for the client to reconnect.
 *
 * A share that existed before the group was created stays an ordinary share until it ends. */
#ifndef FRONT_MQTT_SHARE_WORKERS_H
#define FRONT_MQTT_SHARE_WORKERS_H

#include "front/mqtt/share/share.h"

struct flight;

/* Is there a work group with the name and the filter of this share? */
bool mqtt_work_has_group(const struct mqtt_share *s);
/* Asks the group for messages for the member, if the member is connected and has room.  `share` is
 * the full text, "$share/GROUP/FILTER". */
void mqtt_work_request(const struct mqtt_session *member, struct str share);
/* Tells the group that the member wants no further messages. */
void mqtt_work_quit(const struct mqtt_session *member, struct str share);
/* Reports the client's acknowledgement of the message `f` to its group: as done, or as failed if
 * `reason` is an error code. */
void mqtt_work_acknowledged(struct conn *c, const struct flight *f, uint8_t reason);

#endif
