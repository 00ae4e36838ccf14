/* winners.h - sends a client the retained messages that its session owes it (owed.h).
 *
 * When a partition heals, a topic may have many losers.  So the broker waits until it has fetched
 * the messages that its peers had announced, and until the client has reached the end of the log.
 * It then reads the winner of one topic after another.  The client gets nothing else during such a
 * read, so a winner never follows a newer message.
 *
 * A winner looks like a new message, without the RETAIN flag (MQTT-3.3.1-12), because some clients
 * ignore a second flagged message of a topic. */
#ifndef FRONT_MQTT_DELIVER_WINNERS_H
#define FRONT_MQTT_DELIVER_WINNERS_H

#include "front/mqtt/owed.h"

/* The session must owe something for all three functions. */

/* Starts the next read if it is due, or frees the debt if none is left.  Call it after delivering.
 */
void mqtt_winners_request(struct conn *c, struct mqtt_conn *m);
/* Keeps the result of the read.  The caller has the conn resumed. */
void mqtt_winners_on_page(struct mqtt_conn *m, enum err err, const struct page *page);
/* Sends the winner that was read, if any; the client's window must be open.  Returns false while a
 * read is under way. */
bool mqtt_winners_send(struct conn *c, struct mqtt_conn *m);

#endif
