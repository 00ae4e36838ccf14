/* store.h - the durable journal of one broker: store_sqlite in production,
 * store_mem in the simulator.
 *
 * store_commit() runs on one thread, the only one that writes;
 * store_read() on another, with a connection of its own (store_reader_open).
 * A commit either is on disk (fsynced) when the call returns OK, or nothing of it
 * is stored.  After a failed commit every further one is refused with FULL until
 * a COMMIT_PROBE succeeds, since later batches build on the refused ones.  A
 * failed fsync ends the process: what the kernel then holds is unknown.
 * After store_postpone_syncs(), the fsync may be left to store_sync(). */
#ifndef STORE_STORE_H
#define STORE_STORE_H

#include "base/err.h"
#include "base/buf.h"
#include "core/types/types_record.h"
#include "core/types/types_retained.h"
#include "core/types/types_store.h"

struct store;
struct store_reader;

struct store_config {
    const char *dir;           /* exists, writable, locked by us; holds broker.db */
    struct str  cluster;       /* INVALID when the file belongs to another cluster */
    uint64_t    reserve_bytes; /* of free disk: see store_look() */
};

/* Opens or makes the file and recovers.  *recovered lives until store_close().
 * On failure `problem` gets one line that says what is wrong and what to do.
 * STALE: the file has a newer schema.  INVALID: another cluster.  CORRUPT, IO. */
MUST_USE enum err store_open(struct store **store, const struct store_config *config,
                             const struct recovered **recovered, struct buf *problem);
/* Readers are closed before.  NULL is fine. */
void store_close(struct store *s);
/* The file was corrupt: it was renamed, never deleted, and an empty one took its place. */
bool store_was_corrupt(const struct store *s);
/* So it was at this start or at one before, and nobody has called store_rebuilt() since. */
bool store_is_rebuilding(const struct store *s);
void store_rebuilt(struct store *s);
/* The next start takes the file for corrupt, though it can be opened. */
MUST_USE enum err store_condemn(struct store *s);

struct commit_result {
    enum err       err;
    uint64_t       lsn_first;
    bool           is_supplied; /* a retained message without an lsn has come, and is new here */
    bool           has_rulings;
    struct rulings rulings; /* of a batch; only set with `has_rulings` */
};

/* Call it before each of the next three, which get the answer, and once a second: the wall clock,
 * and a record of what it was set by meanwhile, so that nothing in the log is older for that
 * (store/retention/ages.h).  On the store's thread. */
struct wall store_time(struct store *s, const struct clocks *c);

/* All commits in one transaction: one fsync.  result[i] belongs to commit[i]; all
 * succeed or all fail (a PROBE after refused ones stands on its own).  `received`
 * is store_time().  Does not take over references. */
void store_commit(struct store *s, const struct commit *commit, uint32_t count,
                  struct wall received, struct commit_result *result);

/* The same, and behind the commits a step of retention as store_retain() does it: in the same
 * transaction, so with the same fsync.  True: one was made, and *out is what it took or NULL;
 * its results come after those of the commits.  While that says `more`, groups of some 2000
 * messages keep the step small, and it keeps pace.  False: there is to be another attempt, by
 * store_retain() if it goes on like that: commits are refused, or room is scarce.  A step that
 * fails fails no commit that would not have failed without. */
bool store_commit_retain(struct store *s, const struct commit *commit, uint32_t count,
                         struct wall now, struct commit_result *result,
                         const struct retention *policy, struct retained **out);

/* From now on, the two functions above return before the fsync if the transaction is large.  The
 * caller has to hold back their results, and whatever it reads, until store_sync() has returned. */
void store_postpone_syncs(struct store *s);
/* Are all commits on disk?  Call it on the store's thread. */
bool store_is_synced(const struct store *s);
/* Returns when all commits so far are on disk.  Any thread may call it, also during a commit. */
void store_sync(struct store *s);

