#include "core/gossip/gossip.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "core/log/batch.h"
#include "core/gossip/gossip_part.h"
#include "core/types/vector.h"

/* ---- links ---- */

void
gossip_init(struct gossip *g)
{
    *g           = (struct gossip){.disk_works     = true,
                                   .too_large      = SIZE_MAX,
                                   .heads_soon     = MONO_NEVER,
                                   .causal_wait_ms = CAUSAL_WAIT_MS};
    g->pull_idle = g->carrier = g->left_out.over = g->left_out.link = LINKS_MAX;
    g->offers_at = g->offers_since = g->left_out.next = MONO_NEVER;

    g->backfill.link = LINKS_MAX;
    pool_init(&g->held_back, sizeof(struct held_back), HELD_BACK_MAX);
    pool_init(&g->offers, sizeof(struct offer), OFFERS_MAX);
    list_init(&g->lacking);
    list_init(&g->released);
    list_init(&g->clocks);
    repairs_init(&g->repairs);
    g->bares.wait_ms = REPAIR_WAIT_MS;
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        list_init(&g->link[i].held_back);
        list_init(&g->link[i].offers);
    }
}

void
gossip_set_causal_wait(struct gossip *g, uint64_t ms)
{
    g->causal_wait_ms = ms > 0 ? ms : CAUSAL_WAIT_MS;
}

void
gossip_fini(struct gossip *g)
{
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        held_back_drop_all(g, NULL, &g->link[i], MONO_NEVER);
        offers_drop(g, &g->link[i]);
        serve_stop(&g->link[i]);
        vector_fini(&g->link[i].have);
        vector_fini(&g->link[i].kept_have);
    }
    pool_fini(&g->held_back);
    pool_fini(&g->offers);
    mem_free(g->left_out.at);
    mem_free(g->backfill.range);
    blob_drop(g->repairs.borrowed.batch);
}

static void
forget_beliefs(struct gossip *g, struct journal *j, uint32_t member, struct mono now)
{
    struct stream *s;
    for (uint32_t at = 0; (s = pool_next(&j->streams, &at));) {
        s->known_floor[member] = s->known_gap[member] = 0;
        wait_lost(g, s, member, now);
    }
}

void
gossip_link_up(struct gossip *g, struct journal *j, uint32_t link, uint32_t member, struct mono now)
{
    struct gossip_link *l = &g->link[link];
    CHECK(!l->up && member < MEMBERS_MAX);
    *l = (struct gossip_link){
        .up            = true,
        .id            = ++g->ids,
        .member        = member,
        .heads_full    = true,
        .heads_full_at = mono_after(now, HEADS_IDLE_MS),
        .waits         = MONO_NEVER,
    };
    g->up |= UINT64_C(1) << link;
    g->link_ups++;
    list_init(&l->held_back);
    list_init(&l->offers);
    forget_beliefs(g, j, member, now);
    repair_link_up(g, member, now);
    bare_link_up(g, now);
}

void
gossip_link_peer(struct gossip *g, uint32_t link, struct gossip_peer peer)
{
    CHECK(g->link[link].up);
    g->link[link].peer = peer;
}

void
gossip_hold_heads(struct gossip *g, uint32_t link, bool hold)
{
    g->link[link].heads_held = hold;
}

void
gossip_link_down(struct gossip *g, struct journal *j, uint32_t link, struct mono now)
{
    g->repairs.news       = true; /* what it was asked for may not come */
    struct gossip_link *l = &g->link[link];
    if (!l->up)
        return;
    long_link_down(g, j, l, now);
    held_back_drop_all(g, j, l, now);
    offers_link_down(g, l);
    latest_replaced(g, link);
    backfill_on_pull_ended(g, link, now);
    serve_stop(l);
    vector_fini(&l->have);
    vector_fini(&l->kept_have);
    l->up = false;
    g->up &= ~(UINT64_C(1) << link);
    forget_beliefs(g, j, l->member, now);
    if (g->pulling && g->pull_link == link)
        g->pulling = false;
    if (g->pull_idle == link)
        g->pull_idle = LINKS_MAX;
    LIST_EACH(node, &g->lacking)
    {
        gossip_judge_lack(g, LIST_OF(node, struct stream, lacking), now);
    }
}

