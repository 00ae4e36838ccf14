/* store_expired.h - messages that had expired when retention removed them: no reader misses those.
 *
 * For each stream, the row "expired STREAM" of meta names the newest run of them, as two varints:
 * the seq before the first, and the last.  It counts only while the last is the stream's floor, so
 * a release that knows nothing of it can do no harm.  Records, which no reader gets, do not end a
 * run. */
#ifndef STORE_STORE_EXPIRED_H
#define STORE_STORE_EXPIRED_H

#include "store/store_private.h"

/* In a step of retention, before the messages below `lsn_next` go and the floor of `st` rises. */
enum err expired_note(struct store *s, const struct stream *st, uint64_t floor, uint64_t lsn_next,
                      struct wall now);
/* All messages above *before, up to `floor`, had expired; it is floor.seq if none is known to. */
enum err expired_find(sqlite3 *db, struct mark floor, uint64_t *before);
/* The stream is forgotten. */
enum err expired_forget(struct store *s, uint64_t stream);

#endif
