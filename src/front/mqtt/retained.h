/* retained.h - sends the retained messages that match a new subscription.
 *
 * A filter such as "#" can match more retained messages than fit into memory.  The broker therefore
 * reads them from the store one page at a time, as fast as the client accepts them.  It handles one
 * subscription after another, each in the order of the topic names.
 *
 * Until the last retained message is sent, the client receives no new messages from the log.  So a
 * retained message never arrives after a newer message of its topic.  A retained message is skipped
 * if normal delivery or history will send it anyway.
 *
 * A client that disconnects in the middle continues at the same topic when it resumes its
 * session. */
#ifndef FRONT_MQTT_RETAINED_H
#define FRONT_MQTT_RETAINED_H

#include "front/front.h"
#include "front/mqtt/subscriptions.h"

struct mqtt_conn;
struct mqtt_session;
struct retained_sender;

/* Schedules the retained messages for a subscription of the session.  Only messages with an lsn
 * below `upto` are sent.  If the subscription's retained messages are being sent already, they
 * start again from the first topic. */
void mqtt_retained_request(struct mqtt_session *s, struct subscription *subscription,
                           uint64_t upto);

/* Sends as many pending retained messages as the client can take.  Returns true if none are left.
 * Otherwise mqtt_deliver() will be called when sending can continue. */
bool mqtt_retained_send(struct conn *c, struct mqtt_conn *m);

/* The callback of struct front that receives a requested page.  `next` is the topic at which the
 * next page begins, or empty after the last page.  A page that is no longer wanted is ignored.  An
 * error disconnects the client. */
void mqtt_retained_on_page(struct conn *c, uint64_t ref, enum err err, const struct page *page,
                           struct str next);

/* Called when the client disconnects.  Releases the current page, and remembers the topic at which
 * to continue.  `r` may be NULL. */
void mqtt_retained_on_disconnect(struct retained_sender *r);

/* Frees the sender.  `r` may be NULL. */
void mqtt_retained_free(struct retained_sender *r);

#endif
