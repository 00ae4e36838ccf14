/* broker_take.c - the state machines of takes and gives, which takeover.h describes.
 *
 * Each take and give is in the list for its state, and takeover_tick() moves it on.  Brokers store
 * the same messages in different orders, so an lsn means nothing to another broker.  A give
 * therefore translates its lsns into marks, and a take translates the marks into lsns of its own
 * log. */
#include "core/broker_part.h"

#include "base/blob.h"
#include "base/check.h"
#include "core/log/batch.h"
#include "core/types/page.h"
#include "core/types/vector.h"

#include <inttypes.h>
#include <string.h>

void
takeover_init(struct takeover *t)
{
    *t = (struct takeover){0};
    pool_init(&t->takes, sizeof(struct take), TAKES_MAX);
    pool_init(&t->gives, sizeof(struct give), TAKES_MAX);
    pool_init(&t->owned, sizeof(struct owned), TAKES_MAX);
    map_init(&t->by_key);
    list_init(&t->asking);
    list_init(&t->storing);
    list_init(&t->asked);
    list_init(&t->doubted);
    list_init(&t->publishing);
    list_init(&t->take_reads);
    list_init(&t->give_reads);
    list_init(&t->takes_reading);
    list_init(&t->gives_reading);
    spares_init(t);
}

void
takeover_fini(struct takeover *t)
{
    struct take *take;
    struct give *give;
    for (uint32_t at = 0; (take = pool_next(&t->takes, &at));) {
        blob_drop(take->best);
        buf_fini(&take->ends);
    }
    for (uint32_t at = 0; (give = pool_next(&t->gives, &at));)
        blob_drop(give->what);
    pool_fini(&t->takes);
    pool_fini(&t->gives);
    pool_fini(&t->owned);
    map_fini(&t->by_key);
    spares_fini(t);
    blob_drop(t->own_checkpoint);
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        blob_drop(t->passed_on[i]);
        blob_drop(t->checkpoints[i].next);
        for (uint32_t k = 0; k < CHECKPOINT_PROCESSES; k++)
            blob_drop(t->checkpoints[i].usable[k]);
    }
}

/* ---- takes ---- */

struct rival {
    uint64_t           key;
    struct client_user user;
};

static bool
is_rival(const void *take, const void *rival)
{
    const struct take  *t = take;
    const struct rival *r = rival;
    return t->key == r->key && (t->user.key == r->user.key || t->user.key == 0 || r->user.key == 0);
}

/* Returns the take that competes with a new connection of this client, or NULL.  The take of
 * another user is no rival: only the fronts decide between users. */
static struct take *
find_rival(const struct takeover *all, uint64_t key, struct client_user user)
{
    return map_find(&all->by_key, key, is_rival, &(struct rival){key, user});
}

static void
end_take(struct broker *b, struct take *t)
{
    blob_drop(t->best);
    buf_fini(&t->ends);
    list_remove(&t->in);
    map_remove(&b->takeover.by_key, t->key, t);
    pool_give(&b->takeover.takes, t);
}

static void
answer_take(struct broker *b, struct take *t, enum err err, struct record_set *records)
{
    if (t->best && t->best->stamp >= t->stamp)
        t->stamp = stamp_tick(&b->clock);
    struct mark *after = memcpy(blob_new(sizeof t->after), t->after, sizeof t->after);
    out_drop(&b->out, after);
    struct effect e = {
        .kind  = EFFECT_TAKEN,
        .taken = {t->ref, err, t->stamp, 0, t->is_alone, t->best, records, after, t->after_count}};
    if (err == ERR_OK) {
        const struct owned client = {t->key, t->stamp, t->user};
        e.taken.take              = owned_add(&b->takeover, &client);
        owned_tell(b, &client, roster_linked(&b->roster) & ~t->sent_to);
    }
    if (t->ends.n > 0) {
        uint8_t *text = blob_new(t->ends.n);
        out_drop(&b->out, text);
        e.taken.ends = str_copy(&text, buf_str(&t->ends));
    }
    if (t->best) { /* the effect points into the handover */
        blob_keep(t->best);
        out_drop(&b->out, t->best);
    }
    out_add(&b->out, &e);
    end_take(b, t);
}

