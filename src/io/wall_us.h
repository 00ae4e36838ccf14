/* wall_us.h - the wall clock in microseconds, to tell in which order things happened on different
 * brokers where a millisecond is too coarse. */
#ifndef IO_WALL_US_H
#define IO_WALL_US_H

#include <stdint.h>

/* Since 1970. */
uint64_t wall_us_now(void);

#endif
