/* store_private.h - the parts of store_sqlite; nobody outside src/store/ sees it.
 *
 *   store_sql.c     statements, transactions            store_load.c    what a start finds
 *   store_topics.h: topics                             store_latest.c  their newest messages
 *   store_segments.c  the index of the log              store_repair.c  damage, written anew
 *   store_streams.c  heads and floors  store_peers.c  the roster     store_retain.c  the front goes
 *   store_commit.c  commits            store_time.c     what time it is, and how old what is
 *   store_start.h: a start   store_reader.h: reading   store_room.h: the disk and the WAL
 *
 * What memory says of streams and topics is what the transaction in progress makes
 * of it: after a rollback all of it is loaded anew. */
#ifndef STORE_STORE_PRIVATE_H
#define STORE_STORE_PRIVATE_H

#include "base/map.h"
#include "core/types/types_erased.h"
#include "store/retention/ages.h"
#include "store/store.h"
#include "store/wal/store_vfs.h"
#include "store/store_page.h"
#include "store/store_survey.h"
#include "store/topics/store_list.h"
#include "store/topics/store_topics.h"

#include <pthread.h>
#include <sqlite3.h>
enum { ROW_DIGEST_ONLY = 1, ROW_LATE = 2, ROW_GAP = 4, ROW_REPLACED = 8 };
/* Only with ROW_REPLACED: the flags of core/types/types_erased.h, and the slack of erase/eraser.h.
 */
enum { ROW_EXPIRED = 16, ROW_DELETED = 32, ROW_WAS_RETAINED = 64 };
/* The headers and the body are valid UTF-8.  It only saves the views the work of finding out. */
enum { ROW_IS_TEXT = 128 };
enum { ROW_RULING_SHIFT = 16, ROW_RULING = 3 << ROW_RULING_SHIFT }; /* an enum ruling */
enum { ROW_FINAL = ROW_EXPIRED | ROW_DELETED, ROW_SLACK_SHIFT = 8, ROW_SLACK_UNIT = 32 };
enum { ROW_REASON_SHIFT = 2, ROW_REASON = ROW_REPLACED | ROW_FINAL | ROW_WAS_RETAINED };
static_assert((MSG_REPLACED | MSG_FINAL | MSG_WAS_RETAINED) << ROW_REASON_SHIFT == ROW_REASON,
              "the flags of a row follow from those of its message");

static inline enum ruling
row_ruling(uint64_t flags)
{
    return (enum ruling)((flags & ROW_RULING) >> ROW_RULING_SHIFT);
}

static inline uint64_t
row_flags_of(const struct msg *m)
{
    return (m->flags & MSG_DIGEST_ONLY ? ROW_DIGEST_ONLY : 0) |
           ((uint64_t)m->flags << ROW_REASON_SHIFT & ROW_REASON);
}

/* Of a message of which only the digest came, and that nothing replaced. */
#define ROW_IS_BARE "flags & 13 = 1"
enum { STREAM_FROZEN = 1, STREAM_RETIRED = 2, STORE_FILE_MODE = 0640 };
enum { STORE_PAGE_BYTES = 4096, STORE_KEY_BITS = 63 }; /* of a page; of a stream */
#ifndef STORE_SEGMENT_LSNS /* few, where a log of a dozen batches is to have an index */
#define STORE_SEGMENT_LSNS 4096
#endif
enum {
    SEGMENT_LSNS     = STORE_SEGMENT_LSNS, /* or more, up to the end of a batch */
    SEGMENT_ROWS_MAX = SEGMENT_LSNS + BATCH_MESSAGES_MAX,
    SEGMENT_BUCKETS  = 16, /* rows of postings, by topic id: each fits a page of the file */
    SEGMENT_DENSE    = 4,  /* of a topic that has one row of so many all rows are looked at */
    SEGMENT_BARE     = 1 << SEGMENT_BUCKETS, /* bit of buckets: some rows have no topic */
};
static_assert(SEGMENT_ROWS_MAX % 64 == 0, "a reader has words of 64 rows");
static_assert(SEGMENT_BUCKETS == 16, "the ids of postings in files are made with it");

