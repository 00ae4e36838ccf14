#include "core/delivery/repeats.h"

void
repeats_on_heads(struct repeats *r, const struct journal *j, uint32_t slot,
                 const struct frame_heads *heads)
{
    if (r->ceiling == 0 || r->heard >> slot & 1)
        return;
    r->heard |= 1u << slot;
    for (uint32_t i = 0; i < heads->count && r->count < REPEAT_RANGES_MAX; i++) {
        /* The first batch of a stream is never deferred, so an unknown stream was never visible. */
        const struct stream *s = journal_find(j, heads->head[i].stream);
        if (s && s->held > 0 && s->held < heads->head[i].head)
            r->range[r->count++] = (struct repeat_range){s->id, s->held + 1, heads->head[i].head};
    }
}

void
repeats_on_stamp(struct repeats *r, uint32_t slot, uint64_t stamp)
{
    if (!(r->heard >> slot & 1) && stamp > r->peer_stamp)
        r->peer_stamp = stamp;
}

bool
repeats_have(const struct repeats *r, const struct entry *e)
{
    for (uint32_t i = 0; i < r->count && e->lamport < r->ceiling; i++)
        if (r->range[i].stream == e->mark.stream && r->range[i].first <= e->mark.seq &&
            e->mark.seq <= r->range[i].last)
            return true;
    return false;
}

bool
repeats_are_awaited(const struct repeats *r, const struct journal *j, uint32_t peers)
{
    for (uint32_t i = 0; i < r->count; i++) {
        const struct stream *s = journal_find(j, r->range[i].stream);
        if (s && s->visible < r->range[i].last)
            return true;
    }
    return r->ceiling != 0 && (peers & ~r->heard) != 0;
}