/* Extends the WAL or makes a checkpoint, if the last commit made that due.  Call it after handing
 * the results back, so that they do not wait for it; otherwise the next commit does it first. */
void store_after_commit(struct store *s);

/* From now on, a thread of its own copies most of what is committed into the file: commits wait
 * less for that.  That thread calls `sleep_us` between its writes.  Until store_close(). */
typedef void store_sleep(uint32_t us);
void         store_copy_beside(struct store *s, store_sleep *sleep_us);

/* Lets housekeeping wait a little longer than `ms` for a commit that it can join, and lets an idle
 * store keep a short WAL for reuse.  With 0, the initial value, and while disk space is scarce,
 * housekeeping has transactions of its own, and an idle store truncates its WAL. */
void store_set_sync_interval(struct store *s, uint64_t ms);
/* Does the housekeeping between commits: checkpoints, the counts of topics, and the record of the
 * clock.  Call it once a second.  With `idle`, it also gives back memory, and the disk space of a
 * long WAL.  Returns store_is_tidy(). */
bool store_tend(struct store *s, bool idle);
/* False: a commit or a step of retention left something to tend. */
bool store_is_tidy(const struct store *s);

/* While the file exceeds its limit by no more than this part, retention may wait for a commit. */
enum { STORE_EXCESS_PARTS = 64 };

/* One step of retention: takes whole batches off the front, for no more than a few
 * milliseconds, in a transaction of its own.  The newest message of a topic moves to `kept`.
 * Also while commits are refused.  *out is NULL when nothing was to be done, which costs next
 * to nothing; else it is given back by retained_drop() of core/types/page.h.  On failure nothing
 * happened. */
MUST_USE enum err store_retain(struct store *s, const struct retention *policy, struct wall now,
                               struct retained **out);

/* The newest message of a topic that can be read, as one entry of a page; NOTFOUND, or CORRUPT:
 * none can.  On the store's thread. */
MUST_USE enum err store_latest(struct store *s, struct str topic, struct page **page);

/* Sets *name to the topic in a slot of the store's table, or to an empty text.  Returns NOTFOUND
 * beyond the last slot.  Call it on the store's thread. */
MUST_USE enum err store_topic_at(struct store *s, uint32_t slot, struct str *name);

struct store_disk {
    bool     has_room;    /* there is more than the reserve; until then hand over nothing new */
    bool     has_reserve; /* there is a quarter of it; else commits of batches fail */
    bool     is_read_only;
    bool     is_scarce;  /* not much more than the reserve is free */
    bool     is_corrupt; /* the file was found broken in a way that only a new one mends */
    uint64_t free_bytes, file_bytes, wal_bytes;
    uint64_t total_bytes; /* the size of the file system; 0: unknown */
    uint64_t lack_bytes;  /* so many more have to be free */
    uint64_t too_large;   /* texts of so many bytes and more do not fit, others do; 0: all do */
    uint64_t standing;    /* messages that stand for their topics */
};
/* Instead of that of store_config, from the next look on. */
void store_set_reserve(struct store *s, uint64_t bytes);
/* Looks, after which store_disk() knows; each commit of a batch does too. */
void                     store_look(struct store *s);
const struct store_disk *store_disk(const struct store *s);
/* Writes and syncs one page, unless the store refuses commits or the disk has no room. */
void store_write_probe(struct store *s, struct wall now);
/* Has `on_call` called before and after each read and sync of any store of this process, on the
 * thread that waits for the disk.  Call this before the first store is opened. */
enum disk_call { DISK_READ, DISK_SYNC, DISK_CALL_KINDS };
typedef void store_call_observer(enum disk_call kind, bool begins);
void         store_observe_calls(store_call_observer *on_call);
/* Returns the bytes that the log takes in the file, or those of all used pages until retention has
 * measured the rest (store_survey.h).  Call it on the store's thread. */
uint64_t store_log_bytes(struct store *s);

