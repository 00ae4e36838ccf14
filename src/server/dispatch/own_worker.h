/* own_worker.h - a worker of a group that is part of the broker, and has no connection.
 *
 * A client gets a message together with its lease.  An own worker gets only the lease, and fetches
 * the message separately for each attempt to deliver it.  So it can wait out a long outage without
 * keeping bodies in memory, and never uses a message that has expired or was deleted meanwhile. */
#ifndef SERVER_DISPATCH_OWN_WORKER_H
#define SERVER_DISPATCH_OWN_WORKER_H

#include "base/list.h"
#include "core/groups/groups.h"

/* Marks the id of an own worker.  The id of a client is a pool handle, which never has this bit. */
#define OWN_WORKER_BIT (UINT64_C(1) << 63)

struct server;

struct own_lease {
    struct mark mark;
    uint64_t    lsn; /* position in this broker's log; 0: unknown */
    uint32_t    attempt;
};

/* The callbacks must not call the functions below. */
struct own_worker {
    uint64_t group; /* its id */
    void (*on_lease)(void *ctx, struct own_lease lease);
    /* `e` is borrowed for the call.  It is NULL if the lease has ended, for example because the
     * message is gone. */
    void (*on_fetched)(void *ctx, struct mark mark, const struct entry *e);
    /* Some messages were deleted, so the worker has to drop its copies of all. */
    void (*on_deletion)(void *ctx);
    void *ctx;

    /* Set by own_worker_add(). */
    struct server *server;
    uint64_t       id;
    struct list    link;
};

void own_worker_add(struct server *s, struct own_worker *w);
/* Gives all leases back without counting an attempt.  No callback follows. */
void own_worker_remove(struct own_worker *w);

/* Asks for up to `count` further leases, unless an earlier request is still open.  The first leases
 * that arrive end the request, and a count of 0 withdraws it. */
void own_worker_ask(struct own_worker *w, uint32_t count);
/* Calls on_fetched() once for each lease, in any order, and perhaps before it returns.  It sorts
 * the array. */
void own_worker_fetch(struct own_worker *w, struct own_lease *leases, uint32_t count);
/* Ends all fetches, which may be waiting for messages that this broker lacks.  Their leases go back
 * to the group, and on_fetched() reports that before the function returns. */
void own_worker_cancel_fetches(struct own_worker *w);
/* Returns whether the lease still lasts, and the message is not known to be done. */
bool own_worker_is_open(const struct own_worker *w, struct own_lease lease);
/* Ends a lease, unless it has ended already.  The server stores the result by itself. */
void own_worker_settle(struct own_worker *w, struct own_lease lease, struct group_ending how);

/* ---- for the rest of this folder ---- */

/* These do nothing unless the worker is an own worker that still exists. */
void own_worker_on_grant(struct server *s, const struct group_action *act);
void own_worker_on_fetched(struct server *s, uint64_t worker, struct mark mark,
                           const struct entry *e);

#endif
