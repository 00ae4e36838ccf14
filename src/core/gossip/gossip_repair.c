#include "core/gossip/gossip_repair.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/trace.h"
#include "core/log/batch.h"
#include "core/gossip/gossip_part.h"
#include "core/types/types_large.h"
#include "core/types/types_replaced.h"

#define TO(s) (1u << REPAIR_##s)

static const uint8_t allowed[REPAIR_STATE_COUNT] = {
    [REPAIR_NOTED]   = TO(UNREAD) | TO(WANTED),
    [REPAIR_UNREAD]  = TO(READING) | TO(WANTED) | TO(STORING),
    [REPAIR_READING] = TO(WANTED) | TO(STORING),
    [REPAIR_WANTED]  = TO(WANTED) | TO(ASKED) | TO(STORING),
    [REPAIR_ASKED]   = TO(WANTED) | TO(STORING),
    [REPAIR_STORING] = TO(WANTED) | TO(MENDED),
    [REPAIR_MENDED]  = TO(UNREAD) | TO(WANTED),
};

/* The only place where `state` is written. */
static void
enter(struct repair *r, enum repair_state next, struct mono at)
{
    CHECK(allowed[r->state] & (1u << next));
    r->state = next;
    r->at    = at;
}

void
repairs_init(struct repairs *all)
{
    *all = (struct repairs){.asked = REPAIRS_MAX};
}

/* ---- what is damaged ---- */

static bool
is_in(const struct damage *d, const struct batch *b)
{
    return d->stream == b->stream && b->first <= d->first && d->first <= batch_last(b);
}

static struct repair *
find(struct repairs *all, const struct damage *d)
{
    for (uint32_t i = 0; i < all->count; i++) {
        const struct damage *have = &all->at[i].what;
        if (have->stream == d->stream && have->first <= d->last && d->first <= have->last)
            return &all->at[i];
    }
    return NULL;
}

/* Nobody waits for it: others are asked for first, and have places of their own. */
static bool
is_in_background(const struct repair *r)
{
    return r->is_bare && !r->is_read;
}

/* One that is free, or has been mended, or that of a digest whose text nobody has; NULL: none. */
static struct repair *
find_place(const struct repairs *all, bool in_background)
{
    struct repair *at = (struct repair *)(uintptr_t)all->at, *mended = NULL, *hopeless = NULL;
    uint32_t       background = 0;
    for (uint32_t i = 0; i < all->count; i++) {
        if (at[i].state == REPAIR_MENDED)
            mended = &at[i];
        else if (at[i].state == REPAIR_WANTED && at[i].hopeless && at[i].is_bare)
            hopeless = &at[i];
        background += at[i].state != REPAIR_MENDED && is_in_background(&at[i]);
    }
    if (in_background && background >= REPAIRS_BARE_MAX)
        return hopeless;
    if (all->count < REPAIRS_MAX)
        return &at[all->count];
    return mended ? mended : hopeless;
}

static struct repair *
take_place(struct gossip *g, bool in_background)
{
    struct repair *r = find_place(&g->repairs, in_background);
    if (r == &g->repairs.at[g->repairs.count])
        g->repairs.count++;
    else if (r && r->state != REPAIR_MENDED)
        g->bares.is_partial = true;
    return r;
}

static void
want(struct repair *r, struct mono now)
{
    enter(r, REPAIR_WANTED, now);
}

/* What else the store says of it may be enough. */
static void
look(struct repair *r, struct mono now)
{
    enter(r, r->what.lsn > 0 ? REPAIR_UNREAD : REPAIR_WANTED, now);
}

static void
say(const struct damage *d)
{
    char text[MARK_TEXT_BYTES];
    mark_text((struct mark){d->stream, d->first}, text);
    tracef(TRACE_WARN,
           "messages from %s to %llu cannot be read as they were published. The broker repairs "
           "them from the rest of its file or from another broker, if it can. Check the disk if "
           "this repeats",
           text, (unsigned long long)d->last);
}

