/* session.h - one subscription: where it is in the log, and its next message.
 *
 *   HEAD    the log was scanned to its end; a message that matches wakes it
 *   BEHIND  the next lsn to scan lies in memory or on disk
 *   READING a page of history is on its way from the disk
 *   LEAVING it is closed; thousands of filters take some turns to go
 *
 * The log ends at its visible end for an early session, and at its durable end for any other
 * (journal.h).  Such a session asks for a commit when a deferred message matches.
 *
 * `seen` is what the client has: in BEHIND everything scanned and the cursor it came
 * with; in HEAD only what goes beyond the end of the log (it saw it at another
 * broker), so a session that waits takes next to no memory.
 *
 * What is gone before it was read is named by a gap, whatever the filters, and counts as
 * seen from then on.  A gap comes from memory (it was stored as one), at the front of a
 * page (retention took it), or from the journal's retired streams, which are in no page.
 *
 * What is live (never stored) comes to a session in any state, beside the log, and changes
 * nothing in it; session_live.c has it.
 *
 * Promised: per stream strictly rising seq; nothing that `seen` holds; lsn order, so
 * causal order; a message is skipped only when no filter wants it or a gap names it. */
#ifndef CORE_DELIVERY_SESSION_H
#define CORE_DELIVERY_SESSION_H

#include "base/err.h"
#include "base/list.h"
#include "base/pool.h"
#include "core/topics/filters.h"
#include "core/log/journal.h"
#include "core/log/live.h"
#include "core/delivery/seen.h"
#include "core/topics/subs.h"
#include "core/delivery/sweep.h"
#include "core/types/types.h"
#include "core/types/types_store.h"

enum session_state {
    SESSION_HEAD,
    SESSION_BEHIND,
    SESSION_READING,
    SESSION_LEAVING,
    SESSION_STATE_COUNT
};

struct session;
struct sessions;

void sessions_init(struct sessions *all);
void sessions_fini(struct sessions *all);

/* LIMIT: too many sessions or filters. */
MUST_USE enum err session_open(struct sessions *all, const struct str *filter,
                               uint32_t filter_count, uint64_t ref, struct session **out);
/* Go on from what `seen` holds.  A retired stream that it lacks is named by a gap when its
 * last stamp is above `stamp`.  Otherwise it counts as read, and a revived one is read from its
 * retired head on.  LIMIT: more streams than a vector takes. */
MUST_USE enum err session_start_at(struct sessions *all, struct session *s, const struct journal *j,
                                   const struct vector *seen, uint64_t stamp);
/* Go on from the oldest message on: `floors` are where it lies. */
MUST_USE enum err session_start_earliest(struct sessions *all, struct session *s,
                                         const struct journal *j, const struct vector *floors);
void session_start_since(struct sessions *all, struct session *s, const struct journal *j,
                         struct wall since);
/* Go on at an lsn of this process.  No gap is named but those that lie behind it in the log. */
void session_start_lsn(struct sessions *all, struct session *s, const struct journal *j,
                       uint64_t lsn);
/* Where session_start_lsn() would go on in its place. */
uint64_t session_lsn(const struct session *s, const struct journal *j);
/* What is on disk by now may be delivered by the new filters as well, as far as it was not
 * scanned.  LIMIT: too many filters; nothing changed. */
MUST_USE enum err session_change_filters(struct sessions *all, struct session *s,
                                         const struct filter_change *change);
/* Nobody finds it any more. */
void session_close(struct sessions *all, struct session *s);
/* Each turn, as long as `leaving` is not empty. */
void sessions_tidy(struct sessions *all);

/* An urgent batch is durable at lsn and in the tail: wake whom it concerns. */
void sessions_wake(struct sessions *all, const struct journal *j, const struct batch *b,
                   uint64_t lsn);
/* A deferred batch has become visible.  Wakes the early sessions that it concerns, and sets
 * `wants_commit` if it concerns another one. */
void sessions_wake_early(struct sessions *all, const struct journal *j, const struct batch *b,
                         uint64_t lsn);
/* That batch is on disk now.  Wakes the other sessions that it concerns. */
void sessions_wake_durable(struct sessions *all, const struct journal *j, const struct batch *b,
                           uint64_t lsn);
/* Makes the session an early one.  Call it before the session is started. */
void session_make_early(struct sessions *all, struct session *s);
/* Pulls of this new session return BUSY until all that is visible now is on disk, or until
 * sessions_on_commit() says that it will not be.  Sets `wants_commit`. */
void session_await_commit(struct sessions *all, struct session *s, const struct journal *j);
/* Wakes the sessions that wait for no more than `lsn`; UINT64_MAX ends all waits. */
void sessions_on_commit(struct sessions *all, uint64_t lsn);
/* A live batch came, or was published: whom it concerns has it to pull, from now on and once.
 * Borrowed; what stays has references of its own. */
