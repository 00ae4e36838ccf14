/* lifecycle.h - the server's side of front/lifecycle.h, which describes the start and the stop. */
#ifndef SERVER_LIFECYCLE_H
#define SERVER_LIFECYCLE_H

#include "front/lifecycle.h"
#include "io/loop.h"
#include "server/life.h"

enum { START_BRIEF_WAIT_MS = 1000 };

struct lifecycle {
    struct list       hooks;
    bool              has_caught_up;
    uint64_t          past_arrivals; /* those of struct past_view that the hooks have heard of */
    enum stop_phase   phase;
    struct mono       stop_began;
    struct mono       phase_until; /* the time at which the broker gives up on the current phase */
    struct loop_timer poll;        /* makes sure that there are turns during a stop */
    struct loop_timer limit;       /* ends the loop after STOP_MS */
};

/* Initialises s->lifecycle, which owns no memory.  Call it before any hook is added. */
void lifecycle_init(struct server *s);
/* Returns true if the broker has not caught up, has run for less than START_BRIEF_WAIT_MS, and a
 * peer may be running.  Requests that must not wait for an unreachable peer wait only this long. */
bool lifecycle_expects_records_soon(const struct server *s);
/* Tells the hooks if the broker has just caught up, or the past has arrived.  Call it before the
 * loop starts, and after each turn of the engine. */
void lifecycle_check_caught_up(struct server *s);
/* Moves a stop on as far as possible, and does nothing if the server is not stopping.  Call it at
 * the end of each turn.  While `has_deliveries_left` is set, no connection is closed. */
void lifecycle_continue_stop(struct server *s, bool has_deliveries_left);
/* Begins an orderly stop.  `why` is LIFE_STOPPING or LIFE_FAILING. */
void server_begin_stop(struct server *s, enum life why);

#endif
