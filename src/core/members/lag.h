/* lag.h - finds the members that do not keep up with the others, whatever the cause.
 *
 * The number of missing messages says little: a busy broker always lacks thousands, and a single
 * record that never arrives can stop all work groups.  So the measure is time.  The broker notes
 * which messages a member lacks, and waits until the member has these.  That is one *round*.  A
 * member is *behind* from a round that lasts LAG_BEHIND_MS until one ends within LAG_LEVEL_MS.
 * Rounds overlap, so that a backlog which arises just after the start of one is noticed in time.
 *
 * Each broker judges itself and its linked peers, from their HEADS.  It therefore also notices a
 * peer that does not know of its own lack, for example because that peer refuses a stream.
 *
 * On a line that has suddenly become narrow, HEADS wait behind the bytes that are under way, or the
 * line drops so much that its link closes.  The receiver then learns late of its own lack, so it
 * counts that delay as part of its round.  It also learns late what the sender has, so it gives way
 * unless the sender itself says that it lags.  Losing the link is no cure: a broker that was behind
 * still is when it hears a member again, until a round says otherwise.
 *
 * If several brokers wait for the same messages, the sender's uplink may be the bottleneck, or the
 * lines of the receivers.  A further round tells these apart.  It wants only messages that two
 * peers have, so it lasts long only if neither can deliver them in time.
 *
 * A broker does not count the messages that only wait for its own disk.  A checkpoint holds them up
 * for several syncs, and only the time of each sync tells a slow disk from a hanging one
 * (server/embedded/disk_watch.h). */
#ifndef CORE_MEMBERS_LAG_H
#define CORE_MEMBERS_LAG_H

#include "core/log/journal.h"

enum {
    LAG_BEHIND_MS = 15000, /* longer than the default of causal-wait, and than two syncs of 5 s */
    LAG_LEVEL_MS  = 5000,
    LAG_PARTITION_MS = 2 * LAG_BEHIND_MS,
    LAG_ROUNDS       = LAG_BEHIND_MS / LAG_LEVEL_MS,
};

/* A zeroed struct is the initial state.  The index and the bits are slots of the roster. */
struct lag {
    struct lag_round {
        struct vector wanted; /* empty: the round is not running */
        uint64_t      age_ms;
    } round[MEMBERS_MAX][LAG_ROUNDS];
    uint32_t         behind;
    bool             was_behind; /* this broker, when it lost its last link */
    struct lag_round shared;
    bool has_narrow_line; /* `shared` has lasted LAG_LEVEL_MS since the lag became noticeable */
    /* While this broker is behind: the peers that had messages for which it waited too long, and
     * those that lacked some of them as well. */
    uint32_t    ahead, alike;
    struct mono looked_at;
    /* The highest stamp among the streams that peers with a shorter quiet time have retired.  The
     * journal ignores those retirements.  The owner raises this stamp. */
    uint64_t    retired_stamp;
    struct mono heads_awaited_since[MEMBERS_MAX]; /* 0: nothing holds that member's HEADS up */
    uint64_t    heads_late_ms;                    /* the longest such wait since the last review */
};

/* Notes that a long batch, or the loss of its link, has held up the member's HEADS since then. */
void lag_await_heads(struct lag *lag, uint32_t slot, struct mono since);
void lag_on_heads(struct lag *lag, uint32_t slot, struct mono now);
/* Call this about once a second.  `peers` are the linked members that have told their heads.  A
 * clogged line can make a member seem gone for a while.  But the wait for one that is neither
 * linked nor `reachable` after LAG_PARTITION_MS does not count, because a partition is no illness.
 */
void lag_review(struct lag *lag, const struct journal *j, uint32_t peers, uint32_t reachable,
                struct mono now);
/* Returns true if this broker is behind, or has lacked a message for longer than LAG_LEVEL_MS. */
bool lag_is_noticeable(const struct lag *lag);
void lag_fini(struct lag *lag);

#endif