enum statement {
    SQL_BEGIN,
    SQL_COMMIT,
    SQL_ROLLBACK,
    SQL_SAVE,
    SQL_SAVE_UNDO,
    SQL_SAVE_END,
    SQL_MESSAGE,
    SQL_MESSAGES, /* SQL_MESSAGES_ROWS at once */
    SQL_BATCH,
    SQL_STREAM,
    SQL_FLOOR,
    SQL_STREAM_FLAGS,
    SQL_WAIVED,
    SQL_FROZEN,
    SQL_STREAM_DROP,
    SQL_TOPIC,
    SQL_TOPIC_COUNTS,
    SQL_TOPIC_NEWEST,
    SQL_TOPIC_GONE,
    SQL_TOPIC_NAME,
    SQL_REMOVAL,
    SQL_REMOVALS_DROP,
    SQL_KEEP,
    SQL_KEPT_PUT,
    SQL_KEPT_DROP,
    SQL_HEADERS,
    SQL_LATEST_LOG,
    SQL_LATEST_KEPT,
    SQL_FRONT,
    SQL_FRONT_BATCH,
    SQL_FRONT_DEPS,
    SQL_FRONT_ROWS,
    SQL_FRONT_BACKWARDS,
    SQL_FRONT_DROP,
    SQL_MESSAGES_DROP,
    SQL_SEGMENT,
    SQL_POSTINGS,
    SQL_SEGMENTS_DROP,
    SQL_POSTINGS_DROP,
    SQL_META,
    SQL_META_DROP,
    SQL_PEER,
    SQL_PEERS_CLEAR,
    SQL_PAGES,
    SQL_PAGES_FREE,
    SQL_KNOWN,
    SQL_KNOWN_PUT,
    SQL_KNOWN_DROP,
    SQL_STANDING,
    SQL_STANDS,
    SQL_CLEARED_DROP,
    SQL_STANDING_DROP,
    SQL_STANDING_TEXT,
    SQL_RULING,
    SQL_TOPIC_REMOVED,
    SQL_TOMBSTONE,
    SQL_TOMBSTONE_PUT,
    SQL_TOMBSTONES_TRIM,
    SQL_TEXT,
    SQL_ERASE,
    SQL_RANGE,
    SQL_RANGE_ROWS,
    SQL_RANGE_DROP,
    SQL_COPIES,
    SQL_AUTO_VACUUM,
    SQL_NOTE_PUT,
    SQL_NOTE_DROP,
    SQL_NOTES_DROP,
    SQL_COUNT
};

enum { SQL_MESSAGES_ROWS = 16 };

#define SLOT_NONE UINT32_MAX
struct segment_topic {
    uint32_t id;      /* 0: rows of no topic, which concern every reader */
    uint32_t sibling; /* the next slot of its bucket, or NONE; while it is written */
    uint16_t first, last, count;
};

/* The times of some messages, by their origins' clocks; both ends are inclusive. */
struct time_span {
    struct wall earliest, latest;
};
enum { SEGMENT_TIMES_BYTES = 16 };

/* The segment that grows: written once it is whole, rebuilt from messages at start. */
struct segment {
    uint64_t              lsn_first;
    uint64_t              stamp;
    struct vector         marks; /* the highest of each stream */
    struct time_span      times;
    struct segment_topic *topic;
    uint32_t              count, cap, bare_slot;
    uint16_t              next[SEGMENT_ROWS_MAX]; /* the next row of the same topic */
};

/* A row of segments. */
struct segment_row {
    uint64_t first, last, stamp;
    uint32_t buckets;
};

struct stream {
    uint64_t          stream, head, stamp, lsn, floor, floor_stamp, floor_expired;
    uint64_t          written_lsn; /* head_lsn in its row; 0: the row must not lag */
    struct hash128    chain, floor_chain;
    struct mark_list *floor_owed; /* one reference, or NULL */
    struct wall       received;
    struct str        origin; /* of a new one, borrowed until it is written */
    bool              is_dirty, floor_is_dirty, is_retired, is_frozen;
    uint32_t          change; /* its place, from 1, in the step of retention in progress */
};

struct streams {
    struct map      by_id;
    struct stream **dirty;
    uint32_t        dirty_count, dirty_cap;
    uint32_t        retired; /* how many */
    uint64_t        due_ms;  /* retention looks at all of them after `due`, or when this */
    int64_t         due;     /* is not its policy.retire_ms */
};

struct store {
    sqlite3      *db;
    sqlite3_stmt *sql[SQL_COUNT];
    char         *dir, *path;
    uint64_t      reserve_bytes;
    int           index_fd;      /* of the WAL's index, to be closed last of all; 0: none */
    int           file_fd;       /* of the file, for the copier's pace; likewise */
    uint64_t      device, inode; /* of the file that is open */

