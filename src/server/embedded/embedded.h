/* embedded.h - the state of the embedded engine, which keeps messages in broker.db.
 *
 * The engine joins two parts that do not know each other.  Core (core/broker.h) is a state machine
 * that answers facts with effects.  The store (store/store.h) is the log on disk.  For example,
 * core answers a publish with the effect "persist this batch"; the engine gives that job to the
 * store's thread, and passes the result back to core as a fact.  Passing one fact to core and
 * carrying out its effects is a "step of core"; see server_step() in core_access.h.
 *
 * Members belong to the loop's thread unless their comment names another one.  A server with the
 * other engine has this struct too, but no core and no store in it. */
#ifndef SERVER_EMBEDDED_EMBEDDED_H
#define SERVER_EMBEDDED_EMBEDDED_H

#include "server/core_access.h"
#include "server/embedded/deleting.h"
#include "server/embedded/disk_watch.h"
#include "server/embedded/sync_watch.h"
#include "server/embedded/lost_records.h"
#include "server/embedded/quiet_time.h"
#include "server/server_private.h"
#include "store/store_erase.h"
#include "store/topics/store_abandoned.h"

enum {
    TEND_MS = 1000, /* the period of housekeeping */
    /* After a stop has begun, the server waits at most this long for two things: for the answers to
     * publishes that wait for their copies and, if broker.db is broken, for a peer to have all of
     * its messages.  front/lifecycle.h has the other limits of a stop. */
    STOP_PATIENCE_MS = 3000,
};

/* A ring of the publishes that await their answer, indexed by core's serial numbers, which come
 * without gaps. */
struct askers {
    struct asker *at;
    uint32_t      cap;         /* a power of two */
    uint64_t      first, next; /* the ring holds the serials from `first` up to before `next` */
};

enum { RECENT_WILLS = 1024 };

struct recent_will {
    uint64_t    serial;
    struct mono forget_at;
};

/* The state of erasing.c. */
struct erasing {
    struct loop_timer        timer;
    struct mono              round_at;          /* when the next round is due */
    bool                     is_stepping;       /* a step is queued, or follows after a pause */
    uint64_t                 commits;           /* the server's count after the last step */
    struct deletion_progress progress;          /* as the store has last reported it */
    struct mono              busy_until;        /* steps have pauses until then */
    bool                     has_packed_writes; /* at the end of the last round */
};

struct embedded {
    struct broker *broker; /* core */
    /* While the store's thread runs, the loop uses `store` only for the marker files beside
     * broker.db, with store_condemn() and store_rebuilt(). */
    struct store        *store;
    struct store_reader *reader; /* belongs to the reader's thread once that runs */
    struct worker       *store_worker;
    int                  lock_fd; /* holds the lock of the data folder; -1: not taken */

    struct lifecycle_hook hook;

    bool          in_effects;      /* effects are being carried out, so core must get no new fact */
    bool          is_saving_state; /* commits are staged, because one of local state follows */
    struct asker  asking;          /* set before FACT_PUBLISH; server_step() adds it to a ring */
    struct askers askers;          /* publishes that are stored */
    struct askers live_askers;  /* publishes that are not stored; they have serials of their own */
    struct buf    live_answers; /* a struct effect for each answer that server_answer_live() owes */
    struct mark   last_stored;  /* the newest message that was published here; 0: none yet */
    /* The number of publishes answered in this turn.  The connections that get the first 16 answers
     * are written to early, so that these publishers do not wait while the server sends messages to
     * thousands of subscribers. */
    uint32_t receipts;

    /* The numbers of pending requests.  The first two count the jobs for lists of topics and for
     * newest messages, and each has a limit.  `copies_waiting` counts the awaits for
     * copies on peers, which delay a stop. */
    uint32_t topics_waiting, latest_waiting, copies_waiting;

    /* order.c: the conns whose live publish waits for a stored one, linked by their `busy`; and the
     * wills that this broker has published lately, indexed by the hash of the client id. */
    struct list        order_waits;
    struct recent_will recent_wills[RECENT_WILLS];

    /* The announced heads that were missing at the last timeout in key_wait.c. */
    struct vector keys_given_up;

    struct lost_records lost_records;

    struct deleting deleting;

    /* The last of the jobs that wait for the timer `release`, or NULL: see store_job_hold(). */
    struct store_job *held_job;
    struct loop_timer release;

    struct disk_watch disk_watch;
    struct sync_watch sync_watch;
    uint64_t          jobs_done; /* by the store's thread */

    struct loop_timer tend; /* fires each TEND_MS */
    /* the server's counts of commits and of reads when `tend` fired last */
    uint64_t commits_tended, reads_tended;
    /* The store had no work left after the last housekeeping, and between the last two
     * housekeepings nothing was committed and no message was delivered from the log.
     * server_persist() clears this flag. */
    bool is_tidy;
    /* The reader was told to free its cache, and `tend` has seen no read since. */
    bool reader_rests;
    /* Set when a job that returns free memory to the system is queued for the reader's thread, and
     * cleared when that job has finished.  It keeps a second such job from being queued
     * meanwhile. */
    bool              heap_is_trimmed;
    struct store_disk disk;      /* the last report that was passed to server_looked() */
    bool              refilling; /* broker.db replaced a corrupt file, and is being filled */

