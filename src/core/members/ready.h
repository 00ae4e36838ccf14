/* ready.h - decides when a broker that has just started has caught up with its peers.
 *
 * Until then, clients should not be sent to the broker, because they would miss messages.  The
 * operator should not replace a peer's disk either, because that disk may hold the only copy.
 *
 * A process starts as not ready, and becomes ready in the first of these cases:
 *
 * 1. It has caught up.  Every member was dialled at least once, every linked peer has announced its
 *    messages in the first full HEADS of its link, and all announced messages are on disk here or
 *    replaced by a gap.  Streams that are frozen or retired here, or for which the journal has no
 *    room, do not count.
 * 2. It is alone, and no announced message is missing.  That holds at once if it knows no other
 *    member.  It holds after READY_REFUSED_MS without a link if every member refuses connections,
 *    which shows that no broker is running there.  Otherwise it holds after READY_ALONE_MS without
 *    a link.
 * 3. It started with a log, and none of the missing messages has arrived for READY_STUCK_MS.
 * 4. The missing messages are lost: every member is linked, and for READY_GONE_MS none has
 *    announced more than this broker has.  The wait allows for messages that are still on their way
 *    to a peer's disk.
 * 5. It started empty or with `is_refill`, and the operator has set `accept_empty` to say that no
 *    peer has messages.
 *
 * A ready broker stays ready, with one exception.  If it started empty and became ready before any
 * peer had announced messages, and the first such announcement includes messages that are missing
 * here, it becomes not ready again.  This happens at most once, and not while `accept_empty` is
 * set. */
#ifndef CORE_MEMBERS_READY_H
#define CORE_MEMBERS_READY_H

#include "core/log/journal.h"
#include "core/types/types_frame.h"

enum {
    READY_REFUSED_MS = 1000,
    READY_ALONE_MS   = 10000,
    READY_STUCK_MS   = 60000,
    /* Interval at which missing messages are counted, to detect progress. */
    READY_LOOK_MS  = 1000,
    READY_GONE_MS  = 6000, /* every member announces all that it has within 5 s */
    READY_QUICK_MS = 500,  /* a dial that fails sooner was refused; a slower one got no answer */
};

struct ready_config {
    bool     has_log;      /* the broker started with a log */
    bool     is_refill;    /* the broker's store was lost, so cases 2 and 3 do not apply */
    bool     accept_empty; /* see case 5; ready_accept_empty() changes it */
    uint32_t seeds;        /* number of seeds that ready_on_seed() has yet to report */
};

/* The state of the broker, as ready_turn() needs it.  `members` and `linked` are bit masks of
 * roster slots, without this broker's own. */
struct ready_view {
    const struct journal *journal;
    uint32_t              members, linked;
    bool                  all_tried;     /* every member was dialled once, or is linked */
    bool                  all_announced; /* every linked peer has announced all that it has */
    bool                  lacks;         /* a linked peer has more than this broker holds */
    bool                  stores;        /* data from peers is on its way to our disk */
};

struct ready {
    struct ready_config config;
    bool                is_ready;
    bool                may_fall_back; /* the exception described above can still happen */
    bool                is_nameless;   /* the name of some seed did not resolve */
    uint32_t            refused;       /* bit mask of the members that refused our last dial */
    struct vector       missing;       /* announced heads that were not on disk at the last check */
    uint64_t            count;         /* number of missing messages at the last count */
    /* Time of the last count, and of the last that was lower. */
    struct mono looked, progress;
    struct mono start, alone; /* `alone`: since when no peer has been linked */
    struct mono gone;         /* since when no member has had more; MONO_NEVER: one may have more */
};

/* Initialises *r in the state "not ready", and copies *config. */
void ready_init(struct ready *r, const struct ready_config *config, struct mono now);
/* Frees the memory that *r owns, but not *r itself. */
void ready_fini(struct ready *r);
/* Changes the option `accept_empty` while the broker runs.  It takes effect in the next turn.
 * Clearing the option does not make a ready broker not ready. */
void ready_accept_empty(struct ready *r, bool accept);

/* Reports that the name of one seed was looked up; `found` is false if it has no address.  Until
 * all config.seeds are reported, and for good after one was not found, the broker cannot be sure
 * that it knows all members, and waits READY_ALONE_MS in case 2. */
void ready_on_seed(struct ready *r, bool found);
/* Reports that a dial to the member in the roster slot `slot` failed after `took_ms`.  For case 2,
 * the member counts as refusing connections if its last failed dial took less than
 * READY_QUICK_MS. */
void ready_on_dial_failed(struct ready *r, uint32_t slot, uint64_t took_ms);
/* Adds the messages that a peer announces to those that the broker waits for.  Call it for the
 * first full HEADS of each link, after gossip has handled the frame.  It may make the broker not
 * ready again: see the exception above.  Apart from that exception, a ready broker waits for no
 * messages. */
void ready_on_heads(struct ready *r, const struct journal *j, const struct frame_heads *heads,
                    struct mono now);
/* Restarts the timeouts of cases 2, 3 and 4.  Call it when the process resumes after it was
 * suspended, since no peer could link meanwhile. */
void ready_stalled(struct ready *r, struct mono now);

/* Checks the five cases; call it at the end of each turn.  Returns true only if the broker became
 * ready in this call, and so false if it was ready before; r->is_ready has the state.  Case 3 logs
 * a warning. */
bool ready_turn(struct ready *r, const struct ready_view *view, struct mono now);
/* Returns when ready_turn() must next be called, or MONO_NEVER if the broker is ready. */
struct mono ready_deadline(const struct ready *r);
/* Returns the number of messages that ready_on_heads() has collected and that are not on disk here
 * yet, without the streams that case 1 leaves out.  The collection is emptied when the broker
 * becomes ready, so the result is no measure of the lag of a ready broker. */
uint64_t ready_missing(const struct ready *r, const struct journal *j);

#endif
