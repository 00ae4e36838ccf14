/* retained.h - retained messages for the filters that a client subscribed to.
 *
 * They are read a page at a time, filter by filter and by name, as fast as the client takes them.
 * Until the last one left, nothing new of the log is sent to this client: a topic's state never
 * comes behind a later message.  What the log will bring anyway is left out.
 *
 * A client that leaves in the middle goes on there when it comes back to its session. */
#ifndef FRONT_MQTT_RETAINED_H
#define FRONT_MQTT_RETAINED_H

#include "front/front.h"
#include "front/mqtt/subscriptions.h"

struct mqtt_conn;
struct mqtt_session;
struct retained_sender;

/* These are wanted for the wish: those that were stored before `upto`. */
void mqtt_retained_request(struct mqtt_session *s, struct subscription *subscription,
                           uint64_t upto);
/* False: some are still to be sent, and mqtt_deliver() will be called when that can go on. */
bool mqtt_retained_send(struct conn *c, struct mqtt_conn *m);
/* A page came; for the front. */
void mqtt_retained_on_page(struct conn *c, uint64_t ref, enum err err, const struct page *page,
                           struct str next);
/* The client is gone. */
void mqtt_retained_on_disconnect(struct retained_sender *r);
void mqtt_retained_free(struct retained_sender *r);

#endif
