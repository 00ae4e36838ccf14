/* gossip_part.h - what the files of gossip share; nobody else includes it. */
#ifndef CORE_GOSSIP_GOSSIP_PART_H
#define CORE_GOSSIP_GOSSIP_PART_H

#include "core/gossip/gossip.h"

enum { HELD_BACK_MAX = 65536 };

/* A batch that a peer sent. */
struct arrival {
    struct batch *batch; /* one reference */
    uint32_t      link;
    bool          pulled; /* it used up credit */
    struct mono   at;
    bool          is_deferred; /* the sender has marked it so */
};

/* A batch that came too early, in its stream's or a dep's `waiting` list. */
struct held_back {
    struct list    waiting; /* in stream.waiting of what it waits for */
    struct list    by_link; /* in gossip_link.held_back */
    struct list    clock;   /* in gossip.clocks; in none: a peer shows what it waits for */
    struct mono    since;   /* nobody has shown that since then */
    struct arrival it;
    struct stream *wants;
    uint64_t       seq;  /* of that stream; then it is judged anew */
    uint64_t       debt; /* or when nothing of it that is stamped before is missing; 0: not then */
};

/* Returns the entry of the stream, or NULL. */
const struct head *heads_find(const struct frame_heads *heads, uint64_t stream);

/* Does the peer take bodies of more than BATCH_BODY_BYTES_MAX? */
bool link_takes_long(const struct gossip_link *l);
/* Returns the flag with which a batch goes to this peer: PUSH_DEFERRED or 0. */
static inline uint8_t
link_deferred_flag(const struct gossip_link *l, bool is_deferred)
{
    return is_deferred && l->peer.capabilities & CAN_DEFER ? PUSH_DEFERRED : 0;
}
/* The batch as the peer takes it; good until the next step. */
struct batch *link_fit(const struct gossip *g, struct gossip_link *l, struct out *out,
                       struct batch *b);
/* Before what the peer had is forgotten. */
void long_link_down(struct gossip *g, const struct journal *j, const struct gossip_link *l,
                    struct mono now);
/* Does the link get digests of large messages for now? */
bool long_comes_later(const struct gossip *g, const struct gossip_link *l);
void long_turn(struct gossip *g, const struct journal *j, struct mono now);

/* `j` is NULL when all ends. */
void held_back_drop_all(struct gossip *g, struct journal *j, struct gossip_link *l,
                        struct mono now);
/* Out of all lists; its batch is the caller's now. */
struct arrival held_back_take(struct gossip *g, struct held_back *h);

/* Credit is given back for it. */
void arrival_drop(const struct intake *in, const struct arrival *it);
/* The stream moved, or what waits for it waits no more: release() looks. */
void stream_released(struct gossip *g, struct stream *s);
/* What came contradicts what is stored here: no more of it is taken. */
void stream_freeze(const struct intake *in, struct stream *s);
/* Judge anew what waited for a stream that moved; that may move others. */
void release(const struct intake *in);

/* ---- gossip_retired.c ---- */

/* Announces the retired streams that the peer does not know yet, before a HEADS or without one. */
void retired_tell(struct gossip_link *l, struct journal *j, struct out *out, uint32_t link);
/* Commits the retired heads of the streams that were revived since the last call. */
void retired_save_heads(const struct intake *in);
/* Whom to pull from only for what is kept of such streams. */
bool retired_pick(struct gossip *g, const struct journal *j, uint32_t *link);
void retired_turn(struct gossip *g, const struct gossip_side *side);

/* ---- gossip_wait.c: the clock of what cannot come ---- */

/* Its fields are set; it joins those that wait for the same stream, by seq. */
void wait_begin(struct gossip *g, struct held_back *h);
/* Is what it waited for here, or waited for in vain? */
bool wait_is_over(const struct held_back *h);
/* It is over for nobody who waits for this seq of the stream, or a later one. */
bool wait_goes_on(const struct stream *s, uint64_t seq);
/* A batch is held back: it may be the next one in hand. */
void hand_add(struct journal *j, const struct batch *b);
/* A batch is dropped, which may have been in hand. */
void hand_lost(struct gossip *g, struct journal *j, const struct batch *b, struct mono now);
/* The link with a member is gone: what it alone showed of the stream nobody shows now. */
void        wait_lost(struct gossip *g, struct stream *s, uint32_t member, struct mono now);
struct mono wait_deadline(const struct gossip *g);

/* Up to here it need not come again: it is held, or waits here for something else. */
uint64_t stream_reach(const struct stream *s);

/* Is `s` one of those that some peer has more of?  Keeps the list right. */
void gossip_judge_lack(struct gossip *g, struct stream *s, struct mono now);

/* ---- gossip_narrow.c: one copy over a narrow uplink ---- */

