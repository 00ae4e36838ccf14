/* offers.h - what the front for InfluxDB's writers asks of the server. */
#ifndef FRONT_OFFERS_H
#define FRONT_OFFERS_H

#include "history/decode/offer.h"

struct conn;
struct reading_rules;
struct server;

/* `c` is NULL if the connection is closing, or has closed. */
typedef void offer_done(struct offer *offer, struct conn *c);

/* Has the statistics mark the points that they cannot keep, and reserve series for the others.
 * The statistics count the stored messages first, which gives the writer back-pressure.
 *
 *   OK    No statistics are running, so only `lacks_room` may be set.
 *   MORE  Another thread has the offer, until `done` is called in a later turn.
 *   BUSY  Too many requests wait; try again after resume(). */
MUST_USE enum err server_offer_points(struct conn *c, struct offer *offer, offer_done *done);

/* Counts readings that a limit has kept from reaching the log, for the status and the broker's own
 * alarm.  The reason goes into a warning, at most once an hour. */
void server_note_refused_readings(struct server *s, uint64_t count, struct str reason);
/* Does the same for the readings of a line with too many fields, which raises no alarm. */
void server_note_wide_line(struct server *s, uint64_t count, struct str topic);

/* Returns a new reference to the rules that say which lines are packed, or NULL if all lines have
 * to become messages. */
struct reading_rules *server_keep_packing_rules(struct server *s);

/* Returns the time for lines without one.  It differs for each call, although the clock has only
 * milliseconds, because points of one time would replace each other. */
int64_t server_take_point_time_ns(struct server *s);
/* Returns the option influx-drop-tags, borrowed for the turn. */
struct str server_dropped_tags(const struct server *s);

#endif