/* ---- what others have ---- */

void
gossip_judge_lack(struct gossip *g, struct stream *s, struct mono now)
{
    if (s->live || stream_is_closed(s) || stream_shown(s) <= s->held) {
        list_remove(&s->lacking);
    } else if (list_is_empty(&s->lacking)) {
        s->progress = now;
        list_push_back(&g->lacking, &s->lacking);
    }
}

const struct head *
heads_find(const struct frame_heads *heads, uint64_t stream)
{
    uint32_t low = 0, high = heads->count;
    while (low < high) {
        uint32_t mid = low + (high - low) / 2;
        if (heads->head[mid].stream < stream)
            low = mid + 1;
        else
            high = mid;
    }
    return low < heads->count && heads->head[low].stream == stream ? &heads->head[low] : NULL;
}

/* All that the peer has is listed: what it showed before, and we lack, was retired there.  Its
 * floor still says that it has lost it. */
static void
forget_retired(struct gossip *g, uint32_t member, const struct frame_heads *heads, struct mono now)
{
    LIST_EACH(node, &g->lacking)
    {
        struct stream *s = LIST_OF(node, struct stream, lacking);
        if (s->known[member] == 0 || heads_find(heads, s->id))
            continue;
        wait_lost(g, s, member, now);
        gossip_judge_lack(g, s, now);
    }
}

void
gossip_on_heads(struct gossip *g, struct journal *j, uint32_t link, const struct frame_heads *heads,
                struct mono now)
{
    struct gossip_link *l = &g->link[link];
    CHECK(l->up);
    if (l->their_flags & ~heads->flags & HEADS_LATER)
        repair_link_up(g, l->member, now); /* now they come */
    l->their_flags = heads->flags;
    /* A peer that still had a link to our former process has dropped our frames until now. */
    bool is_first = !l->told_all && heads->flags & HEADS_FULL;
    l->heads_full |= is_first;
    l->told_all |= (heads->flags & HEADS_FULL) != 0;
    l->hold_off = heads->hold_off;
    for (uint32_t i = 0; i < heads->count; i++) {
        journal_revive(j, (struct mark){heads->head[i].stream, heads->head[i].head});
        struct stream *s = journal_stream(j, heads->head[i].stream);
        if (!s) /* retired here; or no room for it: counted where its batches are refused */
            continue;
        l->news |= heads->head[i].head - heads->head[i].deferred > stream_durable_at(s, l->member);
        if (heads->head[i].head > s->known[l->member]) {
            s->known[l->member] = heads->head[i].head;
            g->own_news |= s->id == g->own && g->carrier < LINKS_MAX;
        }
        if (heads->head[i].head == s->known[l->member])
            s->known_deferred[l->member] = heads->head[i].deferred;
        if (heads->head[i].floor > s->known_floor[l->member])
            s->known_floor[l->member] = heads->head[i].floor;
        /* Where messages came without their text, that may have come since. */
        if (heads->head[i].gap > s->known_gap[l->member] || link_takes_long(l))
            s->known_gap[l->member] = heads->head[i].gap;
        /* The messages in the first HEADS are older than the link, so no push is worth waiting for.
         */
        gossip_judge_lack(g, s, is_first ? (struct mono){0} : now);
    }
    if (heads->flags & HEADS_FULL) {
        forget_retired(g, l->member, heads, now);
        backfill_on_full_heads(g, j, link, heads, now);
    }
}

static uint32_t
count_copies(const struct gossip *g, const struct journal *j, struct mark m, bool is_long)
{
    const struct stream *s = journal_find(j, m.stream);
    if (!s || m.seq <= s->floor)
        return 0; /* gone here: who shows it may well hold the gap that we offered */
    uint32_t n = s->durable >= m.seq;
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        uint32_t member = g->link[i].member;
        if (is_long && !link_takes_long(&g->link[i]))
            continue;
        n += g->link[i].up && stream_durable_at(s, member) >= m.seq &&
             s->known_floor[member] < m.seq &&
             s->known_gap[member] < m.seq; /* below it there may be messages: who knows */
    }
    return n;
}

uint32_t
gossip_copies(const struct gossip *g, const struct journal *j, struct mark m)
{
    return count_copies(g, j, m, false);
}

