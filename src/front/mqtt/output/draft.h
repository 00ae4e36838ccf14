/* draft.h - lets a connection thread encode PUBLISH packets.
 *
 * Encoding a PUBLISH copies its payload, which takes time on the event loop.  Instead, the loop can
 * append a short description of the packet to a draft (base/parcel.h, front/shared_output.h).  The
 * thread that sends the conn's output encodes the draft.  That is usually a connection thread
 * (io/threads.h), but may be the loop itself. */
#ifndef FRONT_MQTT_OUTPUT_DRAFT_H
#define FRONT_MQTT_OUTPUT_DRAFT_H

#include "codec/mqtt.h"
#include "front/front.h"

/* Queues a PUBLISH after the conn's earlier output, in place of a call of mqtt_put_publish() on
 * conn_out().  On a WebSocket, the packet gets its own frame.  The topic and all properties are
 * copied.  The payload is not: it must lie in `blob`, to which the draft keeps a reference.  The
 * caller must have checked the client's Maximum Packet Size.  Do not use this with sent->is_large,
 * or for a packet that may be sent only after the session is saved, such as one with QoS 2.  The
 * function checks none of these conditions.
 *
 * Returns true if the packet is queued and counted in the $SYS statistics.  Returns false, and does
 * nothing, if `blob` is NULL, if the conn's output is being held (persist/save.h), or if
 * conn_draft() offers no draft, as is usual while the server does not use its connection threads.
 * The caller must then encode the packet itself. */
bool mqtt_draft_publish(struct conn *c, const struct mqtt_outgoing *sent, void *blob);

#endif
