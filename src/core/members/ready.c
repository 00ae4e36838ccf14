/* ready.c - decides when a broker has caught up with its peers: see ready.h. */
#include "core/members/ready.h"

#include "base/trace.h"
#include "core/types/vector.h"

#define BIT(slot) (UINT32_C(1) << (slot))

void
ready_init(struct ready *r, const struct ready_config *config, struct mono now)
{
    *r = (struct ready){.config         = *config,
                        .looked         = now,
                        .progress       = now,
                        .start          = now,
                        .alone          = now,
                        .gone           = MONO_NEVER,
                        .records_stored = now,
                        .records_due    = MONO_NEVER};
    vector_init(&r->missing);
}

void
ready_fini(struct ready *r)
{
    vector_fini(&r->missing);
}

void
ready_accept_empty(struct ready *r, bool accept)
{
    r->config.accept_empty = accept;
}

/* ---- events ---- */

void
ready_on_seed(struct ready *r, bool found)
{
    r->config.seeds -= r->config.seeds > 0;
    r->is_nameless |= !found;
}

void
ready_on_dial_failed(struct ready *r, uint32_t slot, uint64_t took_ms)
{
    if (took_ms < READY_QUICK_MS)
        r->refused |= BIT(slot);
    else
        r->refused &= ~BIT(slot);
}

void
ready_stalled(struct ready *r, struct mono now)
{
    r->alone = r->progress = r->looked = r->records_stored = now;
    r->gone                                                = MONO_NEVER;
}

/* Returns true if the log has a stream that this process did not create.  For a broker that started
 * empty, this shows that it has met its peers. */
static bool
has_met_others(const struct journal *j)
{
    for (uint32_t i = 0; i < j->visible.count; i++)
        if (!journal_find(j, j->visible.at[i].stream)->live)
            return true;
    return false;
}

uint64_t
ready_missing(const struct ready *r, const struct journal *j)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < r->missing.count; i++) {
        struct mark m = r->missing.at[i];
        if (journal_awaits(j, m))
            count += m.seq - journal_find(j, m.stream)->visible;
    }
    return count;
}

static void
fall_back(struct ready *r, const struct journal *j, struct mono now)
{
    r->is_ready = r->may_fall_back = false;
    r->count                       = ready_missing(r, j);
    r->looked = r->progress = now;
    tracef(TRACE_WARN,
           "not ready any more: this broker started empty, and lacks %llu of a peer's messages; "
           "/readyz answers 200 again when the broker has fetched them",
           (unsigned long long)r->count);
}

void
ready_on_heads(struct ready *r, const struct journal *j, const struct frame_heads *heads,
               struct mono now)
{
    bool is_collecting = !r->is_ready || (r->may_fall_back && !has_met_others(j));
    for (uint32_t i = 0; is_collecting && i < heads->count; i++) {
        struct mark m = {heads->head[i].stream, heads->head[i].head};
        if (!journal_awaits(j, m))
            continue;
        enum err e = vector_raise(&r->missing, m);
        (void)e; /* ERR_LIMIT: the journal has no room for this stream either */
    }
    if (r->is_ready && r->missing.count > 0 && !r->config.accept_empty)
        fall_back(r, j, now);
    if (heads->count > 0)
        r->may_fall_back = false;
}

/* ---- time ---- */

/* Returns how long the broker must be without a link before it concludes that it is alone. */
static uint64_t
patience_ms(const struct ready *r, uint32_t members)
{
    bool is_sure = r->config.seeds == 0 && !r->is_nameless;
    if (is_sure && members == 0)
        return 0;
    return is_sure && (members & ~r->refused) == 0 ? READY_REFUSED_MS : READY_ALONE_MS;
}

/* Removes marks from the end of the list only, so that a turn checks just one mark that is still
 * missing instead of all of them. */
static void
drop_arrived_marks(struct ready *r, const struct journal *j)
{
    while (r->missing.count > 0 && !journal_awaits(j, r->missing.at[r->missing.count - 1]))
        r->missing.count--;
}

static bool
is_alone(const struct ready *r, const struct ready_view *v, struct mono now)
{
    return v->linked == 0 && !r->config.is_refill && r->missing.count == 0 &&
           mono_reached(now, mono_after(r->alone, patience_ms(r, v->members)));
}

