/* broker_log.c - moves the visible and the durable end of the log.
 *
 * An urgent batch passes both ends at once, when the store has written it.  A deferred batch passes
 * the visible end first, and the durable end up to an interval later (log/commits.h).  In this
 * example, U is urgent and d is deferred:
 *
 *       U d d | d d d | U d
 *     durable ^       ^ visible
 *
 * The second U has started a commit of the three batches before it.  The last d waits for that
 * commit, because the log has no holes.
 *
 * After a crash, the peers may have deferred messages that this disk lacks.  The broker seals no
 * batch until it has fetched them, because an older ON would otherwise follow a newer OFF.  It
 * gives up after RECOVERY_MS, since both sides of a network cut have to stay writable.  The
 * messages that return after that are marked (log/overtaken.h). */
#include "core/broker_part.h"

#include "base/blob.h"
#include "core/log/rivals.h"
#include "core/types/types_expiry.h"

/* With more deferred messages than this, a commit is cheaper than a search for each new reader. */
enum { SEARCHED_MESSAGES_MAX = 4096 };

/* Once the broker has a peer's records, it hands MQTT sessions over.  A GIVE follows the publishes
 * of its client, so they have to be sealed before the asking broker gives up. */
enum { RECOVERY_LINKED_MS = TAKE_MS / 2 };

/* ---- the start after a crash ---- */

void
log_recover(struct broker *b, const struct recovered *was)
{
    const struct stamp_ceiling ceiling = was ? was->ceiling : (struct stamp_ceiling){0};
    stamp_merge(&b->clock, ceiling.stamp);
    b->recovery_ends     = ceiling.is_open ? mono_after(b->now, RECOVERY_MS) : MONO_NEVER;
    b->repeats.start_lsn = b->journal.lsn;
    if (ceiling.is_open)
        b->repeats.ceiling = b->deferral.ceiling = b->deferral.next_ceiling = ceiling.stamp;
    overtaken_init(&b->overtaken, &b->journal, b->origin, ceiling.is_open);
}

bool
log_is_recovering(const struct broker *b)
{
    return b->recovery_ends.ms != MONO_NEVER.ms;
}

bool
broker_may_repeat(const struct broker *b, const struct entry *e)
{
    /* A peer with a slow disk may announce the last messages of our earlier process only later. */
    bool is_returned = e->lamport < b->repeats.ceiling && e->lsn > b->repeats.start_lsn &&
                       (str_eq(e->origin, b->origin) || e->lamport <= b->repeats.peer_stamp);
    return is_returned || repeats_have(&b->repeats, e);
}

bool
broker_is_superseded(const struct broker *b, const struct entry *e)
{
    return overtaken_is_superseded(&b->overtaken, &b->journal, e);
}

uint64_t
broker_last_repeat(const struct broker *b)
{
    return b->repeats.last_lsn;
}

bool
broker_awaits_repeats(const struct broker *b)
{
    uint32_t peers = roster_members(&b->roster) & ~(1u << ROSTER_SELF);
    return repeats_are_awaited(&b->repeats, &b->journal, peers);
}

static struct stamp_ceiling
find_last_ceiling(const struct broker *b)
{
    if (broker_awaits_repeats(b))
        return (struct stamp_ceiling){b->repeats.ceiling, true};
    return (struct stamp_ceiling){b->clock.now, false};
}

/* ---- the two ends ---- */

void
log_answer(struct broker *b, uint64_t serial, uint32_t count, enum err err, const struct pending *p)
{
    if (count == 0)
        return;
    struct effect e = {.kind   = EFFECT_ANSWER,
                       .answer = {.serial = serial, .count = count, .err = err}};
    if (p) {
        e.answer.mark        = (struct mark){p->batch->stream, p->batch->first};
        e.answer.lamport     = p->batch->lamport_first;
        e.answer.is_deferred = p->is_visible;
    }
    b->answered = serial + count - 1;
    out_add(&b->out, &e);
}

/* Appends any batch at the visible end, and returns its lsn. */
static uint64_t
show_batch(struct broker *b, const struct pending *p)
{
    uint64_t lsn = journal_show(&b->journal, p->batch, p->commit.late);
    if (p->batch->lamport_first < b->repeats.ceiling)
        b->repeats.last_lsn = b->journal.lsn;
    unstored_on_visible(b, p->batch);
    overruled_on_visible(b, p->batch, p->own);
    if (p->whole)
        tail_mend(&b->journal.tail, p->whole);
    if (!p->own) {
        stamp_merge(&b->clock, batch_stamp(p->batch));
        past_on_visible(b, p->batch);
        gossip_stored(&b->gossip, p->batch, lsn, b->now);
    } else if (!p->pushed) {
        gossip_push(&b->gossip, &b->out, p->batch, p->is_deferred);
    }
    return lsn;
}