/* Enters TAKE_STORES, when all brokers have answered or their time is over. */
static void
begin_storing(struct broker *b, struct take *t)
{
    t->state = TAKE_STORES;
    t->until = mono_after(b->now, TAKE_STORE_MS);
    list_remove(&t->in);
    list_push_back(&b->takeover.storing, &t->in);
    b->takeover.changes = 0; /* check at the next tick: everything may be on disk already */
}

uint64_t
take_toggle_nonce(const struct broker *b, uint64_t id)
{
    return id ^ roster_member(&b->roster, ROSTER_SELF)->nonce >> 36 << 33;
}

/* Sends TAKE to the member in `slot`. Returns false if there is no path to the member, or if it has
 * been removed from the cluster meanwhile. */
static bool
send_take(struct broker *b, const struct take *t, uint8_t slot, uint8_t flags)
{
    const struct roster_member *m = roster_member(&b->roster, slot);
    return m &&
           route_send(b, &m->addr,
                      &(struct frame){.kind = FRAME_TAKE,
                                      .take = {.route = {m->addr, b->self, 0},
                                               .id    = take_toggle_nonce(b, pool_handle(t)),
                                               .key   = t->key,
                                               .stamp = t->stamp,
                                               .user  = t->user,
                                               .flags = flags | (t->is_clean ? TAKE_CLEAN : 0)}});
}

/* Registers a client that connects without a take.  If a partition has just healed, another broker
 * may have a connection of this client too, so the linked brokers are told. */
static void
connect_without_take(struct broker *b, const struct client_connected *c, bool tells)
{
    const struct owned client = {c->key, b->answer.stamp, c->user};
    b->answer.take            = owned_add(&b->takeover, &client);
    if (tells)
        owned_tell(b, &client, roster_linked(&b->roster));
}

/* Is some link waiting for its HELLO?  It may be about to replace a link that has just closed. */
static bool
is_link_opening(const struct broker *b)
{
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        if (b->link[i].state == LINK_HELLO)
            return true;
    return false;
}

enum err
broker_take(struct broker *b, const struct fact *f)
{
    struct takeover *all      = &b->takeover;
    uint32_t         near     = roster_reachable(&b->roster, b->now) | roster_linked(&b->roster);
    bool             may_take = (roster_count(&b->roster) > 1 || f->take.has_foreign_sessions) &&
                    broker_may_take(b, b->now);
    near &= ~(1u << ROSTER_SELF);
    /* The log may be a backup, which does not know the stamps of the later connections. */
    if (!f->take.is_clean && b->ready.config.has_log)
        past_raise_clock(b);
    b->answer.stamp = stamp_tick(&b->clock);
    if (f->take.is_here || !may_take) {
        connect_without_take(b, &f->take, may_take);
        return ERR_NOTFOUND;
    }
    struct take *before = find_rival(all, f->take.key, f->take.user);
    if (before) /* the client has connected again before its last take ended */
        answer_take(b, before, ERR_STALE, NULL);
    struct take *t = pool_take(&all->takes);
    if (!t) {
        connect_without_take(b, &f->take, true);
        return ERR_LIMIT;
    }
    t->key      = f->take.key;
    t->ref      = f->take.ref;
    t->user     = f->take.user;
    t->is_clean = f->take.is_clean;
    t->stamp    = b->answer.stamp;
    t->until    = mono_after(b->now, TAKE_MS);
    t->best     = spare_take(b, t->key, t->stamp, t->is_clean);
    if (t->best && t->best->after.stream != 0)
        t->after[t->after_count++] = t->best->after;
    CHECK(f->take.records.n <= sizeof t->records);
    t->records_bytes = (uint8_t)f->take.records.n;
    if (t->records_bytes > 0)
        memcpy(t->records, f->take.records.p, t->records_bytes);
    for (uint32_t slot = 1; slot < MEMBERS_MAX; slot++) {
        /* A silent member is only informed; the take does not wait for it. */
        uint8_t flags = all->silent >> slot & 1 ? TAKE_LATE : 0;
        if (near >> slot & 1 && send_take(b, t, (uint8_t)slot, flags))
            t->awaited |= 1u << slot;
    }
    t->sent_to = t->awaited;
    if (is_link_opening(b))
        t->awaited |= all->relinking;
    t->is_alone = near & (~t->awaited | all->silent);
    t->awaited &= ~all->silent;
    map_add(&all->by_key, t->key, t);
    list_init(&t->in);
    list_push_back(&all->asking, &t->in);
    if (t->awaited == 0)
        begin_storing(b, t);
    b->answer.take = pool_handle(t);
    return ERR_OK;
}

