/* deliver.h - what a client is sent, as its socket and its window have room. */
#ifndef FRONT_MQTT_DELIVER_H
#define FRONT_MQTT_DELIVER_H

#include "codec/mqtt.h"
#include "front/front.h"

struct mqtt_conn;
struct subscription;

void mqtt_deliver(struct conn *c, struct mqtt_conn *m);
/* Has the client room for one more with QoS 1 or 2? */
bool mqtt_may_send(const struct conn *c, const struct mqtt_conn *m);
/* ... and nothing to be sent again? */
bool mqtt_is_ready_for_new(const struct conn *c);
/* For this wish alone. */
void mqtt_send_retained(struct conn *c, struct mqtt_conn *m, const struct entry *e,
                        const struct subscription *subscription);
/* History, for the filters that wait for it. */
void mqtt_send_history(struct conn *c, struct mqtt_conn *m, const struct entry *e);
/* What is no message of the log. */
void mqtt_send_sys(struct conn *c, struct str topic, struct str value, bool is_retained);
void mqtt_send_shared(struct conn *c, const struct entry *e,
                      const struct subscription *subscription, uint32_t share);
/* Of a work group.  OK: with QoS 1 its flight waits for PUBACK.  STALE: its time is over.  LIMIT:
 * it is longer than the client takes. */
MUST_USE enum err mqtt_send_work(struct conn *c, const struct entry *e,
                                 const struct subscription *subscription, uint64_t group,
                                 uint32_t attempt);
/* PUBACK, PUBREC, PUBCOMP. */
void mqtt_on_ack(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p);
/* What the client may have is sent again, from the returned lsn on. */
uint64_t mqtt_begin_resend(struct mqtt_conn *m);

#endif
