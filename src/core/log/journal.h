/* journal.h - the replicated messages, as core knows them: every stream's head, the
 * rule by which a batch is stored, and the newest batches in memory.
 *
 * durable = on disk; copies, reads from the disk and most HTTP and JSON readers use it
 * visible = durable plus the deferred batches that follow (commits.h); it never falls back while
 *           the process runs, and deps, pulls and MQTT subscribers use it
 * held    = visible plus the batches that wait to become visible; the store rule uses it
 *
 * Invariant: all three are causally closed cuts, since a batch is handed over only when
 * it is the next of its stream and `held` covers its deps; so lsn order is a causal
 * order.  The store commits in the order of handing over, or fails all of it.
 *
 * Retention takes batches off the front of the log; `floor` is the highest seq of a
 * stream that is gone that way.  A gap (types.h) stands in the log for what nobody in
 * reach has any more; it moves `floor` too when nothing of its stream lies before it.
 * A gap needs no deps to be stored, since nobody reads it: what its messages depended on
 * is `owed`, and must be held before the next batch of the stream is.  That is never less
 * than it was, but mostly more; so what is stamped later than the gap's end is left out.
 *
 * A stream that has expired and is quiet for long *retires*: it leaves vectors and cursors.  But a
 * broker cannot tell a stream that has ended from one behind a network cut.  So a member that has
 * more of the stream *revives* it, and the stream goes on from the head that the disk has.  The
 * journal keeps the *retired head*, at which cursors without the stream resume. */
#ifndef CORE_LOG_JOURNAL_H
#define CORE_LOG_JOURNAL_H

#include "base/list.h"
#include "base/map.h"
#include "base/pool.h"
#include "core/log/tail.h"
#include "core/types/types.h"
#include "core/types/types_store.h"

/* What is to be done with a batch that came from a peer. */
enum verdict {
    VERDICT_STORE,     /* hand it over now */
    VERDICT_DUPLICATE, /* drop it */
    VERDICT_WAIT,      /* hold it back until `missing` is held */
    VERDICT_REFUSE,    /* it contradicts what is held: freeze its stream */
    VERDICT_LIMIT,     /* no room for another stream: drop it */
};

struct stream {
    /* what HEADS of thousands of streams need, side by side */
    uint64_t    id;
    uint64_t    held, visible, durable;
    uint64_t    over_at, over_stamp; /* where a peer retired it; 0: none did, or it went on */
    bool        is_retired_on_disk;  /* see journal_retire_postponed() */
    bool        live;                /* minted by this process: ours alone to append to */
    bool        frozen;
    bool        has_successor; /* its origin has begun another stream; see overtaken.h */
    struct list lacking;       /* gossip: some peer has more than we hold */
    uint64_t    in_hand;       /* gossip: all above held up to here is held back, if above held */
    uint64_t    known[MEMBERS_MAX];       /* gossip: visible at the peer in that slot */
    uint64_t    known_floor[MEMBERS_MAX]; /* ... and what is gone there */
    uint64_t    known_gap[MEMBERS_MAX];   /* ... up to where some of it may be */
    /* the rest */
    uint64_t          once_known; /* the highest value that `known` has lost with a link */
    uint64_t          urgent;     /* all visible messages above this seq were deferred */
    uint32_t          known_deferred[MEMBERS_MAX]; /* so many of `known` are not durable there */
    struct hash128    held_chain, visible_chain;
    uint64_t          held_stamp, visible_stamp; /* lamport at that seq */
    struct str        origin;                    /* owned */
    uint64_t          floor;
    struct hash128    floor_chain;
    uint64_t          floor_stamp;
    uint64_t          floor_expired; /* so many before and at floor had expired */
    uint64_t          waived;        /* counts as held when others depend on it; 0: none */
    uint64_t          waived_durable;
    uint64_t          owed_at;             /* `owed` is for what comes above this seq */
    uint64_t          next_at, next_stamp; /* what comes above next_at has at least this stamp */
    struct mark_list *owed;                /* one reference, or NULL; as are the next two */
    struct mark_list *visible_owed;        /* for what comes above `visible` */
    struct mark_list *floor_owed;          /* for what comes above the floor */
    struct wall       came;                /* when its newest came here, or to who told of a gap:
                                            * by journal.passed */
    uint64_t    gap;                       /* end of the highest that is durable; 0: none */
    uint64_t    bare;                      /* gossip: up to here messages may lack their text */
    uint64_t    revival;                   /* see journal.revivals; 0: no retired head is known */
    uint64_t    changed;                   /* journal.changes when one of its ends last moved */
    struct list by_change;                 /* journal.by_change: oldest change first */
    struct list deps_dirty;                /* moved since the last own batch was sealed */
    struct list waiting;                   /* held-back batches that want more of it, by seq */
    bool        wanted_by_stamp;           /* some of them would do with knowing its next stamp */
    struct list released;                  /* gossip: held moved, look at `waiting` */
    struct list offers;                    /* gossip: gaps of it that links offer */
    uint64_t    floor_told;                /* gossip: to peers; see floors_settle() */
    struct mono progress;                  /* gossip: when something of it last came */
    uint64_t    asked_upto;                /* gossip: whom we pull from had so much of it then */
    struct mono lost;                      /* gossip: when who knew most of it went */
};

