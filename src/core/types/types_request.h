/* types_request.h - plain data for the requests that the server makes of core (broker.h), and for
 * core's answers: subscribing, waiting for copies, readiness, and counters of live messages. */
#ifndef CORE_TYPES_TYPES_REQUEST_H
#define CORE_TYPES_TYPES_REQUEST_H

#include "base/str.h"
#include "core/types/types.h"

#include <stdint.h>

/* Where a new session starts to read the log:
 *   LATEST    after the messages that this broker has or that its peers have announced
 *   EARLIEST  at the oldest stored message
 *   CURSOR    after the messages that a vector covers
 *   SINCE     at a wall-clock time
 *   LSN       at a position in this broker's own log, which must be above 0.  The engine
 *             `jetstream` ignores the position, and starts at the next new message. */
enum subscribe_from { FROM_LATEST, FROM_EARLIEST, FROM_CURSOR, FROM_SINCE, FROM_LSN };

/* A change to the filters of a session: `add` and `drop` are borrowed arrays of `add_count` and
 * `drop_count` filters.  The caller ensures that all filters are valid, that none is listed twice,
 * and that the session keeps at least one.  Adding a filter that the session has, or dropping one
 * that it lacks, has no effect. */
struct filter_change {
    const struct str *add, *drop;
    uint32_t          add_count, drop_count;
};

/* Asks whether enough members have a message on disk. */
struct copies_ask {
    struct mark mark;
    int         wanted;  /* a number above 0, COPIES_MAJORITY or COPIES_ALL */
    bool        is_long; /* the message is large: only peers that accept large messages count */
};

/* The conditions for which the server can wait with the fact FACT_AWAIT (broker.h).  `vector`,
 * `copies` and `mark` are fields of that fact. */
enum await_kind {
    /* This broker's log has all messages that `vector` covers, except for those of retired streams
     * and those that the broker has found to be lost, because no member has them. */
    AWAIT_COVERED,
    /* The same condition, but the broker remembers for which messages a wait has timed out.  While
     * it remembers them (core/missed.h), later waits skip them and end as "not reached". */
    AWAIT_AFTER,
    AWAIT_DURABLE, /* no message that `vector` covers is visible without being on disk */
    AWAIT_COPIES,  /* `copies` members, counting this broker, have `mark` on disk */
};
/* Numbers of copies that depend on the roster: a majority of its members, or all of them, whether
 * reachable or not. */
enum { COPIES_MAJORITY = -1, COPIES_ALL = -2 };

/* Whether clients may be sent to this broker, and if not, why.  "Caught up" is the state that
 * ready.h decides after the start; it includes a broker that is alone or has stopped waiting.
 * The engine `jetstream` reports only READY, STOPPING and ENGINE. */
enum readiness_kind {
    READINESS_READY,
    READINESS_SEEKING,     /* it has not caught up, and has no link with a peer */
    READINESS_CATCHING_UP, /* it has not caught up, and has a link with a peer */
    /* Its disk is full or short of room, and either another reachable member accepts publishes or
     * this broker has not caught up. */
    READINESS_FULL,
    /* Its disk fails.  Or it hangs, and a member that is able or unreachable may do better. */
    READINESS_DISK,
    READINESS_STOPPING, /* it is shutting down */
    READINESS_ENGINE,   /* the external servers that store its messages cannot be used */
    READINESS_NEWCOMER, /* it started empty, and waits for the records of its cluster */
    READINESS_STREAMS,  /* it needs a new stream to publish, and may not begin one */
    READINESS_BEHIND,   /* it serves its clients, but an able member has messages much sooner */
};
/* core/members/health.h decides these answers. */
struct readiness {
    enum readiness_kind kind;
    /* Number of announced messages that the broker still needs in order to catch up.  It is 0 once
     * the broker has caught up, even if it lags later, and while the broker is stopping. */
    uint64_t missing;
    /* The broker has caught up, whatever `kind` says.  ready.h has the one case in which this
     * becomes false again.  With `jetstream`: the engine has been usable at least once. */
    bool has_caught_up;
    /* Why the broker may not begin a stream, as a static sentence, whatever `kind` says; or NULL.
     */
    const char *stream_problem;
    /* Publishes wait in memory, as they do for up to 3 s after a crash (core/broker_log.c). */
    bool holds_publishes;
    /* The broker admits clients and stores their publishes.  That may be so before it is READY, and
     * need not be so while it is: a broker with a full disk is READY if no other one is better. */
    bool accepts_publishes;
    bool disk_hangs; /* publishes wait for it, unless the broker is relieved */
    /* This broker is ill, and a healthy peer takes over.  The peer gets this broker's jobs, its
     * part of shared subscriptions, and the wills that cannot be stored here. */
    bool is_relieved;
    /* It is relieved, because its slow disk keeps a commit waiting.  The peer then also gets the
     * jobs and wills that wait for that commit. */
    bool is_overdue;
    bool is_slow; /* it has left the office to a member whose disk is much faster */
    /* This broker or the coordinator is behind, so this broker's workers get their jobs late. */
    bool are_jobs_late;
};

