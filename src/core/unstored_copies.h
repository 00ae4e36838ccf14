/* unstored_copies.h - stores the retained messages that have waited in memory (unstored.h).
 *
 * How.  A copy has the origin, the stamp and the time of its original.  The stamps of a stream have
 * to rise, so copies cannot join the broker's own stream.  They get a separate one, in which each
 * copy is a batch without deps.  To the log and to peers of any release, that stream looks like one
 * from the other side of a network cut.
 *
 * Who.  A second copy changes no state, but it would show in the history.  So a broker first
 * catches up, and the brokers take turns.  The origin goes first, as soon as it has room.  The
 * others wait for as long as the origin is linked and cannot store the message yet, and then follow
 * in the order of their addresses, COPY_TURN_MS apart.  Each side of a network cut stores a copy.
 */
#ifndef CORE_UNSTORED_COPIES_H
#define CORE_UNSTORED_COPIES_H

#include "core/log/commits.h"

enum {
    COPY_TURN_MS       = 3000,
    COPY_CHECK_MS      = 500,  /* the shortest time between two searches that find nothing due */
    COPIES_AT_ONCE_MAX = 1024, /* the rest follows when these are on disk */
};

/* A zeroed struct is the initial state. */
struct unstored_copies {
    uint64_t    stream; /* of the last copies; 0: the next ones begin a stream */
    struct mono check_at;
};

struct broker;

/* Hands the copies that are due to the store.  Call it in each turn. */
void unstored_copies_tick(struct broker *b);
/* The commit of a copy has ended.  After a failure, the journal is rolled back already. */
void unstored_copies_on_persisted(struct broker *b, const struct pending *p, enum err err);

#endif
