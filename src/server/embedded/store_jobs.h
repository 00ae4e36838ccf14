/* store_jobs.h - the jobs that the loop hands to the store's thread and to the reader's thread.
 *
 * The loop must not wait for the disk, so while the broker serves, it hands its work on broker.db
 * to two threads. The store's thread runs a `struct store_job`: all commits, housekeeping, and a
 * few small queries. The reader's thread runs a `struct read_job`, so that long reads do not delay
 * commits. Below, run_*() and commit_group_*() do the work on the job's thread, and on_*() handles
 * the result on the loop's thread. The engine `jetstream` starts only the reader's thread, for
 * background work. After a large transaction, the store's jobs wait for its sync on a third thread,
 * the syncer (store/wal/store_sync.h).
 *
 *     server_store.c     starts the two threads, and passes each job to its functions
 *     commits.c          writes commits, many in one transaction
 *     retention.c        removes messages that are too old or exceed the size limit
 *     erasing.c          erases single messages, and shrinks the file
 *     retained_msgs.c    reads retained messages for clients
 *     ranges.c           reads ranges of history for clients
 *     queries.c          reads pages for core; lists topics and newest messages for clients
 *
 * `struct retained` is the result of a retention step. It has nothing to do with retained
 * messages. */
#ifndef SERVER_EMBEDDED_STORE_JOBS_H
#define SERVER_EMBEDDED_STORE_JOBS_H

#include "core/retained_snapshot.h"
#include "front/background_work.h"
#include "server/embedded/embedded.h"

/* Reads of retained messages that may be under way at once; a further request gets BUSY. */
enum { RETAINED_MSG_JOBS_MAX = 2 * READS_MAX }; /* the two lanes of conn/read_turns.h */
/* Reads of ranges that take turns on the reader's thread; further ones wait. */
enum { RANGES_RUNNING_MAX = 8 };

enum job_kind {
    JOB_COMMIT,
    JOB_TICK,
    JOB_TOPICS,
    JOB_RETAIN,
    JOB_ERASE,
    JOB_LATEST,
    JOB_NEWEST,
    JOB_READ_AFTER
};

/* Writes one commit. The commits of one transaction are called a group. */
struct commit_job {
    struct commit        commit;
    struct commit_result result;
    struct user_update  *users; /* changed users, read after a successful commit, or NULL */
    /* The indexes of the batch's watched messages, from records_find_watched(). Most of them are
     * records, such as those of wills or work groups. Once they are on disk, the loop passes each
     * to the module that it concerns (server/peers/server_take.h). */
    struct buf        records;
    bool              is_alone;      /* the cluster had no other broker when the job was made */
    bool              is_first;      /* this is the first commit of its group */
    uint64_t          began_us;      /* if `is_first`: when the transaction began */
    uint64_t          ended_us;      /* if `is_first`: when its sync ended */
    struct store_disk disk;          /* if `is_first`: state of the disk after the transaction */
    bool              wants_erasing; /* if `is_first`: store_wants_erasing() */
    bool has_retention_step; /* this is the last commit of a group that included a retention step */
    struct retained *retained; /* if `has_retention_step`: what the step removed, or NULL */
};

/* Does the store's housekeeping and checks the disk, once a second. */
struct tick_job {
    bool idle; /* no commit was queued since the previous tick */
    /* Both input and result. The loop sets it if `idle` is set and an earlier tick left no
     * housekeeping to do. The job then skips the housekeeping, unless store_is_tidy() reports new
     * work, as after a retention step. After housekeeping, the job sets it to true if `idle` is set
     * and nothing is left to do, and to false otherwise. */
    bool              is_tidy;
    bool              is_probe; /* see disk_watch.h */
    uint64_t          sync_interval_ms;
    struct store_disk disk;            /* result: the state of the disk */
    bool              is_hold_overdue; /* result: store_is_hold_overdue() */
    struct wall       backup_time;     /* result: see io/backup_mark.h */
};

/* Requests a retention step. */
struct retain_job {
    /* The step may wait a whole sync interval for a commit. The job clears this member if the file
     * is well over its limit, and otherwise lets it override `alone`. */
    bool may_wait;
    /* true: run the step now; false: leave it pending, for a group of commits to include */
    bool             alone;
    struct retained *retained; /* if `alone`: what the step removed, or NULL */

    bool                    seeks_abandoned;
    struct abandoned_topics abandoned; /* if `seeks_abandoned` */
};

/* Runs a step of erasing, or tells the store what to erase. */
struct erase_job {
    enum { ERASE_STEP, ERASE_SET_RULES, ERASE_SET_DELETIONS, ERASE_SET_HOLD, ERASE_SETTLE } kind;
    struct store_rules     rules;     /* ERASE_SET_RULES: with one reference */
    struct store_deletions deletions; /* ERASE_SET_DELETIONS: likewise */
    uint64_t               held_lsn;  /* ERASE_SET_HOLD */
    struct vector          settled;   /* ERASE_SETTLE: the store takes it over */
    bool                   begins_round;
    /* The results. */
    bool                     more;
    bool                     was_hold_overdue, has_packed_writes;
    uint64_t                 took_ms;
    struct deletion_progress progress;
};

