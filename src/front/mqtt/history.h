/* history.h - sends a new subscription the messages that were stored before the client subscribed.
 *
 * In standard MQTT, a subscription receives only retained and future messages.  Hearsay has a log,
 * so a client can also ask for "history".  An MQTT 5.0 client adds the user property "from" to
 * SUBSCRIBE.  A client of any version can subscribe to "$from/10m/a/#" instead of "a/#".  The
 * values are:
 *
 *     earliest    everything in the log
 *     10m         the messages of the last ten minutes
 *     AQAB...     the messages after this cursor
 *     latest      no history, which is the default
 *
 * The broker reads history with a second, temporary subscription at the server, the "reader".
 * Filters with the same start share one pass over the log, in log order.  History is sent after the
 * retained messages and before any newer message.
 *
 * A client that disconnects in the middle continues at the same position when it reconnects.  To
 * make that work after a restart or at another broker too, the broker replaces the requested start
 * with a cursor in the saved subscription and in its record.  It does so when the client
 * disconnects, every 30 seconds in a cluster, and when everything is sent but not yet acknowledged.
 * A pass for more than 16 filters gets no cursor, and starts again from the beginning in those two
 * cases. */
#ifndef FRONT_MQTT_HISTORY_H
#define FRONT_MQTT_HISTORY_H

#include "front/front.h"
#include "front/mqtt/subscriptions.h"

struct mqtt_conn;
struct mqtt_session;

/* A session's progress in its current pass.  Each struct subscription holds its own start and
 * state. */
struct mqtt_history {
    struct sub *sub;   /* the reader; NULL if the client is offline or no pass is running */
    uint64_t    lsn;   /* where an interrupted pass continues; 0 for the requested start */
    uint64_t    until; /* the pass ends here, because normal delivery covers the rest */

    /* Copies of the flights at the time of the reconnect, in log order.  The resend covers these
     * messages, so the pass skips them. */
    struct flight *flight;
    uint32_t       next, count; /* index of the next copy, and number of copies */
};

/* If *filter is "$from/WHEN/REST", sets *from to WHEN and *filter to REST, and returns true.
 * Otherwise changes nothing and returns false. */
bool mqtt_history_split_filter(struct str *filter, struct str *from);

/* Converts a client's "from" value to the form of subscription.history, and stores that in
 * `history`, replacing its contents.  A duration becomes an absolute time, and "latest" becomes the
 * empty string.  Returns false if the value is invalid. */
MUST_USE bool mqtt_history_parse_from(const struct server *s, struct str from, struct buf *history);

/* Returns true if the subscription's pending history makes it unnecessary to send the retained
 * message `e`.  With a start time, that holds for a message from that time on.  With a cursor it
 * always holds, because the client has either seen the message or will receive it as history.  With
 * "earliest" it never holds, because a retained message may be older than the log. */
bool mqtt_history_covers(const struct subscription *subscription, const struct entry *e);

/* Sends as much pending history as the client can take.  Returns true if none is left.  Otherwise
 * mqtt_deliver() will be called when sending can continue. */
bool mqtt_history_send(struct conn *c, struct mqtt_conn *m);

/* Stores the reader's position as the start of the subscriptions that it reads for.  Does nothing
 * if there is no reader. */
void mqtt_history_save_progress(struct mqtt_session *s);

/* Once no message of history is in flight, clears the history of the subscriptions that have been
 * sent all of theirs. */
void mqtt_history_finish_if_acked(struct mqtt_session *s);

/* Called after subscriptions were removed.  Ends the pass if no subscription needs history any
 * more. */
void mqtt_history_on_unsubscribe(struct conn *c, struct mqtt_session *s);

/* Called when a conn is attached to the session.  Remembers the flights, so that the pass does not
 * send their messages a second time. */
void mqtt_history_on_connect(struct mqtt_session *s);

/* Called when the conn is detached.  Saves the progress, and closes the reader. */
void mqtt_history_on_disconnect(struct conn *c, struct mqtt_session *s);

#endif