    struct store_disk disk; /* as it was when it was looked at last */
    bool              was_corrupt, is_refusing, is_loaded;
    bool              ignores_triggers; /* of other programs; see damage/store_foreign.c */
    bool              may_retry;        /* the store has removed the cause of its last failure */
    bool              wants_reload;     /* memory is to be loaded anew after this commit */

    uint64_t       lsn;        /* last in use */
    uint64_t       lsn_first;  /* oldest that is left; lsn + 1: none */
    uint64_t       stamp;      /* highest of streams that were forgotten */
    uint64_t       retain_lsn; /* `lsn` when retention left more to take; 0: it did not */
    struct topics  topics;
    struct segment segment;
    struct streams streams;
    struct ages    ages;
    struct survey  survey;
    struct wall    crowding_at; /* of the next look of retention/store_crowding.h */
    uint64_t       probes;
    uint64_t       standing, standing_from, standing_upto, supplied_count; /* store_retained.c */

    struct commit_result *result;  /* of the commit that is being written, or NULL */
    struct wall           arrived; /* when its batch has reached this broker */
    struct wall           began;   /* when the log was last empty; 0: not since it was opened */

    struct buf scratch;

    uint32_t       wal_pages, wal_copied;  /* frames in the WAL, and of them in the file */
    uint32_t       wal_last;               /* frames of the last commit */
    int64_t        wal_bytes;              /* to which the WAL was grown ahead of use */
    uint64_t       wal_warned;             /* it was said that a reader holds so much of it */
    uint32_t       wal_next, wal_patience; /* frames when it is to begin anew; after a failure */
    bool           wal_is_short;           /* it is cut after it was copied */
    bool           wal_is_untended;        /* store_after_commit() has something to do */
    struct gather  gather;
    struct copier *copier;     /* store_copier.c; NULL: none */
    struct store_turns *turns; /* a reader's while it reads; ours while the WAL begins anew */
    uint32_t            commits, tends_waited; /* since the last store_tend(), since the snapshot */
    uint64_t            lsn_tended;            /* `lsn` at the last store_tend() */
    struct record_table *promises;             /* store_record_table.c */

    uint32_t wal_peak;       /* the most frames in the WAL since it was last truncated */
    uint32_t join_tends;     /* calls of store_tend() for which housekeeping waits for a commit */
    uint32_t time_waited;    /* calls of store_tend() since the record of the clock changed */
    bool     counts_are_due; /* the next commit of messages is to write the counts of topics */

    struct meter    meter; /* shared with the copier */
    struct wal_sync sync;
    bool            postpones_syncs;

    uint32_t         retired_count;
    struct recovered recovered;
    struct buf       texts; /* of recovered */

    struct packer   *packer; /* store_pack.h */
    struct unpacker *unpacker;
    struct eraser   *eraser; /* erase/eraser.h */

    struct topics_queue parts; /* of listings of topics */

    struct lagging_heads *lagging_heads; /* shared with the readers */
};

/* ---- store_sql.c ---- */

/* The error for a result code.  A failed fsync does not return. */
enum err sql_err(sqlite3 *db, int rc);
/* Ends the process, because the kernel may have dropped the dirty pages and report success next
 * time.  `system` is the errno, or 0. */
[[noreturn]] void sql_exit_after_failed_sync(int system);

/* Traces what went wrong while `doing` it. */
enum err sql_failed(sqlite3 *db, int rc, const char *doing);
enum err sql_exec(sqlite3 *db, const char *text);
enum err sql_prepare(sqlite3 *db, const char *text, sqlite3_stmt **out);
/* Sets *value to the first column of the query's last row, or to 0 if there is no row. */
enum err sql_read_number(sqlite3 *db, const char *text, uint64_t *value);
/* Runs a statement that gives no rows, with `value` as its only parameter. */
enum err sql_exec_with(sqlite3 *db, const char *text, uint64_t value);
/* Steps a statement that gives no rows, and makes it ready for the next use. */
enum err sql_run(sqlite3 *db, sqlite3_stmt *q);
/* ROW: true.  At the end or on failure false, the statement is reset and *e set. */
bool       sql_next(sqlite3 *db, sqlite3_stmt *q, enum err *e);
void       sql_bind_u64(sqlite3_stmt *q, int at, uint64_t value);
void       sql_bind_text(sqlite3_stmt *q, int at, struct str s);
void       sql_bind_blob(sqlite3_stmt *q, int at, const void *p, size_t n);
uint64_t   sql_u64(sqlite3_stmt *q, int column);
struct str sql_bytes(sqlite3_stmt *q, int column);
/* False: not sixteen bytes. */
bool     sql_hash(sqlite3_stmt *q, int column, struct hash128 *out);
enum err sql_statements(struct store *s);
enum err sql_meta_put(struct store *s, const char *name, uint64_t value);

