/* broker_spare.c - SPARE: what a client is in the middle of, at a second broker.  See takeover.h.
 */
#include "core/broker_part.h"

#include "base/blob.h"
#include "core/types/vector.h"

enum { SPARE_AHEAD_BYTES = 3 << 20 }; /* on a link, without an answer */

struct spare {
    uint64_t           key, serial, bytes;
    struct handover   *what;  /* a blob */
    struct told_place *place; /* what->seen lies behind it; a blob, or NULL */
    uint8_t            from;  /* slot of the client's broker */
    struct list        in;    /* takeover.sparing, until what->after is here */
};

static bool
has_key(const void *spare, const void *key)
{
    return ((const struct spare *)spare)->key == *(const uint64_t *)key;
}

static void
end_spare(struct takeover *t, struct spare *s)
{
    blob_drop(s->what);
    blob_drop(s->place);
    list_remove(&s->in);
    map_remove(&t->spare_by_key, s->key, s);
    pool_give(&t->spares, s);
}

void
spares_init(struct takeover *t)
{
    pool_init(&t->spares, sizeof(struct spare), TAKES_MAX);
    map_init(&t->spare_by_key);
    list_init(&t->sparing);
}

void
spares_fini(struct takeover *t)
{
    struct spare *s;
    for (uint32_t at = 0; (s = pool_next(&t->spares, &at));)
        end_spare(t, s);
    pool_fini(&t->spares);
    map_fini(&t->spare_by_key);
}

/* ---- ours ---- */

static bool
can_spare(const struct broker *b, uint32_t link)
{
    return b->link[link].state == LINK_UP && b->link[link].capabilities & CAN_SPARE;
}

/* Most clients are near the place that was told last: of thousands of streams, only what moved
 * since then is said again. */
static uint8_t
shorten(struct broker *b, struct handover *h)
{
    const struct told_place *p = b->takeover.mine;
    if (!p)
        return 0;
    const struct vector place = {(struct mark *)(uintptr_t)p->seen, p->count, p->count};
    const struct vector seen  = {(struct mark *)(uintptr_t)h->seen, h->seen_count, h->seen_count};
    if (!vector_covers(&seen, &place))
        return 0;
    struct mark *behind = arena_take(&b->out.arena, (h->seen_count + 1) * sizeof *behind);
    uint32_t     count  = 0;
    for (uint32_t i = 0; i < h->seen_count; i++)
        if (!vector_has(&place, h->seen[i]))
            behind[count++] = h->seen[i];
    h->seen       = behind;
    h->seen_count = count;
    return SPARE_BEHIND;
}

enum err
broker_spare(struct broker *b, const struct fact *f)
{
    struct handover *what  = handover_copy(f->spare.what);
    uint8_t          flags = shorten(b, what);
    uint64_t         bytes = sizeof *what + what->body.n + what->sent_count * sizeof(struct mark) +
                     what->seen_count * sizeof(struct mark);
    enum err e = ERR_NOTFOUND;
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        struct spared *to = &b->takeover.spared[i];
        if (!can_spare(b, i))
            continue;
        e = ERR_OK;
        if (to->sent - to->kept > SPARE_AHEAD_BYTES) /* it lags: others may have it */
            continue;
        to->sent += bytes;
        out_send(&b->out, i,
                 &(struct frame){.kind  = FRAME_SPARE,
                                 .spare = {.flags  = flags,
                                           .key    = f->spare.key,
                                           .serial = f->spare.serial,
                                           .bytes  = to->sent,
                                           .what   = *what}});
    }
    out_drop(&b->out, what); /* the effects point to it */
    return e;
}

void
spares_link_closed(struct broker *b, uint32_t link)
{
    bool is_alone            = true;
    b->takeover.spared[link] = (struct spared){0};
    for (uint32_t i = 0; i < LINKS_MAX; i++)
        is_alone &= i == link || !can_spare(b, i);
    if (is_alone)
        out_add(&b->out, &(struct effect){.kind = EFFECT_SPARED});
}

/* ---- those of others ---- */

