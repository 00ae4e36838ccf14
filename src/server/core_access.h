/* core_access.h - how other folders of the server reach core and the store.
 *
 * Links to other brokers, work groups, delayed messages and stored users exist only with the
 * embedded engine.  Their code needs core and the store, but none of the engine's other state
 * (embedded/embedded.h).  The folder jetstream/ must not include this header. */
#ifndef SERVER_CORE_ACCESS_H
#define SERVER_CORE_ACCESS_H

#include "core/broker.h"
#include "store/store.h"

struct background_work;
struct filters;
struct server;

/* The next three functions return a pointer that is valid until the engine is freed.  They return
 * NULL if the engine is `jetstream`.  They also return NULL if the embedded engine has not been
 * opened yet.  Once it is open, any thread may call them, but each object belongs to one thread. */

/* Returns core, which only the loop's thread may use. */
struct broker *server_broker(const struct server *s);
/* Returns the store.  While the store's thread runs, only that thread may use the store. */
struct store *server_store(const struct server *s);
/* Returns the store's reader.  While the reader's thread runs, only that thread may use it. */
struct store_reader *server_store_reader(const struct server *s);

/* The callers of server_start_background_read() together stay below this number of jobs.  The wills
 * have up to 53, deletions have 8, delayed messages have 2, and deleted work groups have one. */
enum { BACKGROUND_READS_MAX = 64 };
/* Like server_start_background_work(), for a job that uses the store's reader.  Such a job must
 * never run on the loop's thread, so the queue has room reserved for it. */
void server_start_background_read(struct server *s, struct background_work *w);

/* Call this for the record of a delayed message that has just been stored.  If a deletion covers
 * the message, the function has the record removed from the store, and returns true. */
bool server_drop_if_deleted(struct server *s, const struct record *r);

/* Calls store_hold() on the store's thread. */
void server_hold_log(struct server *s, uint64_t lsn);
/* Does the same for store_settle_writes(), with a copy of the vector. */
void server_settle_writes(struct server *s, const struct vector *settled);
/* Returns true if the last round of erasing has left packed writes in the log. */
bool server_has_packed_writes(const struct server *s);

/* Reads the newest message of each topic that `filters` match, in pieces between the commits.
 * Deleted and expired messages are among them.  Begin with `slot` at 0. */
enum { NEWEST_PIECE_MAX = 256 };
struct newest_scan {
    const struct filters *filters;
    uint32_t              slot;
    /* Runs on the loop's thread after each piece, also while the server closes. */
    void (*done)(struct newest_scan *scan);

    enum err     err; /* OK: the scan is complete.  MORE: another piece follows. */
    uint32_t     count;
    struct page *page[NEWEST_PIECE_MAX]; /* each has one entry; the caller drops them */
};
/* Queues the next piece.  The caller must not touch *scan until done() is called. */
void server_scan_newest(struct server *s, struct newest_scan *scan);

/* Core's direct answer to a fact. */
struct fact_answer {
    enum err err;
    /* The serial for FACT_PUBLISH, the session for FACT_SUBSCRIBE, and core's handle for FACT_AWAIT
     * or FACT_TAKE.  It is 0 for other facts.  It is valid only if `err` is OK, except for
     * FACT_TAKE, whose handle is valid whenever it is not 0 (core/types/types_take.h).
     *
     * A serial is the number by which EFFECT_ANSWER later names the publish.  Core counts stored
     * and live publishes separately, each from 1. */
    uint64_t id;
    uint64_t stamp; /* FACT_TAKE (an MQTT takeover): the Lamport time of the client's connect */
    bool     live;  /* FACT_PUBLISH: true if the message is live, and so is not stored */
};
/* Passes a fact to core, and carries out the effects before it returns.  Callbacks of the fronts,
 * such as answer(), may therefore run inside the call; reads and writes of the disk are only
 * queued.  In LIFE_CLOSED the result's `err` is REFUSED, and core does not see the fact.  Otherwise
 * core/broker.h lists the errors for each kind of fact, and says where core takes over a reference
 * that the fact holds.  All other data of the fact is borrowed for the call.
 *
 * Call it on the loop's thread, with an open embedded engine.  A call from within an effect, which
 * includes those callbacks, fails a CHECK.
 *
 * To publish, use server_publish() or server_publish_own() instead of passing FACT_PUBLISH.  They
 * note which connection waits for the answer.  server_step() records that connection under the new
 * serial before it carries out any effect, so even an immediate answer reaches it. */
struct fact_answer server_step(struct server *s, const struct fact *fact);

#endif
