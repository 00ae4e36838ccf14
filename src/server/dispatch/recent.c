#include "server/dispatch/recent.h"

#include "base/blob.h"
#include "base/mem.h"

enum { CAP_MIN = 4 }; /* first capacity of the ring, which doubles up to RECENT_MAX */

static struct entry *
entry_at(const struct recent *r, uint32_t index)
{
    return &r->ring[(r->first + index) & (r->cap - 1)];
}

/* Consecutive entries in the same blob share one reference, which the last of them drops. */
static void
drop_first(struct recent *r)
{
    void *blob = entry_at(r, 0)->blob;
    r->first++;
    r->count--;
    if (r->count > 0 && entry_at(r, 0)->blob == blob)
        return;
    *r->bytes -= blob_bytes(blob);
    blob_drop(blob);
}

static void
grow(struct recent *r)
{
    uint32_t      cap  = r->cap > 0 ? 2 * r->cap : CAP_MIN;
    struct entry *ring = mem_new(cap * sizeof *ring);
    for (uint32_t i = 0; i < r->count; i++)
        ring[i] = *entry_at(r, i);
    mem_free(r->ring);
    r->ring  = ring;
    r->first = 0;
    r->cap   = cap;
}

void
recent_add(struct recent *r, const struct entry *e)
{
    if (!e->blob)
        return;
    if (r->count == RECENT_MAX)
        drop_first(r);
    if (r->count == 0 || entry_at(r, r->count - 1)->blob != e->blob) {
        if (*r->bytes + blob_bytes(e->blob) > RECENT_BYTES_MAX)
            return;
        *r->bytes += blob_bytes(e->blob);
        blob_keep(e->blob);
    }
    if (r->count == r->cap)
        grow(r);
    struct entry *kept = entry_at(r, r->count++);
    *kept              = *e;
    kept->origin       = (struct str){0}; /* it may lie outside the blob */
}

const struct entry *
recent_find(struct recent *r, uint64_t lsn)
{
    while (r->count > 0 && entry_at(r, 0)->lsn < lsn)
        drop_first(r);
    if (r->count == 0 || entry_at(r, 0)->lsn != lsn)
        return NULL;
    r->is_used = true;
    return entry_at(r, 0);
}

void
recent_tick(struct recent *r)
{
    if (!r->is_used)
        recent_clear(r);
    r->is_used = false;
}

void
recent_clear(struct recent *r)
{
    while (r->count > 0)
        drop_first(r);
    mem_free(r->ring);
    *r = (struct recent){.bytes = r->bytes};
}
