/* store_expired.h - counts the messages that had already expired when retention removed them.
 *
 * A reader that falls behind retention is told of a gap.  But the reader would never have received
 * expired messages, so those should not count as missed.  For each stream, the store therefore
 * remembers the run of consecutive expired messages that ends at the stream's floor, the highest
 * seq that retention has removed.  Records do not interrupt a run, since readers never get them.
 *
 * The run is stored in the row "expired STREAM" of the table `meta`, as two varints: the seq before
 * the run, and its last seq.  The row is valid only while that last seq equals the floor, so an
 * older release that moves the floor without knowing of the row does no harm.
 *
 * A gap in the log may end with such a run, too.  Its row then has a header such as "expired:
 * 12". */
#ifndef STORE_RETENTION_STORE_EXPIRED_H
#define STORE_RETENTION_STORE_EXPIRED_H

#include "store/store_private.h"

/* Sets to->expired to the length of the run that ends at to->floor.  Retention calls it before it
 * removes the messages below `lsn_next` and raises the floor of `st` to to->floor. */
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
/* Returns the count in such headers, or 0. */
uint64_t expired_in_gap(struct str headers);
/* Deletes the row of a stream that the store is forgetting. */
enum err expired_forget(struct store *s, uint64_t stream);

#endif