static void
count(struct repairs *all, const struct damage *d)
{
    all->found++;
    say(d);
}

/* A page that is read while it is mended may still show it as it was. */
static void
found_again(struct repairs *all, struct repair *r, const struct damage *d, struct mono now)
{
    if (r->is_bare && !d->is_bare && r->state != REPAIR_MENDED) {
        r->is_bare = false;
        count(all, d);
    }
    if (r->state != REPAIR_MENDED || !mono_reached(now, mono_after(r->at, REPAIR_WAIT_MS)))
        return;
    all->futile = true;
    r->in_vain  = 0; /* the member that supplied the batch may supply it again */
    look(r, now);
}

/* NULL: there is no room; it will be found once more. */
static struct repair *
note(struct gossip *g, const struct damage *d, bool is_read, struct mono now)
{
    struct repair *r = take_place(g, d->is_bare && !is_read);
    if (!r)
        return NULL;
    *r = (struct repair){.what    = *d,
                         .wait_ms = REPAIR_WAIT_MS,
                         .since   = now,
                         .is_bare = d->is_bare,
                         .is_read = is_read};
    if (d->is_bare) {
        want(r, now);
    } else {
        look(r, now);
        count(&g->repairs, d);
    }
    return r;
}

bool
repair_note_bare(struct gossip *g, const struct damage *d, uint32_t but, size_t too_large,
                 struct mono now)
{
    struct repair *r = find(&g->repairs, d);
    if (r && (r->state != REPAIR_MENDED || !mono_reached(now, mono_after(r->at, REPAIR_WAIT_MS))))
        return true; /* the page may have been read before */
    if (!r)
        r = take_place(g, true);
    if (!r)
        return false;
    *r =
        (struct repair){.what     = *d,
                        .in_vain  = but,
                        .wait_ms  = REPAIR_WAIT_MS,
                        .since    = now,
                        .heads_by = mono_after(now, but != 0 || too_large > 0 ? REPAIR_WAIT_MS : 0),
                        .hopeless = too_large > 0,
                        .is_bare  = true,
                        .too_large = too_large};
    want(r, now);
    return true;
}

static bool
has_room_for(const struct gossip *g, const struct repair *r)
{
    return r->too_large < g->too_large;
}

/* A text is worth fetching if it can be stored, or if a subscriber waits for it. */
static bool
is_wanted(const struct gossip *g, const struct repair *r)
{
    return r->state == REPAIR_WANTED && (has_room_for(g, r) || r->is_read);
}

void
repair_room(struct gossip *g, struct mono now)
{
    for (uint32_t i = 0; i < g->repairs.count; i++) {
        struct repair *r = &g->repairs.at[i];
        if (r->too_large == 0 || !has_room_for(g, r))
            continue;
        r->too_large = 0;
        r->wait_ms   = REPAIR_WAIT_MS;
        r->hopeless  = false;
        r->at        = now;
    }
}

bool
repair_has_room(const struct repairs *all)
{
    return find_place(all, true) != NULL;
}

bool
repair_is_over(const struct repairs *all)
{
    for (uint32_t i = 0; i < all->count; i++)
        if (all->at[i].state != REPAIR_MENDED)
            return false;
    return true;
}

bool
repair_is_noted(const struct repairs *all, const struct batch *b)
{
    const struct damage  d = {b->stream, b->first, batch_last(b), {{0}}, 0, false, false};
    const struct repair *r = find((struct repairs *)(uintptr_t)all, &d);
    return r && r->state != REPAIR_MENDED;
}

uint64_t
repair_upto(const struct repairs *all, uint64_t stream)
{
    uint64_t upto = 0;
    for (uint32_t i = 0; i < all->count; i++) {
        const struct repair *r = &all->at[i];
        if (r->what.stream == stream && r->state != REPAIR_MENDED && r->what.last > upto)
            upto = r->what.last;
    }
    return upto;
}

