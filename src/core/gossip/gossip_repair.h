/* gossip_repair.h - what is stored and cannot be read any more is mended.
 *
 * A page names the batches that are damaged in our store; and a peer may send a batch of which
 * it has but the digest of some message.  What is stored is read by itself at first: often the
 * rest of the file says what it was.  Else it is asked of one linked member after the other
 * that has it, by a PULL whose `have` ends just before it and whose credit is good for one
 * batch.  What comes goes to the store as COMMIT_REPAIR.  Who has nothing better is asked
 * again ever more seldom; meanwhile others get a gap in its place (gossip_serve.c).
 *
 *   UNREAD -> READING -> WANTED -> ASKED(member) -> STORING -> MENDED    found again: UNREAD
 *             READING -> STORING: it was told by our own store
 *             ASKED, STORING -> WANTED: that member did not answer, or had no more of it
 *
 * A subscriber that reaches such a message waits while a linked member that may have it has not
 * been asked yet, but no longer than `causal-wait`.  It also waits for a message that is known to
 * exist and cannot be fetched now, because a peer sends it later, or because the disk had no room
 * and no peer shows it.  And it waits at a damaged message while some member has no link, because
 * that member may be restarting.  After one such wait has timed out, subscribers skip these waits
 * until a text arrives or a member offers more, so that a hundred messages cost one wait.
 *
 * If the disk has no room for the text, the broker fetches it only for a subscriber that waits, and
 * delivers it from memory: the batch is "borrowed".
 *
 * A batch that was mended and is found damaged again says that the file itself is broken:
 * `futile`. */
#ifndef CORE_GOSSIP_GOSSIP_REPAIR_H
#define CORE_GOSSIP_GOSSIP_REPAIR_H

#include "core/log/journal.h"

enum {
    REPAIRS_MAX        = 64,   /* then those that were mended are forgotten, then none is noted */
    REPAIRS_BARE_MAX   = 32,   /* of digests that no subscriber has come to: damage has the rest */
    REPAIR_WAIT_MS     = 1000, /* for an answer; and until a holder is looked for again, at first */
    REPAIR_WAIT_MAX_MS = 3600000,
    REPAIR_CREDIT      = 1, /* of the PULL: one batch may overdraw it */
};

enum repair_state {
    REPAIR_NOTED, /* just now */
    REPAIR_UNREAD,
    REPAIR_READING,
    REPAIR_WANTED,
    REPAIR_ASKED,
    REPAIR_STORING,
    REPAIR_MENDED,
    REPAIR_STATE_COUNT
};

struct repair {
    enum repair_state state;
    struct damage     what;
    bool              whole;     /* STORING: with all of its messages */
    bool              hopeless;  /* no linked member had it when all were asked */
    bool              is_bare;   /* it came without its text: the disk is not at fault */
    bool              is_read;   /* ... and a subscriber waits for it */
    size_t            too_large; /* bytes of the text that the disk had no room for; 0: it had */
    uint32_t          in_vain;   /* bit i: the member in slot i has it no better */
    uint64_t          wait_ms;
    struct mono       since; /* it was found, or read first */
    struct mono       at;    /* WANTED: not before; ASKED: not longer; MENDED: since */
    /* The batch has left our log, and is wanted only for a damaged retained message. */
    bool is_retained;

    struct mono heads_by; /* until then, a member that has not announced the batch may have it */
};

struct repairs {
    struct repair    at[REPAIRS_MAX];
    uint32_t         count;
    uint32_t         asked;    /* index of the one that is, or REPAIRS_MAX */
    uint32_t         link;     /* ... and where */
    struct mono      begin_by; /* ... its answer, however busy that link is */
    bool             reading;  /* a page of ours is on its way */
    bool             futile;
    bool             news;          /* one ended, or may have: for who waits for it */
    bool             fewer;         /* one is no more: see gossip_digest_only.c */
    uint64_t         found, mended; /* batches */
    bool             gave_up;  /* a subscriber has waited in vain for a text that cannot come now */
    struct tail_item borrowed; /* one reference, until the broker passes it to its sessions */
};

#endif
