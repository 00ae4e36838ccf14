#include "core/gossip/gossip_backfill.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/gossip/gossip_part.h"
#include "core/log/batch.h"

/* No stream has this number.  In the saved list, it says that some range has small messages. */
static const struct mark ANY_SMALL = {1, 1};

/* ---- the ranges ---- */

struct backfill_range *
backfill_find(const struct gossip *g, uint64_t stream)
{
    for (uint32_t i = 0; i < g->backfill.count; i++)
        if (g->backfill.range[i].stream == stream)
            return &g->backfill.range[i];
    return NULL;
}

/* Another range takes the place of `r`. */
static void
drop_range(struct backfill *f, struct backfill_range *r)
{
    *r           = f->range[--f->count];
    f->must_save = true;
}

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
backfill_add(struct gossip *g, struct mark from, uint64_t upto, bool may_be_small)
{
    struct backfill       *f = &g->backfill;
    struct backfill_range *r = backfill_find(g, from.stream);
    if (!r) {
        f->range = mem_resize(f->range, (f->count + 1) * sizeof *f->range);
        r        = &f->range[f->count++];
        *r       = (struct backfill_range){.stream = from.stream, .from = UINT64_MAX};
    }
    f->must_save |= may_be_small && !r->has_small;
    r->has_small |= may_be_small;
    r->upto = upto > r->upto ? upto : r->upto;
    if (r->from <= from.seq)
        return;
    r->from       = from.seq;
    r->asked_upto = 0;
    f->must_save  = true;
    if (f->stream == r->stream) /* the round has begun above `from` */
        end_round(g, (struct mono){0});
}

void
backfill_trim(struct gossip *g, const struct stream *s)
{
    struct backfill_range *r       = backfill_find(g, s->id);
    uint64_t               highest = s->bare > s->floor ? s->bare : s->floor;
    if (!r)
        return;
    r->upto = r->upto > highest ? highest : r->upto;
    if (r->from > r->upto)
        drop_range(&g->backfill, r);
}

