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

/* Lists topics for a client. Here and below, `conn` is the handle of the client's connection, and
 * `ref` is the front's own reference for the request. */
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

/* Returns a zeroed job of this kind. */
struct store_job *store_job_new(enum job_kind kind);
/* Queues the job for the store's thread. The job is freed after its on_*_done() has run. */
void store_job_submit(struct server *s, struct store_job *j);
/* Returns the wall-clock time as the store counts it. Call it on the store's thread. */
struct wall store_job_now(struct server *s);

/* ---- commits.c ---- */

enum { COMMIT_GROUP_MAX = 256 }; /* commits in one transaction */

struct commit_group {
    struct commit_job *job[COMMIT_GROUP_MAX];
    uint32_t           count, messages;
};
/* Adds the job to the group, and flushes the group if it is now full. */
void commit_group_add(struct server *s, struct commit_group *g, struct commit_job *j);
/* Writes all commits of the group in one transaction, stores each result in its job, and empties
 * the group. Does nothing if the group is empty. */
void commit_group_flush(struct server *s, struct commit_group *g);
/* Reports the result to core or to the MQTT server, applies the records that the commit contains,
 * and releases the commit. */
void on_commit_done(struct server *s, struct commit_job *j);

/* ---- retention.c ---- */

/* Returns the current limits of retention. It is safe to call on the store's thread. */
struct retention retention_of(struct server *s);
/* Runs a step now if `j->alone` is set. Otherwise makes the next group of commits include one. */
void run_retain(struct server *s, struct retain_job *j);
/* Tells core what was removed, and schedules the next step. */
void on_retain_done(struct server *s, struct retain_job *j);
/* Does the same for a step that a group of commits has included. Takes over `retained`, which may
 * be NULL. */
void on_retain_carried(struct server *s, struct retained *retained);

/* ---- queries.c ---- */

/* Collects the requested part of the list of topics. */
void run_topics(struct server *s, struct topics_job *j);
/* Passes the topics that the client may read to its front. */
void on_topics_done(struct server *s, struct topics_job *j);
/* Runs the JOB_LATEST jobs in the array, and skips the others. Jobs beyond a limit on count and
 * bytes get the error BUSY. */
void run_latest(struct server *s, void *const *job, uint32_t count);
/* Passes the result to the front. Returns false if the job was over the limit and has been queued
 * again, in which case the caller must not free it. */
bool on_latest_done(struct server *s, struct store_job *j);
/* Reads a page of history. */
void run_read(struct server *s, struct read_job *j);
/* Passes the page to core; the page is NULL if the read failed. */
void on_read_done(struct server *s, struct read_job *j);

/* ---- retained_msgs.c ---- */

/* Reads a page of retained messages. */
void run_retained_msgs(struct server *s, struct read_job *j);
/* Passes the page to the front. If the page is empty and ends at a topic that the client may not
 * read, a new job continues the search instead. */
void on_retained_msgs_done(struct server *s, struct read_job *j);

#endif