/* The questions of /readyz, in its three forms, and of the heartbeat. */
enum readiness_check {
    READY_FOR_CLIENTS,
    READY_FOR_PUBLISHES,
    READY_FOR_JOBS,
    READY_FOR_HEARTBEAT
};

static inline bool
readiness_passes(const struct readiness *r, enum readiness_check check)
{
    bool is_ready = r->kind == READINESS_READY;
    switch (check) {
    case READY_FOR_CLIENTS:
        break;
    case READY_FOR_PUBLISHES:
        return r->accepts_publishes && r->kind != READINESS_BEHIND;
    case READY_FOR_JOBS:
        return is_ready && r->accepts_publishes && !r->is_relieved && !r->is_slow;
    case READY_FOR_HEARTBEAT:
        return is_ready && !r->is_relieved && !r->disk_hangs;
    }
    return is_ready;
}

/* An illness keeps a running broker from doing its part of the cluster's work. */
enum illness {
    ILLNESS_NONE,
    ILLNESS_NO_STORE, /* its disk is full, fails or hangs */
    ILLNESS_BEHIND,   /* see core/members/lag.h */
    ILLNESS_SLOW,     /* it has given way, because its syncs are slow */
    ILLNESS_STALLING, /* it has given way, because its process keeps standing still */
};

/* Returns what follows the member's name in a sentence for operators. */
static inline const char *
illness_text(enum illness illness)
{
    static const char *const text[] = {
        [ILLNESS_NONE]     = "is healthy again",
        [ILLNESS_NO_STORE] = "cannot store: its disk is full, fails or hangs",
        [ILLNESS_BEHIND]   = "is behind: check its network and its disk",
        [ILLNESS_SLOW]     = "is slow: its disk needs a second or more for a sync",
        [ILLNESS_STALLING] = "keeps stalling: check the load and the memory of its machine",
    };
    return text[illness];
}

/* The best of the reachable members, as a place for the publishes that this broker cannot store. */
enum standby {
    STANDBY_NONE,
    STANDBY_ABLE,  /* it says that it can store */
    STANDBY_AHEAD, /* it also has stored a message that is not on this broker's disk */
};

/* The steps in which a broker fetches the messages from before its start; see core/past.h. */
enum past_phase {
    PAST_NONE,      /* no linked peer has more of them */
    PAST_COMPARING, /* a member's first link is up, but its heads or records have yet to come */
    PAST_FETCHING,
};
struct past_view {
    enum past_phase phase;
    bool            is_behind;  /* the broker has not caught up with any peer */
    uint64_t        arrivals;   /* rises when a part of the past has arrived, or `is_behind` ends */
    const struct vector *heads; /* covers the past; borrowed */
    const struct vector *first_heads;   /* covers the first announcements; borrowed */
    uint64_t             last_lsn;      /* the log has no message of the past after this lsn */
    uint64_t             last_supplied; /* the highest position of a supplied message */
};
/* Stands for the time of a message that is not part of the past. */
#define PAST_NOT INT64_MAX
/* The positions below those of the retained messages that peers have supplied (core/supplied.h). */
enum {
    SUPPLIED_PENDING = 0, /* the message may be about to get a position */
    SUPPLIED_BEFORE  = 1, /* it was here before the first supplied one, or has come another way */
};

/* Counters of live messages, which are delivered but not stored. */
struct live_counts {
    /* Messages published at this broker, received from peers, and delivered to sessions. */
    uint64_t published, came, delivered;
    /* Messages that were dropped before a session took them, because too many were waiting.  A
     * message counts once for each such session. */
    uint64_t lost;
    /* Messages that were not sent to a linked peer, because its queue was full or because it does
     * not accept large messages.  A message counts once for each such peer. */
    uint64_t missed;
    size_t   waiting_bytes; /* memory of the batches with messages that sessions have yet to take */
};

#endif