uint32_t
gossip_long_copies(const struct gossip *g, const struct journal *j, struct mark m)
{
    return count_copies(g, j, m, true);
}

void
gossip_known(const struct journal *j, struct vector *v)
{
    const struct stream *s;
    for (uint32_t at = 0; (s = pool_next(&j->streams, &at));) {
        /* What is handed to the store is lacking no more, and not durable yet. */
        if (s->held == s->visible && list_is_empty(&s->lacking))
            continue;
        uint64_t shown = stream_shown(s);
        if (shown == 0)
            continue;
        enum err e = vector_raise(v, (struct mark){s->id, shown});
        (void)e; /* LIMIT: such a message is then delivered, which is harmless */
    }
}

uint64_t
gossip_lack(const struct gossip *g)
{
    uint64_t n = 0;
    LIST_EACH(node, &g->lacking)
    {
        const struct stream *s     = LIST_OF(node, struct stream, lacking);
        uint64_t             shown = stream_shown(s);
        n += shown > s->held ? shown - s->held : 0;
    }
    return n;
}

static bool
covers(const struct journal *j, uint32_t member, bool but_live)
{
    for (uint32_t i = 0; i < j->visible.count; i++) {
        const struct stream *s = journal_find(j, j->visible.at[i].stream);
        bool is = s->known[member] >= s->visible || s->floor >= s->visible || s->over_at > 0 ||
                  (but_live && s->live && s->visible - s->known[member] < CATCH_UP_ABOVE);
        if (!is)
            return false;
    }
    return true;
}

bool
gossip_is_covered(const struct gossip *g, const struct journal *j, bool but_live)
{
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        if (g->link[i].up && g->link[i].told_all && covers(j, g->link[i].member, but_live))
            return true;
    return false;
}

bool
gossip_has_caught_up(const struct gossip *g)
{
    bool told = false;
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        told |= g->link[i].up && g->link[i].told_all;
    return told && gossip_lack(g) == 0;
}

/* ---- telling what we have ---- */

void
gossip_changed(struct gossip *g, struct mono now)
{
    uint64_t ms   = g->carrier < LINKS_MAX ? NARROW_HEADS_MS : HEADS_SOON_MS;
    g->heads_soon = mono_min(g->heads_soon, mono_after(now, ms));
}

void
gossip_persisted(struct gossip *g, const struct pending *p, bool failed, struct mono now)
{
    bool latest = p->commit.kind == COMMIT_LATEST;
    if (p->commit.kind == COMMIT_REPAIR) {
        repair_persisted(g, p, failed, now);
        return;
    }
    g->latest_storing -= latest;
    g->gaps_storing -= p->commit.kind == COMMIT_GAPS;
    if (!failed && !latest) {
        gossip_changed(g, now);
        g->late += p->commit.late ? p->batch->count : 0;
    }
    if (p->own)
        return;
    struct gossip_link *l = &g->link[p->link];
    if (latest && failed) {
        latest_leave_out(g, (struct mark){p->batch->stream, p->batch->first}, 0,
                         mono_after(now, LEFT_OUT_MS));
        backfill_on_disk_failure(g, now);
    }
    if (!l->up || l->id != p->link_id)
        return;
    l->has_lost |= latest && failed;
    if (p->pulled) {
        l->credit_due += latest ? latest_cost(p->batch->msg) : batch_cost(p->batch);
        l->storing--;
    }
    if (!failed && !latest && !p->is_visible)
        l->heads_now = true; /* the durable ack */
}

void
gossip_disk(struct gossip *g, struct journal *j, bool works, struct mono now)
{
    struct stream *s;
    g->disk_works = works;
    g->pulling    = false;
    latest_disk(g, now);
    backfill_on_disk_failure(g, now);
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        g->link[i].heads_now = true;
        held_back_drop_all(g, j, &g->link[i], now);
        offers_drop(g, &g->link[i]);
    }
    for (uint32_t at = 0; (s = pool_next(&j->streams, &at));) {
        s->in_hand = 0; /* held may have fallen */
        gossip_judge_lack(g, s, now);
    }
}

void
gossip_set_hanging(struct gossip *g, bool hangs)
{
    g->disk_hangs = hangs;
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        g->link[i].heads_now = true;
}

