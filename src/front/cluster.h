/* cluster.h - a snapshot of the cluster as this broker sees it.
 *
 * GET /cluster shows the members, their links and the coordinator, but a front must not look into
 * the engine that knows them.  server_cluster() (front.h) therefore copies that state into the
 * plain structs below.  Another broker may have a different view at the same moment.
 *
 * The comments describe the engine `embedded`.  With `jetstream`, the members are the brokers whose
 * heartbeats have arrived through NATS, and this broker.  Another member is then linked and
 * reachable, with a lag of 0, while it is heard, and `able` means that it is also ready.  The view
 * has at most MEMBERS_MAX of those brokers, `lack` is 0, and `stamp` equals `lamport`. */
#ifndef FRONT_CLUSTER_H
#define FRONT_CLUSTER_H

#include "base/limits.h"
#include "core/types/types_request.h"
#include "core/types/types.h"

#define CLUSTER_UNKNOWN UINT64_MAX /* `lag` or `heard_ms` is not known */

/* One broker of the cluster. */
struct cluster_member {
    struct addr addr;
    struct str  host;  /* the host name, as the member's operator wrote it */
    uint64_t    nonce; /* random id of the member's current process; 0: not known */
    /* Flags:
     *
     *   self         the member is this broker
     *   linked       this broker has a direct link to the member
     *   reachable    the member can be reached, directly or through others
     *   able         the member can be elected: it is ready, is no newcomer, has a working disk
     *                with room, has not given way (core/members/health.h), and has been up for 3 s
     *   away         the member has announced that it is stopping
     *   coordinator  the member is the coordinator */
    bool self, linked, reachable, able, away, coordinator;
    /* The member's release understands records.  server_may_promise() (front.h) is false while a
     * member without this flag is reachable.  Both this flag and `large` are assumed to be true
     * until the member's current process has had a link with this broker. */
    bool     records;
    bool     large;  /* the member accepts messages above 1 MiB, and not only their digests */
    bool     shares; /* the member divides shared subscriptions by claims; assumed like `records` */
    uint32_t links;  /* bit i is set if this member and cluster_view.member[i] hear each other */
    /* Number of messages that this broker has on disk and the member is not known to have.  It is 0
     * for this broker, and CLUSTER_UNKNOWN for a member that is not linked. */
    uint64_t     lag;
    uint64_t     heard_ms; /* time since the last news of the member, direct or through others */
    enum illness illness;  /* always ILLNESS_NONE with `jetstream` */
};

/* Returns the word for the member's state that operators see. */
static inline const char *
cluster_member_health(const struct cluster_member *m)
{
    static const char *const word[] = {[ILLNESS_NO_STORE] = "cannot store",
                                       [ILLNESS_BEHIND]   = "behind",
                                       [ILLNESS_SLOW]     = "slow",
                                       [ILLNESS_STALLING] = "stalling"};
    if (!m->reachable)
        return "unreachable";
    if (m->illness != ILLNESS_NONE)
        return word[m->illness];
    return m->able ? "ok" : "not ready";
}

/* Returns true if the member stores and replicates its clients' messages.  A slow one does, and so
 * does one that keeps stalling: `reachable` and `heard_ms` show each of its stalls. */
static inline bool
cluster_member_is_serving(const struct cluster_member *m)
{
    return m->able || m->illness == ILLNESS_SLOW || m->illness == ILLNESS_STALLING;
}

/* The strings in a view are borrowed from the engine.  Use them before returning to the loop, and
 * before the next server_cluster(). */
struct cluster_view {
    struct readiness ready;
    bool             disk_works; /* the disk accepts writes, has room, and does not hang */
    /* `lamport` is this broker's Lamport clock, and `stamp` the highest Lamport time on disk. */
    uint64_t lamport, stamp;
    /* Number of messages that peers have announced and this broker lacks. */
    uint64_t    lack;
    uint64_t    epoch;    /* the epoch of the last accepted coordinator */
    const char *election; /* the name of this broker's election state */
    bool        has_coordinator;
    /* Meaningful only if `has_coordinator` is true.  Only addr, host and nonce are set. */
    struct cluster_member        coordinator;
    uint32_t                     member_count;
    struct cluster_member        member[MEMBERS_MAX];
    const struct cluster_member *self; /* points into `member` */
    /* The engine's own status as a JSON object; may be empty. */
    struct str engine;
    /* If topics pile up (store/topics/store_abandoned.h): about how many, and their filter. */
    uint64_t    abandoned_count;
    const char *abandoned_filter;
};

#define ABANDONED_TOPICS_ADVICE                                                                    \
    "Each keeps its memory for ever; set topic-retention, for example to 7d"

struct server;

/* Returns true once the records of this broker (users, sessions, wills, shares, work groups) are no
 * longer stale from the time when it was down.  Until then, the broker must not act on them.  It
 * has caught up when it has compared and applied the records of a peer, or has given up on all
 * peers; core/members/ready.h has the exact conditions and times.  A broker without peers has
 * caught up before it serves its first client, and one with `jetstream` when it first is ready.
 *
 * The result is false while the broker restores its state, and never changes back from true.
 * lifecycle.h reports the change.  The broker may still lack ordinary messages of its peers;
 * server_readiness() tells when it has those, too. */
bool server_has_caught_up(const struct server *s);

/* Returns true if this process has just stood still, and has not had the time to hear from its
 * peers since (base/stall.h). */
bool server_has_stalled(const struct server *s);
/* Returns stall_input_age_ms() for something that this process has read at that time. */
uint64_t server_input_age_ms(const struct server *s, struct mono read_at);
/* Returns true if its stalls are chronic, and the last one was shorter than `stall_ms_max`. */
bool server_keeps_stalling(const struct server *s, uint64_t stall_ms_max);

/* Both numbers include this broker.  With the engine `jetstream`, both are 1. */
struct broker_counts {
    uint32_t members, linked;
};
/* Returns the number of members, and how many of them have a direct link with this broker. */
struct broker_counts server_broker_counts(const struct server *s);

/* Returns true if `text`, of the form "host:port", names a member of the cluster, which may be this
 * broker or an unreachable one.  The host is the member's name or its IP address; no DNS
 * lookup is made.  Returns false for a malformed text. */
bool server_is_member(const struct server *s, struct str text);

#endif