struct journal;

void journal_init(struct journal *j, const struct recovered *recovered, size_t tail_bytes);
void journal_fini(struct journal *j);

/* What time it is; before anything else.  Returns `wall`. */
struct wall journal_time(struct journal *j, struct mono now, struct wall wall);

struct stream *journal_find(const struct journal *j, uint64_t stream);
/* Finds or adds; NULL: STREAMS_MAX is reached, or it is retired. */
struct stream *journal_stream(struct journal *j, uint64_t stream);
/* A stream of this process.  NULL as above. */
struct stream *journal_mint(struct journal *j, uint64_t stream, struct str origin);

/* Forgets a stream of which nothing has reached the disk, unless something waits for it. */
void journal_drop(struct journal *j, struct stream *s);

/* NULL: it is not retired. */
const struct retired *journal_retired(const struct journal *j, uint64_t stream);
/* Returns the head at which this broker or a peer had retired a stream that goes on, or NULL. */
const struct retired *journal_retired_head(const struct journal *j, const struct stream *s);
/* Returns true if the message is visible, or lies in a stream that has retired after it. */
bool journal_has(const struct journal *j, struct mark m);

/* Of a stream that is retired a cursor needs no mark once its stamp says that it was seen; so
 * cursors shrink.  A mark above the retired head stays, because the stream may be revived. */
void journal_drop_retired(const struct journal *j, struct vector *seen, uint64_t stamp);

/* The store rule, for a batch of messages.  It is valid and its digests are filled in.  On
 * WAIT, *missing says what must be held first; on STORE, *late that only a waiver or a
 * frozen stream lets it in, or that it is of a revived stream and may follow its effects. */
enum verdict journal_judge(struct journal *j, const struct batch *b, struct mark *missing,
                           bool *late);
/* A batch that waits for something else: when it is the next of its stream, nothing before its
 * stamp is missing there.  True: that was not known. */
bool journal_note_next(struct journal *j, const struct batch *b);
/* Is nothing of the stream missing that may have been stamped before? */
bool stream_is_past(const struct stream *s, uint64_t stamp);
/* Returns true if the message is not visible yet, and the journal would take it.  A stream that the
 * journal does not know is retired or did not fit, so none of its messages will be stored. */
bool journal_awaits(const struct journal *j, struct mark m);
/* Is it held, or does it count as held? */
bool journal_covers(const struct journal *j, struct mark m, bool *late);
/* It goes to the store: held moves.  A gap begins right above what is held. */
void journal_hand_over(struct journal *j, const struct batch *b);
/* Appends the batch at the visible end, and returns its lsn.  The tail takes a reference. */
uint64_t journal_show(struct journal *j, struct batch *b, bool late);
/* Moves the durable end past a visible batch, which the store has written at `lsn`. */
void journal_stored(struct journal *j, const struct batch *b, uint64_t lsn);
/* Does both, for a batch that had to be on disk before anybody saw it. */
void journal_persist(struct journal *j, struct batch *b, uint64_t lsn, bool late);
/* What was handed over is not on disk: held falls back to visible. */
void journal_roll_back(struct journal *j);
/* Peers are to be told of the stream again. */
void journal_note_change(struct journal *j, struct stream *s);
void journal_freeze(struct journal *j, struct stream *s);
/* Nobody can supply the stream up to here: it counts as held, for deps alone. */
void journal_waive(struct stream *s, uint64_t seq);
void journal_waiver_persist(struct journal *j, struct mark m);

