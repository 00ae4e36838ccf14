/* store_expired.h - counts the messages that had already expired when retention removed them.
 *
 * A reader that falls behind retention is told of a gap.  But the reader would never have received
 * expired messages, so those should not count as missed.  For each stream, the store therefore
 * remembers the run of consecutive expired messages that ends at the stream's floor, the highest
 * seq that retention has removed.  Records do not interrupt a run, since readers never get them;
 * a record within a run counts towards its length.
 *
 * The run is stored in the row "expired STREAM" of the table `meta`, as two varints: the seq before
 * the run, and its last seq.  The row is valid only while that last seq equals the floor, so an
 * older release that moves the floor without knowing of the row does no harm.
 *
 * The log itself can contain gaps: rows of the table `messages` that stand for a range of messages
 * which no reachable broker has any more.  Such a range may end with expired messages, too.  The
 * column `headers` of the gap's row then holds their number, as in "expired: 12".
 *
 * The functions that return an error pass on SQLite's errors. */
#ifndef STORE_RETENTION_STORE_EXPIRED_H
#define STORE_RETENTION_STORE_EXPIRED_H

#include "store/store_private.h"

/* Counts the run that will end at the new floor of the stream `st`.  Retention calls it inside its
 * transaction, before it deletes the messages below `lsn_next` and raises st->floor to to->floor.
 * A message counts if it has expired at the time `now`.  If the run reaches back to the old floor,
 * the run that ended there (st->floor_expired) is added.
 *
 * The caller must set to->floor, and set to->expired to 0.  The function stores the length in
 * to->expired, but leaves that member unchanged if there is no run.  After an error, the value is
 * meaningless.  Nothing is written to the database: see expired_write(). */
enum err expired_count(struct store *s, const struct stream *st, uint64_t lsn_next, struct wall now,
                       struct stream_floor *to);
/* Stores the run of f->expired messages that ends at f->floor.  f->expired must not be 0. */
enum err expired_write(struct store *s, const struct stream_floor *f);
/* Sets *count to the length of the stored run that ends exactly at `floor`, or to 0 if there is
 * none. */
enum err expired_find(sqlite3 *db, struct mark floor, uint64_t *count);
/* Binds the headers of a gap's row to parameter `at` of `q`: "expired: COUNT", or NULL if `count`
 * is 0. */
void expired_bind_gap(sqlite3_stmt *q, int at, uint64_t count);
/* Returns the count in the headers of a gap's row, as expired_bind_gap() wrote them.  Returns 0 if
 * the headers are empty or malformed. */
uint64_t expired_in_gap(struct str headers);
/* Deletes the row of a stream that the store is forgetting. */
enum err expired_forget(struct store *s, uint64_t stream);

#endif
