/* clock.h - what time it is.  Deadlines are mono (CLOCK_MONOTONIC: it stands still
 * while the machine sleeps, so a laptop that wakes up finds no deadline missed). */
#ifndef IO_CLOCK_H
#define IO_CLOCK_H

#include "base/instant.h"

struct mono mono_now(void);
uint64_t    mono_us_now(void); /* for what takes less than a millisecond */
struct wall wall_now(void);
/* All that is known of the time; costs a system call. */
struct clocks clocks_now(void);
/* Holds the calling thread up for about so long; never call it on the loop's. */
void thread_sleep_us(uint32_t us);

#endif
