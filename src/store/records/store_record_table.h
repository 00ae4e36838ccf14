/* store_record_table.h - the table that holds the newest record of each key.
 *
 * Records are replicated key-value state, and travel as messages in the log
 * (core/types/types_record.h).  Retention removes old messages, so the store also copies the newest
 * record of each key into the SQL table `promises`.  A row is in one of three states:
 *
 *  - It has a body: the key's current value.
 *  - It is a tombstone, with an empty body: the key was deleted.  The tombstone keeps out older
 *    records that arrive late.  Retention removes the tombstone together with the message that
 *    deleted the key.
 *  - It has ended: the key and all keys below "KEY/" are gone for good.  Such a row stays,
 *    because records below the key may arrive at any time.  The ends of MQTT sessions are too many
 *    for that (store_session_ends.h).
 *
 * The table's "coverage" says which messages the rows reflect.  It differs from the log where the
 * log has gaps or only digests, and where rows were merged from a peer (core/types/types_missed.h).
 *
 * Only src/store includes this header.
 *
 * The functions that return an `enum err` return OK, or SQLite's error as FULL, BUSY, CORRUPT or
 * IO.  After an error inside a transaction, the state in memory may be wrong: the caller rolls
 * back with commit_end(), and load_state() has to succeed before the next write. */
#ifndef STORE_RECORDS_STORE_RECORD_TABLE_H
#define STORE_RECORDS_STORE_RECORD_TABLE_H

#include "core/types/types_compare.h"
#include "core/types/types_missed.h"
#include "store/records/store_session_ends.h"
#include "store/store_private.h"

struct record_table {
    sqlite3_stmt     *sql[8];      /* prepared statements */
    bool              has_changes; /* the progress or the coverage has to be saved */
    bool              is_behind;   /* records above the lsn `from` may be missing from the rows */
    uint64_t          from;        /* the progress that was on disk when the table was opened */
    struct missed_set missed;      /* the coverage; a copy of the SQL table `promised` */
    uint64_t         *dirty;       /* streams whose coverage has to be written */
    uint32_t          dirty_count, dirty_cap;
    struct ends_sweep sweep;
};

/* Creates s->promises, the table's state in memory, and frees any earlier state.  The SQL tables
 * must exist already.  Call it after load_state(), outside a transaction.  Call
 * record_table_close() later, even if this function fails.
 *
 * The saved "progress" is the lsn up to which the rows reflect the log.  The table is "behind" if
 * the log goes further, as after a crash, or after an older release has added records without
 * updating the table.  This function then catches up in two steps.  First it searches the log above
 * that lsn for gaps, and marks them as missed, together with any messages that retention has
 * removed before they were applied.  Then it applies the records above that lsn, in a transaction
 * of its own.
 *
 * The function returns any error from preparing its statements or from loading the progress and the
 * coverage.  It also returns CORRUPT if the search for gaps finds the database damaged.  After any
 * other failure to catch up, such as a full disk, it returns OK, and record_table_tick()
 * retries. */
enum err record_table_open(struct store *s);
/* If the table is behind, tries again to apply the missing records, and logs a failure.  Does
 * nothing while the store is not loaded or refuses commits.  The store's housekeeping calls it,
 * outside a transaction. */
void record_table_tick(struct store *s);
/* Frees s->promises and sets it to NULL, without writing anything.  Call it before the database is
 * closed.  Does nothing if the table is not open. */
void record_table_close(struct store *s);

/* Passes the record in b->msg[i], which was stored at `lsn` on RECORD_TOPIC, to record_table_put().
 * Ignores the message and returns OK if it is no record, or if it has a body and
 * record_coverage_has() is true for it.  A deletion always counts, because the log may have brought
 * the deleted record during the comparison, after the rows of its key had been compared.
 *
 * Call it inside a transaction, and call record_table_save_if_changed() before the commit, so
 * that the next record_table_open() does not apply the message again. */
enum err record_table_apply_msg(struct store *s, const struct batch *b, uint32_t i, uint64_t lsn);
/* Deletes the tombstones that were stored with an lsn below `lsn_first`, the oldest lsn that
 * retention keeps.  Rows of ended keys stay.  Call it inside the transaction of a step of
 * retention. */