static uint8_t
flags_for(const struct gossip *g, const struct gossip_link *l)
{
    return (uint8_t)((g->catching_up ? HEADS_CATCHING_UP : 0) |
                     (g->disk_works && !g->disk_hangs ? 0 : HEADS_NO_STORE) |
                     (l->heads_full ? HEADS_FULL : 0) | (long_comes_later(g, l) ? HEADS_LATER : 0));
}

static struct head
head_of(const struct gossip_link *l, const struct stream *s)
{
    uint64_t gap = s->gap > s->floor ? s->gap : s->floor;
    if (link_takes_long(l) && s->bare > gap)
        gap = s->bare < s->durable ? s->bare : s->durable;
    uint64_t head = l->peer.capabilities & CAN_DEFER ? s->visible : s->durable;
    return (struct head){.stream   = s->id,
                         .head     = head,
                         .floor    = s->floor_told,
                         .gap      = gap > s->floor_told ? gap : 0,
                         .deferred = (uint32_t)(head - s->durable)};
}

/* Frames want them sorted by stream; what changed since the last time is few. */
static uint32_t
insert_head(struct head *head, uint32_t n, struct head h)
{
    uint32_t i = n;
    for (; i > 0 && head[i - 1].stream > h.stream; i--)
        head[i] = head[i - 1];
    head[i] = h;
    return n + 1;
}

/* All, or what changed since the last time.  Always the truth: whoever judges what is lost, waits
 * for a dep or becomes ready relies on it.  What is not to be pulled yet is said beside it. */
static uint32_t
list_heads(const struct journal *j, const struct gossip_link *l, struct head *head)
{
    uint32_t n = 0;
    if (l->heads_full) {
        for (; n < j->visible.count; n++)
            head[n] = head_of(l, journal_find(j, j->visible.at[n].stream));
        return n;
    }
    for (struct list *at = j->by_change.prev; at != &j->by_change; at = at->prev) {
        const struct stream *s = LIST_OF(at, struct stream, by_change);
        if (s->changed <= l->told)
            break;
        n = insert_head(head, n, head_of(l, s));
    }
    return n;
}

static void
send_heads(struct gossip *g, struct journal *j, struct out *out, uint32_t link,
           const struct token *accepted)
{
    struct gossip_link  *l    = &g->link[link];
    struct head         *head = arena_take(&out->arena, j->visible.count * sizeof *head);
    const struct stream *own  = journal_find(j, g->own);
    uint64_t             upto = own ? narrow_upto(g, l, own) : 0;
    struct frame         f    = {
                   .kind  = FRAME_HEADS,
                   .heads = {.flags = flags_for(g, l),
                             .token = *accepted,
                             .head  = head,
                             .count = list_heads(j, l, head)},
    };
    if (own && (upto < own->visible || !narrow_pushes(g, link)))
        f.heads.hold_off = (struct mark){own->id, upto};
    /* Again with the second: until then the peer may have asked whether another link between us
     * is alive, and taken nothing. */
    if (l->heads_full && l->fulls++ == 1)
        l->retired_told = l->retired_at = 0;
    retired_tell(l, j, out, link);
    out_send(out, link, &f);
    l->told        = j->changes;
    l->own_told    = upto;
    l->floors_told = g->floors_closed;
    l->heads_now = l->heads_full = false;
}

/* May it pull more of our own stream than it was told? */
static bool
has_own_news(const struct gossip *g, const struct gossip_link *l, const struct stream *own)
{
    return own && narrow_upto(g, l, own) > l->own_told;
}

/* Whose pull is served has to know all floors first. */
static bool
can_be_late(const struct gossip_link *l, const struct journal *j)
{
    return l->heads_full && !l->serving && j->visible.count >= HEADS_LONG;
}

