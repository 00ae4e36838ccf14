/* history.h - history for new filters: messages that were stored before a client subscribed.
 *
 * MQTT 5.0 clients ask for it with the user property "from" of SUBSCRIBE, others with the filter
 * "$from/10m/a/#" in the place of "a/#":
 *
 *     earliest    all that there is
 *     10m         what was stored in the last ten minutes
 *     AQAB...     what comes behind this cursor
 *     latest      nothing, as without it
 *
 * The history of a SUBSCRIBE is read once for all of its filters, in the order of the log.  It
 * comes behind retained messages and before anything newer.
 *
 * A client that leaves in the middle goes on there when it comes back.  After a restart of its
 * broker, and at another one, it goes on at the place in its note or record: until the client has
 * acknowledged all, a cursor takes the place of what it asked for, when it leaves, every 30 seconds
 * in a cluster, and at the end.  With more than 16 filters it begins again. */
#ifndef FRONT_MQTT_HISTORY_H
#define FRONT_MQTT_HISTORY_H

#include "front/front.h"
#include "front/mqtt/subscriptions.h"

struct mqtt_conn;
struct mqtt_session;

/* Of a session; more of it is in its wishes. */
struct mqtt_history {
    struct sub *sub;   /* of its conn; NULL: nothing is read */
    uint64_t    lsn;   /* where it goes on; 0: at the beginning */
    uint64_t    until; /* from there on the filters' own subscription has all */
    /* What was in flight when the client came, in the order of the log: it has that. */
    struct flight *flight;
    uint32_t       next, count;
};

/* Take "$from/WHEN/" off a filter.  False: it does not begin so. */
bool mqtt_history_split_filter(struct str *filter, struct str *from);
/* What a client asked for, in the words of wish.past, where times are fixed.  They are put into
 * `past`, which is emptied before.  False: it makes no sense. */
MUST_USE bool mqtt_history_parse_from(const struct server *s, struct str from, struct buf *history);
/* Does the history that this filter still waits for bring the message, or does its client have it?
 */
bool mqtt_history_covers(const struct subscription *subscription, const struct entry *e);
/* False: some of it is still to be sent, and mqtt_deliver() will be called when that can go on. */
bool mqtt_history_send(struct conn *c, struct mqtt_conn *m);
/* Each 30 seconds: its place is written down. */
void mqtt_history_save_progress(struct mqtt_session *s);
/* The client has acknowledged something: if that was all of the history, it is over. */
void mqtt_history_finish_if_acked(struct mqtt_session *s);
/* Filters were dropped. */
void mqtt_history_on_unsubscribe(struct conn *c, struct mqtt_session *s);
/* The client goes on with its session. */
void mqtt_history_on_connect(struct mqtt_session *s);
/* The client leaves. */
void mqtt_history_on_disconnect(struct conn *c, struct mqtt_session *s);

#endif