enum err
broker_take_drop(struct broker *b, const struct fact *f)
{
    struct take *t = pool_find(&b->takeover.takes, f->take_drop);
    if (owned_drop(&b->takeover, f->take_drop))
        return ERR_OK;
    if (t)
        end_take(b, t);
    return t ? ERR_OK : ERR_NOTFOUND;
}

void
takeover_link_down(struct broker *b, uint32_t link)
{
    uint8_t slot       = b->link[link].member;
    bool    may_relink = is_link_opening(b);
    route_answer_passed(b, &b->link[link].addr);
    b->takeover.relinking |= (uint32_t)may_relink << slot;
    LIST_EACH(at, &b->takeover.asking)
    {
        struct take *t = LIST_OF(at, struct take, in);
        /* Ask again through a neighbour, or else over the next link. */
        if (!(t->awaited >> slot & 1) || send_take(b, t, slot, 0) || may_relink)
            continue;
        t->is_alone = true;
        t->awaited &= ~(1u << slot);
        if (t->awaited == 0)
            begin_storing(b, t);
    }
}

void
takeover_ask_again(struct broker *b, uint8_t slot)
{
    uint32_t bit = b->takeover.relinking & 1u << slot;
    b->takeover.relinking &= ~bit;
    LIST_EACH(at, &b->takeover.asking)
    {
        const struct take *t = LIST_OF(at, struct take, in);
        if (t->awaited & bit)
            send_take(b, t, slot, 0);
    }
}

static bool
is_better(const struct handover *a, const struct handover *than)
{
    return !than || session_copy_compare(session_copy_of(a), session_copy_of(than)) > 0;
}

/* The member claims that the client connected to it later.  But the client is here now, whatever
 * the clocks say, so the take asks again with a higher stamp. */
static void
retry_take(struct broker *b, struct take *t, uint8_t slot)
{
    if (t->retries++ == TAKE_AGAIN_MAX) {
        answer_take(b, t, ERR_STALE, NULL);
        return;
    }
    t->stamp = stamp_tick(&b->clock);
    if (send_take(b, t, (uint8_t)slot, 0))
        return;
    t->is_alone = true;
    t->awaited &= ~(1u << slot);
    if (t->awaited == 0)
        begin_storing(b, t);
}

static void
on_give(struct broker *b, const struct frame_give *g)
{
    struct takeover       *all  = &b->takeover;
    const struct handover *what = &g->what;
    struct take           *t    = pool_find(&all->takes, take_toggle_nonce(b, g->id));
    int                    slot = roster_find(&b->roster, &g->route.from);
    if (slot <= ROSTER_SELF)
        return;
    all->silent &= ~(1u << slot);
    stamp_client(&b->clock, what->stamp);
    if (confirm_on_give(b, g) || !t || t->state != TAKE_ASKS)
        return;
    if (what->kind == HANDOVER_NEWER) {
        retry_take(b, t, (uint8_t)slot);
        return;
    }
    if (what->kind == HANDOVER_NOTHING && t->awaited >> slot & 1)
        buf_append(&t->ends, what->body);
    t->awaited &= ~(1u << slot);
    /* Without a direct link, an empty answer may come from a neighbour on behalf of a dead
     * broker. */
    t->is_alone |= what->kind == HANDOVER_NOTHING && link_of(b, (uint8_t)slot) == LINKS_MAX;
    if (what->after.stream != 0 && t->after_count < MEMBERS_MAX)
        t->after[t->after_count++] = what->after;
    if (what->kind != HANDOVER_NOTHING && is_better(what, t->best)) {
        blob_drop(t->best);
        t->best = handover_copy(what);
    }
    if (t->awaited == 0)
        begin_storing(b, t);
}

/* ---- gives ---- */

static void
send_give(struct broker *b, struct give *g)
{
    if (g->id != 0) /* a TAKE with id 0 is an announcement, and expects no answer */
        route_reply(
            b, g->link, &g->to,
            &(struct frame){.kind = FRAME_GIVE,
                            .give = {.route = {g->to, b->self, 0}, .id = g->id, .what = *g->what}});
    out_drop(&b->out, g->what);
    list_remove(&g->in);
    pool_give(&b->takeover.gives, g);
}

