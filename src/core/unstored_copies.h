/* unstored_copies.h - stores the retained messages that have waited in memory (unstored.h).
 *
 * A copy has the origin, the stamp and the time of its original.  The stamps of a stream have
 * to rise, so copies cannot join the broker's own stream.  They get a separate one, in which each
 * copy is a batch without deps.  To the log and to peers of any release, that stream looks like one
 * from the other side of a network cut.
 *
 * A second copy changes no state, but it would show in the history.  So a broker first
 * catches up, and the brokers take turns.  The origin goes first, as soon as it has room.  The
 * others wait for as long as the origin is linked and cannot store the message yet, and then follow
 * in the order of their addresses, COPY_TURN_MS apart.  Each side of a network cut stores a copy.
 *
 * A broker that stops may be the last one to hold a message, as in a rolling restart.  So it does
 * not wait for the origin, and says goodbye only when its peers have fetched the copies. */
#ifndef CORE_UNSTORED_COPIES_H
#define CORE_UNSTORED_COPIES_H

#include "core/log/commits.h"

enum {
    COPY_TURN_MS       = 3000,
    COPY_CHECK_MS      = 500,  /* the shortest time between two searches that find nothing due */
    COPIES_AT_ONCE_MAX = 1024, /* the rest follows when these are on disk */
    COPY_STOP_TURN_MS  = 250,  /* between brokers that stop together; enough to fetch a copy */
    COPY_STOP_MS       = 1000, /* the longest that copies delay a stop */
};

/* A zeroed struct is the initial state. */
struct unstored_copies {
    uint64_t    stream;   /* of the last copies; 0: the next ones begin a stream */
    struct mono check_at; /* MONO_NEVER: the broker stops, and has stored all that it can */
    struct mono stop_by;
};

struct broker;

/* Hands the copies that are due to the store.  Call it in each turn. */
void unstored_copies_tick(struct broker *b);
/* The broker has begun to stop. */
void unstored_copies_on_stop(struct broker *b);
/* Returns true while the stopping broker has copies to store, or to give to its peers. */
bool unstored_copies_delay_stop(const struct broker *b);
/* Returns the time at which a stopping broker needs its next turn, or MONO_NEVER. */
struct mono unstored_copies_deadline(const struct broker *b);
/* The commit of a copy has ended.  After a failure, the journal is rolled back already. */
void unstored_copies_on_persisted(struct broker *b, const struct pending *p, enum err err);

#endif
