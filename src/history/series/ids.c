#include "history/series/ids.h"

#include "base/mem.h"
#include "base/varint_buf.h"

/* Returns the index of the first range that does not end before this id. */
static size_t
find_range(const struct ids *set, uint64_t stream, uint64_t seq)
{
    size_t low = 0, high = set->count;
    while (low < high) {
        const struct id_range *r = &set->at[(low + high) / 2];
        if (r->stream < stream || (r->stream == stream && r->last < seq))
            low = (low + high) / 2 + 1;
        else
            high = (low + high) / 2;
    }
    return low;
}

static bool
begins_by(const struct ids *set, size_t index, uint64_t stream, uint64_t seq)
{
    return index < set->count && set->at[index].stream == stream && set->at[index].first <= seq;
}

static void
replace_ranges(struct ids *set, size_t from, size_t end, const struct id_range *by, size_t count)
{
    if (set->count == set->cap) {
        set->cap = 2 * set->cap + 4;
        set->at  = mem_resize(set->at, set->cap * sizeof *set->at);
    }
    if (from + count != end)
        memmove(set->at + from + count, set->at + end, (set->count - end) * sizeof *set->at);
    memcpy(set->at + from, by, count * sizeof *by);
    set->count = set->count + count - (end - from);
}

void
ids_add(struct ids *set, struct id_range r)
{
    if (r.first > r.last || r.first == 0 || r.stream == 0)
        return;
    size_t from = find_range(set, r.stream, r.first - 1), end = from;
    for (; begins_by(set, end, r.stream, r.last + 1); end++) {
        r.first = set->at[end].first < r.first ? set->at[end].first : r.first;
        r.last  = set->at[end].last > r.last ? set->at[end].last : r.last;
    }
    replace_ranges(set, from, end, &r, 1);
}

void
ids_remove(struct ids *set, struct id_range r)
{
    struct id_range rest[2];
    size_t          from = find_range(set, r.stream, r.first), end = from, count = 0;
    while (begins_by(set, end, r.stream, r.last))
        end++;
    if (from == end || r.first > r.last)
        return;
    if (set->at[from].first < r.first)
        rest[count++] = (struct id_range){r.stream, set->at[from].first, r.first - 1};
    if (set->at[end - 1].last > r.last)
        rest[count++] = (struct id_range){r.stream, r.last + 1, set->at[end - 1].last};
    replace_ranges(set, from, end, rest, count);
}

bool
ids_meet(const struct ids *set, struct id_range r)
{
    return r.first <= r.last &&
           begins_by(set, find_range(set, r.stream, r.first), r.stream, r.last);
}

struct id_range
ids_hull(const struct ids *set, struct id_range r)
{
    if (!ids_meet(set, r))
        return (struct id_range){r.stream, 1, 0};
    const size_t           end   = find_range(set, r.stream, r.last);
    const struct id_range *first = &set->at[find_range(set, r.stream, r.first)];
    const struct id_range *last  = &set->at[end - !begins_by(set, end, r.stream, r.last)];
    return (struct id_range){r.stream, first->first > r.first ? first->first : r.first,
                             last->last < r.last ? last->last : r.last};
}

uint64_t
ids_size(const struct ids *set)
{
    uint64_t size = 0;
    IDS_EACH (r, set)
        size += r->last - r->first + 1;
    return size;
}

void
ids_unite(struct ids *set, const struct ids *other)
{
    IDS_EACH (r, other)
        ids_add(set, *r);
}

void
ids_subtract(struct ids *set, const struct ids *other)
{
    IDS_EACH (r, other)
        ids_remove(set, *r);
}

void
ids_intersect(struct ids *set, const struct ids *other)
{
    struct ids outside = {0};
    ids_unite(&outside, set);
    ids_subtract(&outside, other);
    ids_subtract(set, &outside);
    ids_clear(&outside);
}

void
ids_coarsen(struct ids *set)
{
    size_t kept = 0;
    IDS_EACH (r, set)
        if (kept > 0 && set->at[kept - 1].stream == r->stream)
            set->at[kept - 1].last = r->last;
        else
            set->at[kept++] = *r;
    set->count = kept;
}

void
ids_clear(struct ids *set)
{
    mem_free(set->at);
    *set = (struct ids){0};
}

void
ids_write(const struct ids *set, struct buf *out)
{
    varint_append(out, set->count);
    IDS_EACH (r, set) {
        varint_append(out, r->stream);
        varint_append(out, r->first);
        varint_append(out, r->last);
    }
}

bool
ids_read(struct ids *set, struct str *text)
{
    uint64_t count;
    if (!varint_take(text, &count))
        return false;
    for (struct id_range r; count > 0; count--) {
        if (!varint_take(text, &r.stream) || !varint_take(text, &r.first) ||
            !varint_take(text, &r.last) || r.stream > INT64_MAX || r.last > INT64_MAX ||
            find_range(set, r.stream, r.first) < set->count)
            return false;
        ids_add(set, r);
    }
    return true;
}
