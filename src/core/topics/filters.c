/* filters.c - a set of topic filters: see filters.h. */
#include "core/topics/filters.h"

#include "base/blob.h"
#include "base/hash.h"
#include "base/mem.h"
#include "core/topics/filter.h"

#include <string.h>

static uint32_t
slots_for(uint32_t count)
{
    uint32_t slots = 4 * FILTERS_FEW;
    while (slots < 2 * count)
        slots *= 2;
    return slots;
}

#define WILD (UINT32_C(1) << 31)

static uint32_t
hash_of(struct str text)
{
    return (uint32_t)hash64(text) & ~WILD;
}

/* Returns the index of the filter with this text, or f->count if there is none. */
static uint32_t
find_filter(const struct filters *f, struct str text)
{
    uint32_t hash = f->slots > 0 ? hash_of(text) : 0, at;
    if (f->slots == 0) {
        for (at = 0; at < f->count && !str_eq(f->at[at], text); at++)
            continue;
        return at;
    }
    for (uint32_t i = hash; (at = f->index[i & (f->slots - 1)]) != 0; i++)
        if (str_eq(f->at[at - 1], text))
            return at - 1;
    return f->count;
}

/* Allocates an empty set with room for `count` filters and `bytes` of their text. */
static struct filters *
alloc_filters(uint32_t count, const struct shapes *shapes, size_t bytes)
{
    uint32_t        slots        = count > FILTERS_FEW ? slots_for(count) : 0;
    size_t          numbers      = count + slots;
    size_t          shapes_bytes = shapes->count * sizeof(struct shape);
    struct filters *f            = blob_new(sizeof *f + count * sizeof(struct str) + shapes_bytes +
                                            numbers * sizeof(uint32_t) + bytes);
    f->slots                     = slots;
    f->cap                       = count;
    f->shapes   = (struct shapes){(struct shape *)(void *)&f->at[count], shapes->count, 0};
    f->hash     = (uint32_t *)(void *)(f->shapes.at + shapes->count);
    f->index    = f->hash + count;
    f->text     = (uint8_t *)(f->hash + numbers);
    f->text_end = f->text + bytes;
    if (shapes_bytes > 0)
        memcpy(f->shapes.at, shapes->at, shapes_bytes);
    return f;
}

static void
append_filter(struct filters *f, struct str text, uint32_t hash)
{
    uint32_t at = f->count++, i = hash;
    memcpy(f->text, text.p, text.n);
    f->at[at]   = (struct str){f->text, text.n};
    f->hash[at] = hash;
    f->text += text.n;
    if (f->slots > 0) {
        while (f->index[i & (f->slots - 1)] != 0)
            i++;
        f->index[i & (f->slots - 1)] = at + 1;
    }
    f->wild_count += hash >> 31;
}

struct filters *
filters_new(const struct str *filter, uint32_t count)
{
    const struct filters       none   = {0};
    const struct filter_change change = {.add = filter, .add_count = count};
    return filters_changed(&none, &change);
}

/* Returns the shapes of the old and the added filters.  The caller frees their array. */
static struct shapes
gather_shapes(const struct filters *old, const struct filter_change *change)
{
    struct shapes all      = {0};
    bool          is_known = old->slots > 0 && !shapes_are_stale(&old->shapes, old->wild_count);
    if (is_known && old->shapes.count > 0) {
        all.count = all.cap = old->shapes.count;
        all.at              = mem_new(all.count * sizeof *all.at);
        memcpy(all.at, old->shapes.at, all.count * sizeof *all.at);
    }
    for (uint32_t i = 0; i < old->count && !is_known; i++)
        if (old->hash[i] & WILD)
            shapes_add(&all, old->at[i]);
    for (uint32_t i = 0; i < change->add_count; i++)
        if (!filter_is_literal(change->add[i]))
            shapes_add(&all, change->add[i]);
    return all;
}

static uint32_t
hash_with_flag(struct str filter)
{
    return hash_of(filter) | (filter_is_literal(filter) ? 0 : WILD);
}

