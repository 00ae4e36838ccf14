/* explain.h - turns MQTT's reason codes into a cause and a remedy, and reports them
 * (front/refusal.h).  The functions send and close nothing. */
#ifndef FRONT_MQTT_EXPLAIN_H
#define FRONT_MQTT_EXPLAIN_H

#include "codec/mqtt.h"
#include "front/refusal.h"

/* Reports a refused CONNECT.  `why` may be NULL if the reason code has only one cause. */
void mqtt_explain_connect(struct conn *c, const struct mqtt_connect *k, uint8_t reason,
                          const char *why);
/* Reports that the broker ends an accepted connection.  `why` may be NULL in the same case. */
void mqtt_explain_closing(struct conn *c, uint8_t reason, const char *why);
/* Reports a packet that the decoder has refused, with `bytes_max` as its limit. */
void mqtt_explain_packet(struct conn *c, const struct mqtt_packet *p, size_t bytes_max);
/* Reports a publish that is refused for its topic, its size, the user's rights, or mqtt-acks. */
void mqtt_explain_publish(struct conn *c, uint8_t reason, struct str topic, size_t payload_bytes);
/* Reports a publish that the server has not stored.  `topic` is empty if it is no longer known. */
void mqtt_explain_unstored(struct conn *c, struct str topic, enum err err);
/* Reports a refused filter of a SUBSCRIBE.  `why` may be NULL as above. */
void mqtt_explain_filter(struct conn *c, struct str filter, uint8_t reason, const char *why);

#endif
