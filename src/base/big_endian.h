/* big_endian.h - reads and writes unsigned numbers of up to eight bytes, most significant byte
 * first.  Peer frames, cursors, the input of hashes, MQTT, WebSocket and SQLite's files use this
 * order for numbers of fixed width.  The caller ensures that `bytes` is at most 8 and that the
 * buffer is long enough; nothing is checked here.  Unrolled, a loop of constant width becomes a
 * single load or store. */
#ifndef BASE_BIG_ENDIAN_H
#define BASE_BIG_ENDIAN_H

#include <stddef.h>
#include <stdint.h>

/* Writes the low `bytes` bytes of `value` at `to`, and returns the address after them.  Higher
 * bytes of `value` are dropped without an error. */
static inline uint8_t *
be_put(uint8_t *to, uint64_t value, size_t bytes)
{
#pragma GCC unroll 8
    for (size_t i = 0; i < bytes; i++)
        to[i] = (uint8_t)(value >> (8 * (bytes - 1 - i)));
    return to + bytes;
}

/* Returns the number in the `bytes` bytes at `from`. */
static inline uint64_t
be_get(const uint8_t *from, size_t bytes)
{
    uint64_t value = 0;
#pragma GCC unroll 8
    for (size_t i = 0; i < bytes; i++)
        value = value << 8 | from[i];
    return value;
}

#endif
