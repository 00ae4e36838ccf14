/* store_jobs.h - the jobs that the loop hands to the store's thread and to the reader's thread.
 *
 * The loop must never wait for the disk, so two threads do all work on broker.db. The store's
 * thread runs a `struct store_job`: all writes, and a few small queries. The reader's thread runs a
 * `struct read_job`, so that long reads do not delay commits. For each kind of job, run_*() does
 * the work on the job's thread, and on_*_done() handles the result on the loop's thread.
 *
 *     server_store.c     starts the two threads, and passes each job to its functions
 *     commits.c          writes commits, many in one transaction
 *     retention.c        removes messages that are too old or exceed the size limit
 *     retained_msgs.c    reads retained messages for clients
 *     queries.c          reads history for core; lists topics and newest messages for clients
 *
 * `struct retained` is the result of a retention step. It has nothing to do with retained
 * messages. */
#ifndef SERVER_EMBEDDED_STORE_JOBS_H
#define SERVER_EMBEDDED_STORE_JOBS_H

#include "front/background_work.h"
#include "server/embedded/embedded.h"

/* Reads of retained messages that may be under way at once; a further request gets BUSY. */
enum { RETAINED_MSG_JOBS_MAX = 1024 };

enum job_kind { JOB_COMMIT, JOB_TICK, JOB_TOPICS, JOB_RETAIN, JOB_LATEST };

/* Writes one commit. The commits of one transaction are called a group. */
struct commit_job {
    struct commit        commit;
    struct commit_result result;
    struct user_update  *users; /* the users that the commit has changed, or NULL */
    /* indexes of the batch's messages that the server itself must handle; from
     * records_find_watched() */
    struct buf        records;
    bool              is_alone; /* the cluster had no other broker when the job was made */
    bool              is_first; /* this is the first commit of its group */
    uint64_t          took_us;  /* if `is_first`: duration of the transaction */
    struct store_disk disk;     /* if `is_first`: state of the disk after the transaction */
    bool has_retention_step; /* this is the last commit of a group that included a retention step */
    struct retained *retained; /* if `has_retention_step`: what the step removed, or NULL */
};

/* Does the store's housekeeping and checks the disk, once a second. */
struct tick_job {
    bool idle; /* there was no commit since the previous tick */
    /* the store has no housekeeping left; the loop passes its belief, and the job updates it */
    bool                is_tidy;
    struct topic_rules *rules; /* the job holds one reference */
    struct store_disk   disk;
};

/* Requests a retention step. */
struct retain_job {
    /* true: run the step now; false: include it in the next group of commits */
    bool             alone;
    struct retained *retained; /* if `alone`: what the step removed, or NULL */
};

/* Lists topics for a client. In all jobs, `conn` is the pool handle of the client's connection, and
 * `ref` is the front's own reference for the request. If the connection has closed by the time that
 * a job is done, its result is dropped. */
struct topics_job {
    uint64_t   conn, ref;
    struct buf names; /* the names, concatenated */
    struct buf found; /* a struct topic_found for each name */
};

/* Looks up the newest message of a topic for a client. */
struct latest_job {
    uint64_t     conn, ref;
    struct buf   topic;
    enum err     err;  /* BUSY: the lookup was not run, and must be queued again */
    struct page *page; /* if `err` is OK: a page with one entry */
};

/* A job for the store's thread. `kind` selects the member of the union; JOB_TICK uses `tend`. */
struct store_job {
    enum job_kind kind;
    union {
        struct commit_job commit;
        struct tick_job   tend;
        struct retain_job retain;
        struct topics_job topics;
        struct latest_job latest;
    };
};

/* Reads a page of the retained messages that match `filter`, starting at the topic `from`. The job
 * sets `next` to the topic at which the next page begins. */
struct retained_msg_job {
    uint64_t   conn, ref;
    struct buf filter, from, next;
    size_t     bytes_max;
    /* The filters that the client may read, with one reference. NULL: the client may read all
     * topics that `filter` matches. */
    struct filters *readable;
};