/* Answers a TAKE with HANDOVER_NEWER: the client connected to this broker later. */
static void
refuse_take(struct broker *b, uint32_t link, const struct frame_take *t, uint64_t stamp)
{
    const struct addr *to = &t->route.from;
    route_reply(b, link, to,
                &(struct frame){.kind = FRAME_GIVE,
                                .give = {.route = {*to, b->self, 0},
                                         .id    = t->id,
                                         .what  = {.kind = HANDOVER_NEWER, .stamp = stamp}}});
}

/* Decides between our take and another broker's TAKE for the same client.  Returns false if our
 * take wins.  Otherwise our take ends with STALE, and *best gets a reference to the handover that
 * it had received, if any, which now goes to the other broker. */
static bool
yield_to_rival(struct broker *b, uint32_t link, struct take *ours, const struct frame_take *t,
               struct handover **best)
{
    int order = addr_cmp(&t->route.from, &b->self);
    if (t->stamp < ours->stamp || (t->stamp == ours->stamp && order < 0)) {
        refuse_take(b, link, t, ours->stamp);
        return false;
    }
    *best = ours->best;
    if (*best)
        blob_keep(*best);
    answer_take(b, ours, ERR_STALE, NULL);
    return true;
}

/* Handles a late TAKE, which says that the client is connected to its sender.  So all waiting gives
 * for earlier connections of the client are late as well.  Returns true if one of those gives
 * belongs to this same TAKE, which then needs no new give. */
static bool
mark_late(const struct list *gives, const struct frame_take *t)
{
    bool waits = false;
    LIST_EACH(at, gives)
    {
        struct give *g = LIST_OF(at, struct give, in);
        if (g->key != t->key || g->stamp > t->stamp || g->user.key != t->user.key)
            continue;
        g->is_late = true;
        if (g->id != t->id || addr_cmp(&g->to, &t->route.from) != 0)
            continue;
        g->stamp = t->stamp; /* the sender may have retried with a higher stamp */
        waits    = true;
    }
    return waits;
}

static void
on_take(struct broker *b, uint32_t link, const struct frame_take *t)
{
    struct takeover *all  = &b->takeover;
    struct take     *ours = find_rival(all, t->key, t->user);
    struct handover *best = NULL;
    stamp_client(&b->clock, t->stamp);
    /* The first TAKE still waits, because this process or the link had stalled. */
    if (t->flags & TAKE_LATE) {
        bool is_doubted = mark_late(&all->doubted, t);
        if (mark_late(&all->asked, t) || is_doubted)
            return;
    }
    /* Stamp 0 asks whether the client is still here, which only the front knows. */
    if (ours && t->stamp != 0 && !yield_to_rival(b, link, ours, t, &best))
        return;
    /* A client that is connecting now gets even a replica with a higher stamp, because the clock of
     * a broker that has just started may be behind. */
    if (!best)
        best = spare_take(b, t->key, t->flags & TAKE_LATE ? t->stamp : UINT64_MAX,
                          t->flags & TAKE_CLEAN);
    struct give *g = pool_take(&all->gives);
    if (!g) { /* the asking broker times out and continues without this one */
        blob_drop(best);
        return;
    }
    g->to       = t->route.from;
    g->link     = link;
    g->id       = t->id;
    g->key      = t->key;
    g->stamp    = t->stamp;
    g->user     = t->user;
    g->is_clean = t->flags & TAKE_CLEAN;
    g->is_late  = t->flags & TAKE_LATE;
    g->what     = best;
    list_init(&g->in);
    list_push_back(&all->asked, &g->in);
}

void
takeover_stalled(struct broker *b, struct mono now)
{
    b->takeover.ask_at = mono_after(now, TAKE_STALL_MS);
}

/* Sends EFFECT_ASKED for the waiting gives.  This happens only after all available input was read,
 * because a TAKE may be followed by the notice that it is late. */
static void
ask_front(struct broker *b)
{
    if (!mono_reached(b->now, b->takeover.ask_at))
        return;
    LIST_EACH(at, &b->takeover.asked)
    {
        struct give *g = LIST_OF(at, struct give, in);
        /* The front keeps its client if the stamps are equal.  Only the broker with the higher
         * address may do that, so the other broker's front sees a stamp that is higher by one. */
        uint64_t stamp = g->stamp + (g->stamp != 0 && addr_cmp(&g->to, &b->self) > 0);
        list_remove(at);
        out_add(&b->out, &(struct effect){.kind  = EFFECT_ASKED,
                                          .asked = {.give              = pool_handle(g),
                                                    .key               = g->key,
                                                    .stamp             = stamp,
                                                    .is_clean          = g->is_clean,
                                                    .is_late           = g->is_late,
                                                    .user              = g->user,
                                                    .confirmed_against = g->doubted_stamp}});
    }
}

