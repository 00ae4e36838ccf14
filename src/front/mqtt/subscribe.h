/* subscribe.h - SUBSCRIBE and UNSUBSCRIBE, and the filters of a session that is resumed. */
#ifndef FRONT_MQTT_SUBSCRIBE_H
#define FRONT_MQTT_SUBSCRIBE_H

#include "codec/mqtt.h"

struct conn;
struct mqtt_conn;

/* As mqtt_connect(). */
MUST_USE enum err mqtt_subscribe(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p);
MUST_USE enum err mqtt_unsubscribe(struct conn *c, struct mqtt_conn *m,
                                   const struct mqtt_packet *p);
/* What mqtt_get() said of it, which is still at the front of `in`; false: there is none. */
bool mqtt_filter_request_get(const struct mqtt_conn *m, struct str in, struct mqtt_packet *p,
                             size_t *used);
void mqtt_filter_request_free(struct mqtt_conn *m);
/* Those of a session that goes on.  Where there are thousands, this takes several turns. */
void mqtt_resume_subscriptions(struct conn *c, struct mqtt_conn *m);
/* While m->joining is there: the next of them. */
void mqtt_resubscribe_step(struct conn *c, struct mqtt_conn *m);
/* ... the lsn from which on they count. */
uint64_t mqtt_resubscribe_lsn(const struct mqtt_conn *m);
/* The message at this lsn was pulled too early: it comes again. */
void mqtt_rewind(struct conn *c, struct mqtt_conn *m, uint64_t lsn);

/* All that was sent again was: the filters that only it needed go. */
void mqtt_drop_resend_filters(struct conn *c, struct mqtt_conn *m);

#endif
