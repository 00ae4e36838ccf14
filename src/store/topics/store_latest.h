/* store_latest.h - keeps the newest message of each topic available.
 *
 * Clients can ask for a topic's newest message however old it is.  The message is normally in the
 * log.  When retention removes it from there, the store copies it to the table `kept`.  A broker
 * that joins later receives such messages from a peer, and puts them into `kept` directly.
 *
 * Call the functions that take a store inside a transaction; they pass on SQLite's errors. */
#ifndef STORE_TOPICS_STORE_LATEST_H
#define STORE_TOPICS_STORE_LATEST_H

#include "store/store_private.h"

/* Copies the message at `lsn` to `kept`.  Retention calls it before removing a topic's newest
 * message. */
enum err latest_keep(struct store *s, uint64_t lsn);
/* For a topic that keeps only its newest message (`keep = 1`), reduces the older of two messages to
 * its digest.  One is the message just stored at `lsn`, which `topic` already counts; the other is
 * the previous newest, at `newest_before`, or 0 if that is not in the log.  Does nothing for other
 * topics. */
enum err replace_older(struct store *s, const struct topic *topic, uint64_t newest_before,
                       uint64_t lsn);
/* Handles a batch with one message that a peer sent outside the log.  Stores the message in `kept`
 * if it is its topic's newest, and also as the topic's retained message if it qualifies. */
enum err latest_take(struct store *s, const struct batch *b);

/* Saves the list of a COMMIT_LEFT_OUT: the streams for which this broker has not received all such
 * messages.  The row `left_out` of `meta` holds a hash and the marks; an empty list deletes the
 * row. */
enum err latest_write_left_out(struct store *s, const struct mark_list *list);
/* Decodes that row into a list, of which the caller gets one reference.  If the row is damaged,
 * logs a warning and returns NULL. */
struct mark_list *latest_read_left_out(struct str row);

#endif