/* Lists topics for a client. In each job for a client, `conn` is the pool handle of the client's
 * connection, and `ref` is the front's own number for the request. If the connection is closing or
 * gone when the job is done, the front is not called, and the result is dropped. */
struct topics_job {
    uint64_t   conn, ref;
    struct buf names; /* the names, concatenated */
    struct buf found; /* a struct topic_found for each name */
};

/* Looks up the newest message of a topic for a client. */
struct latest_job {
    uint64_t     conn, ref;
    struct buf   topic;
    bool         is_early; /* on_latest_done() also looks at the deferred messages */
    enum err     err;      /* BUSY: no answer yet; on_latest_done() queues the job again */
    struct page *page;     /* if `err` is OK: a page with one entry */
};

/* A job for the store's thread. `kind` selects the member of the union; JOB_TICK uses `tend`. */
struct store_job {
    enum job_kind kind;
    union {
        struct commit_job   commit;
        struct tick_job     tend;
        struct retain_job   retain;
        struct erase_job    erase;
        struct topics_job   topics;
        struct latest_job   latest;
        struct newest_scan *newest;
        /* JOB_READ_AFTER: goes to the reader's thread when the commits before it are done. */
        struct read_job *read;
    };
};

/* Reads a page of the retained messages that match `filter`, starting at the topic `from`. The page
 * ends with the message that reaches `bytes_max`, or earlier, and may be empty although more
 * follows. The job sets `next` to the topic at which the next page begins, or empties it after the
 * last page. */
struct retained_msg_job {
    uint64_t                 conn, ref, rights_version;
    struct buf               filter, from, next;
    size_t                   bytes_max;
    struct readable          readable; /* with one reference of each member */
    enum standing_scope      scope;
    struct retained_snapshot snapshot; /* empty unless the reader is early */
    struct read_ahead       *ahead;    /* one reference, or NULL */
    struct retained_snapshot ahead_snapshot;
};

enum read_kind {
    READS_LOG, /* a read for core: messages of the log, or records */
    READS_RETAINED_MSGS,
    READS_FREE_CACHE, /* reads nothing: frees the reader's cache */
    READS_TRIM_HEAP,  /* reads nothing: returns the process's free memory to the system */
    READS_WORK,       /* reads nothing: runs background work of a front */
};

/* A job for the reader's thread. READS_LOG uses `reader` and `read`, READS_RETAINED_MSGS uses
 * `retained_msgs`, and both store their result in `err` and `page`. READS_WORK uses `work`. */
struct read_job {
    enum read_kind          kind;
    uint64_t                reader;
    struct read             read;
    struct retained_msg_job retained_msgs;
    struct page            *page;
    struct background_work *work;
    enum err                err;
};

/* ---- server_store.c ---- */

/* Returns a zeroed job of this kind. The caller fills it in, and passes it to
 * store_job_submit(). */
struct store_job *store_job_new(enum job_kind kind);
/* Queues the job for the store's thread, which must be running, and takes the job over. Call it on
 * the loop's thread. The loop later handles the result, never inside this call, and then frees the
 * job. Callers must limit their jobs, because more than 65536 queued jobs fail a CHECK. */
void store_job_submit(struct server *s, struct store_job *j);
/* Like store_job_submit(), but this job and all later ones wait until the links have sent their
 * frames, at the beginning of the next turn. */
void store_job_hold(struct server *s, struct store_job *j);
/* Returns the wall-clock time from store_time(). The call also lets the store notice that the clock
 * was set, so that retention does not misjudge the age of messages. Call it on the store's
 * thread. */
struct wall store_job_now(struct server *s);

/* ---- commits.c ---- */

enum { COMMIT_GROUP_MAX = 4096 }; /* commits in one transaction */

/* The commits that are collected for one transaction. To make an empty group, set `count` and
 * `messages` to 0. */
struct commit_group {
    struct commit_job *job[COMMIT_GROUP_MAX];
    uint32_t           count, messages;
};
/* Adds the job to the group, which borrows it until the flush. Flushes the group if it now has
 * COMMIT_GROUP_MAX commits, or at least 2048 messages while a retention step is pending. A commit
 * that is not a batch counts as one message. Call it on the store's thread. */
void commit_group_add(struct server *s, struct commit_group *g, struct commit_job *j);
/* Writes all commits of the group in one transaction, unless the store refuses them. A pending
 * retention step joins the transaction; if disk space is scarce or the transaction fails, the step
 * stays pending. If the step leaves more to remove, another step becomes pending for the next
 * group. Fills in each job for on_commit_done(), with its success or failure in `result`, and
 * empties the group. Does nothing if the group is empty. Call it on the store's thread. */
