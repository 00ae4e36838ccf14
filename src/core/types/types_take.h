/* types_take.h - what goes between brokers when a client moves from one to another
 * (core/takeover/takeover.h).
 *
 * Core knows a client by a key, the hash of its name.  What else its session has is for the fronts
 * at both ends. */
#ifndef CORE_TYPES_TYPES_TAKE_H
#define CORE_TYPES_TYPES_TAKE_H

#include "base/err.h"
#include "core/types/types_store.h"

enum {
    HANDOVER_SENT_MAX       = 4096, /* messages that a client did not acknowledge */
    HANDOVER_BODY_BYTES_MAX = 512 << 10,
};

enum handover_kind {
    HANDOVER_NOTHING, /* this broker has no session with that key any more */
    HANDOVER_LENT,    /* what is left of one that another broker took: better than nothing */
    HANDOVER_SESSION,
    HANDOVER_NEWER,  /* the client connected here later than there */
    HANDOVER_DENIED, /* the session here belongs to another user, whose name is the body */
    HANDOVER_KIND_COUNT
};

/* The user as whom a client has logged in. */
struct client_user {
    uint64_t key; /* a hash of the name; 0: not known, since an older broker asks */
    bool     is_admin;
};

struct handover {
    enum handover_kind kind;
    uint64_t           stamp; /* when the client connected to who had it last, as Lamport time */
    struct mark        after; /* to be on disk before the client is answered; stream 0: nothing */
    const struct mark *seen;  /* its place in the log, as a vector ... */
    uint64_t           seen_stamp; /* ... with the highest stamp in it, as in a cursor */
    const struct located *sent;    /* what it may have, in the order in which it was sent */
    uint32_t              seen_count, sent_count;
    struct str            body; /* for the front */
};

/* A blob with one reference. */
struct handover *handover_copy(const struct handover *h);

/* ---- between core and the fronts, as facts and effects ---- */

/* A client connected here.  Out: its stamp; and take; and OK, then one TAKEN; or LIMIT; or
 * NOTFOUND: no other broker has anything of it, or says so. */
struct client_connected {
    uint64_t           key, ref; /* the client's; given back in client_taken */
    struct str         records;  /* it is told of those whose keys begin like one of these lines */
    bool               is_clean; /* its session ends, wherever it is */
    bool               is_here;  /* it was connected here before: nobody else is asked */
    struct client_user user;
};

/* All that other brokers had of it; borrowed. */
struct client_taken {
    uint64_t                 ref;
    enum err                 err;      /* OK; STALE: it connected elsewhere meanwhile */
    uint64_t                 stamp;    /* when it connected, as Lamport time */
    uint64_t                 take;     /* OK: for FACT_TAKE_DROP, when it leaves */
    bool                     is_alone; /* something may come late, such as an old will */
    const struct handover   *what;     /* NULL: nothing; messages by their lsns and marks */
    const struct record_set *records;  /* its rows; NULL: none were asked for */
};

/* A client connected to another broker: its connection here ends, and client_given must follow. */
struct client_asked {
    uint64_t           give, key, stamp;
    bool               is_clean; /* its session ends */
    bool               is_late;  /* it is connected there, so its will is no news any more */
    struct client_user user;
};
struct client_given {
    uint64_t               give;          /* of client_asked */
    uint64_t               lsn;           /* its place in this log; 0: what->seen is */
    bool                   has_published; /* what concerns it: the other broker waits for that */
    const struct handover *what;          /* borrowed; messages by their lsns */
};

/* What a client here is in the middle of: other brokers keep it in case this one dies. */
struct client_replica {
    uint64_t               key, serial; /* both are given back */
    const struct handover *what;        /* borrowed; messages by their marks; NOTHING: it is over */
};
/* Another broker has it; key 0: none is left that could. */
struct client_replica_ack {
    uint64_t key, serial;
};

#endif
