/* store_record_table.h - the table that holds the newest record of each key.
 *
 * Records are replicated key-value state, and travel as messages in the log
 * (core/types/types_record.h).  Retention removes old messages, so the store also copies the newest
 * record of each key into the SQL table `promises`.  A row is in one of three states:
 *
 *  - It has a body: the key's current value.
 *  - It is a tombstone, with an empty body: the key was deleted.  The tombstone keeps out older
 *    records that arrive late.  It stays until retention has removed all messages that were in the
 *    log when the tombstone was written.
 *  - It has ended: the key and all keys below "KEY/" are gone for good.  Such a row stays for ever,
 *    because records below the key may arrive at any time.
 *
 * The table's "coverage" says which messages the rows reflect.  It differs from the log where the
 * log has gaps, and where rows were merged from a peer (core/types/types_missed.h).
 *
 * Only src/store includes this header.  Functions that return an error pass on SQLite's errors. */
#ifndef STORE_RECORDS_STORE_RECORD_TABLE_H
#define STORE_RECORDS_STORE_RECORD_TABLE_H

#include "core/types/types_compare.h"
#include "core/types/types_missed.h"
#include "store/store_private.h"

struct record_table {
    sqlite3_stmt     *sql[8];
    bool              has_changes; /* since the last record_table_save_progress() */
    bool              is_behind;   /* messages above the lsn `from` are not applied yet */
    uint64_t          from;
    struct missed_set missed; /* the coverage; a copy of the SQL table `promised` */
    uint64_t         *dirty;  /* streams whose coverage has to be written */
    uint32_t          dirty_count, dirty_cap;
};

/* Sets up the table after load_state(), and applies the records that an older release has added to
 * the log.  If applying them fails with anything but CORRUPT, for example on a full disk, the
 * function still returns OK, and record_table_tick() retries. */
enum err record_table_open(struct store *s);
void     record_table_tick(struct store *s);
void     record_table_close(struct store *s);

/* Applies message `i` of the batch, which was stored at `lsn` on RECORD_TOPIC.  Ignores the message
 * if it is no record, or if rows from a peer already reflect it.  Call it inside a transaction. */
enum err record_table_apply_msg(struct store *s, const struct batch *b, uint32_t i, uint64_t lsn);
/* Deletes the tombstones that were written before `lsn_first`, the oldest lsn that retention
 * keeps. */
enum err record_table_drop_tombstones(struct store *s, uint64_t lsn_first);
/* Writes the changed coverage and, unless the table is behind, stores that the rows reflect the log
 * up to its end.  Call it inside a transaction. */
enum err record_table_save_progress(struct store *s);
/* Does the same, but only if a record or the coverage has changed. */
enum err record_table_save_if_changed(struct store *s);

/* Stores a record from the log or from a peer, unless its key has a newer record, or the key or one
 * above it has ended.  A record that ends its key also deletes the keys below it.  `lsn` is the end
 * of the log when the record arrived, and decides how long a tombstone stays. */
enum err record_table_put(struct store *s, const struct record *r, uint64_t lsn);

#define RECORD_TABLE_COLUMNS "key, ended, stream, seq, lamport, wall_ms, origin, body, hash"
/* Selects the records whose keys begin with ?1, without deleted and ended ones. */
#define RECORD_TABLE_BY_PREFIX                                                                     \
    "SELECT " RECORD_TABLE_COLUMNS " FROM promises"                                                \
    " WHERE key >= ?1 AND key < ?1 || '~' AND length(body) > 0 ORDER BY key" /* 'z' < '~' */
/* Fills *r from the current row of a query that begins with RECORD_TABLE_COLUMNS.  The texts are
 * valid until the query's next step.  Returns false if the row does not match its hash. */
bool record_table_read_row(sqlite3_stmt *q, struct record *r);

/* ---- store_record_coverage.c ---- */

/* Loads the coverage from disk. */
enum err record_coverage_load(struct store *s);
/* Marks the messages `first` to `last` of a stream as not reflected, because the log has only a gap
 * or their digests. */
void record_coverage_add_missed(struct store *s, uint64_t stream, uint64_t first, uint64_t last);
/* Returns true if rows from a peer reflected the message before it reached the log. */
bool record_coverage_has(const struct store *s, struct mark m);
/* Writes the coverage of the streams that changed.  Call it inside a transaction. */
enum err record_coverage_write(struct store *s);
/* Merges a peer's rows into the table by the rules in core/types/types_compare.h.  This carries out
 * a COMMIT_RECORDS, inside its transaction. */
enum err record_table_merge(struct store *s, const struct record_set *set);

#endif