/* Returns true unless the asking broker is known to have the message, or its stream has retired. */
static bool
may_asker_lack(const struct broker *b, const struct give *g, struct mark m)
{
    const struct stream *s    = journal_find(&b->journal, m.stream);
    int                  slot = roster_find(&b->roster, &g->to);
    return s && (slot < 0 || s->known[slot] < m.seq);
}

static bool
needs_ends(const struct broker *b, const struct give *g, const struct client_given *given)
{
    if (given->records.n == 0 || g->id == 0 || g->what->kind != HANDOVER_NOTHING)
        return false;
    for (uint32_t i = 0; i < given->ends->count; i++)
        if (may_asker_lack(b, g, given->ends->at[i]))
            return true;
    return given->has_published; /* the end may be on its way to this disk */
}

enum err
broker_give(struct broker *b, const struct fact *f)
{
    struct give *g = pool_find(&b->takeover.gives, f->give.give);
    if (!g || g->state != GIVE_ASKED)
        return ERR_NOTFOUND;
    if (f->give.doubted_stamp != 0) {
        confirm_ask(b, g, f->give.doubted_stamp);
        return ERR_OK;
    }
    if (is_better(f->give.what, g->what)) {
        blob_drop(g->what);
        g->what         = handover_copy(f->give.what);
        g->lsn          = f->give.lsn;
        g->is_unlocated = g->what->sent_count > 0;
    }
    if (needs_ends(b, g, &f->give)) {
        CHECK(f->give.records.n <= sizeof g->records);
        g->records_bytes = (uint8_t)f->give.records.n;
        memcpy(g->records, f->give.records.p, g->records_bytes);
    }
    g->serial = f->give.has_published ? b->own.queue.serial_next - 1 : 0;
    g->state  = GIVE_STORES;
    list_push_back(&b->takeover.publishing, &g->in);
    return ERR_OK;
}

void
takeover_frame(struct broker *b, uint32_t link, const struct frame *f)
{
    if (!route_ends(b, link, f))
        return;
    if (f->kind == FRAME_TAKE)
        on_take(b, link, &f->take);
    else
        on_give(b, &f->give);
}

/* ---- translating between lsns and marks ---- */

/* What one read of the store is to find: the vector before `lsn`, the messages in `sent`, and the
 * records with the key prefixes in `records`. */
struct lookup {
    uint64_t               lsn;
    const struct handover *sent; /* NULL: no messages */
    struct str             records;
};

/* Returns false if TAKE_READS_MAX reads are running already. */
static bool
start_lookup(struct broker *b, uint64_t *reader, const struct lookup *w)
{
    struct takeover *all   = &b->takeover;
    uint32_t         count = w->sent ? w->sent->sent_count : 0;
    if (all->reads == TAKE_READS_MAX)
        return false;
    size_t               bytes = count * sizeof(struct located);
    struct located_list *list  = blob_new(sizeof *list + bytes + w->records.n);
    uint8_t             *text  = (uint8_t *)(list->at + count);
    list->count                = count;
    list->below                = str_copy(&text, w->records);
    list->wants_ends = w->sent != NULL; /* its sender may not have heard of the session's end */
    if (count > 0)
        memcpy(list->at, w->sent->sent, bytes);
    struct effect e      = {.kind = EFFECT_READ};
    *reader              = TAKEOVER_READER | ++all->readers;
    e.read.reader        = *reader;
    e.read.read          = (struct read){.start = READ_PLACES, .lsn = w->lsn, .want_ctx = list};
    e.read.read.lsn_last = b->journal.durable_lsn;
    out_add(&b->out, &e);
    out_drop(&b->out, list);
    all->reads++;
    return true;
}

/* Translates the give's lsn into a vector without reading the store.  Returns false if that part of
 * the log is no longer in memory.  The store could not translate an lsn beyond its own end. */
