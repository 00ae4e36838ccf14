#include "core/supplied.h"

#include "base/hash.h"
#include "core/broker_part.h"
#include "core/types/vector.h"

static uint64_t
hash_mark(struct mark m)
{
    return hash64((struct str){(const uint8_t *)&m, sizeof m});
}

void
supplied_release(struct supplied *s)
{
    map_fini(&s->position);
    vector_fini(&s->heads);
}

void
supplied_on_stored(struct supplied *s, const struct batch *batch)
{
    uintptr_t position = (uintptr_t)(SUPPLIED_BEFORE + ++s->count);
    (void)!vector_raise(&s->heads, (struct mark){batch->stream, batch->first + batch->count - 1});
    for (uint32_t i = 0; i < batch->count && s->position.count < SUPPLIED_MAX; i++) {
        uint64_t key = hash_mark((struct mark){batch->stream, batch->first + i});
        if (!map_get(&s->position, key))
            map_add(&s->position, key, (void *)position);
    }
}

bool
broker_has_supplied_from(const struct broker *b, struct mark m)
{
    return vector_has(&b->supplied.heads, m);
}

uint64_t
broker_supplied_position(const struct broker *b, const struct entry *e)
{
    const struct supplied *s = &b->supplied;
    uintptr_t position = s->count > 0 ? (uintptr_t)map_get(&s->position, hash_mark(e->mark)) : 0;
    if (position != 0)
        return position;
    if (e->lsn != 0 || e->live != 0)
        return SUPPLIED_BEFORE;
    /* A reader may see the row before core has the store's answer. */
    if (b->gossip.latest_storing > 0)
        return SUPPLIED_PENDING;
    return SUPPLIED_BEFORE + (s->position.count < SUPPLIED_MAX ? 0 : s->count);
}
