/* retained.h - sends the retained messages that match a new subscription.
 *
 * A filter such as "#" can match more retained messages than fit into memory.  The broker therefore
 * reads them from the store one page at a time, as fast as the client accepts them.  It handles one
 * subscription after another, each in the order of the topic names.  One read can bring the pages
 * of many subscriptions (front/read_ahead.h).
 *
 * Until the last retained message is sent, the client receives no new messages from the log.  So a
 * retained message never arrives after a newer message of its topic.  A retained message is skipped
 * if normal delivery or history will send it anyway.
 *
 * A client that disconnects in the middle continues at the same topic when it resumes its session,
 * also after a restart or at another broker.  Only a session that is rebuilt from its records or
 * from an outdated copy starts again from the first topic. */
#ifndef FRONT_MQTT_DELIVER_RETAINED_H
#define FRONT_MQTT_DELIVER_RETAINED_H

#include "front/front.h"
#include "front/mqtt/subscriptions.h"

struct mqtt_conn;
struct mqtt_session;

/* A session's progress in sending retained messages, kept in mqtt_session.retained.
 * mqtt_retained_request() creates it, and mqtt_retained_send() frees it when none are left. */
struct retained_sender;

/* Schedules the retained messages for a subscription of the session.  It sends nothing; the next
 * call of mqtt_deliver() (deliver.h) begins to send them.  `upto` is the lsn from which normal
 * delivery covers the subscription, so only messages with a lower lsn are sent.  Each
 * SUBSCRIBE gets all messages (MQTT-3.8.4-4), so a pass for an earlier SUBSCRIBE of the connection
 * is finished first.  Any other pass starts again from the first topic.
 *
 * The pointer `subscription` is not kept.  The caller may remove the subscription at any time,
 * which cancels its remaining retained messages. */
void mqtt_retained_request(struct mqtt_session *s, struct subscription *subscription,
                           uint64_t upto);
/* Does the same for a pass that an image lists as unfinished, unless that pass was a repeat.  The
 * image names a repeat as a debt (owed.h), which also brings the clearings. */
void mqtt_retained_resume(struct mqtt_session *s, struct subscription *subscription, uint64_t upto);

/* Gives a session that is being installed the position of its image.  Call this before
 * mqtt_retained_resume(). */
void mqtt_retained_continue_at(struct mqtt_session *s, struct retained_position position);

/* Schedules the retained messages once more, for a client that may have got older messages after
 * them (control/rival.h).  The client may be offline.  The function leaves out subscriptions with
 * Retain Handling 2, and the messages that `settled` covers.  The broker forgets `settled` when the
 * client subscribes, the session moves or the broker restarts, and then sends those as well. */
void mqtt_retained_repeat(struct mqtt_session *s, const struct vector *settled);

/* Schedules the retained messages that subscriptions have skipped for their age (past.h), and those
 * that a peer has supplied without the log (core/supplied.h).  Call it when the past has arrived.
 *
 * A *pass* reads all retained messages of one subscription.  The first pass that begins after the
 * arrival of a skipped or supplied message sends that message.  A running pass is not restarted;
 * a further pass follows. */
void mqtt_retained_request_skipped(struct mqtt_session *s);
/* Schedules a pass for the values that retention has taken from the client (owed.h).  No other pass
 * may be pending. */
void mqtt_retained_request_removed(struct mqtt_session *s);
/* Schedules the supplied messages for a session from another broker that may have missed them. */
void mqtt_retained_on_arrival(struct mqtt_session *s);
/* Schedules the same passes as mqtt_retained_request_skipped(), without waiting for the rest of the
 * past, so that the image of a session that moves away lists them. */
void mqtt_retained_on_departure(struct mqtt_session *s);

/* Sends as many pending retained messages as the client can take, and returns true if none are
 * left, or if they have to follow the backlog (absence.h, past.h).  mqtt_deliver() calls this
 * function, and sends nothing newer while it returns false.  The caller need not arrange a retry:
 * mqtt_deliver() runs again when a page arrives, when the client acknowledges a message, or when
 * this module's retry timer fires. */
bool mqtt_retained_send(struct conn *c, struct mqtt_conn *m);

/* The callback `standing` of struct front, which receives a page that mqtt_retained_send() has
 * requested.  `ref` identifies the request; the answer to a request that was cancelled is ignored.
 * `next` is the topic at which the next page begins, or empty after the last page.  If `err` is not
 * OK, `page` is NULL, and the client is disconnected.
 *
 * `page` and `next` are borrowed: the function takes its own reference to the page, and copies
 * `next`.  It sends nothing itself, but has the conn resumed later in this turn. */
void mqtt_retained_on_page(struct conn *c, uint64_t ref, enum err err, const struct page *page,
                           struct str next);

/* Called when the client disconnects.  Releases the current page, and remembers the topic at which
 * to continue.  `r` may be NULL. */
void mqtt_retained_on_disconnect(struct retained_sender *r);

/* Frees `r` and releases its current page.  `r` may be NULL. */
void mqtt_retained_free(struct retained_sender *r);

/* ---- the resend ----
 *
 * The ordinary resend (deliver.c) reads the log, but a retained message may be older than all of
 * the log.  The flight of such a message is "sought".  The broker reads the retained messages of
 * the session's subscriptions once more, and sends only those that have the mark of a sought
 * flight. */

/* Sets or clears `is_sought` in each flight, and returns the number of sought ones. */
uint32_t mqtt_retained_mark_sought(struct mqtt_session *s);
/* Does the same for a client that has connected, and sets m->resend->retained if any is sought. */
void mqtt_retained_begin_resend(struct mqtt_conn *m);
/* Continues the search, and returns true when it has ended.  The flights of messages that are no
 * longer retained have then been given up.  Retries work as for mqtt_retained_send(). */
bool mqtt_retained_resend(struct conn *c, struct mqtt_conn *m);
/* Frees m->resend->retained, if it is set. */
void mqtt_retained_end_resend(struct mqtt_conn *m);

#endif