uint64_t
repair_first_digest(const struct repairs *all, const struct stream *s)
{
    uint64_t first = UINT64_MAX;
    for (uint32_t i = 0; i < all->count; i++) {
        const struct repair *r = &all->at[i];
        if (r->what.stream == s->id && r->is_bare && r->state != REPAIR_MENDED &&
            r->what.first > s->floor && r->what.first < first)
            first = r->what.first;
    }
    return first;
}

/* Each linked member may be asked anew, soon. */
void
repair_link_up(struct gossip *g, uint32_t member, struct mono now)
{
    g->repairs.gave_up = false;
    for (uint32_t i = 0; i < g->repairs.count; i++) {
        struct repair *r = &g->repairs.at[i];
        r->in_vain &= ~(UINT32_C(1) << member);
        r->wait_ms  = REPAIR_WAIT_MS;
        r->hopeless = false;
        if (!has_room_for(g, r) && mono_since(now, r->since) > g->causal_wait_ms)
            r->is_read = false; /* its subscribers have gone on; the next one waits anew */
        if (r->state == REPAIR_WANTED)
            r->at = mono_min(r->at, mono_after(now, REPAIR_WAIT_MS));
    }
}

/* ---- asking ---- */

static void
forget(struct repairs *all, uint32_t i)
{
    CHECK(all->asked == REPAIRS_MAX);
    all->news = all->fewer = true;
    all->at[i]             = all->at[--all->count];
}

/* A linked member that has it, and was not asked in vain. */
static bool
holder_of(const struct gossip *g, const struct journal *j, const struct repair *r, uint32_t *link)
{
    const struct stream *s = journal_find(j, r->what.stream);
    for (uint32_t i = 0; s && i < LINKS_MAX; i++) {
        const struct gossip_link *l = &g->link[i];
        if (!l->up || r->in_vain >> l->member & 1 || s->known[l->member] < r->what.first ||
            s->known_floor[l->member] >= r->what.first)
            continue;
        *link = i;
        return true;
    }
    return false;
}

/* A member that has the text may not have announced it yet, because its link is new, or because
 * the digest has arrived before its heads. */
static bool
awaits_heads(const struct gossip *g, const struct journal *j, const struct repair *r,
             struct mono now)
{
    const struct stream *s = journal_find(j, r->what.stream);
    for (const struct gossip_link *l = g->link; s && l < g->link + LINKS_MAX; l++)
        if (l->up && s->known[l->member] < r->what.first &&
            (!l->told_all || !mono_reached(now, r->heads_by)))
            return true;
    return false;
}

/* Who has it says that it sends such messages later: see gossip_large.c. */
static bool
comes_later(const struct gossip *g, const struct journal *j, const struct repair *r)
{
    uint32_t link;
    if (!holder_of(g, j, r, &link) || !(g->link[link].their_flags & HEADS_LATER))
        return false;
    return journal_find(j, r->what.stream)->known_gap[g->link[link].member] < r->what.first;
}

/* Nobody has it now, or no better: later, and each time later. */
static void
put_off(struct repairs *all, struct repair *r, struct mono now)
{
    all->news   = true;
    r->at       = mono_after(now, r->wait_ms);
    r->in_vain  = 0;
    r->hopeless = true;
    r->wait_ms  = r->wait_ms < REPAIR_WAIT_MAX_MS / 2 ? 2 * r->wait_ms : REPAIR_WAIT_MAX_MS;
}

bool
repair_is_hopeful(const struct gossip *g, const struct journal *j, const struct damage *d)
{
    const struct repair  fresh = {.what = *d};
    const struct repair *r     = find((struct repairs *)(uintptr_t)&g->repairs, d);
    uint32_t             link;
    return !(r && r->hopeless) && holder_of(g, j, r ? r : &fresh, &link);
}

/* The first subscriber has reached a digest.  A text that the disk has no room for was not asked
 * for so far, so nothing is known yet about the members that have it. */
