/* health.h - decides whether this broker is healthy, for all parts that need to know.
 *
 * The election, the dispatcher, /readyz and the heartbeat must not disagree.  Otherwise workers
 * starve at a broker that calls itself ready, or clients leave the only broker that could serve
 * them.  So health_judge() takes the facts, and gives each of these parts its answer.
 *
 * One principle is behind all its rules: a broker gives way only to a better one.
 *
 *   trouble               gives way to                 office  its workers  /readyz
 *   its disk is full      an able member               moves   get no jobs  503
 *   its disk hangs        the same (disk_watch.h)      moves   get no jobs  503
 *   it is behind (lag.h)  an able member that is not   moves   get no jobs  503
 *   it keeps stalling     an able member that does not moves   get no jobs  200
 *   its syncs are slow    a much faster able member    moves   come last    200
 *
 * In all five cases, /readyz?for=jobs answers 503, so that workers move.  A slow broker stays ready
 * because it loses nothing, and each move of a shared address costs all devices a reconnect.
 *
 * Behind a checkpoint, a slow broker's commit may take a minute.  While a commit is overdue, that
 * broker hands its jobs and wills over as if its disk hung, so some of them may happen twice.
 *
 * The facts do not name the coordinator, so an election never changes an answer.  A broker that
 * keeps crashing needs no rule, because it is not able in the first seconds of each process;
 * front/mqtt/wills/wills.h says what becomes of its wills.  front/calm.h remembers when any member
 * was last in trouble. */
#ifndef CORE_MEMBERS_HEALTH_H
#define CORE_MEMBERS_HEALTH_H

#include "core/types/types_request.h"

/* A slow broker yields if a member's syncs are HEALTH_YIELD_FACTOR times as fast, and goes on
 * yielding down to HEALTH_RETURN_FACTOR.  The gap keeps two similar brokers from taking turns. */
enum { HEALTH_YIELD_FACTOR = 4, HEALTH_RETURN_FACTOR = 2 };

enum health_disk {
    HEALTH_DISK_WORKS,
    HEALTH_DISK_FULL, /* also a hanging disk for which publishes no longer wait */
    HEALTH_DISK_FAILS,
};

struct health_facts {
    bool             is_stopping, has_caught_up, is_newcomer, has_link, lacks_stream;
    enum health_disk disk;
    bool             disk_hangs;
    bool             has_slow_syncs; /* for some time: see server/embedded/sync_watch.h */
    bool             is_overdue;     /* see server/embedded/disk_watch.h */
    uint32_t         sync_ms;
    bool             keeps_stalling; /* base/stall.h */
    bool             was_slow;       /* the last verdict had ILLNESS_SLOW */

    /* The other members.  These facts matter only if something above is wrong, or it is behind. */
    bool     has_member_in_doubt; /* it is unreachable, or neither able nor known to be ill */
    bool     has_able_peer;
    bool     is_behind_able_peer;
    bool     has_steady_peer; /* a linked, able peer that does not keep stalling */
    uint32_t peer_sync_ms;    /* of the fastest such peer */
};

struct health {
    enum readiness_kind kind;
    /* The reason for which this broker has given way; ILLNESS_NO_STORE does not depend on that. */
    enum illness illness;
    bool         is_able; /* it may be elected, and is preferred for bridges, hooks and alarms */
    /* As in struct readiness. */
    bool accepts_publishes, is_relieved, is_overdue;
};

struct health health_judge(const struct health_facts *f);

#endif
