/* store_retained.h - the table that holds the retained message of each topic.
 *
 * A topic's retained message is its newest message, by (lamport, stream, seq), that has the header
 * "retain: 1".  The SQL table `standing` holds a copy of it, so retention can remove the original
 * from the log.  A message with an empty body clears the retained message.  Its row stays as a
 * tombstone, because an older retained message may still arrive from a peer.
 *
 * Older releases add messages to the log without updating the table.  The store therefore saves the
 * lsn up to which the table is complete.  When it opens the file, it scans the log above that lsn,
 * and copies the retained messages that it finds into the table.
 *
 * Only src/store includes this header.  Unless its comment says otherwise, a function reports an
 * SQLite error as FULL, CORRUPT, BUSY or IO, and the caller must then roll its transaction back. */
#ifndef STORE_TOPICS_STORE_RETAINED_H
#define STORE_TOPICS_STORE_RETAINED_H

#include "store/store_private.h"

/* The statement with which retained_msgs_put() writes a row.  store_sql.c prepares it. */
extern const char retained_msgs_put_sql[];
/* Counts the retained messages, leaving out the tombstones. */
#define RETAINED_MSGS_COUNT_SQL "SELECT count(*) FROM standing WHERE length(body) > 0"
/* Sets *found to the lsn, mark and stamp in the topic's row, or to zero if it has no row.  The
 * texts are not read; found->body.n only says whether the body is empty. */
enum err retained_msgs_find(struct store *s, const struct topic *topic, struct entry *found);
/* Deletes the row that retained_msgs_find() has found. */
enum err retained_msgs_drop(struct store *s, struct topic *topic, const struct entry *found);
/* Makes b->msg[i] the retained message of `topic`, by copying it with its whole body into the
 * table.  It changes nothing and returns OK if the table has a newer message or tombstone for the
 * topic, or if the message lacks the header "retain: 1", as a digest-only message does.  `lsn` is
 * the message's position in the log, or 0 if it is not in the log.  A message of the log gets
 * its ruling.  Call it while a commit is being written. */
enum err retained_msgs_put(struct store *s, const struct topic *topic, const struct batch *b,
                           uint32_t i, uint64_t lsn);
/* Gives its ruling to a retained message that has expired on its way, before it replaces the
 * topic's row.  `e` has its lsn, mark and stamp, and `index` is its place in the commit's batch. */
enum err retained_msgs_on_expired(struct store *s, const struct topic *topic, uint32_t index,
                                  const struct entry *e);
/* Starts the scan described above, and does its first step, which covers the newest million lsns.
 * Call it after load_state() (store_private.h), outside a transaction.  Returns CORRUPT if damage
 * to the file keeps it from reading the saved lsn.  In all other cases it returns OK, even if the
 * step has failed, because retained_msgs_tick() retries. */
enum err retained_msgs_open(struct store *s);
/* Continues the scan by one step, if any messages are left.  Call it between transactions. */
void retained_msgs_tick(struct store *s);
/* Saves the last lsn of the log as the point up to which the table is complete, so that the scan at
 * the next start can skip everything up to there.  While a scan is unfinished, it writes nothing
 * and returns OK; a restart then repeats that whole scan.  Call it inside a transaction.  It need
 * not be called with each commit, since an outdated lsn only makes the next scan longer. */
enum err retained_msgs_save_progress(struct store *s);

#endif