static void
begin_reading(const struct gossip *g, struct repair *r, struct mono now)
{
    r->is_read = true;
    r->since   = now;
    if (r->state != REPAIR_WANTED || has_room_for(g, r))
        return;
    r->hopeless = false;
    r->wait_ms  = REPAIR_WAIT_MS;
    r->at       = now;
}

struct mono
repair_hope(const struct intake *in, const struct damage *d)
{
    struct gossip      *g     = in->g;
    const struct mono   none  = {0};
    const struct repair fresh = {.what = *d};
    struct repair      *r     = find(&g->repairs, d);
    uint32_t            link;
    if (!r && (holder_of(g, in->j, &fresh, &link) || awaits_heads(g, in->j, &fresh, in->now)))
        r = note(g, d, true, in->now);
    if (!r)
        return none;
    if (r->state == REPAIR_MENDED) /* the page was read meanwhile */
        return mono_after(r->at, REPAIR_WAIT_MS);
    if (r->is_bare && d->is_bare) {
        r->what.lsn     = d->lsn;
        r->what.is_late = d->is_late;
    }
    bool has_source = r->state == REPAIR_ASKED || r->state == REPAIR_STORING ||
                      holder_of(g, in->j, r, &link) || awaits_heads(g, in->j, r, in->now);
    bool is_delayed =
        comes_later(g, in->j, r) || (r->is_bare ? !has_room_for(g, r) : g->has_absent_member);
    if (!is_delayed && (r->hopeless || !has_source))
        return none;
    if (is_in_background(r))
        begin_reading(g, r, in->now);
    struct mono end = mono_after(r->since, g->causal_wait_ms);
    if (has_source && !r->hopeless)
        return end;
    /* A subscriber that comes long after the timeout has not waited in vain. */
    g->repairs.gave_up |=
        mono_reached(in->now, end) && !mono_reached(in->now, mono_after(end, REPAIR_WAIT_MS));
    return g->repairs.gave_up ? none : end;
}

/* All that we hold, but for what is wanted and what follows it in its stream. */
static void
send_pull(struct gossip *g, struct journal *j, struct out *out, uint32_t link,
          const struct damage *d)
{
    struct mark *mark = arena_take(&out->arena, STREAMS_MAX * sizeof *mark);
    uint32_t     n = pull_marks(j, mark), kept = 0;
    latest_replaced(g, link);
    for (uint32_t i = 0; i < n; i++) {
        if (mark[i].stream == d->stream)
            mark[i].seq = d->first - 1;
        if (mark[i].seq > 0)
            mark[kept++] = mark[i];
    }
    out_send(out, link,
             &(struct frame){.kind = FRAME_PULL,
                             .pull = {.have   = {.at = mark, .count = kept, .cap = kept},
                                      .credit = REPAIR_CREDIT}});
    g->link[link].credit_due = 0;
    g->pulls++;
}

static void
answered(struct gossip *g)
{
    /* What else came by this pull must not become credit for more of it. */
    g->link[g->repairs.link].credit_due = 0;
    g->repairs.asked                    = REPAIRS_MAX;
}

static void
ask_for(struct gossip *g, struct journal *j, struct out *out, uint32_t i, struct mono now)
{
    struct repair *r = &g->repairs.at[i];
    uint32_t       link;
    if (!holder_of(g, j, r, &link)) {
        if (awaits_heads(g, j, r, now))
            want(r, mono_after(now, HEADS_SOON_MS));
        else
            put_off(&g->repairs, r, now);
        return;
    }
    send_pull(g, j, out, link, &r->what);
    backfill_on_pull_ended(g, link, now);
    enter(r, REPAIR_ASKED, mono_after(now, REPAIR_WAIT_MS));
    g->repairs.asked    = i;
    g->repairs.link     = link;
    g->repairs.begin_by = mono_after(now, g->causal_wait_ms);
}

/* Retention took it, or its stream; or its commit failed. */
static bool
is_gone(const struct journal *j, const struct damage *d)
{
    const struct stream *s = journal_find(j, d->stream);
    return !s || s->floor >= d->last || s->held < d->first;
}

