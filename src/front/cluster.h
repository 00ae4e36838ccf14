/* cluster.h - the cluster as this broker sees it, as plain data for GET /cluster. */
#ifndef FRONT_CLUSTER_H
#define FRONT_CLUSTER_H

#include "base/limits.h"
#include "core/types/types_request.h"
#include "core/types/types.h"

#define CLUSTER_UNKNOWN UINT64_MAX /* of `lag` and `heard_ms` */

struct cluster_member {
    struct addr addr;
    struct str  host;  /* as its operator wrote it */
    uint64_t    nonce; /* 0: not known */
    bool        self, linked, reachable, able, away, coordinator;
    bool        records;  /* it knows them: while one does not and is reachable, none is written */
    bool        large;    /* it takes messages of more than 1 MiB, others get their digests */
    uint32_t    links;    /* a bit for each cluster_view.member that hears it and that it hears */
    uint64_t    lag;      /* messages that are here and that it is not known to have */
    uint64_t    heard_ms; /* how long ago anything was heard of it, also through others */
};

struct cluster_view { /* texts are borrowed until the next turn */
    struct readiness             ready;
    bool                         disk_works;
    uint64_t                     lamport, stamp; /* the clock; the highest time on disk */
    uint64_t                     lack; /* messages that peers announced and that are not here */
    uint64_t                     epoch;
    const char                  *election; /* the state of it */
    bool                         has_coordinator;
    struct cluster_member        coordinator; /* of it addr, host and nonce */
    uint32_t                     member_count;
    struct cluster_member        member[MEMBERS_MAX];
    const struct cluster_member *self;   /* one of them */
    struct str                   engine; /* a JSON object of what it says of itself; may be empty */
};

struct server;
/* Does "host:port" name a member? */
bool server_is_member(const struct server *s, struct str text);

#endif
