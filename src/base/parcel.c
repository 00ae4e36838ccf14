#include "base/parcel.h"

#include "base/blob.h"
#include "base/mem.h"

#include <pthread.h>
#include <stdatomic.h>

/* A growing draft updates bytes_used in steps of this size. */
enum { COUNTED_STEP_BYTES = 4096 };

struct parcel {
    atomic_size_t   refs;
    atomic_bool     is_encoded;
    struct buf      bytes;
    pthread_mutex_t lock; /* held while the draft is encoded */
    parcel_encoder *encode;
    size_t          estimate, counted; /* counted: this parcel's share of bytes_used */
    struct buf      entries, blobs;    /* blobs: a void * for each reference */
    void           *last_blob;
};

static atomic_size_t bytes_used;

/* Updates bytes_used.  A draft counts with its estimated size after encoding.  Only the thread that
 * may change the parcel calls this. */
static void
count_memory(struct parcel *p)
{
    size_t bytes = p->bytes.p ? p->bytes.cap : p->estimate;
    atomic_fetch_add(&bytes_used, bytes - p->counted);
    p->counted = bytes;
}

struct parcel *
parcel_draft(parcel_encoder *encode)
{
    struct parcel *p = mem_new(sizeof *p);
    atomic_init(&p->refs, 1);
    pthread_mutex_init(&p->lock, NULL);
    buf_init(&p->bytes, 0);
    buf_init(&p->entries, 0);
    buf_init(&p->blobs, 0);
    p->encode = encode;
    return p;
}

struct parcel *
parcel_of(struct str bytes)
{
    struct parcel *p = parcel_draft(NULL);
    buf_reserve(&p->bytes, bytes.n);
    CHECK(buf_add(&p->bytes, bytes) == ERR_OK);
    atomic_init(&p->is_encoded, true);
    count_memory(p);
    return p;
}

uint8_t *
parcel_add_entry(struct parcel *p, size_t bytes, size_t encoded_bytes, void *blob)
{
    uint8_t *room;
    if (blob && blob != p->last_blob) {
        blob_keep(blob);
        p->last_blob = blob;
        CHECK(buf_add(&p->blobs, (struct str){(const uint8_t *)&blob, sizeof blob}) == ERR_OK);
    }
    CHECK(buf_room(&p->entries, bytes, &room) == ERR_OK);
    buf_grew(&p->entries, bytes);
    p->estimate += encoded_bytes;
    if (p->estimate - p->counted >= COUNTED_STEP_BYTES)
        count_memory(p);
    return room;
}

bool
parcel_is_draft_of(const struct parcel *p, parcel_encoder *encode)
{
    return p->encode == encode;
}

static void
drop_draft(struct parcel *p)
{
    void *blob;
    for (size_t at = 0; at < p->blobs.n; at += sizeof blob) {
        memcpy(&blob, p->blobs.p + at, sizeof blob);
        blob_drop(blob);
    }
    buf_fini(&p->blobs);
    buf_fini(&p->entries);
}

void
parcel_keep(struct parcel *p)
{
    atomic_fetch_add(&p->refs, 1);
}

void
parcel_drop(struct parcel *p)
{
    if (!p || atomic_fetch_sub(&p->refs, 1) > 1)
        return;
    atomic_fetch_sub(&bytes_used, p->counted);
    drop_draft(p);
    buf_fini(&p->bytes);
    pthread_mutex_destroy(&p->lock);
    mem_free(p);
}

struct str
parcel_bytes(struct parcel *p)
{
    if (p->is_encoded)
        return buf_str(&p->bytes);
    pthread_mutex_lock(&p->lock);
    if (!p->is_encoded) {
        buf_reserve(&p->bytes, p->estimate);
        p->encode(buf_str(&p->entries), &p->bytes);
        drop_draft(p);
        count_memory(p);
        p->is_encoded = true;
    }
    pthread_mutex_unlock(&p->lock);
    return buf_str(&p->bytes);
}

size_t
parcel_size(const struct parcel *p)
{
    return p->is_encoded ? p->bytes.n : p->estimate;
}

size_t
parcel_bytes_used(void)
{
    return atomic_load_explicit(&bytes_used, memory_order_relaxed);
}