enum err record_table_drop_tombstones(struct store *s, uint64_t lsn_first);
/* Writes the changed coverage and, unless the table is behind, stores that the rows reflect the log
 * up to its end.  Call it inside a transaction. */
enum err record_table_save_progress(struct store *s);
/* Calls record_table_save_progress() if a record message was applied or the coverage has changed
 * since the last save.  Otherwise returns OK. */
enum err record_table_save_if_changed(struct store *s);

/* Stores a copy of a record from the log or from a peer.  Call it inside a transaction.  `lsn` is
 * the position of the record's message, or the end of the log for a peer's row.  It decides how
 * long a tombstone stays.
 *
 * Of two records of a key, one that ends the key wins over one that does not; otherwise the higher
 * (lamport, stream, seq) wins.  If `r` loses, or a key above its key has ended, the function stores
 * nothing and returns OK.  A record that ends its key also deletes the keys below it. */
enum err record_table_put(struct store *s, const struct record *r, uint64_t lsn);

#define RECORD_TABLE_COLUMNS "key, ended, stream, seq, lamport, wall_ms, origin, body, hash"
/* Selects the records whose keys begin with ?1, without deleted ones, and without ended ones
 * unless ?2 is true.  The upper bound works because '~' sorts after every character of a key. */
#define RECORD_TABLE_BY_PREFIX                                                                     \
    "SELECT " RECORD_TABLE_COLUMNS " FROM promises"                                                \
    " WHERE key >= ?1 AND key < ?1 || '~' AND (length(body) > 0 OR (ended AND ?2)) ORDER BY key"
/* Overwrites *r with the current row of a query that begins with RECORD_TABLE_COLUMNS.  The texts
 * are valid until the query is stepped, reset or finalised.  Returns false if the row does not
 * match its hash; *r then holds the damaged values. */
bool record_table_read_row(sqlite3_stmt *q, struct record *r);

/* ---- store_record_coverage.c ---- */

/* Replaces the coverage in memory with that on disk, and so discards unwritten changes.  After
 * an error, the coverage in memory may be incomplete. */
enum err record_coverage_load(struct store *s);
/* Marks the messages `first` to `last` of a stream as not reflected, because the log has only a gap
 * or their digests.  Both seqs are included, and the caller ensures that 1 <= first <= last.
 * Messages for which record_coverage_has() is true stay reflected.  Once the coverage has
 * MISSED_RANGES_MAX ranges, the new range is merged with the stream's previous one, so the messages
 * between them count as missed too.  The function changes only memory; record_coverage_write()
 * stores the change. */
void record_coverage_add_missed(struct store *s, uint64_t stream, uint64_t first, uint64_t last);
/* Marks the messages of *m as reflected, in memory, and returns true if some were missed. */
bool record_coverage_remove_missed(struct store *s, const struct missed *m);
/* Returns true if rows that were merged from a peer reflect the message, which then must not set
 * a value.  Despite its name, the function checks only that part of the coverage: it returns false
 * for a message that the rows reflect only because the store applied it from its own log. */
bool record_coverage_has(const struct store *s, struct mark m);
/* Writes the coverage of the streams that changed.  Call it inside a transaction. */
enum err record_coverage_write(struct store *s);
/* Merges a peer's rows into the table by the rules in core/types/types_compare.h.  This carries out
 * a COMMIT_RECORDS, inside its transaction.  If an interval of keys has a damaged row, the function
 * deletes that row.  The row's true key is unknown, so in that interval the function also accepts
 * the peer's rows for messages that the table reflects already, which it would otherwise ignore.
 * It may overwrite s->scratch.
 *
 * If set->ends is true, the comparison is complete, and the function adds the messages in set->seen
 * and set->run to the coverage.  The caller saves that with record_table_save_if_changed().  An
 * answer that covers all keys has the same effect at once, so that no deleted record can come from
 * the log between the two commits. */
enum err record_table_merge(struct store *s, const struct record_set *set);

#endif
