/* ring.c - the queue of messages that jetstream_private.h declares. */
#include "jetstream/jetstream_private.h"

#include "base/blob.h"
#include "base/mem.h"

enum { RING_FIRST = 8 };

struct message *
ring_at(const struct message_ring *r, uint32_t index)
{
    return r->at[(r->first + index) & (r->cap - 1)];
}

void
ring_push(struct message_ring *r, struct message *m)
{
    if (r->count == r->cap) {
        uint32_t         cap = r->cap > 0 ? 2 * r->cap : RING_FIRST;
        struct message **at  = mem_new(cap * sizeof(struct message *));
        for (uint32_t i = 0; i < r->count; i++)
            at[i] = ring_at(r, i);
        mem_free(r->at);
        r->at    = at;
        r->cap   = cap;
        r->first = 0;
    }
    r->at[(r->first + r->count++) & (r->cap - 1)] = m;
    r->bytes += blob_bytes(m);
}

struct message *
ring_pop(struct message_ring *r)
{
    struct message *m = ring_at(r, 0);
    r->first          = (r->first + 1) & (r->cap - 1);
    r->count--;
    r->bytes -= blob_bytes(m);
    return m;
}

struct message *
ring_pop_newest(struct message_ring *r)
{
    struct message *m = ring_at(r, --r->count);
    r->bytes -= blob_bytes(m);
    return m;
}

void
ring_clear(struct message_ring *r)
{
    while (r->count > 0)
        blob_drop(ring_pop(r));
    mem_free(r->at);
    *r = (struct message_ring){0};
}
