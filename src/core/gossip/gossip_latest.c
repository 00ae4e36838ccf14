/* gossip_latest.c - the newest messages of topics that come with gaps.
 *
 * A gap waits for those in it: once it is taken, no PULL asks for anything in it.  But one for
 * which the disk has no room, or that no link lets through, must not keep us from all that follows.
 * Then the gap is taken without it, and its stream is noted.  When there is room, or after a while,
 * a PULL tells that we have nothing of the stream from there on.  The peer sends the gap, which is
 * known, and what it keeps of it, and COMPLETE; and an ordinary PULL ends the rest.
 *
 * Of a stream that is retired there is no gap.  What a peer keeps of it comes with any gap, and
 * with the first PULL of a link.  While some of that may be missing, gossip_retired.c sees to it
 * that there is one; what is noted then has the mark ANY_RETIRED, too.
 *
 * What is noted goes to disk before the gap does, so a restart asks again. */
#include "core/gossip/gossip_latest.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "base/trace.h"
#include "core/log/batch.h"
#include "core/gossip/gossip_part.h"
#include "core/types/types_large.h"
#include "core/types/types_marks.h"

#include <string.h>

/* No stream has this number.  An earlier release takes it for one that is retired, and so asks for
 * what is kept of them all, too. */
static const struct mark ANY_RETIRED = {1, 1};

/* ---- what is noted ---- */

/* Else it would come, and be dropped. */
static bool
is_wanted(const struct gossip *g, const struct left_out *e)
{
    return !e->is_here && e->too_large < g->too_large;
}

static void
find_next(struct gossip *g)
{
    struct left_outs *all = &g->left_out;
    all->next             = MONO_NEVER;
    for (uint32_t i = 0; i < all->count; i++)
        if (is_wanted(g, &all->at[i]))
            all->next = mono_min(all->next, all->at[i].at);
}

