#include "core/anchors.h"

#include "base/mem.h"

#include <string.h>

void
anchors_fini(struct anchors *all)
{
    mem_free(all->at);
    *all = (struct anchors){0};
}

/* Returns the index of the first anchor at or after the mark. */
static uint32_t
find_index(const struct anchors *all, struct mark m)
{
    uint32_t low = 0, high = all->count;
    while (low < high) {
        uint32_t    middle = low + (high - low) / 2;
        struct mark at     = all->at[middle].mark;
        if (at.stream < m.stream || (at.stream == m.stream && at.seq < m.seq))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Returns the last anchor at or before the mark that is not a bound, or NULL. */
static const struct anchor *
find_exact(const struct anchors *all, struct mark m)
{
    uint32_t i = find_index(all, (struct mark){m.stream, m.seq + 1});
    while (i-- > 0 && all->at[i].mark.stream == m.stream)
        if (!all->at[i].is_bound)
            return &all->at[i];
    return NULL;
}

static bool
is_in_range(struct wall time)
{
    return time.ms > -ANCHOR_MS_MAX && time.ms < ANCHOR_MS_MAX;
}

/* Makes room for an anchor with this stamp, or returns false if that one is to be dropped. */
static bool
drop_lowest_stamp(struct anchors *all, uint64_t stamp)
{
    uint32_t lowest = 0;
    for (uint32_t i = 1; i < all->count; i++)
        if (all->at[i].stamp < all->at[lowest].stamp)
            lowest = i;
    if (stamp <= all->at[lowest].stamp)
        return false;
    all->count--;
    memmove(&all->at[lowest], &all->at[lowest + 1], (all->count - lowest) * sizeof *all->at);
    return true;
}

/* An exact anchor never changes, since a subscription asks twice whether it skips a retained
 * message (front/mqtt/deliver/past.h), and needs the same answer. */
static bool
improve_bound(struct anchor *known, const struct anchor *anchor)
{
    if (!known->is_bound)
        return false;
    if (!anchor->is_bound)
        *known = *anchor;
    else if (anchor->age_ms > known->age_ms)
        known->age_ms = anchor->age_ms;
    return !known->is_bound;
}

bool
anchors_add(struct anchors *all, struct anchor anchor, struct mono now)
{
    uint32_t i = find_index(all, anchor.mark);
    anchor.age_ms -= (int64_t)now.ms;
    anchor.is_bound |= !is_in_range(anchor.wall);
    if (i < all->count && all->at[i].mark.stream == anchor.mark.stream &&
        all->at[i].mark.seq == anchor.mark.seq)
        return improve_bound(&all->at[i], &anchor);
    if (all->count < ANCHORS_MAX)
        all->at = mem_resize(all->at, (all->count + 1) * sizeof *all->at);
    else if (!drop_lowest_stamp(all, anchor.stamp))
        return false;
    i = find_index(all, anchor.mark);
    memmove(&all->at[i + 1], &all->at[i], (all->count - i) * sizeof *all->at);
    all->at[i] = anchor;
    all->count++;
    return true;
}

bool
anchors_are_outdated(const struct anchors *all, const struct batch *batch, struct mono now)
{
    const struct anchor *last = find_exact(all, (struct mark){batch->stream, batch->first});
    if (!last || !is_in_range(batch->wall))
        return true;
    int64_t age_ms = last->age_ms + (int64_t)now.ms, wall_ms = batch->wall.ms - last->wall.ms;
    return wall_ms < age_ms || wall_ms > age_ms + ANCHOR_SLACK_MS || age_ms > ANCHOR_RENEWAL_MS;
}

struct anchor
anchors_get(const struct anchors *all, uint32_t index, struct mono now)
{
    struct anchor anchor = all->at[index];
    anchor.age_ms += (int64_t)now.ms;
    if (anchor.age_ms >= ANCHOR_MS_MAX)
        anchor.age_ms = ANCHOR_MS_MAX - 1;
    return anchor;
}

struct anchored_time
anchors_date(const struct anchors *all, struct mark message, struct wall wall)
{
    const struct anchor *before = find_exact(all, message);
    struct anchored_time time   = {INT64_MAX, before && is_in_range(wall)};
    if (time.is_exact)
        time.ms = wall.ms - before->wall.ms - before->age_ms;
    for (uint32_t i = find_index(all, message);
         i < all->count && all->at[i].mark.stream == message.stream; i++) {
        if (-all->at[i].age_ms < time.ms)
            time.ms = -all->at[i].age_ms;
        if (!all->at[i].is_bound)
            break;
    }
    return time;
}
