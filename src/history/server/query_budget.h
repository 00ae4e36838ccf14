/* query_budget.h - lets the requests to /query and /series take turns at one budget of memory.
 *
 * A quarter of the budget is seats, and the rest is the pool (history/series/query_room.h).  A
 * query that finds the pool empty frees all that it has, waits until twice as much is free,
 * and starts again.  So no query waits while it holds memory, and small ones pass the large ones.
 *
 * The user with the fewest running queries goes first, and no user gets all seats or all places in
 * the queue.  All functions belong to the loop's thread. */
#ifndef HISTORY_SERVER_QUERY_BUDGET_H
#define HISTORY_SERVER_QUERY_BUDGET_H

#include "base/list.h"
#include "base/map.h"
#include "history/series/query_room.h"

struct conn;

/* A request embeds a zeroed ticket, and sets the two callbacks. */
struct query_ticket {
    void (*start)(struct query_ticket *t, struct conn *c); /* from the query's beginning */
    /* Frees a request that waits.  The budget has refused it, or its client is gone. */
    void (*drop)(struct query_ticket *t);
    struct query_room room;

    struct query_budget *budget; /* NULL unless the ticket runs or waits */
    struct query_user   *user;
    struct list          in_queue;
    size_t               wanted_bytes; /* of the pool, for the next start */
    struct conn         *conn;         /* NULL unless the ticket waits */
    uint32_t             waited_s;
};

/* A blob, because connections close after the layer does. */
struct query_budget {
    struct query_pool pool;
    struct list       queue;
    struct map        users;
    uint32_t          seat_count, running_count, waiting_count;
    uint64_t          refused_count;
    bool              is_admitting;
};

/* Calls start() or drop(), at once or later.  Meanwhile the budget owns the connection's call. */
void query_ticket_enter(struct query_ticket *t, struct conn *c);
/* Returns true if query_room_hold() has failed only because of other queries.  The request then
 * frees its results, and calls query_ticket_enter() again. */
bool query_ticket_can_retry(const struct query_ticket *t);
/* Call it when the request is freed, in any state.  A query that lacked room counts as refused. */
void query_ticket_leave(struct query_ticket *t);

struct query_budget *query_budget_open(size_t bytes);
void                 query_budget_resize(struct query_budget *b, size_t bytes);
void                 query_budget_tick(struct query_budget *b); /* each second */
void                 query_budget_close(struct query_budget *b);

#endif