/* The index of `stream`, or of the first one above it. */
static uint32_t
place_of(const struct left_outs *all, uint64_t stream)
{
    uint32_t low = 0, high = all->count;
    while (low < high) {
        uint32_t mid = low + (high - low) / 2;
        if (all->at[mid].from.stream < stream)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

static struct left_out *
find(const struct left_outs *all, uint64_t stream)
{
    uint32_t i = place_of(all, stream);
    return i < all->count && all->at[i].from.stream == stream ? &all->at[i] : NULL;
}

/* NULL: there are as many as streams.  Some are retired then, and come with any other. */
static struct left_out *
add(struct left_outs *all, struct mark from)
{
    uint32_t i = place_of(all, from.stream);
    if (all->count == STREAMS_MAX)
        return NULL;
    if (all->count == all->cap) {
        all->cap = all->cap > 0 ? 2 * all->cap : 16;
        all->at  = mem_resize(all->at, all->cap * sizeof *all->at);
    }
    memmove(&all->at[i + 1], &all->at[i], (all->count - i) * sizeof *all->at);
    all->count++;
    all->at[i]   = (struct left_out){.from = from};
    all->is_news = true;
    return &all->at[i];
}

void
latest_leave_out(struct gossip *g, struct mark from, size_t too_large, struct mono at)
{
    struct left_outs *all = &g->left_out;
    struct left_out  *e   = find(all, from.stream);
    if (!e)
        e = add(all, from);
    if (!e)
        return;
    if (from.seq < e->from.seq) {
        e->from.seq  = from.seq;
        all->is_news = true;
    }
    e->too_large = too_large > e->too_large ? too_large : e->too_large;
    e->is_asked = e->is_here = false;
    e->at                    = at;
    all->next                = mono_min(all->next, at);
}

void
latest_repair(struct gossip *g, struct mark damaged, struct mono now)
{
    struct left_outs      *all = &g->left_out;
    const struct left_out *e   = find(all, damaged.stream);
    if (e && e->from.seq <= damaged.seq)
        return;
    if (all->repair_at.ms < now.ms) {
        char text[MARK_TEXT_BYTES];
        mark_text(damaged, text);
        tracef(TRACE_WARN,
               "the retained message %s is damaged. The broker fetches it from another broker, "
               "if it can. Check the disk if this repeats",
               text);
        all->repair_at = mono_after(all->repair_at, LATEST_REPAIR_MS);
        if (mono_reached(now, all->repair_at))
            all->repair_at = now;
    }
    latest_leave_out(g, damaged, 0, all->repair_at);
}

void
gossip_recover(struct gossip *g, struct journal *j, const struct recovered *was)
{
    const struct mark_list *list = was ? was->left_out : NULL;
    g->revivals_saved            = j->revivals;
    gossip_look_for_bare(g, j, was ? was->bare_from : 0);
    for (uint32_t i = 0; list && i < list->count; i++)
        if (list->at[i].stream == ANY_RETIRED.stream)
            g->left_out.lacks_retired = true;
        else if (list->at[i].seq > 0)
            latest_leave_out(g, list->at[i], 0, (struct mono){0});
    g->left_out.is_noted = g->left_out.count > 0 || g->left_out.lacks_retired;
    g->left_out.is_news  = false;
    backfill_recover(g, j, was ? was->backfill : NULL);
}

void
latest_room(struct gossip *g, struct mono now)
{
    for (uint32_t i = 0; i < g->left_out.count; i++)
        g->left_out.at[i].at = now;
    g->left_out.next = now;
}

void
latest_replaced(struct gossip *g, uint32_t link)
{
    if (g->left_out.link == link)
        g->left_out.link = LINKS_MAX;
}

void
latest_complete(struct gossip *g, uint32_t link)
{
    struct left_outs *all = &g->left_out;
    if (all->link != link)
        return;
    all->link = LINKS_MAX;
    all->over = all->is_extra ? link : LINKS_MAX;
    for (uint32_t i = 0; i < all->count; i++)
        all->at[i].is_here |= all->at[i].is_asked;
    all->has_here = true;
    find_next(g);
}

void
latest_disk(struct gossip *g, struct mono now)
{
    struct left_outs *all = &g->left_out;
    for (uint32_t i = 0; i < all->count; i++) {
        struct left_out *e = &all->at[i];
        if (e->is_here || e->is_asked)
            e->at = mono_after(now, LEFT_OUT_MS);
        e->is_here = e->is_asked = false;
    }
    all->link = LINKS_MAX;
    all->is_news |= all->is_noted || all->count > 0;
    find_next(g);
}

void
latest_note(const struct intake *in)
{
    struct left_outs *all = &in->g->left_out;
    if (!all->is_news || !in->g->disk_works)
        return;
    struct mark_list *list = blob_new(sizeof *list + (all->count + 1) * sizeof *list->at);
    list->count            = 0;
    if (all->lacks_retired)
        list->at[list->count++] = ANY_RETIRED;
    for (uint32_t i = 0; i < all->count && list->count < STREAMS_MAX; i++)
        list->at[list->count++] = all->at[i].from;
    all->is_news  = false;
    all->is_noted = true;
    commits_add(in->c, in->out,
                &(struct pending){.commit = {.kind = COMMIT_LEFT_OUT, .left_out = list}});
}

static void
forget_what_is_here(struct left_outs *all)
{
    uint32_t left = 0;
    for (uint32_t i = 0; i < all->count; i++)
        if (!all->at[i].is_here)
            all->at[left++] = all->at[i];
    all->is_news |= left < all->count;
    all->count    = left;
    all->has_here = false;
}

void
latest_turn(struct gossip *g)
{
    if (g->left_out.has_here && g->latest_storing == 0)
        forget_what_is_here(&g->left_out);
}

/* ---- whom to ask ---- */

/* Does a gap of it come over this link, with what is kept of it?  Not from who has the messages
 * themselves. */
static bool
is_in_gap(const struct gossip_link *l, const struct stream *s, const struct left_out *e)
{
    return s && s->known[l->member] > 0 && s->known_floor[l->member] >= e->from.seq;
}

/* No linked member has it in its vector: it is retired there. */
static bool
is_retired(const struct stream *s)
{
    return !s || stream_shown(s) == 0;
}

/* Of which this link brings some gap, however little is lacked; 0: of none. */
static struct mark
find_gap(const struct journal *j, const struct gossip_link *l)
{
    for (uint32_t i = 0; i < j->visible.count; i++) {
        const struct stream *s = journal_find(j, j->visible.at[i].stream);
        if (s->known[l->member] > 0 && s->known_floor[l->member] > 0)
            return (struct mark){s->id, s->known_floor[l->member]};
    }
    return (struct mark){0};
}

static bool
brings_retired(const struct journal *j, const struct gossip_link *l)
{
    return (!l->asked && j->retire_ms > 0) || find_gap(j, l).seq > 0;
}

/* LINKS_MAX: nobody that is linked keeps it. */
static uint32_t
find_keeper(const struct gossip *g, const struct journal *j, const struct stream *s,
            const struct left_out *e)
{
    for (uint32_t i = next_up(g, 0); i < LINKS_MAX; i = next_up(g, i + 1)) {
        const struct gossip_link *l = &g->link[i];
        if (l->peer.capabilities & CAN_COMPLETE && l->told_all &&
            (is_in_gap(l, s, e) || (is_retired(s) && brings_retired(j, l))))
            return i;
    }
    return LINKS_MAX;
}

/* Another PULL now would take the place of one that waits for its answer, or get the COMPLETE of
 * one before it. */
static struct mono
next_at(const struct gossip *g)
{
    const struct left_outs *all = &g->left_out;
    return all->link < LINKS_MAX ? all->until : mono_after(g->pull_progress, PULL_RETRY_MS);
}

bool
latest_pick(struct gossip *g, const struct journal *j, struct mono now, uint32_t *link)
{
    struct left_outs *all = &g->left_out;
    *link                 = all->over;
    all->over             = LINKS_MAX;
    if (*link < LINKS_MAX)
        return g->link[*link].up;
    if (all->count == 0 || g->repairs.asked < REPAIRS_MAX || !mono_reached(now, all->next) ||
        !mono_reached(now, next_at(g)))
        return false;
    bool has_tried = false; /* for one that is retired: who has none has no other */
    all->next      = MONO_NEVER;
    all->link      = LINKS_MAX; /* it did not answer */
    for (uint32_t i = 0; i < all->count; i++) {
        const struct left_out *e      = &all->at[i];
        const struct stream   *s      = journal_find(j, e->from.stream);
        bool                   is_due = mono_reached(now, e->at);
        if (!is_wanted(g, e))
            continue;
        all->next = mono_min(all->next, is_due ? mono_after(now, HEADS_IDLE_MS) : e->at);
        if (!is_due || *link < LINKS_MAX || (is_retired(s) && has_tried))
            continue;
        has_tried |= is_retired(s);
        *link = find_keeper(g, j, s, e);
    }
    all->is_next = *link < LINKS_MAX;
    return all->is_next;
}

/* ---- what the PULL says ---- */

/* Notes what this PULL brings; nothing: `link` is none.  Returns the gap that has to come for what
 * is retired, if none does. */
static struct mark
ask(struct gossip *g, const struct journal *j, uint32_t link, const struct mark *mark,
    uint32_t count)
{
    struct left_outs         *all  = &g->left_out;
    const struct gossip_link *l    = &g->link[link];
    struct mark               gap  = {0};
    bool                      some = !l->asked && j->retire_ms > 0;
    all->link                      = LINKS_MAX;
    for (uint32_t i = 0; i < all->count; i++) {
        struct left_out *e = &all->at[i];
        e->is_asked        = is_wanted(g, e) &&
                      (all->is_extra || marks_seq(mark, count, e->from.stream) < e->from.seq);
        some |= e->is_asked && is_in_gap(l, journal_find(j, e->from.stream), e);
    }
    if (!some && all->is_extra) {
        gap  = find_gap(j, l);
        some = gap.seq > 0;
    }
    for (uint32_t i = 0; i < all->count; i++) {
        struct left_out     *e = &all->at[i];
        const struct stream *s = journal_find(j, e->from.stream);
        e->is_asked &= is_in_gap(l, s, e) || (is_retired(s) && some);
        if (!e->is_asked)
            continue;
        e->at     = all->until;
        all->link = link;
    }
    find_next(g);
    return gap;
}

uint32_t
latest_marks(struct gossip *g, const struct journal *j, uint32_t link, struct mark *mark,
             uint32_t count, struct mono now)
{
    struct left_outs *all   = &g->left_out;
    uint32_t          left  = 0;
    bool              waits = all->link < LINKS_MAX && all->link != link;
    if (all->count == 0 || waits || !(g->link[link].peer.capabilities & CAN_COMPLETE))
        return count;
    all->is_extra   = all->is_next;
    all->is_next    = false;
    all->until      = mono_after(now, CUT_WAIT_MAX_MS);
    struct mark gap = ask(g, j, link, mark, count);
    for (uint32_t i = 0; i < count; i++) {
        const struct left_out *e = find(all, mark[i].stream);
        struct mark            m = mark[i];
        if (e && e->is_asked && m.seq >= e->from.seq)
            m.seq = e->from.seq - 1;
        if (m.stream == gap.stream && m.seq >= gap.seq)
            m.seq = gap.seq - 1;
        mark[left] = m;
        left += m.seq > 0;
    }
    return left;
}

struct mono
latest_deadline(const struct gossip *g)
{
    const struct left_outs *all = &g->left_out;
    if (all->over < LINKS_MAX)
        return (struct mono){0};
    if (all->count == 0 || g->repairs.asked < REPAIRS_MAX)
        return MONO_NEVER;
    struct mono at = next_at(g);
    return at.ms > all->next.ms ? at : all->next;
}

/* ---- what comes ---- */

static struct batch *
batch_of(const struct journal *j, const struct frame_latest *f, uint32_t link)
{
    bool                 is_long = f->memory && body_is_large(f->msg.body.n);
    const struct stream *s       = journal_find(j, f->mark.stream);
    const struct offer  *o       = s ? offer_of(s, link) : NULL;
    struct str           origin  = o ? o->gap->origin : s ? s->origin : (struct str){0};

    const struct uncopied body = {f->msg.body.p, is_long ? buf_take(f->memory) : NULL};
    return batch_make(&(struct batch_parts){.stream         = f->mark.stream,
                                            .first          = f->mark.seq,
                                            .lamport_first  = f->lamport,
                                            .wall           = f->wall,
                                            .origin         = origin,
                                            .msg            = &f->msg,
                                            .count          = 1,
                                            .uncopied       = &body,
                                            .uncopied_count = is_long});
}

bool
latest_is_backlogged(const struct intake *in)
{
    return in->c->bytes > COMMITS_BYTES_MAX || in->c->count >= 2 * COMMITS_MAX;
}

void
latest_store(const struct intake *in, uint32_t link, struct batch *b)
{
    in->g->link[link].storing++;
    in->g->latest_storing++;
    commits_add(in->c, in->out,
                &(struct pending){.commit  = {.kind = COMMIT_LATEST},
                                  .batch   = b,
                                  .pulled  = true,
                                  .link    = link,
                                  .link_id = in->g->link[link].id});
}

enum err
gossip_on_latest(const struct intake *in, uint32_t link, const struct frame_latest *latest)
{
    struct gossip      *g = in->g;
    struct gossip_link *l = &g->link[link];
    CHECK(l->up);
    if (!latest_is_valid(latest)) {
        g->refused++;
        return ERR_PROTO;
    }
    if (g->pulling && g->pull_link == link)
        g->pull_progress = in->now;
    repair_on_gone(g, link, (struct mark){latest->mark.stream, 1}, latest->mark.seq, in->now);
    g->latest_until = mono_after(in->now, OFFER_QUIET_MS);
    /* Its credit bounds how many of them are on their way; who ignores it loses its gaps
     * too, and is pulled from again. */
    bool full = latest_is_backlogged(in);
    if (full)
        offers_drop(g, l);
    bool is_too_large = body_is_large(latest->msg.body.n) && latest->msg.body.n >= g->too_large;
    if (is_too_large)
        latest_leave_out(g, latest->mark, latest->msg.body.n, in->now);
    else if (full || !g->disk_works)
        latest_leave_out(g, latest->mark, 0, mono_after(in->now, LEFT_OUT_MS));
    l->has_lost |= !is_too_large && (full || !g->disk_works);
    if (full || !g->disk_works || is_too_large) {
        l->credit_due += latest_cost(&latest->msg);
        return ERR_OK;
    }
    latest_store(in, link, batch_of(in->j, latest, link));
    return ERR_OK;
}
