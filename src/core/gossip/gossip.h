/* gossip.h - how batches spread: push once, HEADS, pull what is missing.
 *
 * After Demers et al., "Epidemic Algorithms for Replicated Database Maintenance"
 * (1987): the push is rumour mongering without redundancy, HEADS and PULL are
 * anti-entropy over vectors.
 *
 * Per link: what the peer is believed to have on disk (for this link only), what
 * was told to it, what it is being served under credit, and what of it is held back.
 * One pull of ours is outstanding at a time:
 *
 *   IDLE -> PULLING(link) when a stream lacked for 150 ms without progress, or when the first HEADS
 *                         of a link show a lack
 *   PULLING -> IDLE when that link has nothing more for us, or is gone
 *   PULLING -> PULLING(next holder) after 500 ms without progress
 *
 * What is below a peer's floor comes as a GAP: an offer at first, which is taken when nobody
 * in reach still has some of it (docs/internals/REPLICATION.md).  The newest messages of topics
 * among it come as LATEST. */
#ifndef CORE_GOSSIP_GOSSIP_H
#define CORE_GOSSIP_GOSSIP_H

#include "core/log/commits.h"
#include "core/log/deferral.h"
#include "core/gossip/gossip_backfill.h"
#include "core/gossip/gossip_latest.h"
#include "core/gossip/gossip_repair.h"
#include "core/log/journal.h"
#include "core/log/out.h"

enum {
    HEADS_SOON_MS   = 50,   /* after a commit, to whom did not push */
    HEADS_IDLE_MS   = 5000, /* everything, to everyone */
    HEADS_LONG      = 1024, /* streams: then to one link in a turn */
    LACK_MS         = 150,  /* without progress: then pull */
    PULL_RETRY_MS   = 500,  /* without progress: then pull from another */
    CATCH_UP_ABOVE  = 8192, /* messages lacked: tell peers not to push */
    CUTS_MAX        = 5,    /* links that broke under a long message: then its digest goes, */
    CUT_WAIT_MS     = 2000, /* ... so long at first */
    CUT_WAIT_MAX_MS = 600000,
    CATCH_UP_BELOW  = 1024,
    CAUSAL_WAIT_MS  = 10000, /* nobody shows what is missing: then it is waived */
    OFFER_QUIET_MS  = 50,    /* no GAP or LATEST came for so long: offers are judged together */
    OFFER_MAX_MS    = 500,   /* ... or GAPs keep coming for so long */
    OFFER_AGAIN_MS  = 250,   /* those that were left are judged again */
    OFFER_WAIT_MS   = 5000,  /* for members that are not linked: not longer */
    OFFER_TRIES_MAX = 5,     /* the newest messages in a gap did not all come: then without them */
    OFFERS_MAX      = 65536, /* then they are dropped, and pulled again */
    NARROW_MS       = 200,   /* data waits so long for two peers: one gets it, and carries it on */
    NARROW_REST_MS  = 10000, /* no such thing for so long: all get it again */
    NARROW_HEADS_MS = 1000,  /* meanwhile in place of HEADS_SOON_MS */
    CARRIER_MS      = 10000, /* without progress: then another one */

    SILENT_CARRIER_MS = 1000, /* replaces CARRIER_MS for a carrier that may be cut off */
};

/* Readers of links have this bit; handles of sessions never do. */
#define GOSSIP_READER (UINT64_C(1) << 63)
#define GOSSIP_REPAIR (UINT64_C(1) << 62) /* ... and those of repairs this one too */

struct gossip;

/* What is given to whatever may take something in: where it goes, and when that is. */
struct intake {
    struct gossip  *g;
    struct journal *j;
    struct commits *c;
    struct out     *out;
    struct mono     now;
};

void gossip_init(struct gossip *g);
void gossip_fini(struct gossip *g);
/* 0: CAUSAL_WAIT_MS.  Holds for what waits already, too. */
/* Is our uplink too narrow for what is published here? */
bool gossip_is_narrow(const struct gossip *g);
void gossip_set_causal_wait(struct gossip *g, uint64_t ms);

/* A link shook hands; `member` is the peer's slot in the roster. */
void gossip_link_up(struct gossip *g, struct journal *j, uint32_t link, uint32_t member,
                    struct mono now);
/* Who it is: `host` is borrowed until the link is down.  Without it the peer knows nothing more
 * than version 1. */
