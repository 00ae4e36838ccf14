#include "core/log/overtaken.h"

#include "core/types/types_record.h"
#include "core/types/types_retained.h"

/* Marks the broker's streams that end below `stamp`. */
static void
mark_predecessors(const struct overtaken *o, struct journal *j, uint64_t stamp)
{
    for (uint32_t i = 0; i < j->visible.count; i++) {
        struct stream *s = journal_find(j, j->visible.at[i].stream);
        s->has_successor |= !s->live && s->visible_stamp < stamp && str_eq(s->origin, o->origin);
    }
}

void
overtaken_init(struct overtaken *o, struct journal *j, struct str origin, bool follows_crash)
{
    o->origin        = origin;
    o->start_lsn     = j->lsn;
    o->follows_crash = follows_crash;
    for (uint32_t i = 0; i < j->visible.count; i++) {
        const struct stream *s = journal_find(j, j->visible.at[i].stream);
        if (str_eq(s->origin, origin) && s->visible_stamp > o->earlier_stamp)
            o->earlier_stamp = s->visible_stamp;
    }
    mark_predecessors(o, j, o->earlier_stamp);
}

static uint32_t
bit_of(struct str topic)
{
    return (uint32_t)(hash64(topic) % OVERTAKEN_TOPIC_BITS);
}

void
overtaken_on_sealed(struct overtaken *o, struct journal *j, const struct batch *batch)
{
    for (uint32_t i = 0; i < batch->count && (o->follows_crash || !o->has_accepted); i++) {
        if (topic_is_internal(batch->msg[i].topic))
            continue;
        if (!o->has_accepted)
            mark_predecessors(o, j, batch->lamport_first);
        o->has_accepted = true;
        uint32_t bit    = bit_of(batch->msg[i].topic);
        o->topics[bit / 8] |= (uint8_t)(1u << bit % 8);
    }
}

/* A stream of which only gaps are here may have no origin. */
static bool
follows_newer_message(const struct journal *j, const struct stream *s, const struct batch *batch)
{
    const struct stream *other;
    for (uint32_t at = 0; s->origin.n > 0 && (other = pool_next(&j->streams, &at));)
        if (other->held_stamp > batch->lamport_first && str_eq(other->origin, s->origin))
            return true;
    return false;
}

/* Only the first batch of a stream has the origin and all deps. */
bool
overtaken_on_arrival(struct journal *j, const struct batch *batch, uint64_t head)
{
    for (uint32_t i = 0; batch->first == 1 && i < batch->deps_count; i++) {
        struct stream *earlier = journal_find(j, batch->deps[i].stream);
        if (earlier && str_eq(earlier->origin, batch->origin))
            earlier->has_successor = true;
    }
    const struct stream *s = journal_find(j, batch->stream);
    return head < batch->first + OVERTAKEN_MESSAGES_MAX &&
           (s->has_successor || (s->revival > 0 && follows_newer_message(j, s, batch)));
}

bool
overtaken_is_superseded(const struct overtaken *o, const struct journal *j, const struct entry *e)
{
    const struct stream *s = journal_find(j, e->mark.stream);
    if (!e->late || !headers_have_qos_0(e->headers) || !s || !str_eq(s->origin, o->origin))
        return false;
    uint32_t bit = bit_of(e->topic);
    return e->lsn <= o->start_lsn || e->lamport < o->earlier_stamp ||
           o->topics[bit / 8] >> bit % 8 & 1;
}
