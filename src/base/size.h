/* size.h - converts a 64-bit number of bytes to a size_t, which has 32 bits on some machines.
 *
 * Sizes of files and disks, and sizes in options, are uint64_t everywhere.  Only sizes of memory
 * are size_t.  A plain cast is right if the number has already been checked against a limit.
 * Otherwise it would turn 4 GiB into 0. */
#ifndef BASE_SIZE_H
#define BASE_SIZE_H

#include <stddef.h>
#include <stdint.h>

/* Returns `bytes`, or SIZE_MAX if the number does not fit into a size_t.  A later check against a
 * limit, or an allocation, then fails instead of succeeding with a wrong size. */
static inline size_t
size_clamp(uint64_t bytes)
{
    return bytes < SIZE_MAX ? (size_t)bytes : SIZE_MAX;
}

/* Returns the memory that a cache may use when it is allowed `bytes`: the smaller of `bytes` and a
 * quarter of the address space, which is 1 GiB on a 32-bit machine. */
static inline size_t
size_of_cache(uint64_t bytes)
{
    return bytes < SIZE_MAX / 4 ? (size_t)bytes : SIZE_MAX / 4;
}

#endif
