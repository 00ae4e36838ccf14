/* ready.h - may clients be sent to this broker, and may its peers' disks be replaced?
 *
 * A process is not ready at first.  It becomes ready when
 *   - each peer that is linked has announced what it has, in the first full HEADS of its link, and
 *     all that was announced so far is on disk here, or a gap in its place.  What is frozen or
 *     retired here, or has no room, does not count.  A member that was not dialled yet is waited
 * for.
 *   - or nobody is there to wait for: at once when it knows of no other member; after
 *     READY_REFUSED_MS when each one that it knows turns its calls down, since no broker runs
 *     there now; else after READY_ALONE_MS without a link.  Only as long as nobody announced
 *     anything that is missing here.
 *   - or, when it started with a log, nothing of what is missing came for READY_STUCK_MS.
 *   - or every member is linked, and none has shown more than is here for READY_GONE_MS: who had
 *     the rest lost it.  Not at once, since it may be on its way to the disk of some of them.
 *
 * Then it stays ready.  There is one exception: a process that started empty, and became ready
 * before any peer had something to show, is not ready again, once, when the first that has shows
 * more.
 *
 * `accept_empty` is the operator's word that nobody has anything: who started empty is ready. */
#ifndef CORE_MEMBERS_READY_H
#define CORE_MEMBERS_READY_H

#include "core/log/journal.h"
#include "core/types/types_frame.h"

enum {
    READY_REFUSED_MS = 1000,
    READY_ALONE_MS   = 10000,
    READY_STUCK_MS   = 60000,
    READY_LOOK_MS    = 1000, /* how often what is missing is counted, to see whether more came */
    READY_GONE_MS    = 6000, /* each member tells all that it has within 5 s */
    READY_QUICK_MS   = 500,  /* a call that ends so soon was turned down; else it was lost */
};

struct ready_config {
    bool     has_log;      /* it started with one */
    bool     is_refill;    /* its file was lost: never ready alone */
    bool     accept_empty; /* may change: ready_accept_empty() */
    uint32_t seeds;        /* so many FACT_SEEDs will name whom to look for */
};

/* What a turn needs to know from outside; sets are slots of the roster, without our own. */
struct ready_view {
    const struct journal *journal;
    uint32_t              members, linked;
    bool                  all_tried;     /* each member was dialled once, or is linked */
    bool                  all_announced; /* each that is linked has told all that it has */
    bool                  lacks;         /* one of them has more than we hold */
    bool                  stores;        /* something of theirs is on its way to our disk */
};

struct ready {
    struct ready_config config;
    bool                is_ready;
    bool                may_fall_back; /* the one exception */
    bool                is_nameless;   /* some place had no address */
    uint32_t            refused;       /* slots that turned down our last call */
    struct vector       missing;       /* announced, and not here when it was looked at last */
    uint64_t            count;         /* messages of these, then */
    struct mono         looked, progress;
    struct mono         start, alone; /* since when no peer is linked */
    struct mono         gone;         /* since when nobody has more; MONO_NEVER: somebody may */
};

void ready_init(struct ready *r, const struct ready_config *config, struct mono now);
void ready_fini(struct ready *r);
void ready_accept_empty(struct ready *r, bool accept);

/* A place to look for a member was resolved, or has no address. */
void ready_on_seed(struct ready *r, bool found);
/* A call of this member ended so long after it began. */
void ready_on_dial_failed(struct ready *r, uint32_t slot, uint64_t took_ms);
/* The first full HEADS of a link, which gossip has seen. */
void ready_on_heads(struct ready *r, const struct journal *j, const struct frame_heads *heads,
                    struct mono now);
/* This process slept: nobody could link meanwhile. */
void ready_stalled(struct ready *r, struct mono now);

/* The turn's end.  True: it changed. */
bool        ready_turn(struct ready *r, const struct ready_view *view, struct mono now);
struct mono ready_deadline(const struct ready *r);
/* How many messages that were announced are missing. */
uint64_t ready_missing(const struct ready *r, const struct journal *j);

#endif