/* Of long lists a turn makes one: all links may be due at once. */
static void
tell(struct gossip *g, struct journal *j, struct out *out, struct mono now,
     const struct token *accepted)
{
    bool                 soon = mono_reached(now, g->heads_soon), has_told_long = false;
    const struct stream *own = soon ? journal_find(j, g->own) : NULL;
    g->heads_late            = false;
    for (uint32_t i = next_up(g, 0); i < LINKS_MAX; i = next_up(g, i + 1)) {
        struct gossip_link *l = &g->link[i];
        if (mono_reached(now, l->heads_full_at)) {
            l->heads_full    = true;
            l->heads_full_at = mono_after(now, HEADS_IDLE_MS);
        }
        if (l->heads_held)
            continue;
        bool is_due = l->heads_full || l->heads_now || (soon && l->told < j->changes) ||
                      has_own_news(g, l, own);
        /* Cursors drop a retired stream at once, so peers have to hear of it soon. */
        if (soon && !is_due)
            retired_tell(l, j, out, i);
        if (!is_due)
            continue;
        bool is_long = can_be_late(l, j);
        if (is_long && has_told_long) {
            g->heads_late = true;
            continue;
        }
        has_told_long |= is_long;
        send_heads(g, j, out, i, accepted);
    }
    if (soon)
        g->heads_soon = MONO_NEVER;
}

/* ---- asking for what we lack ---- */

/* Up to where the stream may be pulled over this link, which is up. */
static uint64_t
supply_of(const struct gossip_link *l, const struct stream *s)
{
    uint64_t has = s->known[l->member];
    return l->hold_off.stream == s->id && l->hold_off.seq < has ? l->hold_off.seq : has;
}

static bool
may_supply(const struct gossip *g, const struct stream *s, uint32_t link)
{
    return supply_of(&g->link[link], s) > stream_reach(s) && !offer_is_blocked(s, link);
}

/* Does it owe some of what it had when it was asked?  It stops there, and does not say so: what it
 * got since is asked for anew. */
static bool
owes_more(const struct gossip *g, uint32_t link)
{
    LIST_EACH(node, &g->lacking)
    {
        const struct stream *s = LIST_OF(node, struct stream, lacking);
        if (may_supply(g, s, link) && stream_reach(s) < s->asked_upto)
            return true;
    }
    return false;
}

/* Who holds it off has a narrow uplink, and is asked last. */
static bool
is_narrow(const struct gossip_link *l, const struct stream *s)
{
    return l->hold_off.stream == s->id;
}

/* Can somebody supply more of it whose uplink is not narrow? */
static bool
has_wide_holder(const struct gossip *g, const struct stream *s, uint32_t but)
{
    for (uint32_t i = next_up(g, 0); i < LINKS_MAX; i = next_up(g, i + 1))
        if (i != but && may_supply(g, s, i) && !is_narrow(&g->link[i], s))
            return true;
    return false;
}

/* How long a holder may take without progress.  Where only narrow uplinks are left to ask it gets
 * the time of a carrier: it may be one, whose own uplink is shared by all who pull. */
static uint64_t
retry_ms(const struct gossip *g)
{
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        if (i == g->pull_link || !g->link[i].up || g->link[i].hold_off.stream == 0)
            continue;
        LIST_EACH(node, &g->lacking)
        {
            const struct stream *s = LIST_OF(node, struct stream, lacking);
            if (is_narrow(&g->link[i], s) && may_supply(g, s, i) &&
                may_supply(g, s, g->pull_link) && !has_wide_holder(g, s, g->pull_link))
                return CARRIER_MS;
        }
    }
    return PULL_RETRY_MS;
}

static bool
may_have_digests(const struct gossip_link *l, const struct stream *s)
{
    return !link_takes_long(l) || s->known_gap[l->member] > stream_reach(s);
}

/* The next holder of more of `s`, after the one that was asked last: one that has what is
 * next, else the one that has lost least.  Who published it comes last: it has sent it once, and
 * its uplink may be narrow; but before those that may have only digests of long messages.  These
 * have their turn when somebody did not answer (`but`), as all others do. */
static bool
pick_holder(const struct gossip *g, const struct stream *s, uint32_t but, uint32_t *link)
{
    uint64_t least     = UINT64_MAX;
    uint32_t least_bad = 0, i = g->pull_last;
    bool     is_wide = has_wide_holder(g, s, but);
    for (uint64_t left = g->up; left != 0; left &= left - 1) { /* once for each that is up */
        i = next_up(g, i + 1);
        i = i < LINKS_MAX ? i : next_up(g, 0);
        if (i == but || !may_supply(g, s, i) || (is_wide && is_narrow(&g->link[i], s)))
            continue;
        uint64_t lost = s->known_floor[g->link[i].member];
        if (lost <= stream_reach(s))
            lost = 0;
        uint32_t bad = narrow_is_origin(&g->link[i], s->origin);
        if (but == LINKS_MAX && may_have_digests(&g->link[i], s))
            bad += 2;
        if (lost < least || (lost == least && bad < least_bad)) {
            least     = lost;
            least_bad = bad;
            *link     = i;
        }
    }
    return least < UINT64_MAX;
}

