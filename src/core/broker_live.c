/* broker_live.c - spreads live messages, and keeps their order among the stored ones.
 *
 * Suppose that one connection publishes S1, L and S2, of which only L is live.  L is a follower
 * (log/live.h), and four rules keep it between the other two:
 *
 *  1. The publish of L gets BUSY until S1 is answered, which means that S1 is visible here.
 *  2. The live queue is emptied before any batch is sealed, so L leaves before S2.
 *  3. A peer holds L until S1 is visible there, and releases it before it shows another batch.
 *  4. A session gets L at that position in the log (delivery/session_live.c).
 *
 * The messages of a connection that has stored nothing are not followers.  They pass the followers
 * that a peer holds, so they wait for no disk.  A peer gives up the order rather than the message:
 * when its disk takes nothing, after LIVE_HOLD_MS, and beyond LIVE_HELD_BYTES_MAX. */
#include "core/broker_part.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/log/batch.h"
#include "core/types/vector.h"

struct held_live {
    struct held_live *next;
    struct batch     *batch; /* one reference */
    struct mono       deadline;
};

void
live_spread(struct broker *b)
{
    while (b->live.count > 0) {
        struct sealed sealed;
        struct effect e = {.kind = EFFECT_ANSWER, .answer = {.live = true}};
        if (live_seal(&b->live, &b->followers, b->origin, &b->clock, b->wall, &sealed) != ERR_OK) {
            e.answer.count = queue_drop(&b->live, &e.answer.serial);
            e.answer.err   = ERR_FULL; /* no stamps are left, for ever */
            out_add(&b->out, &e);
            return;
        }
        e.answer.serial  = sealed.serial;
        e.answer.count   = sealed.batch->count;
        e.answer.lamport = sealed.batch->lamport_first;
        unstored_on_live(b, sealed.batch, ROSTER_SELF);
        gossip_push_live(&b->gossip, &b->out, sealed.batch);
        sessions_live(&b->sessions, &b->journal, sealed.batch, LIVE_ALL);
        out_add(&b->out, &e);
        out_drop(&b->out, sealed.batch);
    }
}

/* Does the batch follow a message that is not visible yet, but may become so? */
static bool
lacks_deps(const struct broker *b, const struct batch *batch)
{
    for (uint32_t i = 0; i < batch->deps_count; i++) {
        const struct mark    dep = batch->deps[i];
        const struct stream *s   = journal_find(&b->journal, dep.stream);
        if (s ? s->visible < dep.seq && !s->frozen : !journal_has(&b->journal, dep))
            return broker_disk_works(b);
    }
    return false;
}

static void
drop_oldest(struct broker *b, struct held_queue *q)
{
    struct held_live *held = q->first;
    q->first               = held->next;
    q->bytes -= blob_bytes(held->batch);
    b->held_count--;
    blob_drop(held->batch);
    mem_free(held);
}

static void
release_queue(struct broker *b, struct held_queue *q)
{
    while (q->first &&
           (q->bytes > LIVE_HELD_BYTES_MAX || mono_reached(b->now, q->first->deadline) ||
            !lacks_deps(b, q->first->batch))) {
        sessions_live(&b->sessions, &b->journal, q->first->batch, LIVE_FOLLOWERS);
        drop_oldest(b, q);
    }
}

void
live_receive(struct broker *b, uint8_t member, struct batch *batch)
{
    struct held_queue *q         = &b->held[member];
    bool               must_hold = (q->first || lacks_deps(b, batch)) && batch_has_followers(batch);
    unstored_on_live(b, batch, member);
    sessions_live(&b->sessions, &b->journal, batch, must_hold ? LIVE_OTHERS : LIVE_ALL);
    if (!must_hold)
        return;
    struct held_live *held = mem_new(sizeof *held);
    *held                  = (struct held_live){NULL, batch, mono_after(b->now, LIVE_HOLD_MS)};
    blob_keep(batch);
    if (q->first)
        q->last->next = held;
    else
        q->first = held;
    q->last = held;
    q->bytes += blob_bytes(batch);
    b->held_count++;
    release_queue(b, q);
}

void
live_release(struct broker *b)
{
    for (uint32_t i = 0; b->held_count > 0 && i < MEMBERS_MAX; i++)
        release_queue(b, &b->held[i]);
}

struct mono
live_deadline(const struct broker *b)
{
    struct mono at = MONO_NEVER;
    for (uint32_t i = 0; b->held_count > 0 && i < MEMBERS_MAX; i++)
        if (b->held[i].first)
            at = mono_min(at, b->held[i].first->deadline);
    return at;
}

void
live_fini(struct broker *b)
{
    for (uint32_t i = 0; i < MEMBERS_MAX; i++)
        while (b->held[i].first)
            drop_oldest(b, &b->held[i]);
    vector_fini(&b->followers.deps);
    queue_fini(&b->live);
}
