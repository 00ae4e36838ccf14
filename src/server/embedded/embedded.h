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
    /* Of the STOP_MS that a stop may take, publishes get this long to wait for their copies, */
    STOP_COPIES_MS   = 2000,
    STOP_PATIENCE_MS = 3000, /* and this long until they have been answered. */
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

    struct loop_timer tend;                         /* fires each TEND_MS */
    uint64_t          commits_tended, reads_tended; /* the counters when it fired last */
    bool              is_tidy;      /* nothing was committed since housekeeping last had no work */
    bool              reader_rests; /* nothing was read since the reader freed its cache */
    bool              heap_is_trimmed; /* the reader's thread has just returned free memory */
    struct store_disk disk;            /* the disk as the store's thread saw it last */
    bool              refilling;       /* broker.db replaced a corrupt file, and is being filled */

    struct loop_timer   retain;           /* for the next step of retention */
    uint64_t            commits_retained; /* the counter of commits at the last such step */
    bool                retain_waits;     /* a step waits for a commit whose sync it can share */
    bool                retains;     /* each commit includes a step; the store's thread alone */
    uint64_t            retire_ms;   /* from server_retire_ms() */
    struct topic_rules *topic_rules; /* a reference to the rules, for the store */
    _Atomic uint64_t    retain_ms, retain_bytes, reserve_bytes; /* options for the store's thread */
};

/* Returns the state of an engine that has not been opened yet. */
struct embedded *embedded_new(struct server *s);
/* Frees that state, and unlocks the data folder.  Core and the store must have been freed. */
void embedded_free(struct embedded *e);

/* ---- effects ---- */

/* Carries out the effects of one step of core, in their order. */
void server_carry_out(struct server *s, const struct effects *fx);
/* Answers the publishes that were not stored.  Call it after their messages were delivered. */
void server_answer_live(struct server *s);
/* Remembers whom to answer for `serial`, which must follow the last one that was added. */
void askers_add(struct askers *a, uint64_t serial, struct asker who);

/* ---- the store's and the reader's threads ---- */

void server_start_workers(struct server *s);
/* Gives a commit to the store's thread.  Core gets FACT_PERSISTED when it is done. */
void server_persist(struct server *s, const struct commit *commit);
/* Gives a read to the reader's thread.  Core gets FACT_PAGE with the number `reader`. */
void server_read(struct server *s, uint64_t reader, const struct read *read);
/* The handlers of the timers `tend` and `retain`; `ctx` is the server. */
void server_on_tend(void *ctx);
void server_on_retain(void *ctx);

/* Returns the time after which a quiet stream is retired.  The value is fixed at the start: core
 * relies on it to go on using its own stream, and the store must not retire that stream earlier. */
uint64_t server_retire_ms(const struct config *c);
/* Passes the options about retention and free space to the store's thread; also after SIGHUP. */
void server_store_options(struct server *s);
/* Tells the store which topics keep only their newest message.  Call it on the store's thread, or
 * before that thread runs. */
void server_keep_newest(struct server *s, const struct topic_rules *rules);

/* ---- a disk that is full, and a file that is broken ---- */

/* Takes the state of the disk from the store's thread, and tells core if the room has changed. */
void server_looked(struct server *s, const struct store_disk *disk);
/* Checks whether the broker has to end because its file is broken, or has been refilled.  Call it
 * each second. */
void server_watch(struct server *s);
/* Reports that a read or the store found the structure of broker.db damaged. */
void server_on_broken_file(struct server *s);
/* Logs at the start that the file replaces a corrupt one, if it does. */
void server_rebuild_begins(struct server *s);
/* True while a broker that ends because of a broken file has messages that no peer has yet. */
bool server_waits_for_others(const struct server *s);
/* Marks a broken file to be put aside at the next start, if peers have all of its messages. */
void server_condemn(struct server *s);

#endif
