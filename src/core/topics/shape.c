/* shape.c - shapes of topic filters: see shape.h. */
#include "core/topics/shape.h"

#include "base/mem.h"

#include <string.h>

enum { STALE_SLACK = 16 };

struct shape
shape_of(struct str filter)
{
    struct shape s = {0};
    for (size_t n = 0; n <= filter.n; s.levels++) {
        struct str rest  = str_cut(filter, n, filter.n);
        struct str level = str_cut(rest, 0, str_index(rest, '/'));
        if (str_eq(level, STR("#"))) {
            s.has_rest = true;
            return s;
        }
        if (str_eq(level, STR("+")))
            s.plus |= UINT32_C(1) << s.levels;
        n += level.n + 1;
    }
    return s;
}

struct str
shape_filter(const struct shape *s, struct str topic, uint8_t text[SHAPED_BYTES_MAX])
{
    const struct str none = {0};
    size_t           n = 0, at = 0; /* bytes written to `text`; offset of the topic's next level */
    if (topic.n == 0 || topic.n > TOPIC_BYTES_MAX) /* only from a damaged file */
        return none;
    if (topic.p[0] == '$' && (s->levels == 0 || s->plus & 1))
        return none;
    for (uint32_t i = 0; i < s->levels; i++) {
        if (at > topic.n)
            return none;
        const uint8_t *level = topic.p + at, *end = memchr(level, '/', topic.n - at);
        size_t         bytes = end ? (size_t)(end - level) : topic.n - at;
        if (s->plus & UINT32_C(1) << i)
            text[n++] = '+';
        else {
            memcpy(text + n, level, bytes);
            n += bytes;
        }
        text[n++] = '/';
        at += bytes + 1;
    }
    if (s->has_rest)
        text[n++] = '#';
    else if (at <= topic.n)
        return none;
    else
        n--;
    return (struct str){text, n};
}

bool
shapes_have(const struct shapes *all, struct str filter)
{
    struct shape s = shape_of(filter);
    for (uint32_t i = 0; i < all->count; i++)
        if (all->at[i].plus == s.plus && all->at[i].levels == s.levels &&
            all->at[i].has_rest == s.has_rest)
            return true;
    return false;
}

void
shapes_add(struct shapes *all, struct str filter)
{
    if (shapes_have(all, filter))
        return;
    if (all->count == all->cap) {
        all->cap = all->cap > 0 ? 2 * all->cap : 4;
        all->at  = mem_resize(all->at, all->cap * sizeof *all->at);
    }
    all->at[all->count++] = shape_of(filter);
}

bool
shapes_are_stale(const struct shapes *all, uint32_t filters)
{
    return all->count > 2 * filters + STALE_SLACK;
}
