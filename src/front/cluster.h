/* cluster.h - a snapshot of the cluster as this broker sees it.
 *
 * GET /cluster shows the members, their links and the coordinator, but a front must not look into
 * the engine that knows them.  server_cluster() (front.h) therefore copies that state into the
 * plain structs below.  Another broker may have a different view at the same moment. */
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
     *   able         the member can be elected: its disk works, and it has been up for 3 s
     *   away         the member has announced that it is stopping
     *   coordinator  the member is the coordinator */
    bool self, linked, reachable, able, away, coordinator;
    /* The member's release understands records.  No broker writes records while a member without
     * this flag is reachable. */
    bool     records;
    bool     large; /* accepts messages above 1 MiB; other members get only their digests */
    uint32_t links; /* bit i is set if this member and cluster_view.member[i] hear each other */
    /* Number of messages that this broker has and the member is not known to have. */
    uint64_t lag;
    uint64_t heard_ms; /* time since the last news of the member, direct or through others */
};

/* The strings in a view are borrowed until the end of the current turn of the loop. */
struct cluster_view {
    struct readiness ready;
    bool             disk_works;
    /* `lamport` is this broker's Lamport clock, and `stamp` the highest Lamport time on disk. */
    uint64_t lamport, stamp;
    /* Number of messages that peers have announced and this broker lacks. */
    uint64_t                     lack;
    uint64_t                     epoch;    /* the epoch of the coordinator's election */
    const char                  *election; /* the name of this broker's election state */
    bool                         has_coordinator;
    struct cluster_member        coordinator; /* only addr, host and nonce are set */
    uint32_t                     member_count;
    struct cluster_member        member[MEMBERS_MAX];
    const struct cluster_member *self; /* points into `member` */
    /* The engine's own status as a JSON object; may be empty. */
    struct str engine;
};

struct server;

/* Returns true if `text`, of the form "host:port", names a member of the cluster, which may be this
 * broker.  The host is the member's name or its IP address; no DNS lookup is made.  Returns false
 * for a malformed text. */
bool server_is_member(const struct server *s, struct str text);

#endif