void
backfill_recover(struct gossip *g, struct journal *j, const struct mark_list *saved)
{
    bool has_small = false;
    for (uint32_t i = 0; saved && i < saved->count; i++) {
        const struct mark     from    = saved->at[i];
        const struct stream  *s       = journal_find(j, from.stream);
        const struct retired *retired = journal_retired(j, from.stream);
        g->backfill.must_save         = true;
        has_small |= from.stream == ANY_SMALL.stream;
        if (s) {
            backfill_add(g, from, s->visible, has_small);
            backfill_trim(g, s);
        } else if (retired) {
            backfill_add(g, from, retired->head, has_small);
            latest_leave_out(g, from, 0, (struct mono){0});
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
        const struct backfill_range *known = backfill_find(g, s->id);
        if (first <= r->floor[i].floor)
            backfill_add(g, (struct mark){s->id, first}, s->bare, !known || first < known->from);
    }
    /* Peers that have retired the stream too send the messages that they keep with any gap. */
    for (uint32_t i = 0; i < r->retired_count; i++) {
        const struct backfill_range *range = backfill_find(g, r->retired[i]);
        if (range)
            latest_leave_out(g, (struct mark){range->stream, range->from}, 0, now);
    }
}

void
backfill_save(const struct intake *in)
{
    struct backfill *f = &in->g->backfill;
    if (!f->must_save || !in->g->disk_works)
        return;
    /* Only thousands of retired streams can exceed the limit.  Their ranges end with a restart. */
    uint32_t          count     = f->count < STREAMS_MAX ? f->count : STREAMS_MAX - 1;
    struct mark_list *list      = blob_new(sizeof *list + (count + 1) * sizeof *list->at);
    bool              has_small = false;
    list->count                 = 0;
    for (uint32_t i = f->count - count; i < f->count; i++) {
        list->at[list->count++] = (struct mark){f->range[i].stream, f->range[i].from};
        has_small |= f->range[i].has_small;
    }
    if (has_small)
        list->at[list->count++] = ANY_SMALL;
    sort_marks(list->at, list->count);
    f->must_save = false;
    commits_add(in->c, in->out,
                &(struct pending){.commit = {.kind = COMMIT_BACKFILL, .backfill = list}});
}

void
backfill_on_disk_failure(struct gossip *g, struct mono now)
{
    g->backfill.must_save |= g->backfill.count > 0;
    end_round(g, mono_after(now, BACKFILL_PAUSE_MS));
}

void
backfill_on_room(struct gossip *g, struct mono now)
{
    if (g->backfill.stream == 0)
        g->backfill.at = now;
}

/* ---- asking ---- */

void
backfill_on_full_heads(struct gossip *g, const struct journal *j, uint32_t link,
                       const struct frame_heads *heads, struct mono now)
{
    struct backfill *f   = &g->backfill;
    uint32_t         bit = UINT32_C(1) << g->link[link].member;
    for (struct backfill_range *r = f->range; r < f->range + f->count; r++) {
        const struct head *head = heads_find(heads, r->stream);
        bool is_listed          = head && (journal_find(j, r->stream) || head->head >= r->upto);
        r->unlisted             = is_listed ? r->unlisted & ~bit : r->unlisted | bit;
        if (r->stream == f->stream && f->members & r->unlisted) /* no answer would come */
            end_round(g, mono_after(now, BACKFILL_STEP_MS));
    }
}

/* Returns the linked members; with `must_have_told`, only those whose full HEADS have come. */
static uint32_t
find_linked(const struct gossip *g, bool must_have_told)
{
    uint32_t members = 0;
    for (uint32_t i = next_up(g, 0); i < LINKS_MAX; i = next_up(g, i + 1))
        if (g->link[i].told_all || !must_have_told)
            members |= UINT32_C(1) << g->link[i].member;
    return members;
}

/* Returns the members that have the stream up to `end`, in their logs or behind their floors.  `s`
 * is NULL if the stream is retired. */
static uint32_t
find_sources(const struct gossip *g, const struct backfill_range *r, const struct stream *s,
             uint64_t end)
{
    uint32_t members = 0;
    for (uint32_t i = next_up(g, 0); i < LINKS_MAX; i = next_up(g, i + 1)) {
        const struct gossip_link *l = &g->link[i];
        if (link_takes_long(l) && l->peer.capabilities & CAN_COMPLETE &&
            (!s || s->known[l->member] >= end))
            members |= UINT32_C(1) << l->member;
    }
    return members & r->asked & ~r->unlisted;
}

/* Removes the part that all members have sent, which may drop `r`.  If a member has retired the
 * stream, the range stays until the stream retires here, which brings that member's messages. */
static void
shrink_range(struct gossip *g, const struct journal *j, struct backfill_range *r, bool all_linked)
{
    const struct stream *s = journal_find(j, r->stream);
    if (r->asked_upto < r->from || !all_linked || find_linked(g, false) & ~r->asked ||
        (s && r->asked & r->unlisted))
        return;
    r->from               = r->asked_upto + 1;
    g->backfill.must_save = true;
    if (s)
        backfill_trim(g, s);
    else if (r->from > r->upto)
        drop_range(&g->backfill, r);
}

static uint64_t
last_asked(const struct backfill_range *r)
{
    return r->asked_upto < r->from ? r->from - 1 : r->asked_upto;
}

/* The streams take turns, so that a round that keeps failing does not block the others. */
static void
begin_round(struct gossip *g, const struct journal *j, bool all_linked)
{
    struct backfill *f      = &g->backfill;
    uint32_t         linked = find_linked(g, true);
    while (f->next_range < f->count) {
        struct backfill_range *r = &f->range[f->next_range++];
        const struct stream   *s = journal_find(j, r->stream);
        if (!s && !journal_retired(j, r->stream)) { /* forgotten: a peer would send it anew */
            drop_range(f, r);
            continue;
        }
        if (linked & ~r->asked)
            r->asked_upto = 0;
        r->asked   = linked;
        f->end     = s && s->floor < r->upto ? s->floor : r->upto;
        f->members = last_asked(r) < f->end ? find_sources(g, r, s, f->end) : 0;
        if (f->members != 0) {
            f->stream      = r->stream;
            f->takes_small = r->has_small;
            f->reached     = 0;
            return;
        }
        if (!s)
            r->asked_upto = r->upto;
        shrink_range(g, j, r, all_linked);
    }
    f->next_range = 0;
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
backfill_pick(struct gossip *g, const struct journal *j, bool all_linked, struct mono now,
              uint32_t *link)
{
    struct backfill *f = &g->backfill;
    if (f->count == 0 || !mono_reached(now, f->at))
        return false;
    f->at = mono_after(now, BACKFILL_STEP_MS);
    if (g->repairs.asked < REPAIRS_MAX || g->left_out.link < LINKS_MAX || g->latest_storing > 0)
        return false;
    if (f->stream == 0)
        begin_round(g, j, all_linked);
    struct backfill_range *r = backfill_find(g, f->stream);
    if (r && f->members == 0) {
        r->asked_upto = f->end;
        shrink_range(g, j, r, all_linked);
    }
    bool has_timed_out = f->link < LINKS_MAX;
    *link              = r && f->members != 0 ? find_link(g, f->members) : LINKS_MAX;
    if (*link == LINKS_MAX || has_timed_out) {
        end_round(g, mono_after(now, BACKFILL_PAUSE_MS));
        return false;
    }
    if (f->reached == 0)
        f->reached = last_asked(r);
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
    return g->backfill.count > 0 ? g->backfill.at : MONO_NEVER;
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
    bool is_wanted = f->takes_small || batch_is_long(b);
    if (is_wanted && (bare_too_large(g, b) > 0 || latest_is_backlogged(in))) {
        end_round(g, mono_after(in->now, BACKFILL_TIMEOUT_MS));
        return false;
    }
    advance_to(g, batch_last(b), in->now);
    if (!is_wanted)
        return false;
    /* The commit returns the credit of a LATEST frame, which costs less than the batch. */
    g->link[it->link].credit_due += batch_cost(b) - latest_cost(b->msg);
    latest_store(in, it->link, b);
    return true;
}
