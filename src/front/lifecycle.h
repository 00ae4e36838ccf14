/* lifecycle.h - lets a module take part in the start and in the orderly stop of its broker.
 *
 * The start.  The records on a broker's disk are as old as its last stop.  So a broker that has
 * just started acts on nothing that may be stale, until server_has_caught_up() (cluster.h) is true.
 *
 * The stop.  A broker that stops in good order hands over first, so that its clients can continue
 * at another broker without losses or repeats.  The stop goes through these phases, and all times
 * count from its beginning:
 *
 *   FINISH     The broker accepts no more connections, and only those publishes that it had already
 *              received (drain.h).  It still reads acknowledgements.  The phase ends when all
 *              publishes are answered and every module is idle, or after STOP_FINISH_MS.
 *   HAND_OVER  The modules publish what other brokers have to know.  The phase ends when all of
 *              them are done, or after STOP_HAND_OVER_MS.
 *   REPLICATE  The broker waits until all that it has published is on its disk, and on the disk of
 *              every linked peer, and until the peers have its deletions.  It gives up after
 *              STOP_COPIES_MS.  If its own disk took longer, up to STOP_HAND_OVER_MS, the peers get
 *              another STOP_REPLICATE_MS.
 *   GOODBYE    The broker tells its peers that it leaves, and closes all connections.  Only from
 *              here on does server_publish_own() return REFUSED.  The loop ends after STOP_MS at
 *              the latest.
 *
 * Clients stay connected until GOODBYE.  A client that then moves to another broker finds its
 * earlier messages and the state of its session there. */
#ifndef FRONT_LIFECYCLE_H
#define FRONT_LIFECYCLE_H

#include "base/list.h"

struct server;

enum stop_phase { STOP_NONE, STOP_FINISH, STOP_HAND_OVER, STOP_REPLICATE, STOP_GOODBYE };

enum {
    STOP_FINISH_MS    = 1000,
    STOP_COPIES_MS    = 2000, /* also the limit for publishes that wait for their copies */
    STOP_HAND_OVER_MS = 3000,
    STOP_REPLICATE_MS = 1000,
    STOP_MS           = 4700, /* the rest of the promised 5 s is for closing the files */
};

/* The callbacks of one module.  Each may be NULL, and each may call any function of the server. */
struct lifecycle_hook {
    void *ctx;
    /* Called once, when server_has_caught_up() has become true, and before any request that has
     * waited for this is resumed.  A broker without peers calls it before it serves a client.  A
     * broker that stops earlier never calls it. */
    void (*on_caught_up)(void *ctx);
    /* Called when no linked peer has more of the past (front/past.h), and when the broker stops
     * being behind.  That can happen several times, and before on_caught_up(). */
    void (*on_past_arrived)(void *ctx);
    /* Called repeatedly in STOP_FINISH.  Returns false while waiting is still worthwhile, for
     * example for the acknowledgements of messages in flight. */
    bool (*is_idle)(void *ctx);
    /* Called in each turn of STOP_HAND_OVER, at least once and at least every 10 ms, until all
     * modules return true in the same turn.  So it is also called again after it has returned true.
     * Returns false if there is more to publish, for example because the log is busy.  The broker
     * may not have caught up yet. */
    bool (*hand_over)(void *ctx);
    struct list link; /* belongs to the server */
};

/* Registers a hook for the rest of the server's life.  Call it before the server runs, for example
 * from mqtt_server_new().  The server keeps the pointer, and calls hooks in the order of their
 * registration. */
void server_add_hook(struct server *s, struct lifecycle_hook *hook);

/* Returns STOP_NONE unless the broker is stopping. */
enum stop_phase server_stop_phase(const struct server *s);

#endif