/* A batch of this stream is published here. */
void narrow_own(struct gossip *g, uint64_t stream);
/* Are own batches pushed to this one? */
bool narrow_pushes(const struct gossip *g, uint32_t link);
/* Something left its queue, which had so many bytes before. */
void narrow_sent(struct gossip *g, struct gossip_link *l, size_t had);
/* Up to where the peer may pull our own stream; all that is durable: as far as it likes. */
uint64_t narrow_upto(const struct gossip *g, const struct gossip_link *l, const struct stream *own);
/* Is it the peer that publishes, or published, what has this origin? */
bool        narrow_is_origin(const struct gossip_link *l, struct str origin);
void        narrow_turn(const struct intake *in);
struct mono narrow_deadline(const struct gossip *g);

/* ---- gossip_gap.c: gaps that are offered ---- */

/* A gap that a link offers; dropped with it. */
struct offer {
    struct list   by_stream; /* in stream.offers */
    struct list   by_link;   /* in gossip_link.offers */
    struct batch *gap;       /* as it was offered */
    uint32_t      link;
    struct mono   since;
    uint32_t      tries;       /* offers that this one took the place of */
    bool          is_complete; /* the newest messages in it came */
    bool          paid;        /* its credit was given back */
    bool          blocked;     /* another member still has some of it, and is pulled from first */
};

void offers_drop(struct gossip *g, struct gossip_link *l);
void offers_link_down(struct gossip *g, struct gossip_link *l);
/* NULL: this link offers no gap of it. */
struct offer *offer_of(const struct stream *s, uint32_t link);
/* Does nothing more of `s` come over this link before its offer is taken? */
bool offer_is_blocked(const struct stream *s, uint32_t link);
/* Take those that may be taken, all at once. */
void offers_judge(const struct intake *in, const struct gossip_side *side);

/* ---- gossip_latest.c ---- */

/* The gap of `from.stream` is taken, or will be, without what is kept from there on. */
void latest_leave_out(struct gossip *g, struct mark from, size_t too_large, struct mono at);
/* Fetches a peer's copy of a damaged retained message whose original is not in the log. */
void latest_repair(struct gossip *g, struct mark damaged, struct mono now);
/* The store is told what is left out; before it gets a gap of such a stream. */
void latest_note(const struct intake *in);
void latest_turn(struct gossip *g);
/* There is room for more. */
void latest_room(struct gossip *g, struct mono now);
/* It is asked for something else, or gone. */
void latest_replaced(struct gossip *g, uint32_t link);
/* All came for which this link was asked. */
void latest_complete(struct gossip *g, uint32_t link);
/* Whom to pull from only for what was left out. */
bool latest_pick(struct gossip *g, const struct journal *j, struct mono now, uint32_t *link);
/* What a PULL says that we have; how many marks are left. */
uint32_t latest_marks(struct gossip *g, const struct journal *j, uint32_t link, struct mark *mark,
                      uint32_t count, struct mono now);
/* The disk failed, perhaps for some that came. */
void        latest_disk(struct gossip *g, struct mono now);
struct mono latest_deadline(const struct gossip *g);
/* Are so many commits waiting that a LATEST must be dropped? */
bool latest_is_backlogged(const struct intake *in);
/* Passes the one message of `b`, which was pulled over `link`, to the store as a candidate for the
 * newest message of its topic.  Takes over the reference. */
void latest_store(const struct intake *in, uint32_t link, struct batch *b);

/* ---- gossip_backfill.c ---- */

/* Returns the range of the stream, or NULL.  The pointer is valid until a range is added or
 * dropped. */
struct backfill_range *backfill_find(const struct gossip *g, uint64_t stream);
/* Widens the range of the stream, because the messages `from` to `upto` may be only digests. */
void backfill_add(struct gossip *g, struct mark from, uint64_t upto, bool may_be_small);
/* Narrows or drops the range of `s`.  Call this after s->bare has fallen. */
void backfill_trim(struct gossip *g, const struct stream *s);
/* Restores the ranges, after gossip_look_for_bare().  `saved` may be NULL. */
void backfill_recover(struct gossip *g, struct journal *j, const struct mark_list *saved);
/* Commits the starts of the ranges if they have changed. */
void backfill_save(const struct intake *in);
/* Returns true if a PULL for a round is due over *link.  The caller must send it at once. */
bool backfill_pick(struct gossip *g, const struct journal *j, bool all_linked, struct mono now,
                   uint32_t *link);
/* Adjusts the marks of a PULL that is about to be sent, and returns how many are left. */
uint32_t backfill_marks(struct gossip *g, uint32_t link, struct mark *mark, uint32_t count,
                        struct mono now);
/* The link has closed, or another PULL has replaced the one that was open on it. */
void backfill_on_pull_ended(struct gossip *g, uint32_t link, struct mono now);
void backfill_on_full_heads(struct gossip *g, const struct journal *j, uint32_t link,
                            const struct frame_heads *heads, struct mono now);
