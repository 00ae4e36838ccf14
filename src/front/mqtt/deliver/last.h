/* last.h - finds where the history of a subscription to "$last/N/FILTER" begins.
 *
 * Such a subscription starts with the cursor of the log's end as its history (history.h), and with
 * N in `history_last`.  This module searches backwards from that cursor, and replaces it with the
 * cursor before the last N messages.  From then on it is an ordinary history.  Both values are
 * saved, so a client that leaves before the search has ended gets the same messages later. */
#ifndef FRONT_MQTT_DELIVER_LAST_H
#define FRONT_MQTT_DELIVER_LAST_H

#include "front/front.h"

struct mqtt_conn;

#define MQTT_LAST_PREFIX "$last/"

/* Returns N if `from` is "$last/N" with N from 1 to RANGE_LAST_MAX, and otherwise 0. */
uint32_t mqtt_last_parse(struct str from);

/* Returns true if no subscription of the session needs a search.  Otherwise a search is under way
 * afterwards, and calls mqtt_deliver() at its end.  If a search fails, the conn is closed. */
bool mqtt_last_resolve(struct conn *c, struct mqtt_conn *m);

#endif
