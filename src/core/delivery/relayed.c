#include "core/delivery/relayed.h"

#include <string.h>

static bool
contains(const struct relayed_range *range, struct mark mark)
{
    return range->stream == mark.stream && range->first <= mark.seq && mark.seq <= range->last;
}

bool
relayed_add(struct relayed *r, struct relayed_range range, uint64_t stamp)
{
    if (stamp > r->stamp)
        r->stamp = stamp;
    for (uint32_t i = r->count; i-- > 0;) {
        struct relayed_range *old = &r->range[i];
        if (old->stream != range.stream || old->last + 1 < range.first ||
            range.last + 1 < old->first)
            continue;
        if (range.first < old->first)
            old->first = range.first;
        if (range.last <= old->last)
            return false;
        old->last = range.last;
        return true;
    }
    if (r->count == RELAYED_RANGES_MAX)
        memmove(r->range, r->range + 1, --r->count * sizeof *r->range);
    r->range[r->count++] = range;
    return true;
}

void
relayed_remove(struct relayed *r, struct mark mark)
{
    for (uint32_t i = 0; i < r->count && r->count < RELAYED_RANGES_MAX; i++) {
        struct relayed_range *range = &r->range[i];
        if (!contains(range, mark))
            continue;
        r->range[r->count++] = (struct relayed_range){mark.stream, mark.seq + 1, range->last};
        range->last          = mark.seq - 1;
    }
}

bool
relayed_has(const struct relayed *r, struct mark mark, uint64_t stamp)
{
    for (uint32_t i = r->count; stamp <= r->stamp && i-- > 0;)
        if (contains(&r->range[i], mark))
            return true;
    return false;
}
