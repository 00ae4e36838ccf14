#include "io/clock.h"

#include <sys/timex.h>
#include <time.h>

enum { LOOKS_MAX = 8, APART_MS = 10 };

struct mono
mono_now(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (struct mono){(uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000};
}

uint64_t
mono_us_now(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

struct wall
wall_now(void)
{
    struct timespec t;
    clock_gettime(CLOCK_REALTIME, &t);
    return (struct wall){(int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000};
}

static uint64_t
boot_ms_now(void)
{
    struct timespec t;
    clock_gettime(CLOCK_BOOTTIME, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

/* Both clocks at one moment: if the process was stopped in between, they are read again. */
struct clocks
clocks_now(void)
{
    struct timex  kernel = {.modes = 0};
    struct clocks c      = {.boot_ms = boot_ms_now()};
    for (int i = 0; i < LOOKS_MAX; i++) {
        uint64_t before = c.boot_ms;
        c.wall          = wall_now();
        c.boot_ms       = boot_ms_now();
        if (c.boot_ms - before <= APART_MS)
            break;
    }
    c.is_synced = adjtimex(&kernel) >= 0 && !(kernel.status & STA_UNSYNC);
    return c;
}

void
thread_sleep_us(uint32_t us)
{
    nanosleep(&(struct timespec){us / 1000000, (long)(us % 1000000) * 1000}, NULL);
}
