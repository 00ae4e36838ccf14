/* history.h - sends a new subscription the messages that were stored before the client subscribed.
 *
 * In standard MQTT, a subscription receives only retained and future messages.  Hearsay has a log,
 * so a client can also ask for "history".  An MQTT 5.0 client adds the user property "from" to
 * SUBSCRIBE.  A client of any version can subscribe to "$from/10m/a/#" instead of "a/#".  The
 * values are:
 *
 *     earliest    everything in the log
 *     10m         the messages of the last ten minutes
 *     a cursor    the messages after that cursor, in the text form of codec/cursor.h
 *     $last/10    the last ten messages (last.h); as a prefix, it needs no "$from/"
 *     latest      no history, which is the default
 *
 * The broker reads history with a second, temporary subscription at the server, the "reader".
 * Filters with the same start share one pass over the log, in log order.  History is sent after the
 * retained messages and before any newer message.
 *
 * A client that disconnects in the middle continues at the same position when it reconnects.  That
 * position is kept in memory, so it is lost if the broker restarts or the client moves to another
 * broker.  For these cases the broker saves its progress: it replaces the requested start with a
 * cursor, both in the saved session and in the subscription's record.  It does so when the client
 * disconnects, every 30 seconds in a cluster, and when everything is sent but not yet acknowledged.
 *
 * The progress of a pass for more than 16 filters is not saved.  After a restart or a move, such a
 * pass begins again at the start that the client requested. */
#ifndef FRONT_MQTT_DELIVER_HISTORY_H
#define FRONT_MQTT_DELIVER_HISTORY_H

#include "front/front.h"
#include "front/mqtt/subscriptions.h"

struct mqtt_conn;
struct mqtt_session;

/* If *filter is "$from/WHEN/REST", sets *from to WHEN and *filter to REST, and returns true.
 * For "$last/N/REST", *from becomes "$last/N".  Otherwise changes nothing and returns false. */
bool mqtt_history_split_filter(struct str *filter, struct str *from);

/* Converts a client's "from" value to the text that subscription.history holds (subscriptions.h),
 * and stores that in `history`, replacing its contents.  "earliest" and a cursor stay as they are,
 * a duration becomes "@" and the start time in milliseconds since 1970, and "latest" becomes the
 * empty string.  "$last/N" becomes the cursor of the log's end.  Returns false if the value is
 * invalid. */
MUST_USE bool mqtt_history_parse_from(const struct server *s, struct str from, struct buf *history);

/* Returns true if the subscription's history makes it unnecessary to send the retained message `e`,
 * whose topic the caller has already matched against the filter.  The result is false if the
 * subscription has no history, or if the pass for it has already begun or ended.
 *
 * Otherwise the result depends on the requested start.  With a start time, it is true for a message
 * from that time on.  With a cursor it is always true, because the client has either seen the
 * message or will receive it as history.  With "earliest" it is always false, because a retained
 * message may be older than the log.  With "$last/N", it is true for one of those N messages. */
bool mqtt_history_covers(const struct server *s, const struct subscription *subscription,
                         const struct entry *e);

/* Changes the start of a subscription's history, also in the saved session and in the record. */
void mqtt_history_set_start(struct mqtt_session *s, struct subscription *subscription,
                            struct str history);

/* Sends as much pending history as the client can take, opening the reader if necessary, and
 * returns true if none is left.  mqtt_deliver() (deliver.h) calls this function, and sends nothing
 * newer while it returns false.  The caller need not arrange a retry: mqtt_deliver() runs again
 * when the reader has more messages or the client can take more. */
bool mqtt_history_send(struct conn *c, struct mqtt_conn *m);

/* Stores the reader's position as the start of the subscriptions that it reads for.  Does nothing
 * if there is no reader. */
void mqtt_history_save_progress(struct mqtt_session *s);

/* Sets subscription.history to NULL in each subscription whose pass has ended, and saves that
 * change.  Does nothing while the client has yet to acknowledge any message that was sent as
 * history. */
void mqtt_history_finish_if_acked(struct mqtt_session *s);

/* Called after subscriptions were removed.  Ends the pass if no subscription needs history any
 * more. */
void mqtt_history_on_unsubscribe(struct conn *c, struct mqtt_session *s);

/* Call this when a conn has been attached to the session, before anything is resent.  If history is
 * pending, it copies the session's flights, so that the pass does not send their messages a second
 * time.  This module frees the copies when no history is left to send, or in
 * mqtt_history_on_disconnect(). */
void mqtt_history_on_connect(struct mqtt_session *s);

/* Called when the conn is detached.  Saves the progress, and closes the reader. */
void mqtt_history_on_disconnect(struct conn *c, struct mqtt_session *s);

#endif