void
log_show_deferred(struct broker *b)
{
    for (struct pending *next; b->disk_works && (next = commits_next_to_show(&b->commits));) {
        if ((next->batch->lamport_first <= b->journal.stamp &&
             rivals_may_exist(&b->journal.tail, next->batch)) ||
            (b->wall.ms - next->batch->wall.ms >= LIFETIME_MS_MIN &&
             rivals_may_be_cleared(next->batch, b->wall))) {
            next->is_deferred = false;
            commits_flush(&b->commits, &b->out);
            return;
        }
        const struct pending p = commits_show(&b->commits, next);
        sessions_wake_early(&b->sessions, &b->journal, p.batch, show_batch(b, &p));
        live_release(b);
        gossip_persisted(&b->gossip, &p, false, b->now);
        if (p.own)
            log_answer(b, p.serial, p.batch->count, ERR_OK, &p);
    }
}

void
log_on_stored(struct broker *b, const struct pending *p, uint64_t lsn,
              const struct rulings *rulings)
{
    if (!p->is_visible) {
        show_batch(b, p);
        if (rulings)
            tail_set_rulings(&b->journal.tail, rulings);
        journal_find(&b->journal, p->batch->stream)->urgent = batch_last(p->batch);
        journal_stored(&b->journal, p->batch, lsn);
        sessions_wake(&b->sessions, &b->journal, p->whole ? p->whole : p->batch, lsn);
        return;
    }
    journal_stored(&b->journal, p->batch, lsn);
    sessions_wake_durable(&b->sessions, &b->journal, p->batch, lsn);
    sessions_on_commit(&b->sessions, b->journal.durable_lsn);
    gossip_changed(&b->gossip, b->now);
}

/* ---- when a commit begins ---- */

void
log_begin_turn(struct broker *b)
{
    b->deferral.is_allowed = b->deferral.interval_ms > 0 && !b->stopping && broker_disk_works(b) &&
                             broker_may_defer(b, b->now);
    if (b->stopping || mono_reached(b->now, b->recovery_ends))
        b->recovery_ends = MONO_NEVER;
}

void
log_end_turn(struct broker *b)
{
    if (log_is_recovering(b) && b->ready.has_records)
        b->recovery_ends = mono_min(b->recovery_ends, mono_after(b->now, RECOVERY_LINKED_MS));
    if (log_is_recovering(b) && b->ready.is_ready)
        b->recovery_ends = b->now; /* which asks for another turn */
    if (b->sessions.wants_commit || broker_is_commit_due(b, b->now))
        deferral_commit(&b->deferral, &b->commits, &b->out);
    b->sessions.wants_commit = false;
    if (b->stopping && b->disk_works)
        deferral_close(&b->deferral, &b->commits, &b->out, find_last_ceiling(b));
}

bool
broker_is_commit_due(const struct broker *b, struct mono now)
{
    return mono_reached(now, deferral_deadline(&b->deferral, &b->commits));
}

size_t
broker_deferred_bytes(const struct broker *b)
{
    return b->commits.visible_bytes;
}

bool
log_has_deferred_match(const struct broker *b, const struct filters *filters)
{
    const struct journal *j = &b->journal;
    if (j->lsn - j->durable_lsn > SEARCHED_MESSAGES_MAX)
        return true;
    for (uint64_t lsn = j->durable_lsn + 1; lsn <= j->lsn;) {
        const struct batch *batch = tail_at(&j->tail, lsn)->batch;
        for (uint32_t i = 0; i < batch->count; i++)
            if (filters_match(filters, batch->msg[i].topic))
                return true;
        lsn += batch->count;
    }
    return false;
}

enum err
broker_commit(struct broker *b, const struct fact *f)
{
    if (b->journal.durable_lsn == b->journal.lsn)
        return ERR_NOTFOUND;
    if (!b->disk_works)
        return ERR_FULL;
    if (f->commit.filter.n > 0) {
        struct filters *filters   = filters_new(&f->commit.filter, 1);
        bool            has_match = log_has_deferred_match(b, filters);
        blob_drop(filters);
        if (!has_match)
            return ERR_NOTFOUND;
    }
    deferral_commit(&b->deferral, &b->commits, &b->out);
    return ERR_OK;
}
