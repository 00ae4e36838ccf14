/* types_request.h - what clients may ask of a broker, and how it says whether it is ready for them.
 */
#ifndef CORE_TYPES_TYPES_REQUEST_H
#define CORE_TYPES_TYPES_REQUEST_H

#include "base/str.h"
#include "core/types/types.h"

#include <stdint.h>

/* FROM_LSN: a place in this broker's own log, in this process. */
enum subscribe_from { FROM_LATEST, FROM_EARLIEST, FROM_CURSOR, FROM_SINCE, FROM_LSN };

/* Of the filters of a subscription; valid, each once.  One at least is left. */
struct filter_change {
    const struct str *add, *drop;
    uint32_t          add_count, drop_count;
};

/* How many members have a message on disk? */
struct copies_ask {
    struct mark mark;
    int         wanted;  /* > 0, or COPIES_* */
    bool        is_long; /* some members may have but its digest */
};

enum await_kind {
    AWAIT_COVERED, /* our durable vector covers `vector`, but for what is retired here */
    AWAIT_AFTER,   /* the same, but what was waited for in vain is not waited for again */
    AWAIT_COPIES,  /* `copies` members have `mark` on disk, self included */
};
enum { COPIES_MAJORITY = -1, COPIES_ALL = -2 };

enum readiness_kind {
    READINESS_READY,
    READINESS_SEEKS, /* it knows of other members, and none is linked yet */
    READINESS_FILLS, /* peers have what is missing here, or have not told yet what they have */
    READINESS_FULL,  /* its disk is; another member takes publishes, or it lacks messages */
    READINESS_DISK,  /* it fails */
    READINESS_STOPS,
    READINESS_ENGINE,   /* the servers that keep its messages cannot be used */
    READINESS_NEWCOMER, /* it started empty, and waits for the records of its cluster */
};
struct readiness {
    enum readiness_kind kind;
    uint64_t            missing; /* messages that peers have announced and that are not here */
    bool                has_caught_up; /* with its peers, since it started */
};

struct live_counts { /* of messages that are not stored */
    uint64_t published, came, delivered;
    uint64_t lost;   /* for a subscription whose client took nothing for too long */
    uint64_t missed; /* by a linked peer that takes too little */
    size_t   waiting_bytes;
};

#endif
