/* store_record_table.h - the records that every broker keeps; nobody outside src/store/ sees it.
 *
 * A row holds the newest record of its key.  That of a deleted key stays, empty, until retention
 * has removed all that was in the log when it came, so that it keeps out older records that come
 * late.  That of a key that ended stays for good, since records below the key may come at any time.
 */
#ifndef STORE_RECORDS_STORE_RECORD_TABLE_H
#define STORE_RECORDS_STORE_RECORD_TABLE_H

#include "core/types/types_compare.h"
#include "core/types/types_missed.h"
#include "store/store_private.h"

struct record_table {
    sqlite3_stmt     *sql[8];
    bool              has_changes; /* that are not noted */
    bool              is_behind;   /* what an older release wrote above `from` was not read yet */
    uint64_t          from;
    struct missed_set missed; /* the rows of `promised` */
    uint64_t         *dirty;  /* streams whose rows of it have to be written */
    uint32_t          dirty_count, dirty_cap;
};

/* Once the state is loaded; reads what an older release wrote meanwhile. */
enum err record_table_open(struct store *s);
void     record_table_tick(struct store *s); /* the disk was full then */
void     record_table_close(struct store *s);

/* Message i of the batch was stored at `lsn`, on the topic of records. */
enum err record_table_apply_msg(struct store *s, const struct batch *b, uint32_t i, uint64_t lsn);
/* Retention removes what lies below. */
enum err record_table_drop_tombstones(struct store *s, uint64_t lsn_first);
/* The rows reflect the log up to here; within a transaction. */
enum err record_table_save_progress(struct store *s);
/* The same, if this transaction wrote a record. */
enum err record_table_save_if_changed(struct store *s);

/* A record of the log or of a peer, which counts if it is the newest of its key. */
enum err record_table_put(struct store *s, const struct record *r, uint64_t lsn);

#define RECORD_TABLE_COLUMNS "key, ended, stream, seq, lamport, wall_ms, origin, body, hash"
/* Of all whose keys begin with ?1, without deleted ones. */
#define RECORD_TABLE_BY_PREFIX                                                                     \
    "SELECT " RECORD_TABLE_COLUMNS " FROM promises"                                                \
    " WHERE key >= ?1 AND key < ?1 || '~' AND length(body) > 0 ORDER BY key" /* 'z' < '~' */
/* The row of a query that begins with these columns, borrowed.  False: it is damaged. */
bool record_table_read_row(sqlite3_stmt *q, struct record *r);

/* ---- store_record_coverage.c ---- */

enum err record_coverage_load(struct store *s);
/* These messages are in the log as a gap, or as digests alone. */
void record_coverage_add_missed(struct store *s, uint64_t stream, uint64_t first, uint64_t last);
/* Do the rows reflect this message although it was not in the log yet? */
bool     record_coverage_has(const struct store *s, struct mark m);
enum err record_coverage_write(struct store *s);
/* COMMIT_RECORDS. */
enum err record_table_merge(struct store *s, const struct record_set *set);

#endif
