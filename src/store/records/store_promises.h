/* store_promises.h - the records that every broker keeps; nobody outside src/store/ sees it.
 *
 * A row holds the newest record of its key.  That of a deleted key stays, empty, until retention
 * has removed all that was in the log when it came, so that it keeps out older records that come
 * late.  That of a key that ended stays for good, since records below the key may come at any time.
 */
#ifndef STORE_RECORDS_STORE_PROMISES_H
#define STORE_RECORDS_STORE_PROMISES_H

#include "core/types/types_compare.h"
#include "core/types/types_missed.h"
#include "store/store_private.h"

struct promises {
    sqlite3_stmt     *sql[8];
    bool              has_news;  /* that are not noted */
    bool              is_behind; /* what an older release wrote above `from` was not read yet */
    uint64_t          from;
    struct missed_set missed; /* the rows of `promised` */
    uint64_t         *dirty;  /* streams whose rows of it have to be written */
    uint32_t          dirty_count, dirty_cap;
};

/* Once the state is loaded; reads what an older release wrote meanwhile. */
enum err promises_open(struct store *s);
void     promises_tend(struct store *s); /* the disk was full then */
void     promises_close(struct store *s);

/* Message i of the batch was stored at `lsn`, on the topic of records. */
enum err promises_take(struct store *s, const struct batch *b, uint32_t i, uint64_t lsn);
/* Retention removes what lies below. */
enum err promises_retain(struct store *s, uint64_t lsn_first);
/* The rows reflect the log up to here; within a transaction. */
enum err promises_note(struct store *s);
/* The same, if this transaction wrote a record. */
enum err promises_note_news(struct store *s);

/* A record of the log or of a peer, which counts if it is the newest of its key. */
enum err promises_put(struct store *s, const struct record *r, uint64_t lsn);

#define PROMISES_COLUMNS "key, ended, stream, seq, lamport, wall_ms, origin, body, hash"
/* Of all whose keys begin with ?1, without deleted ones. */
#define PROMISES_BELOW                                                                             \
    "SELECT " PROMISES_COLUMNS " FROM promises"                                                    \
    " WHERE key >= ?1 AND key < ?1 || '~' AND length(body) > 0 ORDER BY key" /* 'z' < '~' */
/* The row of a query that begins with these columns, borrowed.  False: it is damaged. */
bool promises_row(sqlite3_stmt *q, struct record *r);

/* ---- store_promised.c ---- */

enum err promised_load(struct store *s);
/* These messages are in the log as a gap, or as digests alone. */
void promised_miss(struct store *s, uint64_t stream, uint64_t first, uint64_t last);
/* Do the rows reflect this message although it was not in the log yet? */
bool     promised_has(const struct store *s, struct mark m);
enum err promised_write(struct store *s);
/* COMMIT_RECORDS. */
enum err promised_take(struct store *s, const struct record_set *set);

#endif
