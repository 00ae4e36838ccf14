/* embedded.h - the state of the embedded engine, which keeps messages in broker.db.
 *
 * The engine joins two parts that do not know each other.  Core (core/broker.h) is a state machine
 * that answers facts with effects.  The store (store/store.h) is the log on disk.  For example,
 * core answers a publish with the effect "persist this batch"; the engine gives that job to the
 * store's thread, and passes the result back to core as a fact.
 *
 * Members belong to the loop's thread unless their comment names another one.  A server with the
 * other engine has this struct too, but no core and no store in it. */
#ifndef SERVER_EMBEDDED_EMBEDDED_H
#define SERVER_EMBEDDED_EMBEDDED_H

#include "server/core_access.h"
#include "server/server_private.h"

enum {
    TEND_MS = 1000, /* the period of housekeeping */
    /* Time from the start of a stop for which publishes may still wait for their copies. */
    STOP_COPIES_MS = 2000,
    /* Time from the start of a stop for which the server waits until those publishes are answered,
     * and until peers have the messages of a broken file.  Both are part of STOP_MS. */
    STOP_PATIENCE_MS = 3000,
};

/* A ring of the publishes that await their answer, indexed by core's serial numbers, which come
 * without gaps. */
struct askers {
    struct asker *at;
    uint32_t      cap;         /* a power of two */
    uint64_t      first, next; /* the ring holds the serials from `first` up to before `next` */
};

struct embedded {
    struct broker       *broker;
    struct store        *store;  /* belongs to the store's thread once that runs */
    struct store_reader *reader; /* belongs to the reader's thread */
    struct worker       *store_worker;
    int                  lock_fd; /* holds the lock of the data folder; -1: not taken */

    bool          in_effects;   /* effects are being carried out, so no new step may begin */
    struct asker  asking;       /* the publish that core is being told of */
    struct askers askers;       /* publishes that are stored */
    struct askers live_askers;  /* publishes that are not stored; they have serials of their own */
    struct buf    live_answers; /* answers to those, which wait until the messages are delivered */
    uint32_t      receipts;     /* publishes that were answered in this turn */

    /* Requests that wait for a thread or for other brokers; each kind has a limit. */
    uint32_t topics_waiting, latest_waiting, standing_waiting, copies_waiting;

    struct loop_timer tend; /* fires each TEND_MS */
    /* the server's counts of commits and of reads when `tend` fired last */
    uint64_t          commits_tended, reads_tended;
    bool              is_tidy;      /* nothing was committed since housekeeping last had no work */
    bool              reader_rests; /* nothing was read since the reader freed its cache */
    bool              heap_is_trimmed; /* the reader's thread has just returned free memory */
    struct store_disk disk;            /* the disk as the store's thread saw it last */
    bool              refilling;       /* broker.db replaced a corrupt file, and is being filled */

    struct loop_timer retain;           /* for the next step of retention */
    uint64_t          commits_retained; /* the counter of commits at the last such step */
    bool              retain_waits;     /* a step waits for a commit whose sync it can share */
    /* each group of commits includes a step; only the store's thread uses this member */
    bool                retains;
    uint64_t            retire_ms;   /* from server_retire_ms() */
    struct topic_rules *topic_rules; /* a reference to the rules, for the store */
    _Atomic uint64_t    retain_ms, retain_bytes, reserve_bytes; /* options for the store's thread */
};

/* Returns the state of an engine that has not been opened yet.  s->config must be set.  The caller
 * frees the result with embedded_free(). */
struct embedded *embedded_new(struct server *s);
/* Frees that state, and unlocks the data folder.  Core and the store must have been freed. */
void embedded_free(struct embedded *e);

/* ---- effects ---- */

/* Carries out the effects of one step of core, in their order.  Only server_step() calls it.
 * Callbacks of the fronts run inside the call, and must not pass facts to core.  Answers to live
 * publishes are kept for server_answer_live(). */
