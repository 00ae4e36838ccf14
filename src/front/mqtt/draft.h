/* draft.h - PUBLISH packets that the client's connection thread encodes (front/shared_output.h). */
#ifndef FRONT_MQTT_DRAFT_H
#define FRONT_MQTT_DRAFT_H

#include "codec/mqtt.h"
#include "front/front.h"

/* In place of mqtt_put_publish() to conn_out(), for a packet that need not be held back.  `blob`
 * keeps the payload.  False: the caller has to write it. */
bool mqtt_draft_publish(struct conn *c, const struct mqtt_outgoing *sent, void *blob);

#endif