void backfill_on_gap(struct gossip *g, uint32_t link, const struct frame_gap *gap);
void backfill_on_complete(struct gossip *g, uint32_t link, struct mono now);
/* Sees each batch that arrives.  Returns true if it has taken over the reference. */
bool        backfill_take(const struct intake *in, const struct arrival *it);
void        backfill_on_disk_failure(struct gossip *g, struct mono now);
void        backfill_on_room(struct gossip *g, struct mono now);
struct mono backfill_deadline(const struct gossip *g);

/* ---- gossip.c ---- */

/* The first link from `i` on that is up; LINKS_MAX: none is. */
static inline uint32_t
next_up(const struct gossip *g, uint32_t i)
{
    uint64_t up = i < LINKS_MAX ? g->up >> i : 0;
    return up != 0 ? i + (uint32_t)__builtin_ctzll(up) : LINKS_MAX;
}

/* What a pull says that we have: at most STREAMS_MAX marks. */
uint32_t pull_marks(const struct journal *j, struct mark *mark);
/* Sorts by stream. */
void sort_marks(struct mark *mark, uint32_t count);

/* ---- gossip_repair.c ---- */

void        repairs_init(struct repairs *all);
void        repair_link_up(struct gossip *g, uint32_t member, struct mono now);
void        repair_turn(struct gossip *g, struct journal *j, struct out *out, struct mono now);
struct mono repair_deadline(const struct gossip *g);
/* May some linked member that was not asked yet have it as it was? */
bool repair_is_hopeful(const struct gossip *g, const struct journal *j, const struct damage *d);
/* The lowest seq of `s` in the log whose text the list of repairs waits for, or UINT64_MAX. */
uint64_t repair_first_digest(const struct repairs *all, const struct stream *s);
/* The page that was read for one of them came, and gossip_damaged() has seen it. */
void repair_on_page(struct gossip *g, struct mono now);
/* True: it mends something, and its reference was taken over. */
bool repair_take(const struct intake *in, const struct arrival *it);
/* The peer has sent a GAP for these messages, or a LATEST that precedes such a GAP.  If it was
 * asked for one of them, that is its answer, and the next member is asked without a timeout. */
void repair_on_gone(struct gossip *g, uint32_t link, struct mark from, uint64_t to,
                    struct mono now);
/* Part of a batch that begins with `first` came. */
void repair_on_bytes(struct gossip *g, uint32_t link, struct mark first, struct mono now);
/* But for what was replaced: nobody has to have that. */
bool batch_is_whole(const struct batch *b);
/* Only the digest of this is here; the members `but` (bits) have no more.  For a text of so many
 * bytes the disk has no room; 0: that is not why.  False: too many are noted. */
bool repair_note_bare(struct gossip *g, const struct damage *d, uint32_t but, size_t too_large,
                      struct mono now);
/* The disk takes larger texts than before. */
void repair_room(struct gossip *g, struct mono now);
bool repair_has_room(const struct repairs *all);
/* None is under way, and none waits. */
bool repair_is_over(const struct repairs *all);
/* Is some of this batch to be repaired? */
bool repair_is_noted(const struct repairs *all, const struct batch *b);
/* Up to where something of the stream is to be repaired; 0: nothing is. */
uint64_t repair_upto(const struct repairs *all, uint64_t stream);
/* A COMMIT_REPAIR is done. */
void repair_persisted(struct gossip *g, const struct pending *p, bool failed, struct mono now);

/* ---- gossip_digest_only.c ---- */

/* Bytes of its text, for which the disk has no room; 0: it has. */
size_t bare_too_large(const struct gossip *g, const struct batch *b);
/* Returns the batch that goes to the store: the arrived one, or a new one with only its digest. The
 * caller keeps its reference to the arrived batch. */
struct batch *bare_arrival(const struct intake *in, const struct arrival *it);
/* Returns true if a peer's rule has erased a message of `b` that this broker would have kept. */
bool        bare_misses_erased(const struct gossip *g, const struct batch *b);
void        bare_link_up(struct gossip *g, struct mono now);
void        bare_on_page(struct gossip *g, const struct page *page, struct mono now);
void        bare_turn(const struct intake *in);
struct mono bare_deadline(const struct gossip *g);

/* ---- gossip_serve.c ---- */

/* Peers take it that all that lies below our floors depends on nothing that does not lie below
 * them too.  While gaps owe more than that, floors are told as they were before. */
void floors_settle(struct gossip *g, struct journal *j);
/* Send what the link's peer pulled, while there is credit and room. */
void serve(struct gossip *g, struct journal *j, struct out *out, uint32_t link);
void serve_stop(struct gossip_link *l);
bool serve_can_go_on(const struct gossip *g, const struct gossip_link *l);

#endif
