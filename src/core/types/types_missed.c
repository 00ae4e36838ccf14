/* types_missed.c - a sorted array of ranges of messages: see types_missed.h. */
#include "core/types/types_missed.h"

#include "base/mem.h"

#include <string.h>

void
missed_fini(struct missed_set *s)
{
    mem_free(s->at);
    *s = (struct missed_set){0};
}

/* Returns the index of the first range that does not sort before (stream, first). */
static uint32_t
lower_bound(const struct missed_set *s, uint64_t stream, uint64_t first)
{
    uint32_t low = 0, high = s->count;
    while (low < high) {
        uint32_t             mid = low + (high - low) / 2;
        const struct missed *m   = &s->at[mid];
        if (m->stream < stream || (m->stream == stream && m->first < first))
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

uint32_t
missed_first_index(const struct missed_set *s, uint64_t stream)
{
    return lower_bound(s, stream, 0);
}

static bool
is_range_of(const struct missed_set *s, uint32_t i, uint64_t stream)
{
    return i < s->count && s->at[i].stream == stream;
}

/* Returns the seq up to which rows adopted from peers reflect the stream, or 0. */
static uint64_t
peer_upto(const struct missed_set *s, uint64_t stream)
{
    uint32_t i = missed_first_index(s, stream);
    return is_range_of(s, i, stream) && s->at[i].first == 0 ? s->at[i].last : 0;
}

/* Replaces the `count` ranges from index `i` on with *m.  With a count of 0, it inserts *m. */
static void
replace_ranges(struct missed_set *s, uint32_t i, uint32_t count, const struct missed *m)
{
    if (s->count == s->cap) {
        s->cap = s->cap * 2 + 16;
        s->at  = mem_resize(s->at, s->cap * sizeof *s->at);
    }
    memmove(&s->at[i + 1], &s->at[i + count], (s->count - i - count) * sizeof *s->at);
    s->at[i] = *m;
    s->count += 1 - count;
}

void
missed_append(struct missed_set *s, const struct missed *m)
{
    replace_ranges(s, s->count, 0, m);
}

bool
missed_add(struct missed_set *s, uint64_t stream, uint64_t first, uint64_t last)
{
    struct missed m         = {stream, first, last};
    uint64_t      from_peer = peer_upto(s, stream);
    uint32_t      count     = 0;
    if (last <= from_peer)
        return false;
    if (first <= from_peer)
        m.first = from_peer + 1;
    uint32_t i         = lower_bound(s, stream, m.first);
    bool     has_below = i > 0 && s->at[i - 1].stream == stream && s->at[i - 1].first > 0;
    if (has_below && (s->at[i - 1].last + 1 >= m.first || s->count >= MISSED_RANGES_MAX)) {
        m.first = s->at[--i].first;
        if (s->at[i].last >= last)
            return false;
    }
    for (; is_range_of(s, i + count, stream) && s->at[i + count].first <= m.last + 1; count++)
        if (s->at[i + count].last > m.last)
            m.last = s->at[i + count].last;
    replace_ranges(s, i, count, &m);
    return true;
}

bool
missed_adopt_peer_rows(struct missed_set *s, struct mark upto, uint64_t head)
{
    const struct missed from_peer = {upto.stream, 0, upto.seq};
    uint32_t            i         = missed_first_index(s, upto.stream);
    uint32_t            count     = 0;
    if (upto.seq <= missed_upto(s, upto.stream, head))
        return false;
    while (is_range_of(s, i + count, upto.stream) && s->at[i + count].last <= upto.seq)
        count++;
    if (is_range_of(s, i + count, upto.stream) && s->at[i + count].first <= upto.seq)
        s->at[i + count].first = upto.seq + 1;
    replace_ranges(s, i, count, &from_peer);
    return true;
}

bool
missed_remove(struct missed_set *s, const struct missed *m)
{
    uint32_t i = lower_bound(s, m->stream, m->first);
    if (i > 0 && is_range_of(s, i - 1, m->stream) && s->at[i - 1].first > 0 &&
        s->at[i - 1].last >= m->first)
        i--;
    if (!is_range_of(s, i, m->stream) || s->at[i].first > m->last)
        return false;
    if (s->at[i].first < m->first) { /* the front of this range stays, and perhaps its end */
        const struct missed end = {m->stream, m->last + 1, s->at[i].last};
        if (end.first <= end.last && s->count >= MISSED_RANGES_MAX)
            return true;
        s->at[i++].last = m->first - 1;
        if (end.first <= end.last)
            replace_ranges(s, i, 0, &end);
    }
    uint32_t next = i;
    while (is_range_of(s, next, m->stream) && s->at[next].last <= m->last)
        next++;
    if (is_range_of(s, next, m->stream) && s->at[next].first <= m->last)
        s->at[next].first = m->last + 1;
    memmove(&s->at[i], &s->at[next], (s->count - next) * sizeof *s->at);
    s->count -= next - i;
    return true;
}

uint64_t
missed_upto(const struct missed_set *s, uint64_t stream, uint64_t head)
{
    uint32_t i         = lower_bound(s, stream, 1);
    uint64_t from_peer = peer_upto(s, stream);
    if (is_range_of(s, i, stream))
        return s->at[i].first - 1;
    return from_peer > head ? from_peer : head;
}

bool
missed_is_from_peer(const struct missed_set *s, struct mark m)
{
    return m.seq <= peer_upto(s, m.stream);
}

bool
missed_is_reflected(const struct missed_set *s, struct mark m, uint64_t head)
{
    uint32_t i         = lower_bound(s, m.stream, m.seq + 1);
    bool     is_missed = i > 0 && s->at[i - 1].stream == m.stream && s->at[i - 1].last >= m.seq;
    return missed_is_from_peer(s, m) || (m.seq <= head && !is_missed);
}