/* Returns true if retention has removed the messages here, but not at some linked member. */
static bool
is_only_at_peers(const struct gossip *g, const struct journal *j, const struct damage *d)
{
    uint32_t link;
    return holder_of(g, j, &(struct repair){.what = *d}, &link) &&
           journal_find(j, d->stream)->floor >= d->last;
}

/* Does its answer still come?  A pull for other things takes the place of ours at a peer. */
static bool
is_awaited(const struct gossip *g, const struct repair *r, struct mono now)
{
    uint32_t link = g->repairs.link;
    return g->link[link].up && !(g->pulling && g->pull_link == link) && !mono_reached(now, r->at);
}

/* A long message takes its time.  Others may have been on their way before it; but not for ever,
 * since the peer may have no answer. */
void
repair_on_bytes(struct gossip *g, uint32_t link, struct mark first, struct mono now)
{
    struct repairs *all = &g->repairs;
    if (all->asked == REPAIRS_MAX || all->link != link)
        return;
    struct repair *r         = &all->at[all->asked];
    bool           is_answer = first.stream == r->what.stream && first.seq <= r->what.last;
    if (is_answer || !mono_reached(now, all->begin_by))
        r->at = mono_after(now, REPAIR_WAIT_MS);
}

static void
ask_anew(struct gossip *g, bool was_in_vain, struct mono now)
{
    struct repair            *r = &g->repairs.at[g->repairs.asked];
    const struct gossip_link *l = &g->link[g->repairs.link];
    if (l->up && was_in_vain)
        r->in_vain |= UINT32_C(1) << l->member;
    want(r, now);
    answered(g);
}

void
repair_on_gone(struct gossip *g, uint32_t link, struct mark from, uint64_t to, struct mono now)
{
    const struct repairs *all = &g->repairs;
    if (all->asked == REPAIRS_MAX || all->link != link)
        return;
    const struct damage *d = &all->at[all->asked].what;
    if (from.stream == d->stream && from.seq <= d->first && d->first <= to)
        ask_anew(g, true, now);
}

/* The batch itself, with what else the store says of it; one after the other. */
static void
read_one(struct gossip *g, struct journal *j, struct out *out, struct repair *r)
{
    struct read read = {.start     = READ_AT_LSN,
                        .lsn       = r->what.lsn,
                        .lsn_last  = j->durable_lsn,
                        .batches   = true,
                        .bytes_max = 1,
                        .count_max = 1};
    uint64_t    id   = GOSSIP_READER | GOSSIP_REPAIR | ++g->ids;
    enter(r, REPAIR_READING, r->at);
    g->reads++;
    g->repairs.reading = true;
    out_add(out, &(struct effect){.kind = EFFECT_READ, .read = {id, read}});
}

static void
read_next(struct gossip *g, struct journal *j, struct out *out)
{
    for (uint32_t i = 0; i < g->repairs.count && !g->repairs.reading; i++)
        if (g->repairs.at[i].state == REPAIR_UNREAD && g->reads < LINKS_MAX)
            read_one(g, j, out, &g->repairs.at[i]);
}

/* One after the other, until it is on disk: each may have 16 MiB. */
static bool
may_ask(const struct repairs *all)
{
    for (uint32_t i = 0; i < all->count; i++)
        if (all->at[i].state == REPAIR_STORING)
            return false;
    return all->asked == REPAIRS_MAX;
}

/* A repair for which all members were asked in vain comes last.  Otherwise its retries, each of
 * which may take a timeout for each member, could keep the other repairs waiting for minutes. */
static bool
goes_before(const struct repair *a, const struct repair *b)
{
    if (a->hopeless != b->hopeless)
        return b->hopeless;
    return !is_in_background(a) && is_in_background(b);
}

