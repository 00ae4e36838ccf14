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

/* Each of these returns NULL with another engine, and before the engine is open.  The store may be
 * used only on its own thread or before that runs, and the reader likewise. */
struct broker       *server_broker(const struct server *s);
struct store        *server_store(const struct server *s);
struct store_reader *server_store_reader(const struct server *s);

/* Core's direct answer to a fact. */
struct fact_answer {
    enum err err;
    uint64_t id;    /* by the kind of fact: the serial, session, await or take that it made */
    uint64_t stamp; /* the Lamport time of a take */
    bool     live;  /* the serial is that of a publish that is not stored */
};
/* Passes a fact to core, and carries out the effects before it returns.  It must not be called from
 * within an effect.  Once the server has closed, the answer is REFUSED. */
struct fact_answer server_step(struct server *s, const struct fact *fact);

#endif
