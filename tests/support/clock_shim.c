/* clock_shim.c - preloaded into a broker: a machine whose clocks say what a test wants.
 *
 * The file $CLOCK_SHIM holds a struct machine, which is asked with each look at a clock:
 *
 *   wall_s      what the wall clock is wrong by
 *   slept_s     how long the machine slept: the wall clock and CLOCK_BOOTTIME went on meanwhile,
 *               CLOCK_MONOTONIC did not
 *   is_synced   what the kernel says of the wall clock */
#define _FILE_OFFSET_BITS 64
#define _TIME_BITS 64

#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timex.h>
#include <time.h>
#include <unistd.h>

#ifndef SYS_clock_gettime64 /* only 32-bit machines have a second call */
#define SYS_clock_gettime64 SYS_clock_gettime
#endif

struct machine {
    int64_t wall_s, slept_s, is_synced;
};

static volatile const struct machine *machine;

__attribute__((constructor)) static void
look(void)
{
    const char *path = getenv("CLOCK_SHIM");
    int         fd   = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    void       *at   = mmap(NULL, sizeof *machine, PROT_READ, MAP_SHARED, fd, 0);
    if (at == MAP_FAILED)
        abort();
    machine = at;
    close(fd);
}

int
clock_gettime(clockid_t id, struct timespec *t)
{
    int  result  = (int)syscall(SYS_clock_gettime64, id, t);
    bool is_wall = id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE;
    if (result == 0 && machine && is_wall)
        t->tv_sec += machine->wall_s;
    if (result == 0 && machine && (is_wall || id == CLOCK_BOOTTIME))
        t->tv_sec += machine->slept_s;
    return result;
}

int
gettimeofday(struct timeval *restrict t, void *restrict zone)
{
    struct timespec now;
    (void)zone;
    clock_gettime(CLOCK_REALTIME, &now);
    *t = (struct timeval){.tv_sec = now.tv_sec, .tv_usec = now.tv_nsec / 1000};
    return 0;
}

time_t
time(time_t *t)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (t)
        *t = now.tv_sec;
    return now.tv_sec;
}

int
adjtimex(struct timex *t)
{
    memset(t, 0, sizeof *t);
    t->status = machine && machine->is_synced ? 0 : STA_UNSYNC;
    return machine && machine->is_synced ? TIME_OK : TIME_ERROR;
}
