/* spinner.h - waits for an event without sleeping, for as long as such waits pay.
 *
 * Waking a thread takes 20 to 100 microseconds if its core has gone idle, above all in a virtual
 * machine.  A client that sends one message at a time pays that for each message, and twice more
 * for each commit.  So a thread that expects its next event very soon spins before it sleeps.
 *
 * A spin that ends without the event has wasted processor time, and may have kept the awaited
 * thread from the core.  Each such miss therefore doubles the number of waits that are skipped
 * after a miss, and each hit lowers that number by an eighth.  If events are far apart, the thread
 * soon spins only once in SPINNER_SKIPS_MAX + 1 waits. */
#ifndef IO_SPINNER_H
#define IO_SPINNER_H

#include <stdint.h>

enum { SPINNER_SKIPS_MAX = 255 };

/* The history of one kind of wait on one thread.  A zeroed struct is ready for use. */
struct spinner {
    uint32_t skips_left;
    uint32_t penalty; /* the waits to skip after a miss, in sixteenths */
};

/* Spins until has_event(ctx) is true, or for `limit_us`, unless this wait is skipped.  Returns the
 * microseconds spent, which are `limit_us` for a miss.  The caller then waits as usual. */
uint32_t spinner_wait(struct spinner *s, uint32_t limit_us, bool (*has_event)(void *ctx),
                      void *ctx);

#endif
