#include "core/gossip/gossip_backfill.h"

#include "base/blob.h"
#include "core/gossip/gossip_part.h"
#include "core/log/batch.h"

/* ---- the ranges ---- */

/* Ends the round.  An open PULL would bring the rest of the peer's log, so an ordinary PULL
 * replaces it. */
static void
end_round(struct gossip *g, struct mono next_at)
{
    struct backfill *f = &g->backfill;
    if (f->link < LINKS_MAX)
        g->left_out.over = f->link;
    f->link   = LINKS_MAX;
    f->stream = 0;
    f->at     = next_at;
}

void
backfill_add(struct gossip *g, struct stream *s, uint64_t from, uint64_t upto)
{
    if (upto > s->backfill_upto)
        s->backfill_upto = upto;
    if (s->backfill_from > 0 && s->backfill_from <= from)
        return;
    s->backfill_from      = from;
    g->backfill.must_save = true;
    if (g->backfill.stream == s->id) /* the round has begun above `from` */
        end_round(g, (struct mono){0});
}

void
backfill_trim(struct gossip *g, struct stream *s)
{
    uint64_t highest = s->bare > s->floor ? s->bare : s->floor;
    if (s->backfill_upto > highest)
        s->backfill_upto = highest;
    if (s->backfill_from <= s->backfill_upto)
        return;
    s->backfill_from = s->backfill_upto = 0;
    g->backfill.must_save               = true;
}

void
backfill_recover(struct gossip *g, struct journal *j, const struct mark_list *saved)
{
    for (uint32_t i = 0; saved && i < saved->count; i++) {
        struct stream *s      = journal_find(j, saved->at[i].stream);
        g->backfill.must_save = true;
        if (s) {
            backfill_add(g, s, saved->at[i].seq, s->visible);
            backfill_trim(g, s);
        } else if (journal_retired(j, saved->at[i].stream)) {
            latest_leave_out(g, saved->at[i], 0, (struct mono){0});
        }
    }
}

void
gossip_before_retention(struct gossip *g, const struct journal *j, const struct retained *r,
                        struct mono now)
{
    /* Digests that an older release has stored are in no range yet.  They are in the list of
     * repairs once the scan is complete; before that, any message up to stream.bare may be one. */
    uint64_t unknown_from = g->bares.is_partial ? g->bares.whole + 1 : g->bares.from;
    bool     is_unknown   = unknown_from > 0 && r->lsn_first > unknown_from;
    for (uint32_t i = 0; i < r->count; i++) {
        struct stream *s = journal_find(j, r->floor[i].stream);
        if (!s || s->bare <= s->floor)
            continue;
        uint64_t first = is_unknown ? s->floor + 1 : repair_first_digest(&g->repairs, s);
        if (first <= r->floor[i].floor)
            backfill_add(g, s, first, s->bare);
    }
    /* Nobody sends the log of a retired stream, but peers send the messages that they keep. */
    for (uint32_t i = 0; i < r->retired_count; i++) {
        const struct stream *s = journal_find(j, r->retired[i]);
        if (!s || s->backfill_from == 0)
            continue;
        latest_leave_out(g, (struct mark){s->id, s->backfill_from}, 0, now);
        g->backfill.must_save = true;
    }
}

void
backfill_save(const struct intake *in)
{
    struct backfill *f = &in->g->backfill;
    if (!f->must_save || !in->g->disk_works)
        return;
    uint32_t             count = 0;
    const struct stream *s;
    for (uint32_t at = 0; (s = pool_next(&in->j->streams, &at));)
        count += s->backfill_from > 0;
    struct mark_list *list = blob_new(sizeof *list + count * sizeof *list->at);
    list->count            = 0;
    for (uint32_t at = 0; (s = pool_next(&in->j->streams, &at));)
        if (s->backfill_from > 0)
            list->at[list->count++] = (struct mark){s->id, s->backfill_from};
    sort_marks(list->at, count);
    f->must_save  = false;
    f->has_ranges = count > 0;
    commits_add(in->c, in->out,
                &(struct pending){.commit = {.kind = COMMIT_BACKFILL, .backfill = list}});
}

void
backfill_on_disk_failure(struct gossip *g, struct mono now)
{
    g->backfill.must_save |= g->backfill.has_ranges;
    end_round(g, mono_after(now, BACKFILL_PAUSE_MS));
}

void
backfill_on_room(struct gossip *g, struct mono now)
{
    if (g->backfill.stream == 0)
        g->backfill.at = now;
}

/* ---- asking ---- */

/* Returns the members that have `s` up to `end`, in their logs or behind their floors. */
static uint32_t
find_sources(const struct gossip *g, const struct stream *s, uint64_t end)
{
    uint32_t members = 0;
    for (uint32_t i = next_up(g, 0); i < LINKS_MAX; i = next_up(g, i + 1)) {
        const struct gossip_link *l = &g->link[i];
        if (link_takes_long(l) && l->peer.capabilities & CAN_COMPLETE && s->known[l->member] >= end)
            members |= UINT32_C(1) << l->member;
    }
    return members;
}

