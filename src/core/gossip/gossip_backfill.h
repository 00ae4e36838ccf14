/* gossip_backfill.h - fetches messages whose digests retention has removed.
 *
 * A broker without room for a large message stores its digest, and fetches the text later
 * (gossip_digest_only.c).  If retention removes the digest first, nothing in the log says any more
 * that a message is missing.  But that message may be the newest or the retained message of its
 * topic, and the broker would keep an outdated one for ever.
 *
 * So each stream with digests has a "range" that contains them all.  Its start is saved when the
 * first digest arrives, long before retention can remove it.  Normally the texts come in time, and
 * the range is dropped.  Otherwise the broker fetches the part that has left its log in a "round":
 * it sends each linked member in turn a PULL that claims to have nothing of that part.  All members
 * are asked, because some may have had no room either.  The range outlasts the retirement of its
 * stream, since a member with a longer retention may still have the messages in its log.
 *
 *   seq      10 ... 14  15 ... 19       the range, all below our floor
 *   peer     removed    in its log
 *   answer   GAP, LATEST and COMPLETE, then PUSH for each batch
 *
 * The broker passes each large message among these batches to the store as if it had come in a
 * LATEST frame, and the store keeps it only if its topic has no newer one.  It passes the small
 * ones too if a peer has sent digests, for example because its disk was damaged.  A round that
 * fails is repeated.  The range shrinks when all members have answered and all of that is on disk,
 * so a member that is down is asked when it returns. */
#ifndef CORE_GOSSIP_GOSSIP_BACKFILL_H
#define CORE_GOSSIP_GOSSIP_BACKFILL_H

#include "core/types/types.h"

enum {
    /* Pause between two rounds.  Each PULL may make the peer scan all its kept messages. */
    BACKFILL_PAUSE_MS = 5000,
    /* A round waits this long before its next PULL, and whenever another PULL is open. */
    BACKFILL_STEP_MS = 500,
    /* A round fails after this long without progress.  If it fails for lack of room on the disk,
     * the next one also waits this long, unless room appears earlier. */
    BACKFILL_TIMEOUT_MS = 600000,
};

struct backfill_range {
    uint64_t stream, from, upto;
    bool     has_small; /* some digests may stand for small messages */
    /* In these masks, bit i stands for the member in slot i. */
    uint32_t unlisted;   /* the last full HEADS of these members did not have the stream */
    uint32_t asked;      /* these members were linked when the last round began */
    uint64_t asked_upto; /* they have sent all that they have up to this seq */
};

struct backfill {
    struct backfill_range *range; /* in no order */
    uint32_t               count;
    bool                   must_save; /* the saved list is outdated */
    struct mono            at; /* when the next PULL is due, or when the open one times out */
    uint32_t               next_range; /* the index at which the next round looks first */
    /* The current round: */
    uint64_t stream;  /* 0 if there is no round */
    uint64_t end;     /* the last seq that the round fetches */
    uint32_t members; /* bit i: the member in slot i has not sent everything yet */
    uint64_t reached; /* the lowest of those members has sent everything up to this seq */
    uint64_t gap_to;  /* `reached` rises to this seq with the next COMPLETE */
    uint32_t link;    /* the link with the open PULL, or LINKS_MAX */
    bool     takes_small;
    bool     is_picked; /* that PULL is about to be sent */
};

#endif