/* By Shell's method: they may be thousands. */
void
sort_marks(struct mark *mark, uint32_t count)
{
    for (uint32_t gap = count / 2; gap > 0; gap /= 2)
        for (uint32_t i = gap; i < count; i++) {
            struct mark m = mark[i];
            uint32_t    k = i;
            for (; k >= gap && mark[k - gap].stream > m.stream; k -= gap)
                mark[k] = mark[k - gap];
            mark[k] = m;
        }
}

/* Held or in hand, not durable: what is on its way to our disk need not come again.  A frozen
 * stream counts as complete, so that none of it comes. */
uint32_t
pull_marks(const struct journal *j, struct mark *mark)
{
    uint32_t       n = 0;
    struct stream *s;
    for (; n < j->visible.count; n++) {
        s       = journal_find(j, j->visible.at[n].stream);
        mark[n] = (struct mark){s->id, s->frozen ? INT64_MAX : stream_reach(s)};
    }
    for (uint32_t at = 0; (s = pool_next(&j->streams, &at));) {
        if (s->visible > 0 || (stream_reach(s) == 0 && !s->frozen))
            continue;
        mark[n++] = (struct mark){s->id, s->frozen ? INT64_MAX : stream_reach(s)};
    }
    if (n > j->visible.count)
        sort_marks(mark, n);
    return n;
}

static void
send_pull(struct gossip *g, struct journal *j, struct out *out, uint32_t link, struct mono now)
{
    struct gossip_link *l     = &g->link[link];
    struct mark        *mark  = arena_take(&out->arena, STREAMS_MAX * sizeof *mark);
    uint32_t            count = backfill_marks(g, link, mark, pull_marks(j, mark), now);
    uint32_t            n     = latest_marks(g, j, link, mark, count, now);
    const struct frame  frame = {
         .kind = FRAME_PULL,
         .pull = {.have = {.at = mark, .count = n, .cap = n}, .credit = CREDIT_BYTES},
    };
    out_send(out, link, &frame);
    LIST_EACH(node, &g->lacking)
    {
        struct stream *s = LIST_OF(node, struct stream, lacking);
        s->asked_upto    = supply_of(l, s);
    }
    l->credit_due    = 0;
    l->asked         = true;
    l->has_lost      = false;
    g->pulling       = true;
    g->pull_link     = link;
    g->pull_last     = link;
    g->pull_progress = now;
    g->pulls++;
}

/* It waits for our disk, or for our judgement, not we for it. */
static bool
is_patient(const struct gossip *g, const struct gossip_link *l, struct mono now)
{
    return l->storing > 0 || g->gaps_storing > 0 || !mono_reached(now, l->patience);
}

/* Whom to pull from; not from `but`.  Each stream has its turn: one that nobody can go on with
 * now must not keep us from whoever has more of another. */
static bool
pick(struct gossip *g, struct mono now, uint32_t but, uint32_t *link)
{
    LIST_EACH(node, &g->lacking)
    {
        struct stream *s = LIST_OF(node, struct stream, lacking);
        if (!mono_reached(now, mono_after(s->progress, LACK_MS)) || !pick_holder(g, s, but, link))
            continue;
        list_remove(&s->lacking);
        list_push_back(&g->lacking, &s->lacking);
        return true;
    }
    return false;
}

