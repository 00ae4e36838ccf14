/* workers.h - $share/GROUP/FILTER where a work group has this name and this filter: the clients are
 * its workers (core/groups/groups.h), and the log is not read for them.
 *
 * What a client was sent with QoS 1 is done by PUBACK, and has failed by a PUBACK that says so or
 * when the conn ends: nothing of it waits for the client.  A share that was there before the group
 * stays what it is until it ends. */
#ifndef FRONT_MQTT_SHARE_WORKERS_H
#define FRONT_MQTT_SHARE_WORKERS_H

#include "front/mqtt/share/share.h"

struct flight;

/* Is there a group for this share? */
bool mqtt_work_has_group(const struct mqtt_share *s);
/* For messages, if it has room. */
void mqtt_work_request(const struct mqtt_session *member, struct str share);
/* It is not to get any more. */
void mqtt_work_quit(const struct mqtt_session *member, struct str share);
void mqtt_work_acknowledged(struct conn *c, const struct flight *f, uint8_t reason);

#endif