struct store_writes {
    uint64_t bytes, syncs;
    uint64_t wal_syncs,
        wal_sync_ms; /* the syncs for which commits wait, and their total duration */
};
/* Returns what the store has written to the file and its WAL since store_open() returned.  Any
 * thread may call it. */
struct store_writes store_writes(const struct store *s);
/* Lends the store a clock for `wal_sync_ms`.  Call it before another thread uses the store. */
void store_time_syncs(struct store *s, struct mono (*clock)(void));

/* One line per topic: name, messages, newest lsn.  Runs on the store's thread. */
typedef void store_topic_visitor(void *ctx, struct str name, uint64_t count, uint64_t newest_lsn);
void         store_topics(struct store *s, store_topic_visitor *visit, void *ctx);

/* The records whose keys begin with `prefix`, by key, without deleted and damaged ones; borrowed
 * for the call.  On the store's thread, or before it runs. */
typedef void      store_record_visitor(void *ctx, const struct record *r);
MUST_USE enum err store_promises_each(struct store *s, struct str prefix,
                                      store_record_visitor *visit, void *ctx);
/* The same for a caller that must know what is missing: it also gets records that ended or were
 * deleted, and damaged ones.  The key of a damaged record may be wrong, too, so the audit goes on
 * up to the first intact record behind the prefix. */
typedef void      store_record_auditor(void *ctx, const struct record *r, bool is_damaged);
MUST_USE enum err store_promises_audit(struct store *s, struct str prefix,
                                       store_record_auditor *visit, void *ctx);

/* The notes that commits wrote, by key, without damaged ones, and then those of the fallback file.
 * Only before the store's thread runs, like the next one. */
typedef void      store_note_visitor(void *ctx, struct str key, struct str body);
MUST_USE enum err store_notes(struct store *s, store_note_visitor *visit, void *ctx);

/* The messages of one origin, from an lsn on, whose headers contain a text. */
struct header_search {
    uint64_t   lsn;
    struct str text, origin;
};
typedef void store_header_visitor(void *ctx, uint64_t lsn, const struct msg *m, uint64_t lamport);
MUST_USE enum err store_find_headers(struct store *s, const struct header_search *search,
                                     store_header_visitor *visit, void *ctx);

/* Counts the messages that follow `after` in its stream, up to `most`, without the broker's own
 * records and events.  Returns 0 if the file cannot be read. */
uint64_t store_count_after(struct store *s, struct mark after, uint64_t most);

MUST_USE enum err store_reader_open(struct store_reader **reader, const struct store *s);
void              store_reader_close(struct store_reader *r);
/* What is damaged stands in the page, in the place of what was there; CORRUPT: the file is, so
 * that nothing can be read.  *page has one reference; each batch in it has one of its own, the
 * caller's too.  A page may be empty and still move lsn_next on: a call looks at a bounded piece
 * of the log.  count_max 0: no bound. */
MUST_USE enum err store_read(struct store_reader *r, const struct read *read, struct page **page);
struct standing_read {
    struct str  from; /* the first name that may be wanted; empty: all */
    names_want *want;
    const void *ctx;
    size_t      bytes_max;    /* stop after the entry that reaches it */
    bool        wants_empty;  /* also return the empty messages that have cleared a topic */
    bool        wants_erased; /* with those, also tombstones, which get ERASED_RETAINED_HEADERS */
};
/* Messages that stand for their topics, by name.  `next` gets where to go on; empty: that was the
 * last.  Otherwise as store_read(); a damaged one is left out. */
MUST_USE enum err store_standing(struct store_reader *r, const struct standing_read *read,
                                 struct page **page, struct buf *next);
/* Nobody reads: gives back what only made the next reads faster.  On the reader's thread. */
void store_reader_rest(struct store_reader *r);
/* Nobody waits for answers any more: reads that begin from now on are BUSY.  On any thread. */
void store_reader_end(struct store_reader *r);

#endif
