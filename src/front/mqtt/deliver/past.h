/* past.h - withholds messages that are older than a subscription, even if the broker fetches them
 * after the subscription has begun.
 *
 * A subscription begins at the end of this broker's log.  At a broker that is behind (core/past.h),
 * old messages follow that end.  So a subscription also remembers when it began, and skips the
 * messages of the past that are older.  History moves that point back:
 *
 *     $from/10m        it skips the messages that are more than ten minutes older
 *     $from/CURSOR     it skips only those that the cursor covers
 *     $from/earliest   it skips nothing
 *     $last/10         the search (last.h) waits for the past, and its result serves as a cursor
 *
 * When the past has arrived, the client gets the retained messages among the skipped ones, with the
 * flag.  An empty retained message is not in the store, so it is passed on when it arrives, but
 * only to a subscription that has been sent retained messages.
 *
 * The beginning is kept in memory only.  A session that moves, or whose broker restarts, before it
 * has passed the old messages gets the rest of them. */
#ifndef FRONT_MQTT_DELIVER_PAST_H
#define FRONT_MQTT_DELIVER_PAST_H

#include "front/mqtt/mqtt.h"

/* Sets the beginning of a new subscription, which has its history already. */
void mqtt_past_begin(const struct server *s, struct subscription *subscription);
/* Lets the subscription have the messages after `start` that lie before `end_lsn`. */
void mqtt_past_want(struct subscription *subscription, const struct vector *start,
                    uint64_t end_lsn);
/* Returns true if messages of the past are on their way, or a peer may be about to announce some.
 */
bool mqtt_past_is_expected(const struct server *s);

/* Matches the message as subscriptions_match() does, without the subscriptions that skip it.
 * Returns true if the message is part of the past. */
bool mqtt_past_match(struct mqtt_session *s, const struct entry *e, const struct mqtt_meta *meta,
                     struct mqtt_match *match);
/* Returns true if normal delivery skips this message for the subscription because of its age. */
bool mqtt_past_is_skipped(const struct server *s, const struct subscription *subscription,
                          const struct entry *e);

#endif
