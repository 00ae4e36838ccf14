/* ready.h - decides when a broker that has just started has caught up with its peers.
 *
 * Until then, clients should not be sent to the broker, because they would miss messages.  The
 * operator should not replace a peer's disk either, because that disk may hold the only copy.
 *
 * A process starts as not ready, and becomes ready in the first of these cases:
 *
 * 1. It has caught up.  At least one peer is linked, and every member was dialled at least once.
 *    Every linked peer has announced its messages in a full HEADS frame, which lists all of its
 *    streams.  All messages of each link's first such frame are on disk here, or replaced by a gap.
 *    A stream does not count if it is retired here, if the journal has no room for it, or if it is
 *    frozen: this broker refuses the rest of it, because a peer's copy contradicted the one here.
 * 2. It is alone, and no announced message is missing.  That holds at once if it knows no other
 *    member.  It holds after READY_REFUSED_MS without a link if every member refuses connections,
 *    which shows that no broker is running there.  Otherwise it holds after READY_ALONE_MS without
 *    a link.
 * 3. It started with a log, and none of the missing messages has arrived for READY_STUCK_MS.  The
 *    wait is only READY_ALONE_MS if each linked peer cannot store or keeps stalling, or if no peer
 *    has been linked for that long.  No other broker is then known to do the cluster's work.
 * 4. The missing messages are lost, for example with the disk of the peer that announced them.  The
 *    broker concludes this when, for READY_GONE_MS, every member has been linked and none has had a
 *    message that this broker lacks, according to its latest HEADS.  The wait allows for messages
 *    that are still on their way to a peer's disk.
 * 5. It started empty or with `is_refill`, and the operator has set `accept_empty` to say that no
 *    peer has messages.
 *
 * A ready broker stays ready, with one exception.  If it started empty and became ready before any
 * peer had announced messages, and the first such announcement includes messages that are missing
 * here, it becomes not ready again.  This happens at most once, and not while `accept_empty` is
 * set.
 *
 * Fetching all messages can take minutes, but the records (users, sessions, wills and so on) arrive
 * in one comparison (gossip/compare.h).  So there is a second milestone, `has_records`, before
 * which the broker acts on no record.  It is final, and is reached in the first of these cases:
 *
 * a. The broker has compared all records with a peer that was ready itself.
 * b. It has compared them with every linked peer, and every member was dialled at least once.  This
 *    is the case when several brokers start together, and one may be as stale as the other.
 * c. It has been without a link for as long as case 2 requires.
 * d. It has stored no part of a comparison for READY_ALONE_MS, or has run for READY_STUCK_MS.
 * e. Its disk accepts no writes, so that it could not store newer records.
 * f. Case 5 applies.
 *
 * A timeout can bring both milestones about, so neither proves that the broker knows the present.
 * core/past.h has the third one, which no timeout reaches: the broker has caught up with a peer. */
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

/* The state of the broker, as ready_turn() needs it.  The bit masks are of roster slots, without
 * this broker's own. */
struct ready_view {
    const struct journal *journal;
    uint32_t              members, linked;
    uint32_t              ill;           /* the linked peers that cannot store, or keep stalling */
    bool                  all_tried;     /* every member was dialled once, or is linked */
    bool                  all_announced; /* every linked peer has announced all that it has */
    bool                  lacks;         /* a linked peer has more than this broker holds */
    bool                  stores;        /* data from peers is on its way to our disk */
};

/* The state of the broker, as ready_check_records() needs it.  The bit masks are of roster slots.
 */
struct records_view {
    uint32_t members, linked, able; /* `able`: the members that say that they accept clients */
    uint32_t compared;  /* linked members whose records were compared, or that keep no records */
    uint32_t comparing; /* the member with which a comparison is under way */
    bool     all_tried; /* every member was dialled once, or is linked */
    bool     stores;    /* a part of a comparison is on its way to our disk */
    bool     disk_works;
};

struct ready {
    struct ready_config config;
    bool                is_ready;
    bool                may_fall_back; /* the exception described above can still happen */
    bool                is_nameless;   /* the name of some seed did not resolve */
    uint32_t            refused;       /* bit mask of the members that refused our last dial */
    struct vector       missing;       /* announced heads that were not on disk at the last check */
    uint64_t            count;         /* number of missing messages at the last count */
    /* `looked` is the time at which the missing messages were last counted.  `progress` is the last
     * time at which their number had fallen, from which case 3 measures its timeout. */
    struct mono looked, progress;
    /* `start` is the time of ready_init(), and `alone` the time since which no peer is linked. */
    struct mono start, alone;
    /* The time since which the condition of case 4 has held, or MONO_NEVER if it does not hold. */
    struct mono gone;

    bool     has_records;
    bool     is_refused_by_all; /* before `has_records`: no broker runs at any member's address */
    uint32_t trusted;           /* the members that were able when their comparison began */
    struct mono records_stored; /* the time from which case d measures its timeout */
    struct mono records_due;    /* the time at which case c or d will apply, or MONO_NEVER */
};

/* Initialises *r in the state "not ready", and copies *config. */
void ready_init(struct ready *r, const struct ready_config *config, struct mono now);
/* Frees the memory that *r owns, but not *r itself. */
void ready_fini(struct ready *r);
/* Changes the option `accept_empty` while the broker runs.  It takes effect in the next turn.
 * Clearing the option does not make a ready broker not ready. */
void ready_accept_empty(struct ready *r, bool accept);

/* Reports the result of looking up one seed, which may be a name or a numeric address.  `found` is
 * false if the seed has no address.  The function only counts its calls, and does not tell seeds
 * apart.  Calls beyond config.seeds, such as for a retry, are allowed.
 *
 * Until config.seeds calls have been made, the broker cannot be sure that it knows all members, so
 * case 2 always takes READY_ALONE_MS.  After any call with `found` false, that stays so
 * permanently. */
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
/* Restarts the timeouts of cases 2, 3, 4, c and d.  Call it when the process resumes after it was
 * suspended, since no peer could link meanwhile. */
void ready_stalled(struct ready *r, struct mono now);

/* Checks the five cases; call it at the end of each turn.  Returns true only if the broker became
 * ready in this call, and so false if it was ready before; r->is_ready has the state.  Case 3 logs
 * a warning. */
bool ready_turn(struct ready *r, const struct ready_view *view, struct mono now);
/* Checks the cases a to f, and sets r->has_records.  Call it in each turn, before a comparison may
 * begin.  Giving up on a linked peer logs a warning. */
void ready_check_records(struct ready *r, const struct records_view *view, struct mono now);
/* Returns the time by which ready_turn() and ready_check_records() must be called again, or
 * MONO_NEVER if both milestones are reached.  The time may have passed already.  An idle broker may
 * notice the timeout of case 2, 3 or 4 up to READY_LOOK_MS late. */
struct mono ready_deadline(const struct ready *r);
/* Returns the number of messages that ready_on_heads() has collected and that are not on disk here
 * yet, without the streams that case 1 leaves out.  The collection is emptied when the broker
 * becomes ready, so the result is no measure of the lag of a ready broker. */
uint64_t ready_missing(const struct ready *r, const struct journal *j);

struct broker;

/* Returns true if the broker has the records of its cluster: it has reached `has_records`, and is
 * not a newcomer (core/newcomer.h). */
bool broker_has_records(const struct broker *b);
/* Returns true if the broker still waits for records, although every member refuses connections. */
bool broker_is_refused_by_all(const struct broker *b);

#endif
