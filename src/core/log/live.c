#include "core/log/live.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "core/log/batch.h"
#include "core/types/vector.h"

void
followers_add(struct followers *f, uint64_t serial, const struct vector *after,
              const struct vector *visible)
{
    f->at[serial % QUEUE_MESSAGES_MAX] = true;
    f->count++;
    for (uint32_t i = 0; i < after->count && f->deps.count < LIVE_DEPS_MAX; i++)
        if (vector_has(visible, after->at[i]))
            CHECK(vector_raise(&f->deps, after->at[i]) == ERR_OK);
}

static void
mark_followers(struct followers *f, const struct sealed *sealed)
{
    struct msg *msg = (struct msg *)(uintptr_t)sealed->batch->msg; /* the batch is not shared yet */
    for (uint32_t i = 0; i < sealed->batch->count; i++) {
        bool *at           = &f->at[(sealed->serial + i) % QUEUE_MESSAGES_MAX];
        msg[i].is_follower = *at;
        f->count -= *at;
        *at = false;
    }
    if (f->count == 0)
        vector_reset(&f->deps);
}

enum err
live_seal(struct queue *q, struct followers *followers, struct str origin, struct stamp *clock,
          struct wall wall, struct sealed *sealed)
{
    uint32_t            count;
    uint64_t            lamport;
    const struct vector deps = followers ? followers->deps : (struct vector){0};
    const struct msg   *msg  = queue_front(q, origin.n + deps.count * sizeof *deps.at, &count);
    enum err            e    = stamp_seal(clock, count, &lamport);
    if (e != ERR_OK)
        return e;
    const struct batch_parts parts = {.lamport_first  = lamport,
                                      .wall           = wall,
                                      .origin         = origin,
                                      .deps           = deps.at,
                                      .deps_count     = deps.count,
                                      .msg            = msg,
                                      .count          = count,
                                      .uncopied       = queue_uncopied(q),
                                      .uncopied_count = queue_uncopied_count(q)};
    sealed->batch                  = batch_make_live(&parts);
    sealed->serial                 = queue_take(q, count);
    if (followers && followers->count > 0)
        mark_followers(followers, sealed);
    return ERR_OK;
}

/* ---- the shelf ---- */

enum { PLACES_FIRST = 64, PLACES_MAX = 65536 };

void
shelf_init(struct shelf *s)
{
    *s = (struct shelf){0};
}

static struct shelf_place *
place_of(const struct shelf *s, uint64_t place)
{
    return &s->at[place & (s->cap - 1)];
}

/* Off the shelf; the reference is the caller's. */
static struct batch *
take_off(struct shelf *s, struct shelf_place *p)
{
    struct batch *b = p->batch;
    s->bytes -= blob_bytes(b);
    *p = (struct shelf_place){0};
    return b;
}

static void
drop_spent(struct shelf *s)
{
    blob_drop(s->spent);
    s->spent = NULL;
}

static void
drop_oldest(struct shelf *s)
{
    struct shelf_place *p = place_of(s, s->first);
    s->lost += p->wanted;
    if (p->batch)
        blob_drop(take_off(s, p));
    s->first++;
}

void
shelf_fini(struct shelf *s)
{
    drop_spent(s);
    while (s->first < s->next)
        drop_oldest(s);
    mem_free(s->at);
}

static void
grow(struct shelf *s)
{
    uint32_t            cap = s->cap > 0 ? 2 * s->cap : PLACES_FIRST;
    struct shelf_place *at  = mem_new(cap * sizeof *at);
    for (uint64_t i = s->first; i < s->next; i++)
        at[i & (cap - 1)] = *place_of(s, i);
    mem_free(s->at);
    s->at  = at;
    s->cap = cap;
}

uint64_t
shelf_put(struct shelf *s, struct batch *b)
{
    drop_spent(s);
    while (s->first < s->next &&
           (!place_of(s, s->first)->batch || s->next - s->first == PLACES_MAX ||
            s->bytes + blob_bytes(b) > LIVE_WAITING_BYTES_MAX))
        drop_oldest(s);
    if (s->next - s->first == s->cap)
        grow(s);
    blob_keep(b);
    s->bytes += blob_bytes(b);
    *place_of(s, s->next) = (struct shelf_place){b, 1, 0};
    return s->next++;
}

const struct batch *
shelf_at(const struct shelf *s, uint64_t place)
{
    return place < s->first ? NULL : place_of(s, place)->batch;
}

void
shelf_tidy(struct shelf *s)
{
    drop_spent(s);
}

void
shelf_use(struct shelf *s, uint64_t place)
{
    CHECK(shelf_at(s, place));
    place_of(s, place)->uses++;
}

void
shelf_want(struct shelf *s, uint64_t place, int32_t more)
{
    if (shelf_at(s, place))
        place_of(s, place)->wanted += (uint32_t)more;
}

void
shelf_done(struct shelf *s, uint64_t place)
{
    drop_spent(s);
    if (!shelf_at(s, place))
        return; /* it had to go */
    struct shelf_place *p = place_of(s, place);
    if (--p->uses == 0)
        s->spent = take_off(s, p);
}
