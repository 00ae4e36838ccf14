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
 * A share that existed before the group was created stays an ordinary share until it ends.  The
 * exception is a share that began while some broker was out of reach, because the group may be the
 * older one. */
#ifndef FRONT_MQTT_SHARE_WORKERS_H
#define FRONT_MQTT_SHARE_WORKERS_H

#include "front/mqtt/share/share.h"

struct flight;

/* Is there a work group now with the name and the filter of this share?  This looks the group up,
 * whereas s->is_work says whether the share uses one. */
bool mqtt_work_has_group(const struct mqtt_share *s);
/* Decides whether a work group supplies the share.  Call it before the first local member joins. */
void mqtt_work_on_first_member(struct mqtt_share *s);
/* Call this each second.  It counts s->group_doubt_ticks down. */
void mqtt_work_tick(struct mqtt_share *s);
/* Asks the group for messages for `member`.  `share` is the full text, "$share/GROUP/FILTER".  A
 * client holds one unacknowledged message of the group at a time, or up to its Receive Maximum if
 * it has set one below 65535.  The request waits until the group grants at least one message, and
 * ends when the granted messages have been sent.  The next request then starts by itself.
 *
 * The function does nothing if a request is running already, if the group no longer exists, or if
 * the client:
 * - is not connected, or has lost the right to read FILTER;
 * - holds as many messages as it may;
 * - cannot take a message now, because mqtt_is_ready_for_new() or conn_has_room() is false.
 *
 * Call it again when that may have changed, for example after a PUBACK. */
void mqtt_work_request(const struct mqtt_session *member, struct str share);
/* Cancels the member's request for messages of the share "$share/GROUP/FILTER" in `share`.  The
 * client can still acknowledge the messages that it holds.  The function does nothing if the member
 * is not connected.
 *
 * A request cannot be cancelled while messages are or may be on their way to it.  The caller must
 * therefore also remove the subscription or clear the share's `is_work`, either before the call or
 * right after it.  Messages that still arrive then go back to the group without counting as an
 * attempt, and no further request starts. */
void mqtt_work_quit(const struct mqtt_session *member, struct str share);
/* Reports to its group that the client on `c` has acknowledged the message `f`, which must have
 * come from a work group.  `reason` is the reason code of the PUBACK: below 0x80 the message is
 * done, and otherwise it has failed.  The caller ends the flight, and asks for more messages with
 * mqtt_work_request(). */
void mqtt_work_acknowledged(struct conn *c, const struct flight *f, uint8_t reason);

#endif