/* The streams take turns, so that a round that keeps failing does not block the others. */
static void
begin_round(struct gossip *g, struct journal *j)
{
    struct backfill     *f = &g->backfill;
    const struct stream *s;
    while ((s = pool_next(&j->streams, &f->next_stream))) {
        if (s->backfill_from == 0 || s->backfill_from > s->floor)
            continue;
        f->end     = s->backfill_upto < s->floor ? s->backfill_upto : s->floor;
        f->members = find_sources(g, s, f->end);
        if (f->members == 0)
            continue;
        f->stream  = s->id;
        f->reached = 0;
        return;
    }
    f->next_stream = 0;
}

/* Returns the link to the lowest of `members`, or LINKS_MAX. */
static uint32_t
find_link(const struct gossip *g, uint32_t members)
{
    uint32_t i = next_up(g, 0);
    while (i < LINKS_MAX && g->link[i].member != (uint32_t)__builtin_ctz(members))
        i = next_up(g, i + 1);
    return i;
}

bool
backfill_pick(struct gossip *g, struct journal *j, struct mono now, uint32_t *link)
{
    struct backfill *f = &g->backfill;
    if (!f->has_ranges || !mono_reached(now, f->at))
        return false;
    f->at = mono_after(now, BACKFILL_STEP_MS);
    if (g->repairs.asked < REPAIRS_MAX || g->left_out.link < LINKS_MAX || g->latest_storing > 0)
        return false;
    if (f->stream == 0)
        begin_round(g, j);
    struct stream *s = journal_find(j, f->stream);
    if (s && f->members == 0) {
        s->backfill_from = f->end + 1;
        f->must_save     = true;
        backfill_trim(g, s);
    }
    bool has_timed_out = f->link < LINKS_MAX;
    *link              = s && f->members != 0 ? find_link(g, f->members) : LINKS_MAX;
    if (*link == LINKS_MAX || has_timed_out) {
        end_round(g, mono_after(now, BACKFILL_PAUSE_MS));
        return false;
    }
    if (f->reached == 0)
        f->reached = s->backfill_from - 1;
    f->gap_to    = f->reached;
    f->link      = *link;
    f->is_picked = true;
    f->at        = mono_after(now, BACKFILL_TIMEOUT_MS);
    return true;
}

void
backfill_on_pull_ended(struct gossip *g, uint32_t link, struct mono now)
{
    if (g->backfill.link != link)
        return;
    g->backfill.link = LINKS_MAX;
    g->backfill.at   = mono_after(now, BACKFILL_STEP_MS);
}

uint32_t
backfill_marks(struct gossip *g, uint32_t link, struct mark *mark, uint32_t count, struct mono now)
{
    struct backfill *f = &g->backfill;
    if (!f->is_picked) {
        backfill_on_pull_ended(g, link, now);
        return count;
    }
    f->is_picked  = false;
    uint32_t left = 0;
    for (uint32_t i = 0; i < count; i++) {
        mark[left] = mark[i].stream == f->stream ? (struct mark){f->stream, f->reached} : mark[i];
        left += mark[left].seq > 0;
    }
    return left;
}

struct mono
backfill_deadline(const struct gossip *g)
{
    return g->backfill.has_ranges ? g->backfill.at : MONO_NEVER;
}

/* ---- the answer ---- */

static void
advance_to(struct gossip *g, uint64_t seq, struct mono now)
{
    struct backfill *f = &g->backfill;
    f->reached         = seq;
    f->at              = mono_after(now, BACKFILL_TIMEOUT_MS);
    if (seq < f->end)
        return;
    f->members &= f->members - 1;
    f->reached       = 0;
    g->left_out.over = f->link;
    backfill_on_pull_ended(g, f->link, now);
}

void
backfill_on_gap(struct gossip *g, uint32_t link, const struct frame_gap *gap)
{
    struct backfill *f    = &g->backfill;
    uint64_t         seen = f->gap_to > f->reached ? f->gap_to : f->reached;
    if (link == f->link && gap->stream == f->stream && gap->from <= seen + 1 && gap->to > seen)
        f->gap_to = gap->to;
}

void
backfill_on_complete(struct gossip *g, uint32_t link, struct mono now)
{
    if (link == g->backfill.link && g->backfill.gap_to > g->backfill.reached)
        advance_to(g, g->backfill.gap_to, now);
}

bool
backfill_take(const struct intake *in, const struct arrival *it)
{
    struct gossip   *g = in->g;
    struct backfill *f = &g->backfill;
    struct batch    *b = it->batch;
    if (it->link != f->link || !it->pulled || b->stream != f->stream)
        return false;
    if (b->first > f->reached + 1 || batch_last(b) <= f->reached)
        return false;
    bool is_large = batch_is_long(b);
    if (is_large && (bare_too_large(g, b) > 0 || latest_is_backlogged(in))) {
        end_round(g, mono_after(in->now, BACKFILL_TIMEOUT_MS));
        return false;
    }
    advance_to(g, batch_last(b), in->now);
    if (!is_large)
        return false;
    /* The commit returns the credit of a LATEST frame, which costs less than the batch. */
    g->link[it->link].credit_due += batch_cost(b) - latest_cost(b->msg);
    latest_store(in, it->link, b);
    return true;
}
