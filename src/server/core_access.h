/* core_access.h - how other folders of the server reach core and the store.
 *
 * Links to other brokers, work groups, delayed messages and stored users exist only with the
 * embedded engine.  Their code needs core and the store, but none of the engine's other state
 * (embedded/embedded.h).  The folder jetstream/ must not include this header. */
#ifndef SERVER_CORE_ACCESS_H
#define SERVER_CORE_ACCESS_H

#include "core/broker.h"
#include "store/store.h"

struct server;

/* Returns core, which only the loop's thread may use.  Like the next two functions, it returns a
 * pointer that is valid until the engine is freed, or NULL with the engine `jetstream` and before
 * the embedded engine has been opened. */
struct broker *server_broker(const struct server *s);
/* Returns the store.  Use it only on the store's thread, or before that thread starts. */
struct store *server_store(const struct server *s);
/* Returns the store's reader.  Use it only on the reader's thread, or before that thread starts. */
struct store_reader *server_store_reader(const struct server *s);

/* Core's direct answer to a fact. */
struct fact_answer {
    enum err err;
    /* The serial for FACT_PUBLISH, the session for FACT_SUBSCRIBE, and core's handle for FACT_AWAIT
     * or FACT_TAKE.  It is 0 for other facts. */
    uint64_t id;
    uint64_t stamp; /* the Lamport time of a take */
    bool     live;  /* the serial is that of a publish that is not stored */
};
/* Passes a fact to core, and carries out the effects before it returns.  Callbacks of the fronts,
 * such as answer(), may therefore run inside the call; reads and writes of the disk are only
 * queued.  The result's `err` is that of broker_step() for this kind of fact.  In LIFE_CLOSED it is
 * REFUSED, and core does not see the fact.
 *
 * Call it on the loop's thread, with an open embedded engine.  A call from within an effect, which
 * includes those callbacks, fails a CHECK. */
struct fact_answer server_step(struct server *s, const struct fact *fact);

#endif