struct gossip_peer {
    struct str host;
    uint16_t   port;
    uint32_t   capabilities;
};
void gossip_link_peer(struct gossip *g, uint32_t link, struct gossip_peer peer);
/* Tells which process of the member has sent a HELLO.  Live stamps rise only within one process. */
void gossip_member_process(struct gossip *g, uint32_t member, uint64_t nonce);
/* The peer hears nothing of what we have until this is taken back. */
void gossip_hold_heads(struct gossip *g, uint32_t link, bool hold);
void gossip_link_down(struct gossip *g, struct journal *j, uint32_t link, struct mono now);

/* Send an own batch once to every live peer. */
void gossip_push(struct gossip *g, struct out *out, struct batch *b, bool is_deferred);
/* Sends a stored batch of another stream to the peers that cannot pull it, for lack of room. */
void gossip_push_to_full_peers(struct gossip *g, struct out *out, struct batch *b);

/* Send a live batch once to every linked peer; who does not keep up misses it. */
void gossip_push_live(struct gossip *g, struct out *out, struct batch *b);
/* One came, which is borrowed.  OK: it is to be delivered here, and goes nowhere else.
 * NOTFOUND: it came before.  PROTO as below. */
MUST_USE enum err gossip_on_live(struct gossip *g, uint32_t link, const struct batch *b);

/* What came from a peer.  A batch's reference is taken over.
 * PROTO: it is damaged or invalid; the link must be closed. */
MUST_USE enum err gossip_on_push(const struct intake *in, uint32_t link,
                                 const struct frame_push *push);
MUST_USE enum err gossip_on_gap(const struct intake *in, uint32_t link,
                                const struct frame_gap *gap);
MUST_USE enum err gossip_on_latest(const struct intake *in, uint32_t link,
                                   const struct frame_latest *latest);
/* All LATESTs that belong to the GAPs so far came before this. */
void gossip_on_complete(struct gossip *g, uint32_t link, struct mono now);
void gossip_on_retired(const struct intake *in, const struct frame_retired *retired);
/* Part of a frame came: see FACT_BYTES. */
void gossip_on_bytes(struct gossip *g, struct journal *j, uint32_t link, enum frame_kind kind,
                     struct mark first, struct mono now);
void gossip_on_heads(struct gossip *g, struct journal *j, uint32_t link,
                     const struct frame_heads *heads, struct mono now);
void gossip_on_pull(struct gossip *g, uint32_t link, const struct frame_pull *pull);
void gossip_on_credit(struct gossip *g, uint32_t link, uint64_t bytes);
void gossip_on_sent(struct gossip *g, uint32_t link, size_t bytes_queued);
void gossip_on_page(struct gossip *g, uint64_t reader, struct page *page, struct mono now);
/* What a page, for whomever it was read, names as damaged; before its reader gets it. */
void gossip_damaged(const struct intake *in, const struct page *page);

/* A subscriber has reached this damage.  Returns until when it should wait for the repair, as
 * gossip_repair.h describes; a time in the past means that it gets a gap now. */
struct mono repair_hope(const struct intake *in, const struct damage *d);

/* A peer's batch or message, or gaps, are visible, or (`failed`) were dropped by the store. */
void gossip_persisted(struct gossip *g, const struct pending *p, bool failed, struct mono now);
/* A peer's batch is on disk at this lsn. */
void gossip_stored(struct gossip *g, const struct batch *b, uint64_t lsn, struct mono now);
/* Call this before the journal learns of the step `r` of retention, which may have removed
 * digest-only messages: see gossip_backfill.h. */
void gossip_before_retention(struct gossip *g, const struct journal *j, const struct retained *r,
                             struct mono now);
/* What an earlier process did not get all of; NULL: there was none. */
void gossip_recover(struct gossip *g, struct journal *j, const struct recovered *was);
/* From this lsn on some messages may be digests alone; 0: none is. */
void gossip_look_for_bare(struct gossip *g, struct journal *j, uint64_t from);
/* Some head moved: tell the others soon. */
void gossip_changed(struct gossip *g, struct mono now);
/* The disk failed: nothing is asked for until it works. */
void gossip_disk(struct gossip *g, struct journal *j, bool works, struct mono now);
/* Peers are told that a hanging disk cannot store, although their batches may wait for it. */
void gossip_set_hanging(struct gossip *g, bool hangs);
/* Texts of so many bytes and more do not fit on it now; SIZE_MAX: all do. */
void gossip_room(struct gossip *g, size_t too_large, struct mono now);

