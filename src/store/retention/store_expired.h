/* store_expired.h - messages that had expired when retention removed them: no reader misses those.
 *
 * For each stream, the row "expired STREAM" of meta names the newest run of them, as two varints:
 * the seq before the first, and the last.  It counts only while the last is the stream's floor, so
 * a release that knows nothing of it can do no harm.  Records, which no reader gets, do not end a
 * run.  A gap in the log has the length of such a run at its end in its headers: "expired: 12". */
#ifndef STORE_RETENTION_STORE_EXPIRED_H
#define STORE_RETENTION_STORE_EXPIRED_H

#include "store/store_private.h"

/* Sets to->expired.  In a step of retention, before the messages below `lsn_next` go and the floor
 * of `st` rises to to->floor. */
enum err expired_count(struct store *s, const struct stream *st, uint64_t lsn_next, struct wall now,
                       struct stream_floor *to);
/* f->expired is above 0. */
enum err expired_write(struct store *s, const struct stream_floor *f);
/* How many messages before and at `floor` are known to have expired. */
enum err expired_find(sqlite3 *db, struct mark floor, uint64_t *count);
/* The headers of a gap's row, and the count that they say. */
void     expired_bind_gap(sqlite3_stmt *q, int at, uint64_t count);
uint64_t expired_in_gap(struct str headers);
/* The stream is forgotten. */
enum err expired_forget(struct store *s, uint64_t stream);

#endif
