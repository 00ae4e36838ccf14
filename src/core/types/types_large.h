/* types_large.h - from how many bytes on a body has a batch of its own, which takes over its
 * memory.
 *
 * The protocol says BATCH_BODY_BYTES_MAX, and that is what brokers use.  The simulator lowers it,
 * so that short bodies go the way of long ones. */
#ifndef CORE_TYPES_TYPES_LARGE_H
#define CORE_TYPES_TYPES_LARGE_H

#include <stdbool.h>
#include <stddef.h>

extern size_t large_above_bytes;

static inline bool
body_is_large(size_t bytes)
{
    return bytes > large_above_bytes;
}

#endif