/* Marks that moved since the last call, but for the live stream, sorted by stream;
 * all of them when `all`.  For the deps of the next own batch. */
uint32_t journal_deps(struct journal *j, bool all, struct mark *deps, uint32_t deps_max);

/* The lowest lsn whose message `have` does not hold, when it is in memory or there is
 * none (lsn + 1); 0: it may be on disk alone. */
uint64_t journal_first_missing(const struct journal *j, const struct vector *have);
/* The vector just before `lsn`, which is in memory or lsn + 1. */
void journal_vector_before(const struct journal *j, uint64_t lsn, struct vector *v);

/* Returns the highest seq that the member in this slot has on its disk, as far as we know. */
static inline uint64_t
stream_durable_at(const struct stream *s, uint32_t slot)
{
    return s->known[slot] - s->known_deferred[slot];
}

/* Is no more of it taken? */
static inline bool
stream_is_closed(const struct stream *s)
{
    return s->frozen || s->over_at > 0;
}

/* ---- retention ---- */

/* The store may retire a stream while the broker still expects more of it.  If nothing has come,
 * this retires the next such stream that is no longer in use, and returns its id, or else 0.  *at
 * is 0 for the first call. */
uint64_t journal_retire_postponed(struct journal *j, uint32_t *at);
/* Returns true if messages of the stream are still here, although it has been quiet for so long
 * that other brokers may have removed them and retired it.  That happens after a long time off. */
bool journal_may_be_retired(const struct journal *j, const struct stream *s);
/* A peer retired it.  If the stream is unknown or retired here, the highest head is remembered.  If
 * it has gone on, here or at a member (`shown`), the head is its retired head.  Otherwise the
 * broker accepts no more of its messages, and retention removes the stored ones.  Returns true if
 * this broker has learnt that the stream has ended, or has ended later than it thought. */
bool journal_told_retired(struct journal *j, const struct retired *r, uint64_t shown);
/* If the stream is retired, raises the stamps of both ends to its stamp, as a stored gap would.
 * Cursors that are issued at an end then cover the stream. */
void journal_pass_retired(struct journal *j, uint64_t stream);
/* What peers told an earlier process; not what was quiet for less than retire_ms of now. */
void journal_recover_ended(struct journal *j, const struct recovered *was);
/* A member has this message.  If its stream was retired before it, here or at a peer, the stream is
 * revived, unless it is frozen or there is no room.  Never call this with a client's mark. */
void journal_revive(struct journal *j, struct mark m);
/* The floors of all streams: where `earliest` begins. */
MUST_USE enum err journal_floors(const struct journal *j, struct vector *v);
/* A step of retention is on disk. */
void journal_retain(struct journal *j, const struct retained *r);

/* ---- private ---- */
struct journal {
    struct pool   streams;
    struct map    by_id;
    struct vector visible, durable; /* they list the same streams */
    uint64_t      durable_lsn, durable_stamp;
    uint64_t      lsn;             /* last visible one */
    uint64_t      stamp;           /* highest visible */
    uint64_t      changes;         /* counts moves of both ends */
    uint64_t      floor_moves;     /* counts moves of floors, from 1 on */
    bool          has_stored_hole; /* this process has stored a gap, or only a digest */
    struct wall   wall;            /* now */
    struct wall   passed;          /* the wall clock at the start, plus the time since then */
    struct wall   start;           /* ... the wall clock at */
    struct mono   started;
    bool          has_time;   /* all these are set */
    uint64_t      retire_ms;  /* so long a stream is quiet before it retires; set by the broker */
    bool          is_whole;   /* so is this: what no linked member shows nobody has */
    bool          names_lost; /* ... and becomes a gap: gossip_lost.h */
    bool          is_waived;  /* some stream may be, beyond what is held */
    struct list   by_change, deps_dirty;
    struct pool   retired; /* also has the retired heads of streams that go on */
    struct map    retired_by_id;
    uint32_t      retired_told; /* of `retired`, by peers */
    uint64_t      retirements;  /* counts what is added there */
    uint64_t      revivals;     /* counts the retired heads that streams have got */
    uint64_t      lsn_first;    /* oldest that retention left; lsn + 1: none */
    struct tail   tail;         /* up to lsn */
    uint64_t      frozen_count;
};

#endif
