/* store_retained.h - the table that holds the retained message of each topic.
 *
 * A topic's retained message is its newest message, by (lamport, stream, seq), that has the header
 * "retain: 1".  The SQL table `standing` holds a copy of it, so retention can remove the original
 * from the log.  A message with an empty body clears the retained message.  Its row stays as a
 * tombstone, because an older retained message may still arrive from a peer.
 *
 * Only src/store includes this header.  The functions pass on SQLite's errors. */
#ifndef STORE_TOPICS_STORE_RETAINED_H
#define STORE_TOPICS_STORE_RETAINED_H

#include "store/store_private.h"

extern const char retained_msgs_put_sql[];
#define RETAINED_MSGS_COUNT_SQL "SELECT count(*) FROM standing WHERE length(body) > 0"
/* Makes message `i` of the batch the topic's retained message, if it has the header and the topic
 * has no newer one.  `lsn` is the message's position in the log, or 0 if it is not in the log.
 * Call it inside a transaction. */
enum err retained_msgs_put(struct store *s, const struct topic *topic, const struct batch *b,
                           uint32_t i, uint64_t lsn);
/* Starts to scan the messages that an older release has stored without updating the table.  Call it
 * after load_state().  It returns OK or CORRUPT; after other failures, retained_msgs_tick()
 * retries. */
enum err retained_msgs_open(struct store *s);
/* Continues that scan by one step, if any messages are left.  Call it between transactions. */
void retained_msgs_tick(struct store *s);
/* Stores that the table reflects the log up to its end, unless the scan is unfinished.  Call it
 * inside a transaction. */
enum err retained_msgs_save_progress(struct store *s);

#endif
