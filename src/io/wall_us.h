/* wall_us.h - the wall clock in microseconds.
 *
 * The engine `jetstream` derives the times and stamps of messages from it, because the milliseconds
 * of `struct wall` are too coarse to order them. */
#ifndef IO_WALL_US_H
#define IO_WALL_US_H

#include <stdint.h>

/* Returns the microseconds since 1970, or 0 if the clock is set to an earlier time.  The result
 * jumps, also backwards, when the clock is set, and two calls may return the same value. */
uint64_t wall_us_now(void);

#endif
