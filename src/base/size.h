/* size.h - turns a 64-bit number of bytes into a size_t, which has 32 bits on some machines.
 *
 * Sizes of files and disks, and options, are uint64_t everywhere.  Only sizes of memory are size_t.
 * A plain cast is right where the number was compared with a limit before; elsewhere it would make
 * 0 of 4 GiB. */
#ifndef BASE_SIZE_H
#define BASE_SIZE_H

#include <stddef.h>
#include <stdint.h>

/* A number that does not fit becomes SIZE_MAX, which no limit admits and no allocation supplies. */
static inline size_t
size_clamp(uint64_t bytes)
{
    return bytes < SIZE_MAX ? (size_t)bytes : SIZE_MAX;
}

/* The memory that a cache may use when it is allowed `bytes`: at most a quarter of the address
 * space, which is 1 GiB on a 32-bit machine. */
static inline size_t
size_of_cache(uint64_t bytes)
{
    return bytes < SIZE_MAX / 4 ? (size_t)bytes : SIZE_MAX / 4;
}

#endif