/* A large set that grows gets a quarter more room than it needs, for filters_change(). */
struct filters *
filters_changed(const struct filters *old, const struct filter_change *change)
{
    uint32_t      count   = old->count + change->add_count;
    bool         *is_gone = mem_new(old->count + 1); /* the extra element stands for "not found" */
    struct shapes shapes  = {0};
    size_t        bytes   = 0;
    for (uint32_t i = 0; i < change->drop_count; i++)
        is_gone[find_filter(old, change->drop[i])] = true;
    for (uint32_t i = 0; i < old->count; i++)
        bytes += old->at[i].n;
    for (uint32_t i = 0; i < change->add_count; i++)
        bytes += change->add[i].n;
    if (count > FILTERS_FEW)
        shapes = gather_shapes(old, change);
    if (old->count > FILTERS_FEW) {
        count += count / 4;
        bytes += bytes / 4;
    }
    struct filters *f = alloc_filters(count, &shapes, bytes);
    for (uint32_t i = 0; i < old->count; i++)
        if (!is_gone[i])
            append_filter(f, old->at[i], old->hash[i]);
    for (uint32_t i = 0; i < change->add_count; i++) {
        struct str add = change->add[i];
        if (!filters_have(old, add))
            append_filter(f, add, hash_with_flag(add));
    }
    mem_free(is_gone);
    mem_free(shapes.at);
    return f;
}

/* Returns the slot of the index that points to the filter `at`. */
static uint32_t
find_slot(const struct filters *f, uint32_t at)
{
    uint32_t i = f->hash[at];
    while (f->index[i & (f->slots - 1)] != at + 1)
        i++;
    return i & (f->slots - 1);
}

/* The last filter takes the place of the removed one.  In the index, each later entry of the run
 * moves into the hole unless the search for it begins after the hole. */
static void
remove_filter(struct filters *f, uint32_t at)
{
    uint32_t mask = f->slots - 1, hole = find_slot(f, at), last = --f->count;
    f->wild_count -= f->hash[at] >> 31;
    f->index[find_slot(f, last)] = at + 1;
    f->at[at]                    = f->at[last];
    f->hash[at]                  = f->hash[last];
    for (uint32_t i = (hole + 1) & mask; f->index[i] != 0; i = (i + 1) & mask) {
        if (((i - f->hash[f->index[i] - 1]) & mask) < ((i - hole) & mask))
            continue;
        f->index[hole] = f->index[i];
        hole           = i;
    }
    f->index[hole] = 0;
}

/* A set that has lost half of its filters is copied, which frees their memory. */
static bool
can_change_in_place(const struct filters *f, const struct filter_change *change)
{
    size_t bytes = 0;
    if (f->slots == 0 || blob_is_shared(f) || f->count + change->add_count > f->cap ||
        f->count < f->cap / 2 + change->drop_count)
        return false;
    for (uint32_t i = 0; i < change->add_count; i++) {
        if (!filter_is_literal(change->add[i]) && !shapes_have(&f->shapes, change->add[i]))
            return false;
        bytes += change->add[i].n;
    }
    return bytes <= (size_t)(f->text_end - f->text);
}

void
filters_change(struct filters **set, const struct filter_change *change)
{
    struct filters *f = *set;
    if (!can_change_in_place(f, change)) {
        *set = filters_changed(f, change);
        blob_drop(f);
        return;
    }
    for (uint32_t i = 0; i < change->add_count; i++)
        if (!filters_have(f, change->add[i]))
            append_filter(f, change->add[i], hash_with_flag(change->add[i]));
    for (uint32_t i = 0; i < change->drop_count; i++) {
        uint32_t at = find_filter(f, change->drop[i]);
        if (at < f->count)
            remove_filter(f, at);
    }
}

bool
filters_are_same(const struct filters *a, const struct filters *b)
{
    if (a == b)
        return true;
    if (a->count != b->count)
        return false;
    for (uint32_t i = 0; i < a->count; i++)
        if (!str_eq(a->at[i], b->at[i]))
            return false;
    return true;
}

bool
filters_have(const struct filters *f, struct str filter)
{
    return find_filter(f, filter) < f->count;
}

/* Not inlined, so that matching a small set does not pay for the buffer on the stack. */
static __attribute__((noinline)) bool
match_by_index(const struct filters *f, struct str topic)
{
    uint8_t text[SHAPED_BYTES_MAX];
    if (find_filter(f, topic) < f->count)
        return true;
    for (uint32_t i = 0; i < f->shapes.count; i++) {
        struct str filter = shape_filter(&f->shapes.at[i], topic, text);
        if (filter.n > 0 && find_filter(f, filter) < f->count)
            return true;
    }
    return false;
}

bool
filters_match(const struct filters *f, struct str topic)
{
    if (f->slots > 0)
        return match_by_index(f, topic);
    for (uint32_t i = 0; i < f->count; i++)
        if (filter_match(f->at[i], topic))
            return true;
    return false;
}
