/* snapshot.h - makes the image (image/image.h) of a session in memory, so that it can be encoded.
 * An image borrows texts from its session, so use it before the session changes. */
#ifndef FRONT_MQTT_CLUSTER_SNAPSHOT_H
#define FRONT_MQTT_CLUSTER_SNAPSHOT_H

#include "front/mqtt/mqtt.h"

/* Returns an image without lists and without a position, which needs no image_fini(). */
struct session_image mqtt_snapshot_head(const struct mqtt_session *s);

/* Returns an image that also has the unfinished handshakes and the resend filters. */
struct session_image mqtt_snapshot(const struct mqtt_session *s);

/* Encodes the session for a handover or a replica.  It sets reply->what.body, and lists the lsns
 * and marks of the session's messages in flight in reply->what.sent and sent_count.  The caller
 * sets all other fields, including the client's position in the log: either reply->lsn or
 * reply->what.seen.
 *
 * The body and the list are in scratch memory that any other call into the MQTT front may
 * overwrite, so send or copy them at once. */
void mqtt_session_pack(struct mqtt_server *mqtt, struct mqtt_session *s,
                       struct handover_reply *reply);

#endif
