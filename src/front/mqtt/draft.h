/* draft.h - lets the client's connection thread encode PUBLISH packets.
 *
 * Encoding a PUBLISH copies its payload, which takes time on the event loop.  Instead, the loop can
 * append a short description of the packet to a draft (base/parcel.h, front/shared_output.h).  The
 * connection thread encodes the draft when it sends the conn's output. */
#ifndef FRONT_MQTT_DRAFT_H
#define FRONT_MQTT_DRAFT_H

#include "codec/mqtt.h"
#include "front/front.h"

/* Replaces a call of mqtt_put_publish() on conn_out(), for a packet that need not be held back for
 * the disk.  The topic and properties are copied.  The payload is not: it must lie in `blob`, to
 * which the draft keeps a reference.  Returns false if the conn cannot use a draft now, or `blob`
 * is NULL; the caller must then encode the packet itself. */
bool mqtt_draft_publish(struct conn *c, const struct mqtt_outgoing *sent, void *blob);

#endif
