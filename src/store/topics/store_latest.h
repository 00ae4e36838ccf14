/* store_latest.h - keeps the newest message of each topic available.
 *
 * Clients can ask for a topic's newest message however old it is.  The message is normally in the
 * log.  When retention removes it from there, the store copies it to the table `kept`.  A broker
 * that joins later receives such messages from a peer, and puts them into `kept` directly.
 *
 * "Newer" always refers to the order of topics_is_newer(): by stamp, then stream, then seq.  So a
 * message that arrives later may be the older one.
 *
 * Call the functions that take a store inside a transaction; they pass on SQLite's errors. */
#ifndef STORE_TOPICS_STORE_LATEST_H
#define STORE_TOPICS_STORE_LATEST_H

#include "store/store_private.h"

/* Copies the message at `lsn` to `kept`.  Retention calls it before removing a topic's newest
 * message. */
enum err latest_keep(struct store *s, uint64_t lsn);
/* Stores the messages that a peer sent in a LATEST frame or for a backfill, without adding them to
 * the log.  Core has validated `b`.  Topics are created if necessary.  For a tombstone or a deleted
 * message, only the tombstone is written, and other digests are skipped.
 *
 * Each message goes into `kept` and becomes the topic's newest if it is newer than the present one,
 * or if it is the same message and this broker's copy is lost or damaged.  Independently of that,
 * it becomes the topic's retained message if it has the header "retain: 1" and there is no newer
 * retained message.  Returns OK even if the message is not used. */
enum err latest_take(struct store *s, const struct batch *b);

/* Saves a list of streams that may lack the newest messages of some topics, so that core can ask
 * for them again after a restart.  Core sends the whole list in a commit of the kind
 * COMMIT_LEFT_OUT (gossip_latest.h) or COMMIT_BACKFILL (gossip_backfill.h).  Each mark names a
 * stream, and the seq from which messages may be missing.
 *
 * The row `name` of `meta` holds a checksum of the encoded marks, followed by the marks.  An empty
 * list deletes the row. */
enum err latest_write_marks(struct store *s, struct str name, const struct mark_list *list);
/* Decodes that row into a list, of which the caller gets one reference.  If the row is damaged,
 * logs a warning and returns NULL. */
struct mark_list *latest_read_marks(struct str name, struct str row);

#endif
