/* window.c - a ring whose index is a message's number modulo its size; see window.h. */
#include "jetstream/window.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/hash.h"
#include "base/mem.h"
#include "core/topics/filter.h"

enum { CAP_FIRST = 16, BITS_PER_LEVEL = 4 };

static uint64_t
signature_of(struct str topic)
{
    uint64_t signature = 0;
    for (bool more = topic.n > 0; more;) {
        struct str level = filter_level(&topic, &more);
        if (filter_level_is(level, '+') || filter_level_is(level, '#'))
            continue;
        uint64_t hash = hash64(level);
        for (int i = 0; i < BITS_PER_LEVEL; i++, hash /= 64)
            signature |= UINT64_C(1) << hash % 64;
    }
    return signature;
}

struct signatures
signatures_of(const struct str *filter, uint32_t count)
{
    if (count > SIGNATURES_MAX)
        return (struct signatures){.count = 1};
    struct signatures s = {.count = count};
    for (uint32_t i = 0; i < count; i++)
        s.at[i] = signature_of(filter[i]);
    return s;
}

static uint32_t
index_of(const struct window *w, uint64_t number)
{
    return (uint32_t)number & (w->cap - 1);
}

struct message *
window_at(const struct window *w, uint64_t number)
{
    return number > w->low && number <= w->high ? w->at[index_of(w, number)] : NULL;
}

static void
grow_to(struct window *w, uint64_t slots)
{
    const struct window old = *w;
    CHECK(slots <= INT32_MAX);
    for (w->cap = CAP_FIRST; w->cap < slots;)
        w->cap *= 2;
    w->at        = mem_new(w->cap * sizeof(struct message *));
    w->signature = mem_new(w->cap * sizeof *w->signature);
    for (uint64_t n = w->low + 1; old.cap > 0 && n <= w->high; n++) {
        w->at[index_of(w, n)]        = old.at[index_of(&old, n)];
        w->signature[index_of(w, n)] = old.signature[index_of(&old, n)];
    }
    mem_free(old.at);
    mem_free(old.signature);
}

static void
empty_slot(struct window *w, uint32_t index)
{
    w->bytes -= w->at[index] ? blob_bytes(w->at[index]) : 0;
    blob_drop(w->at[index]);
    w->at[index] = NULL;
}

void
window_put(struct window *w, uint64_t number, struct message *m)
{
    if (w->low == w->high)
        w->low = w->high = number - 1;
    uint64_t low  = number <= w->low ? number - 1 : w->low;
    uint64_t high = number > w->high ? number : w->high;
    if (high - low > w->cap)
        grow_to(w, high - low);
    w->low  = low;
    w->high = high;

    uint32_t index = index_of(w, number);
    empty_slot(w, index);
    w->at[index]        = m;
    w->signature[index] = signature_of(m->topic);
    w->bytes += blob_bytes(m);
}

void
window_drop_through(struct window *w, uint64_t number)
{
    while (w->low < number && w->low < w->high)
        empty_slot(w, index_of(w, ++w->low));
}

void
window_clear(struct window *w)
{
    window_drop_through(w, w->high);
    mem_free(w->at);
    mem_free(w->signature);
    *w = (struct window){0};
}

uint64_t
window_search(const struct window *w, uint64_t from, uint64_t to, const struct signatures *filters)
{
    for (; from <= to; from++) {
        uint64_t lacking = ~w->signature[index_of(w, from)];
        for (uint32_t i = 0; i < filters->count; i++)
            if ((filters->at[i] & lacking) == 0)
                return from;
    }
    return from;
}
