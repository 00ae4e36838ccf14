/* types_large.h - the size above which a message counts as large.
 *
 * A large message gets a batch of its own, and that batch can take over the memory of the body
 * instead of copying it.  The peer protocol sets the threshold to BATCH_BODY_BYTES_MAX, and real
 * brokers always use that value.  The threshold is a variable so that the simulator and unit tests
 * can lower it, and exercise core's code for large messages with short bodies.  The codec, the
 * fronts and the server compare with the constant instead. */
#ifndef CORE_TYPES_TYPES_LARGE_H
#define CORE_TYPES_TYPES_LARGE_H

#include <stddef.h>

/* From this size on, a body that has a buffer to itself stays there, although it shares a batch
 * with other messages.  The batch takes over the buffer. */
enum { UNCOPIED_BYTES_MIN = 64 << 10 };

/* A body that is not copied, and the memory from malloc() in which it lies. */
struct uncopied {
    const void *body;
    void       *memory;
};

/* The largest body that is not large: BATCH_BODY_BYTES_MAX (1 MiB), except in tests. */
extern size_t large_above_bytes;

/* Returns true if a message with a body of `bytes` bytes is large.  Its topic and headers do not
 * count. */
static inline bool
body_is_large(size_t bytes)
{
    return bytes > large_above_bytes;
}

#endif
