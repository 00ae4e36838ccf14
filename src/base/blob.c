#include "base/blob.h"

#include "base/check.h"

#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>

struct owned {
    struct owned *next;
    void         *memory;
};

struct blob {
    atomic_size_t refs;
    size_t        bytes;
    struct owned *owned;
    alignas(max_align_t) uint8_t memory[];
};

static atomic_size_t bytes_used;

static struct blob *
blob_of(const void *memory)
{
    return (struct blob *)(uintptr_t)((const uint8_t *)memory - offsetof(struct blob, memory));
}

static void *
init_blob(struct blob *b, size_t bytes)
{
    CHECK(b);
    b->owned = NULL;
    atomic_init(&b->refs, 1);
    b->bytes = bytes;
    atomic_fetch_add(&bytes_used, bytes);
    return b->memory;
}

void *
blob_new(size_t bytes)
{
    return init_blob(calloc(1, sizeof(struct blob) + bytes), bytes);
}

void *
blob_new_unzeroed(size_t bytes)
{
    return init_blob(malloc(sizeof(struct blob) + bytes), bytes);
}

void
blob_keep(void *memory)
{
    size_t before = atomic_fetch_add(&blob_of(memory)->refs, 1);
    CHECK(before > 0);
}

void
blob_drop(void *memory)
{
    if (!memory)
        return;
    struct blob *b      = blob_of(memory);
    size_t       before = atomic_fetch_sub(&b->refs, 1);
    CHECK(before > 0);
    if (before > 1)
        return;
    atomic_fetch_sub(&bytes_used, b->bytes);
    while (b->owned) {
        struct owned *first = b->owned;
        b->owned            = first->next;
        free(first->memory);
        free(first);
    }
    free(b);
}

bool
blob_is_shared(const void *memory)
{
    return atomic_load(&blob_of(memory)->refs) > 1;
}

void
blob_own(void *memory, void *owned, size_t bytes)
{
    struct blob  *b     = blob_of(memory);
    struct owned *first = malloc(sizeof *first);
    CHECK(first);
    *first   = (struct owned){b->owned, owned};
    b->owned = first;
    b->bytes += bytes;
    atomic_fetch_add(&bytes_used, bytes);
}

size_t
blob_bytes(const void *memory)
{
    return blob_of(memory)->bytes;
}

size_t
blob_bytes_used(void)
{
    return atomic_load(&bytes_used);
}
