/* gossip_latest.h - remembers the streams whose LATEST messages did not all arrive with a gap.
 *
 * When retention removes old messages, a broker can keep the newest message of each topic.  A peer
 * that offers a gap sends the kept messages within the gap as LATEST frames, and ends them with
 * COMPLETE.  Normally the receiver stores the gap only after these messages, because no ordinary
 * PULL asks for anything inside a gap.
 *
 * But one message that does not fit on the disk, or that no link lets through, must not block the
 * rest of its stream.  The broker then stores the gap without that message, and notes the stream
 * here as "left out".  Later it sends a PULL that claims to have nothing of the stream from that
 * message on, so that the peer sends the gap and its kept messages again.  The `from` of each
 * stream and `lacks_retired` are saved on disk, and survive a restart.
 *
 * A PULL is the frame with which a broker asks a peer for the messages that it lacks.  It is "open"
 * from when it is sent until its COMPLETE arrives or the broker gives it up.  A link is given by
 * its index in gossip.link.
 *
 * This header has only the data.  The logic is in gossip_latest.c. */
#ifndef CORE_GOSSIP_GOSSIP_LATEST_H
#define CORE_GOSSIP_GOSSIP_LATEST_H

#include "core/types/types.h"

enum {
    /* Delay before the broker asks again for messages that did not arrive, or that it dropped
     * because its disk failed or its queue of commits was full.  If that PULL stays unanswered, the
     * broker asks again after CUT_WAIT_MAX_MS (10 minutes).  A message that was too large for the
     * disk is instead asked for when the disk has room for it. */
    LEFT_OUT_MS = 60000,
    /* Shortest time between two PULLs for damaged retained messages.  Each read finds the damage
     * again if the peer has no intact copy, and each PULL may bring many other kept messages. */
    LATEST_REPAIR_MS = 10000,
};

/* One stream with missing LATEST messages. */
struct left_out {
    struct mark from;      /* messages from this one on may be missing */
    size_t      too_large; /* bytes of the largest message that did not fit on the disk; 0: none */
    struct mono at;        /* when a PULL is due; one sent for another reason may ask earlier */
    bool        is_asked;  /* the last PULL over left_outs.link asked for this stream */
    bool        is_here;   /* that PULL is complete, but its messages may not be on disk yet */
};

/* All streams with missing LATEST messages, and the state of the PULL that asks for them. */
struct left_outs {
    struct left_out *at; /* sorted by stream; at most STREAMS_MAX */
    uint32_t         count, cap;
    struct mono      next;     /* the entries need no check before this time */
    bool             is_news;  /* the list or `lacks_retired` must be saved */
    bool             is_noted; /* the store may hold a list that is not empty */
    uint32_t         link;     /* the link whose open PULL asks for entries; LINKS_MAX: none */
    struct mono      until;    /* when the open PULL times out */
    /* The open PULL was sent only for the streams in `at`.  Since it understates what we have, an
     * ordinary PULL must replace it after COMPLETE. */
    bool     is_extra;
    uint32_t over;     /* the link on which that ordinary PULL is due; LINKS_MAX: none */
    bool     is_next;  /* the next PULL is sent only for the streams in `at` */
    bool     has_here; /* entries may have `is_here`; they are removed once stored */
    /* Kept messages of retired streams may be missing, too: see gossip_retired.c. */
    bool lacks_retired;
    /* When the newest PULL for damaged retained messages was or will be due. */
    struct mono repair_at;
};

#endif