static bool
find_seen(struct broker *b, struct give *g)
{
    struct vector   v;
    struct handover h = *g->what;
    if (g->lsn < b->journal.tail.lsn_first)
        return false;
    vector_init(&v);
    journal_vector_before(&b->journal, g->lsn, &v);
    h.seen               = v.at;
    h.seen_count         = v.count;
    struct handover *all = handover_copy(&h);
    blob_drop(g->what);
    g->what = all;
    vector_fini(&v);
    return true;
}

/* Continues a give whose publishes are on disk: notes the last of them for the asking broker to
 * wait for, and translates the lsns into marks, which all brokers understand. */
static void
locate_give(struct broker *b, struct give *g)
{
    struct handover *h = g->what;
    /* A replica's own mark stays if that message has not arrived here.  It may be lost, and the
     * asking broker must then store the client's repeat. */
    bool is_safe = h->after.stream == 0 || vector_has(&b->journal.visible, h->after);
    if (g->serial > 0 && b->own.stream != 0 && is_safe) {
        const struct stream *s = journal_find(&b->journal, b->own.stream);
        if (s && s->visible > 0)
            h->after = (struct mark){s->id, s->visible};
    }
    list_remove(&g->in);
    if (g->lsn > b->journal.lsn + 1)
        g->lsn = b->journal.lsn + 1;
    if (g->lsn > 0 && h->seen_stamp == 0)
        h->seen_stamp = b->journal.stamp;
    if (find_seen(b, g))
        g->lsn = 0;
    if (g->lsn == 0 && !g->is_unlocated && g->records_bytes == 0) {
        send_give(b, g);
        return;
    }
    g->state = GIVE_READS;
    list_push_back(&b->takeover.give_reads, &g->in);
}

/* Writes the lines of client_taken.ends.  An end of unknown origin gets the time 0. */
static void
list_ends(const struct broker *b, const struct give *g, const struct record_set *records,
          struct buf *lines)
{
    for (uint32_t i = 0; i < records->rows && lines->n < HANDOVER_BODY_BYTES_MAX / 2; i++) {
        const struct record *r = &records->row[i];
        if (r->ended && may_asker_lack(b, g, r->mark))
            buf_sayf(lines, "%.*s %" PRIu64 "\n", STR_ARG(r->key),
                     r->origin.n > 0 ? r->lamport : 0);
    }
}

static void
give_on_page(struct broker *b, struct give *g, const struct page *page)
{
    struct handover h    = *g->what;
    struct located *sent = arena_take(&b->out.arena, (h.sent_count + 1) * sizeof *sent);
    for (uint32_t i = 0; i < h.sent_count; i++)
        sent[i].mark = page->entry[i].mark;
    h.sent = sent;
    if (g->lsn > 0) {
        h.seen       = page->before;
        h.seen_count = page->before_count;
    }
    struct buf ends = {0};
    if (page->records) {
        buf_append(&ends, h.body);
        list_ends(b, g, page->records, &ends);
        h.body = buf_str(&ends);
    }
    struct handover *all = handover_copy(&h);
    buf_fini(&ends);
    blob_drop(g->what);
    g->what = all;
    send_give(b, g);
}

static void
locate_sent(struct broker *b, struct take *t, const struct page *page)
{
    struct handover h    = *t->best;
    struct located *sent = arena_take(&b->out.arena, (h.sent_count + 1) * sizeof *sent);
    for (uint32_t i = 0; i < h.sent_count; i++)
        sent[i] = (struct located){page->entry[i].lsn, h.sent[i].mark};
    h.sent               = sent;
    struct handover *all = handover_copy(&h); /* copy before the drop: h.body points into `best` */
    blob_drop(t->best);
    t->best = all;
}

static void
take_on_page(struct broker *b, struct take *t, const struct page *page)
{
    if (t->best && t->best->sent_count > 0)
        locate_sent(b, t, page);
    if (page->records) { /* the effect points into the records */
        blob_keep(page->records);
        out_drop(&b->out, page->records);
    }
    answer_take(b, t, ERR_OK, page->records);
}

void
takeover_page(struct broker *b, uint64_t reader, struct page *page)
{
    struct takeover *all = &b->takeover;
    all->reads--;
    LIST_EACH(at, &all->takes_reading)
    {
        struct take *t = LIST_OF(at, struct take, in);
        if (t->reader != reader)
            continue;
        if (page)
            take_on_page(b, t, page);
        else
            list_move_back(&all->take_reads, at); /* the read failed: retry */
    }
    LIST_EACH(at, &all->gives_reading)
    {
        struct give *g = LIST_OF(at, struct give, in);
        if (g->reader != reader)
            continue;
        if (page)
            give_on_page(b, g, page);
        else
            list_move_back(&all->give_reads, at);
    }
    page_drop(page);
}