/* This process slept: nobody was heard meanwhile, so that time does not count. */
void gossip_stalled(struct gossip *g, struct mono now);
/* What nobody could supply for causal_wait_ms is waived, before the turn's end. */
void gossip_waive(const struct intake *in);
/* What a turn needs to know from outside. */
struct gossip_side {
    struct token accepted; /* coordinator, for HEADS */
    struct wall  wall;
    bool         gathered;   /* every member in reach is linked */
    bool         all_linked; /* every member is, in reach or not */
};
/* Is there anything that `gathered` is asked for? */
bool gossip_has_offers(const struct gossip *g);
/* The turn's end: gaps that may be taken, HEADS that are due, PULL, CREDIT, batches for who
 * pulls, reads. */
void        gossip_turn(const struct intake *in, const struct gossip_side *side);
struct mono gossip_deadline(const struct gossip *g);

/* How many members, ourselves included, have this mark on disk (told over a direct
 * link, so only what is linked now counts).  What retention took there is no copy. */
uint32_t gossip_copies(const struct gossip *g, const struct journal *j, struct mark m);
/* The same of a long message: members that take none have but its digest. */
uint32_t gossip_long_copies(const struct gossip *g, const struct journal *j, struct mark m);
/* The heads known of linked peers, merged into v. */
void gossip_known(const struct journal *j, struct vector *v);
/* The highest of it that is visible at some linked member. */
uint64_t stream_shown(const struct stream *s);
/* All that we have is visible at some linked member; `but_live`: but for the last of what was
 * published here. */
bool gossip_is_covered(const struct gossip *g, const struct journal *j, bool but_live);
/* Some linked member told all that it has, and we hold what all of them have. */
bool gossip_has_caught_up(const struct gossip *g);
/* Messages that linked peers have and we do not. */
uint64_t gossip_lack(const struct gossip *g);

/* ---- private ---- */
struct gossip_link {
    bool        up;
    uint64_t    id; /* of this use of the slot */
    uint32_t    member;
    uint8_t     their_flags; /* HEADS_* of the last HEADS */
    uint64_t    told;        /* journal.changes up to which heads were sent */
    uint64_t    floors_told; /* gossip.floors_closed of the last HEADS */
    bool        heads_now, heads_full, heads_held;
    uint64_t    retired_told; /* journal.retirements up to which those were sent */
    uint64_t    retired_upto; /* ... and will be, at the end of journal.retired */
    uint32_t    retired_at;   /* there */
    uint32_t    fulls;        /* HEADS_FULL so far */
    bool        told_all;     /* the peer, once */
    bool        news;         /* of what it has, since the broker wrote that down */
    struct mono heads_full_at;
    bool        push_off; /* its queue was full */
    size_t      queued;
    /* own batches: see gossip_narrow.c */
    struct gossip_peer peer;
    uint64_t           own_pushed, own_left; /* up to there; what is between waits in its queue */
    uint64_t           own_next;             /* left when so many bytes more did: */
    size_t             own_ahead;
    uint64_t           own_told; /* up to where it was told that it may pull it */
    struct mark        hold_off; /* of its last HEADS: above that it sends without being asked */
    struct mono        waits;    /* since when something waits, without a break */
    bool               was_empty, got_on; /* its queue, since the last turn */
    /* serving its pull */
    bool          serving;
    uint64_t      reader;     /* the read that is under way; 0: none */
    bool          reader_old; /* ... for the pull before this one */
    struct vector have;
    uint64_t      floors_seen; /* journal.floor_moves up to which its gaps were sent */
    bool          kept;        /* kept messages go before batches */
    uint64_t      kept_next;   /* ... from this topic on */
    struct vector kept_have;   /* ... that this does not hold: `have` before the gaps */
    uint64_t      kept_upto;   /* gaps of our log up to this lsn had theirs sent */
    bool          kept_all;    /* all that it may lack went to it once on this link */
    bool          located;     /* lsn is set; 0: that is known on disk alone */
    uint64_t      lsn;
    int64_t       credit; /* below 0: the last batch overdrew it */
    struct page  *page;
    uint32_t      page_at;
    uint64_t      page_left; /* not 0: it is left, and read anew from this lsn on */
    /* our pull */
    bool     asked;    /* it was pulled from once */
    bool     complete; /* ... and sent all that it keeps */
    bool     has_lost; /* our disk failed for some of that: no gap is taken before another PULL */
    uint64_t credit_due;
    uint32_t storing; /* what was pulled and is at our store */
    /* held back */
    struct list held_back;
    size_t      held_back_bytes; /* with the offers */
    struct list offers;
    struct mono patience; /* it offered a gap that may be taken until then */
    /* counters */
    uint64_t pushes_out, duplicates;

