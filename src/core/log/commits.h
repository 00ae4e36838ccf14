/* commits.h - the commits that are not on disk yet, in order.
 *
 * An urgent commit goes to the store at once.  A deferred one waits here, so that hundreds of them
 * share one transaction; deferral.h says for how long.  An urgent commit takes all waiting ones
 * along, so the disk never holds an effect without its cause.
 *
 *     oldest  [ at the store ... | waiting ... ]  newest
 *
 * An urgent batch becomes visible when it is on disk.  A deferred batch becomes visible as soon as
 * all batches before it are, and keeps its position from then on.  If its commit fails, it is set
 * aside and written when the disk works again. */
#ifndef CORE_LOG_COMMITS_H
#define CORE_LOG_COMMITS_H

#include "core/log/out.h"

enum { COMMITS_BYTES_MAX = 32 << 20 }; /* then batches of peers are dropped, pulled later */

struct pending {
    struct commit    commit;  /* the references in it are the store's; ours are the next three */
    struct batch    *batch;   /* one reference */
    struct gap_list *gaps;    /* likewise */
    struct batch    *whole;   /* likewise: `batch` with the text that the disk has no room for */
    bool             own;     /* published here */
    bool             is_copy; /* neither own nor a peer's: see core/unstored_copies.h */
    bool             pushed;  /* own: was sent to peers beside the commit */
    bool             pulled;  /* a peer's: it used up credit */
    uint32_t         link;    /* a peer's: where it came from */
    uint64_t         link_id; /* ... and which link was in that slot */
    uint64_t         serial;  /* own: of the first publish */
    bool             is_deferred; /* it may wait for a later commit */
    bool             is_visible;  /* a deferred batch that has its position in the log */
    struct mono      arrived;     /* a deferred batch: when it was added */
};

struct commits {
    struct pending *ring;
    uint32_t        first, count, cap;
    uint64_t        id_next;
    size_t          bytes;
    uint32_t        waiting;       /* so many of the newest are not at the store yet */
    size_t          waiting_bytes; /* of their batches */
    uint32_t        checked; /* so many of the oldest are visible, or add nothing to the log */
    struct buf      failed;  /* a struct pending for each visible batch whose commit has failed */
    size_t          visible_bytes; /* of the batches that are visible and not on disk */
    struct mono     now;           /* set by the broker */
    uint32_t        carriers;      /* those with a batch or with gaps that are not visible yet */
    uint32_t        own;           /* own batches among them */
};

void commits_init(struct commits *c);
void commits_fini(struct commits *c);
/* Numbers it and, unless it is deferred, calls commits_flush().  Takes over one reference of
 * p->batch, p->gaps and p->whole. */
void commits_add(struct commits *c, struct out *out, const struct pending *p);
/* The oldest is answered; its references go to the caller. */
struct pending commits_take(struct commits *c, uint64_t id);
/* Adds an EFFECT_PERSIST for each commit that waits, with its own references of batch and gaps. */
void commits_flush(struct commits *c, struct out *out);
/* Returns the next deferred batch that may become visible.  Returns NULL
 * if there is none, or if an urgent batch before it is not on disk yet. */
struct pending *commits_next_to_show(struct commits *c);
/* Marks that batch as visible, and returns a copy without any reference. */
struct pending commits_show(struct commits *c, struct pending *next);
/* Keeps a visible batch whose commit has failed, with a reference of its own. */
void commits_set_aside(struct commits *c, const struct pending *p);
/* Hands the batches that were set aside to the store again. */
void commits_retry(struct commits *c, struct out *out);

#endif
