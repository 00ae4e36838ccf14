/* life.h - lets the brokers agree on the position at which a shared subscription begins.
 *
 * A share begins at the end of the log, and its progress (progress.h) counts all earlier messages
 * as finished.  But a broker that gets its first member may not know that the share exists already,
 * with a backlog.  Merging the two progresses would then lose that backlog.  So each progress
 * belongs to one "life" of the share, and only progresses of the same life are merged.
 *
 * A new life is first "proposed".  A broker with a member makes it "established" when all present
 * peers have answered its status (claims.h).  Only then are messages delivered.  When two lives
 * meet:
 *
 * - Two proposals become one, which begins at the earlier position.
 * - An established life replaces a proposal.
 * - Two established lives exist only after a network cut, or after a broker was away.  The older
 *   one wins, so the messages that only the younger one had finished are delivered again.
 *
 * The last rule has an exception.  The share may have ended and begun again while a broker was
 * away, and that broker must not bring back the old life.  So an older life gives way if its broker
 * has no member, the other broker has one, and the younger life `may_be_successor`. */
#ifndef FRONT_MQTT_SHARE_LIFE_H
#define FRONT_MQTT_SHARE_LIFE_H

#include "base/buf.h"
#include "core/types/types.h"

/* Seconds after which a cluster forgets a share that has no session at any broker. */
enum { SHARE_FORGET_TICKS = 60 };

/* Rows and frames contain these numbers. */
enum share_life_state { SHARE_UNKNOWN, SHARE_PROPOSED, SHARE_ESTABLISHED };

struct share_life {
    enum share_life_state state;
    uint64_t              born_ms; /* wall-clock time of the proposal */
    uint64_t              id;      /* random */
    /* The proposing broker had run for long enough to have seen an earlier life end.  A broker that
     * has only just started may have lost the share with its disk instead. */
    bool may_be_successor;
};

/* How a broker treats the life and the progress in a peer's status. */
enum share_life_verdict {
    SHARE_LIFE_MERGE,   /* the life is the same: merge the progresses */
    SHARE_LIFE_COMBINE, /* both are proposals: begin at the earlier position */
    SHARE_LIFE_KEEP,    /* ignore the peer's progress */
    SHARE_LIFE_REPLACE, /* take the peer's life and progress */
};

/* Returns the verdict for the broker that has `ours`.  The flags say whether each of the two
 * brokers has a session that is a member. */
enum share_life_verdict share_life_judge(const struct share_life *ours, bool has_our_sessions,
                                         const struct share_life *theirs, bool has_their_sessions);
bool                    share_life_is_older(const struct share_life *a, const struct share_life *b);

/* Appends the life to `b`, which must have no limit. */
void share_life_encode(const struct share_life *life, struct buf *b);
/* Reads a life from the front of *text, and advances *text.  Returns false if it is malformed. */
MUST_USE bool share_life_decode(struct share_life *life, struct str *text);

#endif
