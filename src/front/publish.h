/* publish.h - what clients publish, and what becomes of it. */
#ifndef FRONT_PUBLISH_H
#define FRONT_PUBLISH_H

#include "base/buf.h"
#include "base/err.h"
#include "core/types/types.h"

struct conn;
struct server;

/* What became of a publish. */
struct outcome {
    enum err    err; /* OK; UNKNOWN: it may or may not be stored (503) */
    struct mark mark;
    uint64_t    lamport;
    bool        live;        /* its topic is not stored: it was delivered, and has no mark */
    bool        is_large;    /* not every member may take it: for AWAIT_COPIES */
    bool        is_repeated; /* of an earlier publish with the same key */
};

struct publish_args {
    struct str  topic, headers, body; /* valid by filter.h and limits.h; copied */
    uint64_t    stamp;                /* 0: none */
    struct buf *memory;               /* NULL, or where `body` lies: taken over if that is long */
    bool        keep;                 /* stored even if its topic is not; what stands for it is so
                                       * anyway: core/types/types_retained.h */
    struct str      key;              /* empty: none; else by PUBLISH_KEY_BYTES_MAX */
    struct outcome *first;            /* with a key: filled when STALE or INVALID comes back */
};
enum { PUBLISH_KEY_BYTES_MAX = 255 };
/* OK: answer(ref) follows.  BUSY: see front.h.  FULL: 507.  REFUSED: we are stopping.
 * LIMIT: it would not fit a batch (headers).  STALE: the same was published with this key before,
 * and no answer follows.  INVALID: the key was used for another message.  UNAVAILABLE: it is not
 * stored; see feature.h. */
MUST_USE enum err server_publish(struct conn *c, const struct publish_args *args, uint64_t ref);
/* "host:port" of the broker that took a message, borrowed for the turn. */
struct str server_origin_of(const struct server *s, struct mark m);
/* In nobody's name: no answer follows.  BUSY: try again soon. */
MUST_USE enum err server_publish_own(struct server *s, const struct publish_args *args);

#endif