    struct mark long_out;  /* the largest message on its way, if that is long */
    size_t      long_cost; /* ... of its batch; 0: none is */
};
/* Links to a member that broke before a long message was through. */
struct cuts {
    size_t      least, most; /* batch_cost() of such messages, about */
    uint32_t    times;
    bool        is_resting; /* the digests of all from `least` on go instead, until then: */
    struct mono again;
    uint64_t    wait_ms;
};
/* Messages of which only the digest is here: see gossip_digest_only.c. */
struct bares {
    uint64_t    from;    /* those at this lsn and above may not be among the repairs; 0: all are */
    struct mono at;      /* then they are looked for */
    uint64_t    wait_ms; /* ... and so much later anew, while is_partial */
    bool        is_looking; /* a page of them is on its way */
    bool        is_anew;    /* ... and does not count: somebody came meanwhile */
    bool        is_partial; /* some that nobody has were left out */
    bool        has_said;
    uint64_t    whole; /* up to this lsn there are none, and the store knows it */
};
/* The stamp of the last live message from a member's process.  It is kept across links, because a
 * connection that was delayed in the network may replace a later one and bring older messages. */
struct live_origin {
    uint64_t nonce, stamp;
};
struct gossip {
    struct deferral   *deferral;          /* set by the broker */
    uint32_t           silent_members;    /* likewise: a bit for each slot */
    bool               has_absent_member; /* likewise, for repair_hope(): some member has no link */
    struct gossip_link link[LINKS_MAX];
    uint64_t           up; /* a bit for each link that is */
    struct live_origin live_origin[MEMBERS_MAX];
    struct cuts        cuts[MEMBERS_MAX];
    uint32_t           offers_cut[MEMBERS_MAX]; /* links that broke before an offer was complete */
    struct pool        held_back, offers;
    struct list        lacking, released;
    struct list        clocks; /* held back, and nobody shows what for: longest first */
    uint64_t           causal_wait_ms;
    /* Says whether to ask other members for messages of a topic that a peer's rule has erased. */
    bool (*wants_erased)(void *ctx, struct str topic);
    void            *wants_erased_ctx;
    struct mono      heads_soon;    /* MONO_NEVER: nothing to tell */
    bool             heads_late;    /* some links get theirs in the next turn */
    uint64_t         floors_at;     /* journal.floor_moves when they were looked at */
    uint64_t         floors_closed; /* ... and when they were closed last */
    bool             floors_open;
    bool             pulling, disk_works, disk_hangs, catching_up;
    size_t           too_large; /* for our disk: of such texts the digest is stored */
    uint32_t         pull_link, pull_last;
    uint32_t         pull_idle; /* link that was pulled from in vain last, or LINKS_MAX */
    struct mono      pull_progress, asked;
    struct mono      offers_at, offers_since; /* judged next; the first that was not yet */
    struct mono      latest_until;            /* LATESTs may still come */
    uint32_t         gaps_storing, latest_storing;
    uint32_t         reads; /* under way, also for pulls that are over */
    uint64_t         ids, pulls, refused;
    uint64_t         link_ups;            /* so far */
    uint64_t         waived, late, holes; /* marks; messages; batches dropped behind a hole */
    uint64_t         gaps;                /* taken */
    uint64_t         missed_streams; /* that peers have retired with messages that never came */
    uint64_t         revivals_saved; /* journal.revivals up to which retired heads are committed */
    uint64_t         live_in, live_missed; /* messages: came; not sent to a slow peer */
    struct left_outs left_out;
    struct backfill  backfill;
    struct repairs   repairs;
    struct bares     bares;
    uint64_t         own;          /* the stream of what is published here; 0: nothing was */
    bool             own_news;     /* some peer may be told of more of it */
    uint32_t         carrier;      /* the link that alone is pushed to; LINKS_MAX: all are */
    uint64_t         carrier_has;  /* of `own`, at the last turn */
    struct mono      carried;      /* its last progress */
    struct mono      narrow_until; /* at the least */
};

#endif