void server_carry_out(struct server *s, const struct effects *fx);
/* Calls the fronts' answer() for the live publishes that core has answered.  Call it after their
 * messages were delivered.  An answer is held back further while an earlier stored publish of the
 * same connection is unanswered. */
void server_answer_live(struct server *s);
/* Remembers whom to answer for `serial`.  Unless the ring is empty, `serial` must equal a->next.
 * The ring grows as needed; a zeroed ring is empty. */
void askers_add(struct askers *a, uint64_t serial, struct asker who);

/* ---- the store's and the reader's threads ---- */

/* Starts the store's thread and the reader's thread, the timer `tend`, and the first step of
 * retention.  Call it once, when core and the store exist.  server_stop_workers() ends the
 * threads. */
void server_start_workers(struct server *s);
/* Queues a commit for the store's thread.  It copies the struct, and takes over the references in
 * it.  When the commit has succeeded or failed, core gets FACT_PERSISTED, unless the server has
 * closed.  The result of a COMMIT_NOTES goes to mqtt_server_on_saved() instead. */
void server_persist(struct server *s, const struct commit *commit);
/* Queues a read for the reader's thread.  It copies `read` with its vector `have`, and keeps its
 * own reference to `want_ctx`.  Unless the server has closed, core later gets FACT_PAGE with the
 * number `reader`; the page is NULL if the read failed. */
void server_read(struct server *s, uint64_t reader, const struct read *read);
/* The handler of the timer `tend`, which it sets again; `ctx` is the server.  It queues the store's
 * housekeeping, and does the periodic work of TLS, the MQTT server and the gate. */
void server_on_tend(void *ctx);
/* The handler of the timer `retain`; `ctx` is the server.  It queues a step of retention, whose
 * completion schedules the next one. */
void server_on_retain(void *ctx);

/* Returns the time in milliseconds after which a quiet stream is retired: the option `retention`,
 * but at least a week.  Returns 0, which means never, if retention limits neither age nor size.
 * The server keeps the value from its start: core relies on it to go on using its own stream, and
 * the store must not retire that stream earlier. */
uint64_t server_retire_ms(const struct config *c);
/* Copies the options about retention, topics and free space for the store's thread, which applies
 * them with its next step of retention or housekeeping.  If that thread runs, a step of retention
 * is scheduled at once.  Call it at the start and after SIGHUP. */
void server_store_options(struct server *s);
/* Tells the store which topics keep only their newest message whole; their older messages become
 * digest-only.  The rules apply from the next message on, and the store keeps its own reference to
 * them.  Call it on the store's thread, or before that thread runs. */
void server_keep_newest(struct server *s, const struct topic_rules *rules);

/* ---- a disk that is full, and a file that is broken ---- */

/* Copies the state of the disk that the store's thread has reported, and updates the metrics.  If
 * `has_room` or `too_large` has changed, it passes FACT_ROOM to core, so do not call it from an
 * effect. */
void server_looked(struct server *s, const struct store_disk *disk);
/* Makes the periodic checks; call it each second.  It notices a broken broker.db, and begins to
 * stop the server (LIFE_FAILING) once a peer has the file's messages.  It ends `refilling` when the
 * broker has caught up or --accept-empty is set.  It also drops expired parked subscriptions. */
void server_watch(struct server *s);
/* Enters LIFE_BROKEN and logs an error.  Call it when the structure of broker.db is found damaged.
 * Does nothing unless the state is LIFE_SERVING. */
void server_on_broken_file(struct server *s);
/* Logs a warning if broker.db replaces a corrupt file (`refilling`).  With --accept-empty, it also
 * ends `refilling` at once.  Call it once, at the start. */
void server_rebuild_begins(struct server *s);
/* Returns whether the broker is stopping because of a broken file, and has messages that no peer
 * has yet. */
bool server_waits_for_others(const struct server *s);
/* Marks a broken file to be moved aside at the next start, and enters LIFE_CONDEMNED.  Does nothing
 * unless the state is LIFE_FAILING and peers have all of the file's messages; the state also stays
 * if the mark cannot be written.  Call it before the links are closed. */
void server_condemn(struct server *s);

#endif
