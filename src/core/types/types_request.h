/* types_request.h - plain data for the requests that the server makes of core (broker.h), and for
 * core's answers: subscribing, waiting for copies, readiness, and counters of live messages. */
#ifndef CORE_TYPES_TYPES_REQUEST_H
#define CORE_TYPES_TYPES_REQUEST_H

#include "base/str.h"
#include "core/types/types.h"

#include <stdint.h>

/* Where a new session starts to read the log:
 *   LATEST    at the next new message
 *   EARLIEST  at the oldest stored message
 *   CURSOR    after the messages that a vector covers
 *   SINCE     at a wall-clock time
 *   LSN       at a position in this broker's own log, obtained from the same process */
enum subscribe_from { FROM_LATEST, FROM_EARLIEST, FROM_CURSOR, FROM_SINCE, FROM_LSN };

/* A change to the filters of a session: `add` and `drop` are borrowed arrays of `add_count` and
 * `drop_count` filters.  All filters must be valid, none may be listed twice, and the session must
 * keep at least one. */
struct filter_change {
    const struct str *add, *drop;
    uint32_t          add_count, drop_count;
};

/* Asks whether enough members have a message on disk. */
struct copies_ask {
    struct mark mark;
    int         wanted;  /* a number above 0, COPIES_MAJORITY or COPIES_ALL */
    bool        is_long; /* the message is large, so some members may have only its digest */
};

/* The conditions for which the server can wait with the fact FACT_AWAIT (broker.h).  `vector`,
 * `copies` and `mark` are fields of that fact. */
enum await_kind {
    AWAIT_COVERED, /* this broker's disk has all that `vector` covers, except for retired streams */
    AWAIT_AFTER,   /* the same, but after one timeout nobody waits for the same messages again */
    AWAIT_COPIES,  /* `copies` members, counting this broker, have `mark` on disk */
};
/* Numbers of copies that depend on the roster: a majority of its members, or all of them, whether
 * reachable or not. */
enum { COPIES_MAJORITY = -1, COPIES_ALL = -2 };

/* Whether clients may be sent to this broker, and if not, why.  See ready.h. */
enum readiness_kind {
    READINESS_READY,
    READINESS_SEEKING,     /* it knows of other members, but has no link with any yet */
    READINESS_CATCHING_UP, /* it lacks messages that peers have, or waits for their HEADS */
    /* Its disk is full, and either another member accepts publishes or this broker has not caught
     * up. */
    READINESS_FULL,
    READINESS_DISK,     /* its disk is failing */
    READINESS_STOPPING, /* it is shutting down */
    READINESS_ENGINE,   /* the external servers that store its messages cannot be used */
    READINESS_NEWCOMER, /* it started empty, and waits for the records of its cluster */
};
struct readiness {
    enum readiness_kind kind;
    uint64_t            missing; /* messages that peers have announced and that are not here yet */
    bool                has_caught_up; /* it has caught up with its peers since it started */
};

/* Counters of live messages, which are delivered but not stored. */
struct live_counts {
    /* Messages published at this broker, received from peers, and delivered to sessions. */
    uint64_t published, came, delivered;
    uint64_t lost;          /* dropped for a session whose client read nothing for too long */
    uint64_t missed;        /* not sent to a linked peer because it was too slow */
    size_t   waiting_bytes; /* memory of the messages that sessions have yet to take */
};

#endif