void commit_group_flush(struct server *s, struct commit_group *g);
/* Reports the result to core in FACT_PERSISTED, or for a COMMIT_NOTES (local state) to its
 * writer. After a success, it applies the commit's users and idempotency keys before that report,
 * and handles the messages in `j->records` after it. Once the server has closed, core is not told,
 * and those messages are skipped. It also passes `j->disk` to server_looked() if `is_first` is set,
 * and calls on_retain_carried() if `has_retention_step` is set. It releases everything that the job
 * holds, but not the job itself. */
void on_commit_done(struct server *s, struct commit_job *j);

/* ---- retention.c ---- */

/* Returns the current limits of retention. Call it on the store's thread. */
struct retention retention_of(struct server *s);
/* Ends the wait of a pending step if the step has become urgent. Call it on the loop's thread. */
void retention_review_wait(struct server *s);
/* Schedules an urgent step at once. Call it on the loop's thread. */
void retention_hurry(struct server *s);
/* If `j->alone` is set, runs a step now in place of any pending one, and stores the result in
 * `j->retained`. A failure is only logged, and leaves NULL there. Without `j->alone`, it makes a
 * step pending, for commit_group_flush(). */
void run_retain(struct server *s, struct retain_job *j);
/* Tells core what was removed, if anything, and releases `j->retained`. It then arranges the next
 * JOB_RETAIN: at once if there is more to remove; after 20 ms or the sync interval if `j->alone` is
 * false, in case no group includes the pending step; and otherwise after 100 ms to 60 s, depending
 * on the limits of retention. Once the server has closed, it only releases `j->retained`. */
void on_retain_done(struct server *s, struct retain_job *j);
/* Handles the result of a retention step that a group of commits has "carried", that is, included
 * in its transaction. Takes over `retained`, which is NULL if the step had nothing to do, and tells
 * core what was removed. If `retained` is NULL or nothing more is to be removed, it schedules the
 * next JOB_RETAIN in 100 ms to 60 s. Otherwise commit_group_flush() has made another step pending
 * already, and the timer is set to 20 ms. Once the server has closed, it only releases `retained`.
 * Call it on the loop's thread. */
void on_retain_carried(struct server *s, struct retained *retained);

/* ---- erasing.c ---- */

void run_erase(struct server *s, struct erase_job *j);
/* Notes the progress, releases the job's references, and schedules the next step. */
void on_erase_done(struct server *s, struct erase_job *j);
/* Schedules a step at once, unless steps are under way. Call it on the loop's thread. */
void erasing_hurry(struct server *s);

/* ---- queries.c ---- */

/* Appends one part of the list of topics to `j->names` and `j->found`, which must be initialised
 * without a limit. The job does not say which part: it gets the oldest one that the loop has queued
 * with store_queue_part() (store/topics/store_list.h). */
void run_topics(struct server *s, struct topics_job *j);
/* Passes the topics that the client may read to its front's topics(), and frees the job's
 * buffers. */
void on_topics_done(struct server *s, struct topics_job *j);
/* Runs the JOB_LATEST jobs among the `count` pointers to struct store_job, and skips the others.
 * Each gets the result of store_latest() in `err` and `page`. After 64 lookups or 16 MiB of bodies,
 * the remaining jobs get BUSY. */
void run_latest(struct server *s, void *const *job, uint32_t count);
/* Passes the result to the front's latest(), releases the page and the topic, and returns true. If
 * the message has expired, the front gets NOTFOUND instead. In place of any other message, the
 * front gets BUSY while more than memory.unsent_bytes wait to be sent to all clients together.
 *
 * BUSY in `err` means something else: run_latest() has not done the lookup yet. If both the
 * connection and the server are still open, the function then only queues the job again and returns
 * false; the caller must not free the job. */
bool on_latest_done(struct server *s, struct store_job *j);
/* Reads one piece of a scan. */
void run_newest(struct server *s, struct newest_scan *scan);
/* Carries out `j->read` for core, and sets `j->err` and `j->page`, which is NULL after an error. */
void run_read(struct server *s, struct read_job *j);
/* Hands the page over to core in FACT_PAGE, together with `j->reader`, by which core recognises the
 * read. If the read failed, core gets a NULL page, but not the error code. After CORRUPT, the
 * function first calls server_on_broken_file(). Once the server has closed, that call does nothing,
 * and the page is dropped. Releases what `j->read` holds, but not the job itself. */
void on_read_done(struct server *s, struct read_job *j);

/* ---- retained_msgs.c ---- */

/* Reads a page of retained messages. Sets `j->err`, `j->page` and `j->retained_msgs.next`. After an
 * error, the page is NULL and `next` is meaningless. */
void run_retained_msgs(struct server *s, struct read_job *j);
/* Passes the page or the error to the front's standing(), unless the server has closed, and
 * releases what the job holds. CORRUPT also calls server_on_broken_file().
 *
 * The client must not learn the name of a topic that it may not read. So if `next` is such a topic,
 * the function replaces it with a name just after the page's last topic. If `next` is such a topic
 * and the page is empty, there is no last topic. Only in that case is the front not called yet: a
 * new job takes over the buffers and continues the search. */
void on_retained_msgs_done(struct server *s, struct read_job *j);

#endif