/* ---- store_load.c ---- */

/* Heads, topics and the open segment, as on disk. */
enum err load_state(struct store *s);
void     load_forget(struct store *s);

/* ---- store_segments.c ---- */

/* The next row of the log; of no topic when it is for every reader: a gap, a digest. */
void segment_add(struct segment *g, struct topic *topic, const struct entry *e);
/* It is empty, and begins there. */
void segment_restart(struct segment *g, uint64_t lsn_first);
void segment_fini(struct segment *g);
/* Writes it when it is long enough and starts the next.  Call at the end of a batch. */
enum err segment_close(struct store *s);
/* Retention took all below lsn_first: so goes what speaks of nothing else. */
enum err segments_retain(struct store *s, uint64_t lsn_first);
uint64_t segment_hash(const struct segment_row *row, struct str marks);

/* ---- store_streams.c ---- */

struct stream *streams_find(const struct streams *all, uint64_t stream);
struct stream *streams_add(struct streams *all, uint64_t stream);
void           streams_fini(struct streams *all);
/* When something of the log's end came, by the clock of now. */
int64_t streams_moved(const struct store *s);
void    streams_forget(struct streams *all, uint64_t stream);
/* Gives an empty stream a floor just below `b`.  Retention may forget a retired stream while core
 * revives it. */
void streams_recall(struct stream *st, const struct batch *b);
/* `b` was appended and ends at s->lsn.  Makes the row of the stream dirty. */
void streams_append(struct store *s, struct stream *st, const struct batch *b,
                    struct wall received);
/* Brings all rows up to date. */
enum err streams_write(struct store *s);
/* These are the two halves of streams_write(), for a caller that may undo the first half without
 * loading the store's memory anew. */
enum err streams_write_rows(struct store *s);
void     streams_mark_written(struct streams *all);
/* Notes that the row of the stream is out of date. */
void     streams_mark_dirty(struct streams *all, struct stream *st);
enum err streams_write_floor(struct store *s, const struct stream_floor *f);
enum err streams_write_flags(struct store *s, uint64_t stream, uint32_t set, uint32_t clear);
enum err streams_waive(struct store *s, struct mark mark, struct wall received);
/* marks_list() of a blob in the file.  CORRUPT. */
enum err marks_read(struct str blob, struct mark_list **out);

/* ---- store_time.c ---- */

/* In the transaction of a commit, behind all that it wrote. */
enum err time_write(struct store *s, struct wall now);
/* Returns true if the record of the clock has changed, and the store could write it. */
bool time_is_unsaved(const struct store *s);
/* Writes a changed record of the clock in a transaction of its own.  With `ends`, which says that
 * the store is closing, it also writes an unchanged one, so that the downtime begins now. */
void time_tend(struct store *s, bool ends);

/* ---- store_peers.c ---- */

enum err peers_write(struct store *s, const struct member_list *list);
enum err peers_known(struct store *s, const struct known_vector *known);

/* ---- store_commit.c ---- */

/* A row of batches, but for 4 (lsn), 7 (received_ms) and 8 (flags). */
void commit_bind_batch(struct store *s, sqlite3_stmt *q, const struct batch *b);
/* Columns 5 and 8 to 10 of a row of messages; `topic` is NULL unless msg_has_topic(). */
void     commit_bind_text(sqlite3_stmt *q, const struct msg *m, const struct topic *topic);
enum err commit_begin(struct store *s);
/* COMMIT, or ROLLBACK when e is not OK or the COMMIT fails; the outcome. */
enum err commit_end(struct store *s, enum err e);

/* ---- store_foreign.c ---- */

/* Calls foreign_clear_in_file() for broker.db. */
bool foreign_clear_obstacle(struct store *s);

/* ---- store_schema.c ---- */

/* Returns the statements that make all tables and indexes. */
const char *schema_text(void);

/* ---- store_repair.c ---- */

enum err repair_batch(struct store *s, const struct batch *b, struct wall received);

#endif