    struct erasing erasing;
    bool           is_summing; /* sizes.c has a job under way */

    /* The reads of ranges.c. */
    struct range_queue {
        struct range_job *first, *last; /* of those that wait */
        uint32_t          waiting_count, running_count;
    } ranges;

    struct loop_timer retain;           /* for the next step of retention */
    uint64_t          commits_retained; /* the count of commits at the last server_on_retain() */
    bool              retain_waits;     /* a step waits for a commit whose sync it can share */
    bool              retain_is_urgent; /* retention has a backlog, or its limits are new */
    struct wall       retain_ran_at;    /* when the last step ended */
    /* The next group of commits is to include a step.  Only the store's thread uses this member. */
    bool              retains;
    struct quiet_time quiet_time;
    _Atomic uint64_t  retain_ms, retain_bytes, reserve_bytes; /* options for the store's thread */
    _Atomic uint64_t  retire_ms, topic_ms, session_end_ms;    /* likewise: see struct retention */
    _Atomic uint64_t  log_percent; /* of retention-bytes, before the last step of retention */

    struct abandoned_topics abandoned;        /* its count is 0 unless the broker warns of them */
    uint64_t                abandoned_logged; /* their count in the last line of the log */
    struct mono             abandoned_due_at; /* when a step of retention next looks for them */
};

/* Returns the state of an engine that has not been opened yet.  s->config must be set.  The caller
 * frees the result with embedded_free(). */
struct embedded *embedded_new(struct server *s);
/* Frees that state, and unlocks the data folder if it was locked.  It does not stop the threads or
 * free core, the store and its reader; the caller does that first. */
void embedded_free(struct embedded *e);

/* ---- effects ---- */

/* Carries out the effects of one step of core, in their order.  Only server_step() calls it.
 * Callbacks of the fronts run inside the call; if one passes a fact to core, a CHECK fails.
 * Answers to live publishes are kept for server_answer_live(). */
void server_carry_out(struct server *s, const struct effects *fx);
/* Calls the fronts' answer() for the live publishes that core has answered, unless the connection
 * is closing or gone.  The server calls this after each round of deliveries, even one that
 * ran out of time, so an answer may precede the delivery of its message. */
void server_answer_live(struct server *s);
/* Remembers whom to answer for `serial`.  Unless the ring is empty, a CHECK requires that `serial`
 * equals a->next.  The ring grows as needed; a zeroed ring is empty. */
void askers_add(struct askers *a, uint64_t serial, struct asker who);

/* ---- order.c ---- */

/* Notes that the will of the MQTT client with this hash is the stored publish `serial`. */
void order_on_will(struct server *s, uint64_t key, uint64_t serial);
/* Returns the stored messages that the connection's next publish follows if it is live, or NULL.
 * It may raise c->serial. */
const struct vector *order_after(struct conn *c);
/* Call this after BUSY.  If the connection has an unanswered stored publish, it is not resumed
 * before order_resume(). */
void order_wait(struct conn *c);
/* Lets those connections try again, after stored publishes have been answered. */
void order_resume(struct server *s);
/* Closes the connections that have an unanswered stored publish.  On a hanging disk, their wills
 * and later messages would wait without end, and their clients would not turn to a healthy broker.
 */
void order_close_waiting(struct server *s);

/* ---- key_wait.c ---- */

/* Call this before a publish whose key is not known.  Returns true if the publish has to wait for
 * messages that peers have announced; the front's resume() follows when the wait is over.  Do not
 * call it while the connection's `key_wait` is KEY_WAIT_RUNNING.  With `needs_stored`, the publish
 * also waits for the messages that have arrived but are not on disk yet. */
bool key_wait_begin(struct conn *c, bool needs_stored);
/* Ends that wait, whether the messages have arrived or not. */
void key_wait_end(struct conn *c, bool has_arrived);

/* ---- the store's and the reader's threads ---- */

/* Starts the store's thread and the reader's thread, the timer `tend`, and the first step of
 * retention.  Call it once, when core and the store exist.  server_stop_workers() ends the
 * threads. */
void server_start_workers(struct server *s);
/* Queues a commit for the store's thread.  It copies the struct, and takes over the references in
 * it.  For a COMMIT_BATCH, `notes` must be NULL, because the function puts the batch's idempotency
 * keys there.  When the commit has succeeded or failed, core gets FACT_PERSISTED, unless the server
 * has closed.  The result of a COMMIT_NOTES goes to its writer instead. */
void server_persist(struct server *s, const struct commit *commit);
/* Starts a commit if the filter matches a deferred message; an empty filter matches all.  A job
 * that is queued for the store's thread afterwards sees that commit.  Returns as FACT_COMMIT does.
 * Do not call it from an effect. */