/* Returns true if no member has the announced messages that are still missing.  A write in progress
 * may include some of them, so it delays the answer.  It does not restart the wait, because repairs
 * can go on for minutes. */
static bool
is_gone(struct ready *r, const struct ready_view *v, struct mono now)
{
    if ((v->members & ~v->linked) != 0 || v->lacks || !v->all_announced)
        r->gone = MONO_NEVER;
    else if (r->gone.ms == MONO_NEVER.ms)
        r->gone = now;
    return !v->stores && r->gone.ms != MONO_NEVER.ms &&
           mono_reached(now, mono_after(r->gone, READY_GONE_MS));
}

static bool
is_complete(struct ready *r, const struct ready_view *v, struct mono now)
{
    bool none_has_more = is_gone(r, v, now);
    return v->linked != 0 && v->all_announced && v->all_tried &&
           (r->missing.count == 0 || none_has_more);
}

/* Returns true if no healthy peer is in reach, which could do the cluster's work meanwhile. */
static bool
is_needed(const struct ready *r, const struct ready_view *v, struct mono now)
{
    return v->linked != 0 ? v->ill == v->linked
                          : mono_reached(now, mono_after(r->alone, READY_ALONE_MS));
}

static bool
is_stuck(struct ready *r, const struct ready_view *v, struct mono now)
{
    if (!mono_reached(now, mono_after(r->looked, READY_LOOK_MS)))
        return false;
    uint64_t count = ready_missing(r, v->journal);
    if (count < r->count)
        r->progress = now;
    r->count    = count;
    r->looked   = now;
    int wait_ms = is_needed(r, v, now) ? READY_ALONE_MS : READY_STUCK_MS;
    if (!r->config.has_log || r->config.is_refill ||
        !mono_reached(now, mono_after(r->progress, (uint64_t)wait_ms)))
        return false;
    tracef(TRACE_WARN,
           "ready without %llu messages that peers had announced: none of them arrived for %d s. "
           "Start or reconnect the broker that has them",
           (unsigned long long)count, wait_ms / 1000);
    return true;
}

static bool
is_accepted_empty(const struct ready *r)
{
    return r->config.accept_empty && (!r->config.has_log || r->config.is_refill);
}

bool
ready_turn(struct ready *r, const struct ready_view *v, struct mono now)
{
    if (r->is_ready)
        return false;
    if (v->linked != 0)
        r->alone = now;
    drop_arrived_marks(r, v->journal);
    if (!is_accepted_empty(r) && !is_alone(r, v, now) && !is_complete(r, v, now) &&
        !is_stuck(r, v, now))
        return false;
    r->is_ready      = true;
    r->may_fall_back = !r->config.has_log && !has_met_others(v->journal);
    vector_reset(&r->missing);
    return true;
}

void
ready_check_records(struct ready *r, const struct records_view *v, struct mono now)
{
    if (r->has_records)
        return;
    if (v->linked != 0)
        r->alone = now;
    if (v->stores)
        r->records_stored = now;
    uint32_t begun = v->compared | v->comparing;
    r->trusted     = (r->trusted & begun) | (v->able & ~begun);

    bool is_all_compared =
        v->linked != 0 && v->compared == v->linked && v->all_tried && r->config.seeds == 0;
    uint64_t alone_ms = patience_ms(r, v->members);
    r->records_due    = mono_min(mono_after(r->records_stored, READY_ALONE_MS),
                                 mono_after(r->start, READY_STUCK_MS));
    if (v->linked == 0)
        r->records_due = mono_min(r->records_due, mono_after(r->alone, alone_ms));
    r->has_records = (v->compared & r->trusted) != 0 || is_all_compared || !v->disk_works ||
                     is_accepted_empty(r);
    if (!r->has_records && mono_reached(now, r->records_due)) {
        r->has_records = true;
        if (v->linked != 0)
            tracef(TRACE_WARN,
                   "the records could not be compared with the linked brokers in time, "
                   "so users and sessions may be outdated for now. Check those brokers");
    }
    r->is_refused_by_all = !r->has_records && v->linked == 0 && alone_ms == READY_REFUSED_MS;
    if (r->has_records)
        r->records_due = MONO_NEVER;
}

struct mono
ready_deadline(const struct ready *r)
{
    if (r->is_ready)
        return r->records_due;
    return mono_min(r->records_due, mono_after(r->looked, READY_LOOK_MS));
}
