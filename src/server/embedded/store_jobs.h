/* store_jobs.h - the jobs of the store's thread and of the reader's, for the files that do them.
 *
 *   server_store.c      the two threads: which job runs when, and who hears of its end
 *   commits.c    what core wants on disk, many commits in one transaction
 *   retention.c  what is too old or too much: steps that go with commits, or by themselves
 *   retained_msgs.c   what stands for topics, for clients that subscribe
 *   queries.c    history for core; the list of topics and newest messages for clients
 *
 * A run_*() works on the job's own thread, an on_*_done() on the loop's. */
#ifndef SERVER_EMBEDDED_STORE_JOBS_H
#define SERVER_EMBEDDED_STORE_JOBS_H

#include "front/background_work.h"
#include "server/embedded/embedded.h"

enum { RETAINED_MSG_JOBS_MAX = 1024 };

enum job_kind { JOB_COMMIT, JOB_TICK, JOB_TOPICS, JOB_RETAIN, JOB_LATEST };

struct commit_job {
    struct commit        commit;
    struct commit_result result;
    struct user_update  *users;   /* that it changed */
    struct buf           records; /* of records_find_watched() */
    bool                 is_alone;
    bool                 is_first; /* the first of its transaction */
    uint64_t             took_us;  /* of who leads */
    struct store_disk    disk;     /* of who leads */
    bool has_retention_step;   /* the last of a transaction that a step of retention went with */
    struct retained *retained; /* carried: what that took, or NULL */
};

struct tick_job {
    bool                idle;    /* no commit since the last one */
    bool                is_tidy; /* given: nothing to do; done: nothing left to do */
    struct topic_rules *rules;   /* one reference */
    struct store_disk   disk;
};

struct retain_job {
    bool             alone;    /* at once; else with the commits that follow */
    struct retained *retained; /* alone: what it took, or NULL */
};

struct topics_job {
    uint64_t   conn, ref;
    struct buf names; /* one after another */
    struct buf found; /* struct topic_found */
};

struct latest_job {
    uint64_t     conn, ref;
    struct buf   topic;
    enum err     err;  /* BUSY: it has to wait for its turn */
    struct page *page; /* OK: of one entry */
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

struct retained_msg_job {
    uint64_t   conn, ref;
    struct buf filter, from, next;
    size_t     bytes_max;
    /* A reference to the filters that the client may read; NULL: all that `filter` matches. */
    struct filters *readable;
};

enum read_kind {
    READS_LOG,
    READS_RETAINED_MSGS,
    READS_FREE_CACHE, /* memory is given back: the reader's ... */
    READS_TRIM_HEAP,  /* ... and that of all */
    READS_WORK,       /* of a front: it reads nothing */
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

struct store_job *store_job_new(enum job_kind kind);
void              store_job_submit(struct server *s, struct store_job *j);
/* On the store's thread. */
struct wall store_job_now(struct server *s);

/* ---- commits.c ---- */

enum { COMMIT_GROUP_MAX = 256 }; /* commits in one transaction */

struct commit_group {
    struct commit_job *job[COMMIT_GROUP_MAX];
    uint32_t           count, messages;
};
/* Commits it when it is full. */
void commit_group_add(struct server *s, struct commit_group *g, struct commit_job *j);
/* All in one transaction; it is empty then, as at the beginning. */
void commit_group_flush(struct server *s, struct commit_group *g);
void on_commit_done(struct server *s, struct commit_job *j);

/* ---- retention.c ---- */

struct retention retention_of(struct server *s);
void             run_retain(struct server *s, struct retain_job *j);
void             on_retain_done(struct server *s, struct retain_job *j);
/* A step went with a group of commits. */
void on_retain_carried(struct server *s, struct retained *retained);

/* ---- queries.c ---- */

void run_topics(struct server *s, struct topics_job *j);
void on_topics_done(struct server *s, struct topics_job *j);
/* Of these jobs, those of JOB_LATEST. */
void run_latest(struct server *s, void *const *job, uint32_t count);
/* False: it was handed to the store again, since others had filled the room. */
bool on_latest_done(struct server *s, struct store_job *j);
void run_read(struct server *s, struct read_job *j);
void on_read_done(struct server *s, struct read_job *j);

/* ---- retained_msgs.c ---- */

void run_retained_msgs(struct server *s, struct read_job *j);
void on_retained_msgs_done(struct server *s, struct read_job *j);

#endif