static void
ask_next(struct gossip *g, struct journal *j, struct out *out, struct mono now)
{
    struct repairs *all = &g->repairs;
    while (may_ask(all)) {
        uint32_t next = REPAIRS_MAX;
        for (uint32_t i = 0; i < all->count; i++)
            if (is_wanted(g, &all->at[i]) && mono_reached(now, all->at[i].at) &&
                (next == REPAIRS_MAX || goes_before(&all->at[i], &all->at[next])))
                next = i;
        if (next == REPAIRS_MAX)
            return;
        ask_for(g, j, out, next, now);
    }
}

void
repair_turn(struct gossip *g, struct journal *j, struct out *out, struct mono now)
{
    struct repairs *all = &g->repairs;
    if (g->disk_works)
        read_next(g, j, out);
    if (all->asked < REPAIRS_MAX && !is_awaited(g, &all->at[all->asked], now))
        ask_anew(g, mono_reached(now, all->at[all->asked].at), now);
    if (g->pulling || !g->disk_works)
        return;
    for (uint32_t i = 0; i < all->count && all->asked == REPAIRS_MAX; i++) {
        struct repair *r    = &all->at[i];
        bool           busy = r->state == REPAIR_STORING || r->state == REPAIR_READING;
        if (r->is_retained && is_only_at_peers(g, j, &r->what))
            continue;
        if (!busy && is_gone(j, &r->what))
            forget(all, i--);
    }
    ask_next(g, j, out, now);
}

struct mono
repair_deadline(const struct gossip *g)
{
    struct mono at = MONO_NEVER;
    if (!g->disk_works || g->pulling)
        return at;
    for (uint32_t i = 0; i < g->repairs.count; i++)
        if (g->repairs.at[i].state == REPAIR_UNREAD && !g->repairs.reading && g->reads < LINKS_MAX)
            return g->repairs.at[i].at;
    if (g->repairs.asked < REPAIRS_MAX)
        return g->repairs.at[g->repairs.asked].at;
    if (!may_ask(&g->repairs)) /* a turn follows when it is on disk */
        return at;
    for (uint32_t i = 0; i < g->repairs.count; i++)
        if (is_wanted(g, &g->repairs.at[i]))
            at = mono_min(at, g->repairs.at[i].at);
    return at;
}

/* ---- what comes ---- */

bool
batch_is_whole(const struct batch *b)
{
    return batch_unreplaced_digest_count(b) == 0;
}

/* Late answers are answers too. */
static struct repair *
wanted(struct repairs *all, const struct batch *b)
{
    for (uint32_t i = 0; i < all->count; i++) {
        struct repair *r = &all->at[i];
        if (r->state != REPAIR_STORING && r->state != REPAIR_MENDED && is_in(&r->what, b))
            return r;
    }
    return NULL;
}

static void
store(const struct intake *in, struct repair *r, struct batch *b)
{
    enter(r, REPAIR_STORING, r->at);
    commits_add(in->c, in->out, &(struct pending){.commit = {.kind = COMMIT_REPAIR}, .batch = b});
}

/* A batch that our own store told, of one that it found damaged. */
static void
take_proved(const struct intake *in, struct batch *b)
{
    struct repair       *r = wanted(&in->g->repairs, b);
    const struct stream *s = journal_find(in->j, b->stream);
    if (!r || !s || batch_is_gap(b) || !batch_is_whole(b) || s->held < batch_last(b))
        return;
    if (r->state == REPAIR_ASKED)
        answered(in->g);
    r->whole = true;
    blob_keep(b);
    store(in, r, b);
}

/* A peer sends a retained message as LATEST only once its own retention has removed the original.
 * Until then, it can send the batch, from which the store takes the message. */
static void
repair_retained(const struct intake *in, struct mark m)
{
    const struct damage d = {.stream = m.stream, .first = m.seq, .last = m.seq};
    latest_repair(in->g, m, in->now);
    if (!is_only_at_peers(in->g, in->j, &d) || find(&in->g->repairs, &d))
        return;
    struct repair *r = note(in->g, &d, false, in->now);
    if (r)
        r->is_retained = true;
}

