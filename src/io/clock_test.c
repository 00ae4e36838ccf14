/* clock_test.c - reading the clocks while the machine pauses.  The test answers the calls for the
 * time in place of the kernel. */
#include "io/clock.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

/* A 32-bit machine has a call of its own for the 64-bit time_t. */
#ifdef SYS_clock_gettime64
enum { CLOCK_GETTIME = SYS_clock_gettime64 };
#else
enum { CLOCK_GETTIME = SYS_clock_gettime };
#endif

static int looks, stop_behind = INT32_MAX; /* after so many looks a minute passes at once */

int clock_gettime(clockid_t id, struct timespec *t);
int
clock_gettime(clockid_t id, struct timespec *t)
{
    int failed = (int)syscall(CLOCK_GETTIME, id, t);
    if (stop_behind < INT32_MAX && looks++ >= stop_behind)
        t->tv_sec += 60;
    return failed;
}

static int64_t
wall_before_boot(void)
{
    struct clocks c = clocks_now();
    return c.wall.ms - (int64_t)c.boot_ms;
}

/* Broken if a process that is paused between two readings believes that the clock was set. */
static void
a_stop_between_two_looks_is_no_jump(void **state)
{
    (void)state;
    int64_t before = wall_before_boot();
    for (int k = 0; k < 6; k++) {
        looks       = 0;
        stop_behind = k;
        int64_t now = wall_before_boot();
        assert_in_range(now - before + 1000, 0, 2000);
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stop_between_two_looks_is_no_jump),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