static void
answer_spare(struct broker *b, const struct spare *s)
{
    uint32_t link = link_of(b, s->from);
    if (link < LINKS_MAX)
        out_send(&b->out, link,
                 &(struct frame){.kind  = FRAME_SPARE,
                                 .spare = {.flags  = SPARE_KEPT,
                                           .key    = s->key,
                                           .serial = s->serial,
                                           .bytes  = s->bytes}});
}

/* A client may have published weeks ago, and receive ever since. */
static bool
is_here(const struct broker *b, struct mark m)
{
    return m.stream == 0 || vector_has(&b->journal.durable, m) ||
           journal_retired(&b->journal, m.stream);
}

static void
keep(struct broker *b, uint8_t from, const struct frame_spare *f)
{
    struct takeover    *t = &b->takeover;
    struct told_places *p = &t->told[from];
    struct spare       *s = pool_take(&t->spares);
    if (!s)
        return;
    s->key    = f->key;
    s->serial = f->serial;
    s->bytes  = f->bytes;
    s->from   = from;
    s->what   = handover_copy(&f->what);
    s->place  = f->flags & SPARE_BEHIND ? (p->next ? p->next : p->sure[0]) : NULL;
    if (s->place)
        blob_keep(s->place);
    map_add(&t->spare_by_key, s->key, s);
    list_init(&s->in);
    if (is_here(b, s->what->after))
        answer_spare(b, s);
    else
        list_push_back(&t->sparing, &s->in);
}

void
spare_frame(struct broker *b, uint32_t link, const struct frame *f)
{
    const struct frame_spare *s   = &f->spare;
    struct takeover          *t   = &b->takeover;
    struct spare             *old = map_find(&t->spare_by_key, s->key, has_key, &s->key);
    if (s->flags & SPARE_KEPT) {
        if (s->bytes > t->spared[link].kept) /* an older one may have waited for its message */
            t->spared[link].kept = s->bytes;
        out_add(&b->out, &(struct effect){.kind = EFFECT_SPARED, .spared = {s->key, s->serial}});
        return;
    }
    stamp_client(&b->clock, s->what.stamp);
    if (old && old->what->stamp > s->what.stamp) /* the client has left that broker */
        return;
    if (old)
        end_spare(t, old);
    if (s->what.kind != HANDOVER_NOTHING)
        keep(b, b->link[link].member, s);
    else /* its bytes are no longer under way */
        answer_spare(b, &(struct spare){.key    = s->key,
                                        .serial = s->serial,
                                        .bytes  = s->bytes,
                                        .from   = b->link[link].member});
}

void
spares_tick(struct broker *b)
{
    struct takeover *t = &b->takeover;
    if (list_is_empty(&t->sparing) || t->spare_changes == b->journal.changes)
        return;
    t->spare_changes = b->journal.changes;
    LIST_EACH(at, &t->sparing)
    {
        struct spare *s = LIST_OF(at, struct spare, in);
        if (!is_here(b, s->what->after))
            continue;
        answer_spare(b, s);
        list_remove(at);
    }
}

struct handover *
spare_take(struct broker *b, uint64_t key, uint64_t stamp)
{
    struct takeover *t = &b->takeover;
    struct spare    *s = map_find(&t->spare_by_key, key, has_key, &key);
    if (!s || s->what->stamp >= stamp) /* its own broker speaks of the client */
        return NULL;
    struct handover h = *s->what;
    struct vector   seen;
    vector_init(&seen);
    for (uint32_t i = 0; s->place && i < s->place->count; i++)
        if (vector_raise(&seen, s->place->seen[i]) != ERR_OK)
            break; /* LIMIT: of the other streams it may get messages again */
    for (uint32_t i = 0; i < h.seen_count; i++)
        if (vector_raise(&seen, h.seen[i]) != ERR_OK)
            break;
    h.seen       = seen.at;
    h.seen_count = seen.count;
    uint64_t seq = vector_seq(&b->journal.durable, h.after.stream);
    if (seq > h.after.seq) /* the client may send all of it again */
        h.after.seq = seq;
    struct handover *all = handover_copy(&h);
    vector_fini(&seen);
    end_spare(t, s);
    return all;
}
