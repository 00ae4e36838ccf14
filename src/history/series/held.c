#include "history/series/held.h"

#include "base/hash.h"

#include <stdlib.h>

static bool
has_name(const void *topic, const void *name)
{
    return str_eq(((const struct held_topic *)topic)->name, *(const struct str *)name);
}

struct held_topic *
held_find(const struct held *h, struct str topic)
{
    return h->first ? map_find(&h->by_name, hash64(topic), has_name, &topic) : NULL;
}

struct held_topic *
held_add(struct held *h, struct str topic, const struct sample *s)
{
    struct held_topic *t = held_find(h, topic);
    if (!t) {
        t        = arena_take(&h->lasting, sizeof *t);
        *t       = (struct held_topic){arena_copy(&h->lasting, topic), .next = h->first};
        h->first = t;
        map_add(&h->by_name, hash64(topic), t);
        h->lasting_bytes += 2 * sizeof *t + topic.n;
    }
    size_t cap     = t->loose.cap;
    t->loose.arena = h->loose; /* thousands of topics cannot have an arena each */
    samples_add(&t->loose, s);
    h->loose       = t->loose.arena;
    t->loose.arena = (struct arena){0};
    t->times       = span_hull(t->times, (struct span){s->ms, s->ms + 1});
    h->loose_bytes += (t->loose.cap - cap) * sizeof *s + sample_weight(s) * 2 * sizeof *s->reading;
    return t;
}

static int
compare_blocks(const void *a, const void *b)
{
    const struct held_block *x = a, *y = b;
    return (x->times.from > y->times.from) - (x->times.from < y->times.from);
}

static void
pack_topic(struct held *h, struct held_topic *t)
{
    struct buf bytes = {0};
    samples_sort(&t->loose);
    struct sample *s = t->loose.at, *day_end = s, *end = s + t->loose.count;
    for (size_t count; s < end; s += count, buf_reset(&bytes)) {
        for (; day_end < end && day_end->ms < span_around(s->ms, DAY_MS).until; day_end++)
            while (sample_weight(day_end) > SAMPLE_READINGS_MAX)
                day_end->count--;
        count                     = block_encode(h->coder, s, (size_t)(day_end - s), &bytes);
        const struct held_block b = {{s->ms, s[count - 1].ms + 1},
                                     arena_copy(&h->lasting, buf_str(&bytes))};
        buf_append(&t->blocks, (struct str){(const uint8_t *)&b, sizeof b});
        h->lasting_bytes += 2 * sizeof b + bytes.n;
    }
    qsort(t->blocks.p, t->blocks.n / sizeof(struct held_block), sizeof(struct held_block),
          compare_blocks);
    t->coder = h->coder;
    samples_fini(&t->loose);
    buf_fini(&bytes);
}

void
held_pack(struct held *h)
{
    h->coder = h->coder ? h->coder : block_coder_new();
    for (struct held_topic *t = h->first; t; t = t->next)
        if (t->loose.count > 0)
            pack_topic(h, t);
    arena_reset(&h->loose);
    h->loose_bytes = 0;
}

const struct held_block *
held_next_block(const struct held_topic *t, const struct held_block *b, struct span times)
{
    if (!t)
        return NULL;
    const struct held_block *all   = (const void *)t->blocks.p;
    size_t                   count = t->blocks.n / sizeof *b;
    size_t                   low = b ? (size_t)(b - all) + 1 : 0, high = count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (all[middle].times.from < time_floor(times.from, DAY_MS))
            low = middle + 1;
        else
            high = middle;
    }
    while (low < count && all[low].times.until <= times.from)
        low++;
    return low < count && all[low].times.from < times.until ? &all[low] : NULL;
}

void
held_fini(struct held *h)
{
    for (struct held_topic *t = h->first; t; t = t->next) {
        samples_fini(&t->loose);
        buf_fini(&t->blocks);
    }
    map_fini(&h->by_name);
    arena_fini(&h->loose);
    arena_fini(&h->lasting);
    block_coder_free(h->coder);
}