void sessions_live(struct sessions *all, const struct journal *j, struct batch *b,
                   enum live_part part);
/* While the disk fails, live messages do not wait for stored ones that need the disk. */
void sessions_set_disk_failing(struct sessions *all, bool is_failing);
/* What waits for one comes to the other, if they have the same filters. */
void session_take_live(struct sessions *all, struct session *from, struct session *to);
/* A stream was retired just now: no page will name what was not read of it. */
void sessions_retired(struct sessions *all, const struct journal *j, uint64_t stream);
/* Peers have retired these streams beyond the marks in `had`, up to which this broker knew them.
 * The log gets no gap for the rest, so each open session gets one of its own. */
void sessions_on_missed(struct sessions *all, const struct journal *j, const struct mark *had,
                        uint32_t count);
/* Peers told of streams that are retired, and of which nothing was ever here. */
void sessions_told_retired(struct sessions *all, const struct journal *j);
/* Sessions that have dropped a stream resume at its retired head.  Call it after each step that may
 * have revived a stream, before more of the stream becomes visible. */
void sessions_on_revivals(struct sessions *all, const struct journal *j);

/* As broker_pull(). */
MUST_USE enum err session_pull(struct sessions *all, struct session *s, const struct journal *j,
                               struct entry *entry);
/* The client takes nothing for now.  What was read for it may be dropped and read again: a
 * page holds a message at least, so thousands of clients that do not read hold thousands.  It
 * is dropped for those that do read. */
void session_stall(struct sessions *all, struct session *s);
/* The next session that must read from disk: fills `read` (borrowed), enters READING.
 * NULL: none, or READS_MAX are under way. */
struct session *sessions_next_read(struct sessions *all, const struct journal *j,
                                   struct read *read);
/* The page came, which is taken over; NULL: the read failed and is tried again later.
 * The session that asked may be gone. */
void sessions_page(struct sessions *all, uint64_t session, struct page *page);

/* The page came, and what lies at `lsn` may be mended soon: for the session the log ends before
 * it, until sessions_mended().  The page is taken over, and what lies before read anew. */
void sessions_cut(struct sessions *all, uint64_t session, struct page *page, uint64_t lsn);
/* What was waited for is mended, or never will be. */
void sessions_mended(struct sessions *all);

/* The log has only the digest of this large message.  Sessions that reach its lsn get it from
 * memory, until the next call.  Takes over the reference and clears *item, which may be empty. */
void sessions_lend(struct sessions *all, struct tail_item *item);

/* Sessions whose read failed try again. */
void sessions_retry(struct sessions *all);

struct session *sessions_next_ready(struct sessions *all);
/* The same, which stays there. */
const struct session *sessions_first_ready(const struct sessions *all);
struct session       *sessions_find(const struct sessions *all, uint64_t handle);
/* False: by time, and the place was not read from disk yet. */
MUST_USE bool session_cursor(const struct session *s, const struct journal *j,
                             struct vector *cursor, uint64_t *stamp);

/* ---- private ---- */