enum err server_commit_deferred(struct server *s, struct str filter);
/* Queues a read for the reader's thread.  It copies `read` with its vector `have`, and keeps its
 * own reference to `want_ctx`, which is a blob or NULL.  Unless the server has closed, core later
 * gets FACT_PAGE with the number `reader`; the page is NULL if the read failed. */
void server_read(struct server *s, uint64_t reader, const struct read *read);
/* The handler of the timer `tend`, which it sets again; `ctx` is the server.  It queues the store's
 * housekeeping, whose completion calls server_looked() and server_watch().  It also does the
 * periodic work of TLS, the MQTT server and the gate, and makes the reader free its cache after a
 * period without reads. */
void server_on_tend(void *ctx);
/* Requests a step of retention; `ctx` is the server.  This is the handler of the timer `retain`.
 * Call it only while the store's thread runs.  If commits were queued since the last call, the step
 * is left to the next group of commits, whose sync it shares.  Otherwise, or if the previous
 * request still waits for a group, the step gets its own transaction.  But a step that is not
 * urgent first waits a whole sync interval for a group (retention.c).
 *
 * Further steps are scheduled automatically.  If no group has included the step in time, the
 * timer fires again.  While more is left to remove, one step follows another.  When nothing is
 * left, or when a step in its own transaction has failed, the timer is set to between 100 ms and a
 * minute, depending on the limits of retention.  The store logs a failure. */
void server_on_retain(void *ctx);

/* Returns the time in milliseconds for which a stream must be quiet before it can be retired: the
 * option `retention`, but at least a week.  Retention must also have removed all of its messages.
 * Returns 0, which means never, if retention limits neither age nor size.  The server keeps the
 * value from its start, because core and the store must agree on it: otherwise the store could
 * retire a stream to which core still appends.  Other members may lengthen it (quiet_time.h). */
uint64_t server_retire_ms(const struct config *c);
/* Copies options for the store's thread.  The limits of retention apply from the next step of
 * retention, whose timer is set to fire at once if that thread runs.  The rules for topics apply at
 * once, and the reserve of free space from the next housekeeping.  The server calls it at the start
 * and after each successful reload, with either engine. */
void server_store_options(struct server *s);
/* Hands the rules for topics to the store, behind the commits that are queued.  The store must be
 * open, but its thread need not run yet. */
void server_erase_by_rules(struct server *s);
/* Does the same with the deletions.  The function takes its own reference to deletions->ctx. */
void server_erase_deleted(struct server *s, const struct store_deletions *deletions);
/* The callback of the timer in struct erasing.  It queues the next step. */
void server_on_erase(void *ctx);

/* ---- a disk that is full, and a file that is broken ---- */

/* Copies the state of the disk that the store's thread has reported, and updates the metrics.  It
 * passes FACT_ROOM to core if disk->has_room has changed, or disk->too_large, the size from which a
 * message no longer fits on the disk.  So do not call it from an effect. */
void server_looked(struct server *s, const struct store_disk *disk);
/* Tells core the last such report, and whether the disk hangs. */
void server_tell_room(struct server *s);
/* Finds out each second whether the disk is slow (sync_watch.h), or hangs (disk_watch.h). */
void server_review_disk(struct server *s);
/* Makes the checks that follow each housekeeping and each successful reload of the options.  Call
 * it only with the embedded engine, and not from an effect, because it may pass facts to core:
 * FACT_STOP, for example, when it stops the server.  It does five things:
 *
 *   - It calls server_on_broken_file() if the store has found broker.db corrupt.  It also does so
 *     if core has rewritten a damaged batch (core/gossip/gossip_repair.h) and later found that
 *     batch damaged again.
 *   - In LIFE_BROKEN, it begins to stop the server (LIFE_FAILING) once one linked peer has all of
 *     the file's messages.  The peer may still lack fewer than CATCH_UP_ABOVE (8192) of the newest
 *     messages that were published here.
 *   - It ends `refilling` when the broker has caught up, or when the operator has set the option
 *     --accept-empty, which makes the broker serve without the missing messages.
 *   - It drops expired parked subscriptions.
 *   - It samples the load (server/rates.h). */
void server_watch(struct server *s);
/* Enters LIFE_BROKEN and logs an error.  Call it when the structure of broker.db is found damaged.
 * Does nothing unless the state is LIFE_SERVING. */
void server_on_broken_file(struct server *s);
/* Logs a warning if broker.db replaces a corrupt file (`refilling`).  With --accept-empty, it also
 * ends `refilling` at once.  Call it once, at the start. */
void server_rebuild_begins(struct server *s);
/* Returns whether the broker is stopping because of a broken file, and no single linked peer is
 * known to have all of its messages. */
bool server_waits_for_others(const struct server *s);
/* Marks a broken file to be moved aside at the next start, and enters LIFE_CONDEMNED.  Does nothing
 * unless the state is LIFE_FAILING and one linked peer is known to have all of the file's messages,
 * so call it before the links are closed.  If the marker cannot be written, the state stays
 * LIFE_FAILING. */
void server_condemn(struct server *s);

#endif
