#include "base/map.h"

#include "base/check.h"

#include <stdlib.h>

enum {
    CAP_MIN      = 16,
    AT_ONCE_MAX  = 16384, /* slots; a larger table moves little by little */
    STEPS        = 8,     /* with each value added: it has moved long before the next one is full */
    SPARSE_PARTS = 8,
};

/* Below `next` it is empty. */
struct map_old {
    struct map_table table;
    size_t           next;
};

void
map_init(struct map *m)
{
    *m = (struct map){0};
}

static void
drop_old(struct map *m)
{
    if (m->old)
        free(m->old->table.slot);
    free(m->old);
    m->old = NULL;
}

void
map_fini(struct map *m)
{
    drop_old(m);
    free(m->table.slot);
    map_init(m);
}

/* ---- one table ---- */

static void *
find(const struct map_table *t, uint64_t hash, map_same *same, const void *key)
{
    for (size_t i = (size_t)hash & (t->cap - 1);; i = (i + 1) & (t->cap - 1)) {
        const struct map_slot *s = &t->slot[i];
        if (!s->value)
            return NULL;
        if (s->hash == hash && same(s->value, key))
            return s->value;
    }
}

static void
place(struct map_table *t, uint64_t hash, void *value)
{
    size_t i = (size_t)hash & (t->cap - 1);
    while (t->slot[i].value)
        i = (i + 1) & (t->cap - 1);
    t->slot[i] = (struct map_slot){hash, value};
}

/* Close the hole with whatever a probe would have found by passing over it. */
static void
empty_slot(struct map_table *t, size_t hole)
{
    size_t mask = t->cap - 1;
    for (size_t i = (hole + 1) & mask; t->slot[i].value; i = (i + 1) & mask) {
        size_t home = (size_t)t->slot[i].hash & mask;
        if (((i - home) & mask) >= ((i - hole) & mask)) {
            t->slot[hole] = t->slot[i];
            hole          = i;
        }
    }
    t->slot[hole].value = NULL;
}

/* False: it is not there. */
static bool
take_out(struct map_table *t, uint64_t hash, const void *value)
{
    size_t i = (size_t)hash & (t->cap - 1);
    while (t->slot[i].value && t->slot[i].value != value)
        i = (i + 1) & (t->cap - 1);
    if (!t->slot[i].value)
        return false;
    empty_slot(t, i);
    return true;
}

/* ---- growing ---- */

static void
move_some(struct map *m, size_t steps)
{
    struct map_old *old = m->old;
    for (; steps > 0 && old->next < old->table.cap; steps--) {
        struct map_slot s = old->table.slot[old->next];
        if (!s.value) {
            old->next++;
            continue;
        }
        place(&m->table, s.hash, s.value);
        empty_slot(&old->table, old->next);
    }
    if (old->next == old->table.cap)
        drop_old(m);
}

static void
grow(struct map *m)
{
    struct map_table old = m->table;
    CHECK(!m->old);
    m->table.cap  = old.cap > 0 ? old.cap * 2 : CAP_MIN;
    m->table.slot = calloc(m->table.cap, sizeof *m->table.slot);
    CHECK(m->table.slot);
    if (old.cap > AT_ONCE_MAX) {
        m->old = malloc(sizeof *m->old);
        CHECK(m->old);
        *m->old = (struct map_old){.table = old};
        return;
    }
    for (size_t i = 0; i < old.cap; i++)
        if (old.slot[i].value)
            place(&m->table, old.slot[i].hash, old.slot[i].value);
    free(old.slot);
}

/* ---- both ---- */

void *
map_find(const struct map *m, uint64_t hash, map_same *same, const void *key)
{
    const struct map_table *t     = m->table.cap > 0 ? &m->table : NULL;
    void                   *value = NULL;
    while (t && !value) {
        value = find(t, hash, same, key);
        t     = m->old && t == &m->table ? &m->old->table : NULL;
    }
    return value;
}

void
map_move_on(struct map *m, size_t lookups)
{
    if (m->old)
        move_some(m, lookups * STEPS);
}

void
map_prefetch_slot(const struct map *m, uint64_t hash)
{
    if (m->table.cap > 0)
        __builtin_prefetch(&m->table.slot[hash & (m->table.cap - 1)]);
}

static bool
is_any(const void *value, const void *key)
{
    (void)value;
    (void)key;
    return true;
}

void
map_prefetch_value(const struct map *m, uint64_t hash, size_t bytes)
{
    enum { LINE_BYTES = 64 };
    const char *value = m->table.cap > 0 ? find(&m->table, hash, is_any, NULL) : NULL;
    for (size_t at = 0; value && at < bytes + LINE_BYTES; at += LINE_BYTES)
        __builtin_prefetch(value + (at < bytes ? at : bytes - 1));
}

void
map_add(struct map *m, uint64_t hash, void *value)
{
    CHECK(value);
    if ((m->count + 1) * 4 > m->table.cap * 3)
        grow(m);
    if (m->old)
        move_some(m, STEPS);
    place(&m->table, hash, value);
    m->count++;
}

void
map_remove(struct map *m, uint64_t hash, const void *value)
{
    CHECK(m->table.cap > 0);
    bool was_there =
        take_out(&m->table, hash, value) || (m->old && take_out(&m->old->table, hash, value));
    CHECK(was_there);
    m->count--;
}

void
map_shrink(struct map *m)
{
    if (m->table.cap <= CAP_MIN || m->count >= m->table.cap / SPARSE_PARTS)
        return;
    if (m->old)
        move_some(m, SIZE_MAX);
    struct map small = {.table.cap = CAP_MIN, .count = m->count};
    while (small.table.cap < 2 * m->count)
        small.table.cap *= 2;
    small.table.slot = calloc(small.table.cap, sizeof *small.table.slot);
    CHECK(small.table.slot);
    for (size_t i = 0; i < m->table.cap; i++)
        if (m->table.slot[i].value)
            place(&small.table, m->table.slot[i].hash, m->table.slot[i].value);
    map_fini(m);
    *m = small;
}

void *
map_next(const struct map *m, size_t *at)
{
    size_t cap = m->table.cap, all = cap + (m->old ? m->old->table.cap : 0);
    while (*at < all) {
        size_t i     = (*at)++;
        void  *value = i < cap ? m->table.slot[i].value : m->old->table.slot[i - cap].value;
        if (value)
            return value;
    }
    return NULL;
}

void *
map_get(const struct map *m, uint64_t hash)
{
    return map_find(m, hash, is_any, NULL);
}