static void
begin_reads(struct broker *b)
{
    struct takeover *all = &b->takeover;
    LIST_EACH(at, &all->take_reads)
    {
        struct take        *t = LIST_OF(at, struct take, in);
        const struct lookup w = {.sent = t->best, .records = {t->records, t->records_bytes}};
        if (!start_lookup(b, &t->reader, &w))
            return;
        list_move_back(&all->takes_reading, at);
    }
    LIST_EACH(at, &all->give_reads)
    {
        struct give        *g = LIST_OF(at, struct give, in);
        const struct lookup w = {g->lsn, g->what, {g->records, g->records_bytes}};
        if (!start_lookup(b, &g->reader, &w))
            return;
        list_move_back(&all->gives_reading, at);
    }
}

/* ---- ticks and deadlines ---- */

/* Does this disk have all messages that the take waits for?  A message that is stored stays stored,
 * so each call continues at the first mark that was missing. */
static bool
is_stored(struct broker *b, struct take *t)
{
    uint32_t seen = t->best ? t->best->seen_count : 0;
    for (; t->stored < t->after_count + seen; t->stored++) {
        bool        is_after = t->stored < t->after_count;
        struct mark m = is_after ? t->after[t->stored] : t->best->seen[t->stored - t->after_count];
        if (journal_has(&b->journal, m))
            continue;
        if (!overdue_note(&b->takeover.overdue, &b->journal, m.stream, b->now, TAKE_STORE_MS))
            return false;
        t->is_alone = true;
    }
    return true;
}

static void
locate_take(struct broker *b, struct take *t)
{
    list_remove(&t->in);
    if (t->records_bytes == 0 && (!t->best || t->best->sent_count == 0)) {
        answer_take(b, t, ERR_OK, NULL);
        return;
    }
    t->state = TAKE_READS;
    list_push_back(&b->takeover.take_reads, &t->in);
}

static void
end_asking(struct broker *b)
{
    struct takeover *all = &b->takeover;
    while (!list_is_empty(&all->asking)) {
        struct take *t = LIST_OF(all->asking.next, struct take, in);
        if (!mono_reached(b->now, t->until))
            return;
        for (uint32_t slot = 1; slot < MEMBERS_MAX; slot++)
            if (t->awaited >> slot & 1)
                send_take(b, t, (uint8_t)slot, TAKE_LATE);
        struct roster_view view;
        roster_view(&b->roster, b->now, &view);
        all->silent |= t->awaited & (view.able | ~view.reachable);
        t->is_alone = true;
        begin_storing(b, t);
    }
}

static void
end_storing(struct broker *b)
{
    struct takeover *all         = &b->takeover;
    bool             has_changed = all->changes != b->journal.changes + 1;
    all->changes                 = b->journal.changes + 1;
    LIST_EACH(at, &all->storing)
    {
        struct take *t       = LIST_OF(at, struct take, in);
        bool         is_late = mono_reached(b->now, t->until);
        t->is_alone |= is_late;
        if (is_late || (has_changed && is_stored(b, t)))
            locate_take(b, t);
    }
}

void
takeover_tick(struct broker *b)
{
    struct takeover *all = &b->takeover;
    confirm_tick(b);
    ask_front(b);
    end_asking(b);
    end_storing(b);
    LIST_EACH(at, &all->publishing)
    {
        struct give *g = LIST_OF(at, struct give, in);
        if (g->serial <= b->answered)
            locate_give(b, g);
    }
    begin_reads(b);
    spares_tick(b);
    owned_tick(b);
}

struct mono
takeover_deadline(const struct broker *b)
{
    const struct takeover *all = &b->takeover;
    struct mono            at  = all->can_announce ? b->now : MONO_NEVER;
    if (!list_is_empty(&all->asked))
        at = all->ask_at;
    if (!list_is_empty(&all->asking))
        at = mono_min(at, LIST_OF(all->asking.next, struct take, in)->until);
    if (!list_is_empty(&all->storing))
        at = mono_min(at, LIST_OF(all->storing.next, struct take, in)->until);
    return at;
}