enum read_kind {
    READS_LOG, /* a page of history for core */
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
 * the loop's thread. The job is freed after its on_*_done() has run, which is never inside this
 * call. Callers must limit their jobs, because more than 65536 queued jobs fail a CHECK. */
void store_job_submit(struct server *s, struct store_job *j);
/* Returns the wall-clock time as the store counts it. Call it on the store's thread. */
struct wall store_job_now(struct server *s);

/* ---- commits.c ---- */

enum { COMMIT_GROUP_MAX = 256 }; /* commits in one transaction */

/* The commits that are collected for one transaction. To make an empty group, set `count` and
 * `messages` to 0. */
struct commit_group {
    struct commit_job *job[COMMIT_GROUP_MAX];
    uint32_t           count, messages;
};
/* Adds the job to the group, which borrows it until the flush. Flushes the group if it now has
 * COMMIT_GROUP_MAX commits, or at least 2048 messages while a retention step is pending. Call it on
 * the store's thread. */
void commit_group_add(struct server *s, struct commit_group *g, struct commit_job *j);
/* Writes all commits of the group in one transaction, together with a retention step if one is
 * pending. Stores each commit's success or failure in its job's `result`, and empties the group.
 * Does nothing if the group is empty. Call it on the store's thread. */
void commit_group_flush(struct server *s, struct commit_group *g);
/* Reports the result to core, or for a COMMIT_NOTES to the MQTT server. After a success, it also
 * applies the commit's users, idempotency keys and records. It releases everything that the job
 * holds, but not the job itself. */
void on_commit_done(struct server *s, struct commit_job *j);

/* ---- retention.c ---- */

/* Returns the current limits of retention. It is safe to call on the store's thread. */
struct retention retention_of(struct server *s);
/* Runs a step now if `j->alone` is set, and stores the result in `j->retained`. A failure is only
 * logged. Without `j->alone`, it makes the next group of commits include a step. */
void run_retain(struct server *s, struct retain_job *j);
/* Tells core what was removed, releases `j->retained`, and schedules the next step. That step
 * follows at once if there is more to remove, after 20 ms if `j->alone` is false, and otherwise
 * after 100 ms to 60 s, depending on the limits of retention. */
void on_retain_done(struct server *s, struct retain_job *j);
/* Tells core what a step within a group of commits has removed, and schedules the next step if
 * nothing more is to be removed; otherwise the next group includes another step. Takes over
 * `retained`, which may be NULL. Call it on the loop's thread. */
void on_retain_carried(struct server *s, struct retained *retained);

/* ---- queries.c ---- */

/* Appends the next requested part of the list of topics (store/topics/store_list.h) to `j->names`
 * and `j->found`, which must be initialised without a limit. */
void run_topics(struct server *s, struct topics_job *j);
/* Passes the topics that the client may read to its front's topics(), and frees the job's
 * buffers. */
void on_topics_done(struct server *s, struct topics_job *j);
/* Runs the JOB_LATEST jobs among the `count` pointers to struct store_job, and skips the others.
 * Each gets the result of store_latest() in `err` and `page`. After 64 lookups or 16 MiB of bodies,
 * the remaining jobs get BUSY. */
void run_latest(struct server *s, void *const *job, uint32_t count);
/* Passes the result to the front's latest(), releases the page and the topic, and returns true. An
 * expired message becomes NOTFOUND, and a message becomes BUSY while clients leave more than
 * UNSENT_BYTES_MAX unread. Returns false if the job got BUSY from run_latest() and has been queued
 * again; the caller must then not free it. */
bool on_latest_done(struct server *s, struct store_job *j);
/* Carries out `j->read` for core, and sets `j->err` and `j->page`, which is NULL after an error. */
void run_read(struct server *s, struct read_job *j);
/* Hands the page over to core in FACT_PAGE, or drops it if the server has closed. The page is NULL
 * if the read failed, and CORRUPT also calls server_on_broken_file(). Releases what `j->read`
 * holds. */
void on_read_done(struct server *s, struct read_job *j);

/* ---- retained_msgs.c ---- */

/* Reads a page of retained messages. Sets `j->err`, `j->retained_msgs.next`, and `j->page`, which
 * is NULL after an error. */
void run_retained_msgs(struct server *s, struct read_job *j);
/* Passes the page or the error to the front's standing(), and releases what the job holds. CORRUPT
 * also calls server_on_broken_file(). The client never learns the name of a topic that it may not
 * read: if `next` is such a topic, it is replaced by a name just after the page's last topic. If
 * the page is empty then, a new job continues the search instead. */
void on_retained_msgs_done(struct server *s, struct read_job *j);

#endif
