/* life.h - the states of a server from its start to its exit, and the allowed transitions.
 *
 *     STARTING --> SERVING ------> STOPPING ------------------> CLOSED
 *                     |               ^                            ^
 *                     |  +------------+                            |
 *                     v  |                                         |
 *                    BROKEN ---------------> FAILING --> CONDEMNED-+
 *
 * The upper row is the normal course. The lower row handles a broker.db whose structure is damaged:
 *
 *     BROKEN      The server keeps serving what it can read, since its copy may be the only one.
 *     FAILING     Another broker has everything that is in the file, so this server stops.
 *     CONDEMNED   The file is marked, so that the next start moves it aside.
 *
 * A BROKEN server that is told to stop goes to STOPPING, as a healthy one does. Besides the arrows
 * shown, every state except CLOSED itself can go directly to CLOSED. */
#ifndef SERVER_LIFE_H
#define SERVER_LIFE_H

enum life {
    LIFE_STARTING,
    LIFE_SERVING,
    LIFE_BROKEN,
    LIFE_STOPPING, /* from this state on, the server accepts no connections */
    LIFE_FAILING,
    LIFE_CONDEMNED,
    LIFE_CLOSED, /* the threads have ended */
};
enum { LIFE_COUNT = LIFE_CLOSED + 1 };

/* Returns whether the transition is one of those described above. No state may follow itself. */
bool life_may_enter(enum life from, enum life to);
/* Sets *life to `to`. A transition that is not allowed is a bug, and fails a CHECK. */
void life_enter(enum life *life, enum life to);

/* Returns whether the server is stopping or has stopped, for any reason. */
static inline bool
life_is_ending(enum life life)
{
    return life >= LIFE_STOPPING;
}

/* Returns whether the server is stopping because broker.db is damaged. It is false in CLOSED, even
 * after a failure, so ask before the server is freed. */
static inline bool
life_has_failed(enum life life)
{
    return life == LIFE_FAILING || life == LIFE_CONDEMNED;
}

#endif