static void
ask(struct gossip *g, struct journal *j, struct out *out, bool all_linked, struct mono now)
{
    uint32_t link;
    g->asked = now;
    if (!g->disk_works)
        return;
    if (g->pulling) {
        bool owes = owes_more(g, g->pull_link);
        if (is_patient(g, &g->link[g->pull_link], now))
            g->pull_progress = now;
        if (owes && !mono_reached(now, mono_after(g->pull_progress, retry_ms(g))))
            return;
        g->pull_idle = owes ? g->pull_link : LINKS_MAX;
        g->pulling   = false;
    }
    /* Who did not answer is asked again only when there is nobody else for anything. */
    if (pick(g, now, g->pull_idle, &link) ||
        (g->pull_idle < LINKS_MAX && pick(g, now, LINKS_MAX, &link)) || retired_pick(g, j, &link) ||
        latest_pick(g, j, now, &link) || backfill_pick(g, j, all_linked, now, &link))
        send_pull(g, j, out, link, now);
}

static void
grant(struct gossip *g, struct out *out)
{
    for (uint32_t i = next_up(g, 0); i < LINKS_MAX; i = next_up(g, i + 1)) {
        struct gossip_link *l = &g->link[i];
        if (!g->disk_works || l->credit_due < CREDIT_BYTES / 4)
            continue;
        out_send(out, i, &(struct frame){.kind = FRAME_CREDIT, .credit = {.bytes = l->credit_due}});
        l->credit_due = 0;
    }
}

/* Messages that we lack, and have to ask for. */
static uint64_t
count_to_pull(const struct gossip *g)
{
    uint64_t n = 0;
    LIST_EACH(node, &g->lacking)
    {
        const struct stream *s    = LIST_OF(node, struct stream, lacking);
        uint64_t             most = s->held;
        for (uint32_t i = next_up(g, 0); i < LINKS_MAX; i = next_up(g, i + 1)) {
            uint64_t upto = supply_of(&g->link[i], s);
            most          = upto > most ? upto : most;
        }
        n += most - s->held;
    }
    return n;
}

static void
judge_catching_up(struct gossip *g)
{
    uint64_t lack = gossip_lack(g) > CATCH_UP_BELOW ? count_to_pull(g) : 0;
    bool     now  = lack > (g->catching_up ? CATCH_UP_BELOW : CATCH_UP_ABOVE);
    if (now == g->catching_up)
        return;
    g->catching_up = now;
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        g->link[i].heads_now = true;
}

void
gossip_turn(const struct intake *in, const struct gossip_side *side)
{
    struct gossip *g = in->g;
    if (mono_reached(in->now, g->offers_at))
        offers_judge(in, side);
    judge_catching_up(g);
    floors_settle(g, in->j);
    narrow_turn(in);
    retired_turn(g, side);
    if (g->revivals_saved != in->j->revivals)
        retired_save_heads(in);
    latest_turn(g);
    tell(g, in->j, in->out, in->now, &side->accepted);
    ask(g, in->j, in->out, side->all_linked, in->now);
    latest_note(in); /* before any of what was asked for comes */
    backfill_save(in);
    grant(g, in->out);
    long_turn(g, in->j, in->now);
    repair_turn(g, in->j, in->out, in->now);
    bare_turn(in);
    for (uint32_t i = next_up(g, 0); i < LINKS_MAX; i = next_up(g, i + 1))
        if (g->link[i].serving)
            serve(g, in->j, in->out, i);
}

struct mono
gossip_deadline(const struct gossip *g)
{
    struct mono at = mono_min(g->heads_soon, narrow_deadline(g));
    if (g->heads_late)
        return (struct mono){0};
    for (uint32_t i = next_up(g, 0); i < LINKS_MAX; i = next_up(g, i + 1)) {
        at = mono_min(at, g->link[i].heads_full_at);
        if (serve_can_go_on(g, &g->link[i]))
            return (struct mono){0};
    }
    if (!g->disk_works)
        return at;
    at = mono_min(at, mono_min(wait_deadline(g), g->offers_at));
    at = mono_min(at, mono_min(repair_deadline(g), bare_deadline(g)));
    if (g->pulling)
        return mono_min(at, mono_after(g->pull_progress, retry_ms(g)));
    at = mono_min(at, mono_min(latest_deadline(g), backfill_deadline(g)));
    LIST_EACH(node, &g->lacking)
    {
        const struct stream *s   = LIST_OF(node, struct stream, lacking);
        struct mono          due = mono_after(s->progress, LACK_MS);
        if (!mono_reached(g->asked, due)) /* else nobody can supply more of it now */
            at = mono_min(at, due);
    }
    return at;
}