void
gossip_damaged(const struct intake *in, const struct page *page)
{
    for (uint32_t i = 0; i < page->damage_count; i++) {
        if (page->damage[i].last == 0) {
            repair_retained(in, (struct mark){page->damage[i].stream, page->damage[i].first});
            continue;
        }
        struct repair *r = find(&in->g->repairs, &page->damage[i]);
        if (r)
            found_again(&in->g->repairs, r, &page->damage[i], in->now);
        else
            (void)note(in->g, &page->damage[i], false, in->now);
    }
    for (uint32_t i = 0; page->damage_count > 0 && page->batch && i < page->count; i++)
        take_proved(in, page->batch[i]);
}

void
repair_on_page(struct gossip *g, struct mono now)
{
    g->repairs.reading = false;
    for (uint32_t i = 0; i < g->repairs.count; i++)
        if (g->repairs.at[i].state == REPAIR_READING)
            want(&g->repairs.at[i], now);
}

/* The text has come, and the disk has no room for it.  Subscribers that wait get it from memory. */
static void
borrow(const struct intake *in, struct repair *r, struct batch *b)
{
    struct repairs *all = &in->g->repairs;
    want(r, in->now);
    put_off(all, r, in->now);
    r->too_large = bare_too_large(in->g, b);
    if (r->is_read && r->what.lsn > 0) {
        blob_drop(all->borrowed.batch);
        all->borrowed = (struct tail_item){.lsn = r->what.lsn, .batch = b, .late = r->what.is_late};
    } else {
        blob_drop(b);
    }
    r->is_read = false;
}

bool
repair_take(const struct intake *in, const struct arrival *it)
{
    const struct stream *s = journal_find(in->j, it->batch->stream);
    struct repair       *r = it->pulled ? wanted(&in->g->repairs, it->batch) : NULL;
    if (!r || !s || s->held < batch_last(it->batch))
        return false;
    uint32_t other;
    if (r->state == REPAIR_ASKED)
        answered(in->g);
    in->g->repairs.gave_up &= !batch_is_whole(it->batch);
    if (bare_too_large(in->g, it->batch) > 0) {
        borrow(in, r, it->batch);
        return true;
    }
    r->in_vain |= UINT32_C(1) << in->g->link[it->link].member;
    r->whole   = batch_is_whole(it->batch);
    bool lacks = !r->whole || bare_misses_erased(in->g, it->batch);
    if (lacks && holder_of(in->g, in->j, r, &other)) { /* who may have all of it */
        want(r, in->now);
        blob_drop(it->batch);
        return true;
    }
    store(in, r, it->batch);
    return true;
}

/* Brokers of older releases have digests of long messages alone, so that of a short one came from
 * a damaged disk.  How long a replaced one was nobody knows. */
static bool
is_of_upgrade(const struct batch *b)
{
    bool is = batch_digest_count(b) > 0;
    for (uint32_t i = 0; i < b->count; i++)
        is |= body_is_large(b->msg[i].body.n);
    return is;
}

void
repair_persisted(struct gossip *g, const struct pending *p, bool failed, struct mono now)
{
    for (uint32_t i = 0; i < g->repairs.count; i++) {
        struct repair *r = &g->repairs.at[i];
        if (r->state != REPAIR_STORING || !is_in(&r->what, p->batch))
            continue;
        if (failed || !r->whole) {
            want(r, now);
            put_off(&g->repairs, r, now);
            r->too_large = batch_is_long(p->batch) ? p->batch->msg->body.n : 0; /* it failed */
            return;
        }
        if (!r->is_bare || !is_of_upgrade(p->batch)) {
            g->repairs.found += r->is_bare;
            g->repairs.mended++;
        }
        g->repairs.news = g->repairs.fewer = true;
        enter(r, REPAIR_MENDED, now);
        r->what.first = p->batch->first; /* if there is more, that will be found by itself */
        r->what.last  = batch_last(p->batch);
        return;
    }
}