#define SESSION_NAMED_ALL UINT32_MAX
struct session {
    enum session_state state;
    uint32_t           listed; /* LEAVING: so many of its filters are still in sessions.subs */
    uint64_t           ref;
    struct filters    *filters;
    struct list        ready;      /* in sessions.ready; LEAVING: in sessions.leaving */
    struct list        wants_disk; /* in sessions.wants_disk or .reading, or queued for a sweep */
    struct list        stalled;    /* in sessions.stalled */
    struct seen_marks  seen;
    uint64_t           stamp; /* highest lamport seen */
    uint64_t           lsn;   /* BEHIND: next to scan; 0: not known yet */
    uint64_t           until; /* BEHIND, READING: not from there on, for now; 0: no limit */
    struct vector      gone;  /* heads of retired or overdue streams, yet to be named */
    uint32_t     retired_at;  /* in journal.retired: next to look at; SESSION_NAMED_ALL: none */
    bool         by_time;     /* by `since`: the place is not known yet */
    struct wall  since;
    struct mono  began; /* of a session that skips older messages of the past (core/past.h); or 0 */
    struct page *page;
    uint32_t     page_at;
    uint32_t     missed;         /* scanned since the last that its filters want */
    uint16_t     read_count_max; /* as in FACT_SUBSCRIBE */
    bool         counts;         /* as in struct read */
    bool         is_alone;       /* sweeps cannot help it now */
    bool         seeks_lsn;      /* the next read finds the position that a sweep needs */
    bool         is_early;
    bool         takes_relayed; /* see relayed.h */
    bool         ignores_gaps;  /* its client is not told of gaps */
    bool         live_next;     /* live messages and those of the log take turns */
    uint64_t     awaited_lsn;   /* see session_await_commit(); 0: it does not wait */
    uint64_t     deferred_lsn;  /* of the last matching batch that it may not read yet, or 0 */
    uint64_t cursor_stamp; /* of the cursor that it began with, if its client heeds marks; or 0 */
    struct sweep_member *sweep_member; /* READING, as a member of a sweep */
    struct live_runs    *live;         /* live messages that wait for it; NULL: none ever did */
};
struct sessions {
    struct pool      pool;
    struct subs      subs;
    struct subs_hits hits;
    struct list      ready, wants_disk, failed, leaving;
    struct list      reading;  /* those whose own read is under way, linked by their `wants_disk` */
    struct list      stalled;  /* with a page that nobody takes: the oldest first */
    struct list      awaiting; /* those with an `awaited_lsn`, linked by their `wants_disk` */
    uint32_t         early_count;
    bool             wants_commit; /* a session waits for deferred messages; the broker clears it */
    bool             is_disk_failing;
    struct sweep     sweep, tail_sweep; /* the first one is the disk sweep */
    struct mono
             sweeps_due_at; /* not later than sweep_deadline(), and cheaper to ask in each turn */
    uint32_t reads;         /* under way, also for sessions that are gone */
    size_t   page_bytes;    /* of all pages that sessions hold */
    uint64_t deliveries;
    uint64_t revivals;           /* journal.revivals at the last sessions_on_revivals() */
    struct mark_list *below;     /* what lies below an lsn, for all that are woken there ... */
    uint64_t          below_lsn; /* ... which is this one; 0: none */
    struct tail_item  borrowed;  /* see sessions_lend(); lsn 0: none */
    struct shelf      shelf;
    uint64_t          live_deliveries;
    uint32_t          live_runs; /* of all sessions */
    /* The vector that the store has last translated for a sweep, and its lsn, or 0.  The devices of
     * a broker that has stopped all return with one vector, and so need only one read. */
    struct vector sought;
    uint64_t      sought_lsn;
};

static inline void
session_make_ready(struct sessions *all, struct session *s)
{
    if (list_is_empty(&s->ready))
        list_push_back(&all->ready, &s->ready);
}

/* The last lsn, the vector and the highest stamp at the end of the log that the session reads. */
static inline uint64_t
session_end_lsn(const struct session *s, const struct journal *j)
{
    return s->is_early ? j->lsn : j->durable_lsn;
}

static inline const struct vector *
session_end_vector(const struct session *s, const struct journal *j)
{
    return s->is_early ? &j->visible : &j->durable;
}

static inline uint64_t
session_end_stamp(const struct session *s, const struct journal *j)
{
    return s->is_early ? j->stamp : j->durable_stamp;
}

/* Returns true if the store can look up the session's topics by their names. */
static inline bool
session_is_exact(const struct session *s)
{
    return s->filters->wild_count == 0 && s->filters->count <= FILTERS_MAX;
}

/* The read_want of sessions; its context is a struct filters. */
bool session_wants(const void *filters, struct str topic);

/* The only place where `state` is written. */
void session_enter(struct session *s, enum session_state next);
/* READING: the page came, which is taken over. */
void session_take_page(struct sessions *all, struct session *s, struct page *page);

/* All that lies below an lsn of the tail; borrowed. */
struct mark_list *sessions_below(struct sessions *all, const struct journal *j, uint64_t lsn);

/* ---- session_live.c ---- */

bool session_has_live(const struct session *s);
/* Where a live message belongs among the stored ones. */
struct live_position {
    uint64_t after_lsn;  /* the log up to this lsn comes first; 0: the message need not wait */
    uint64_t before_lsn; /* the log from this lsn on comes later */
};
/* Finds the position of the next live message; s->live must not be NULL.  Returns false if none
 * waits. */
bool session_peek_live(struct sessions *all, struct session *s, struct live_position *at);
/* Takes the message that session_peek_live() has found. */
void session_pull_live(struct sessions *all, struct session *s, struct entry *entry);
/* Number of the next that it will be given, as in entry.live; 0: none, or some before it were
 * lost, of which it has to be told, or it waits for a commit. */
uint64_t session_next_live(const struct sessions *all, const struct session *s);
/* Call this when the filters change.  The waiting messages are then not those of another session
 * with the same filters, so session_next_live() returns 0 until they are delivered. */
void session_unshare_live(const struct sessions *all, struct session *s);
/* So many were delivered to it, by another's copy. */
void session_skip_live(struct sessions *all, struct session *s, uint32_t count);
void session_drop_live(struct sessions *all, struct session *s);

#endif
