#include "io/turns.h"

#include <time.h>

enum {
    WALL_READ_US = 5,   /* estimated work between two readings of the monotonic clock */
    CPU_READ_US  = 150, /* real time between two readings of the processor time */
    SHORT_US     = 250, /* a shorter turn is measured in real time only */
    SHORT_ALL_US = 500, /* limit of the total time of consecutive short turns */
    /* Limit of their number, because the kernel's work between turns is charged to the next long
     * turn. */
    SHORTS_MAX = 16,
};

static uint64_t
read_us(clockid_t clock)
{
    struct timespec t = {0};
    clock_gettime(clock, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

static uint64_t
spent_us(void)
{
    return read_us(CLOCK_THREAD_CPUTIME_ID);
}

void
turns_begin(struct turn_times *t)
{
    t->woke_us  = 0;
    t->spent_us = spent_us();
    t->short_us = 0;
    t->shorts   = 0;
}

void
turns_wake(struct turn_times *t)
{
    if (t->woke_us == 0)
        t->woke_us = read_us(CLOCK_MONOTONIC);
}

/* Reading the processor time takes a system call.  Nearly all turns are too short to be worth that,
 * and real time is close enough for them.  The length of a longer turn is the processor time since
 * the last reading, minus the short turns in between. */
static uint64_t
length_of(struct turn_times *t)
{
    uint64_t wall = t->woke_us > 0 ? read_us(CLOCK_MONOTONIC) - t->woke_us : 0;
    if (wall < SHORT_US && t->short_us < SHORT_ALL_US && t->shorts < SHORTS_MAX) {
        t->shorts++;
        t->short_us += wall;
        t->woke_us = 0;
        return wall;
    }
    uint64_t before = t->spent_us + t->short_us;
    turns_begin(t);
    uint64_t took = t->spent_us > before ? t->spent_us - before : 0;
    return took < wall ? took : wall;
}

uint64_t
turns_next(struct turn_times *t)
{
    uint64_t took = length_of(t);
    durations_add(&t->length, took, 1);
    if (took > t->longest_us)
        t->longest_us = took;
    return took;
}

void
turns_exclude(struct turn_times *t, uint32_t us)
{
    t->spent_us += us;
}

bool
turns_is_long(const struct turn_times *t)
{
    if (t->woke_us == 0 || read_us(CLOCK_MONOTONIC) - t->woke_us <= TURN_LONG_US)
        return false;
    return spent_us() > t->spent_us + t->short_us + TURN_LONG_US;
}

struct turn_budget
turns_budget(const struct turn_times *t, uint32_t limit_us)
{
    return (struct turn_budget){.limit_us = turns_is_long(t) ? 0 : limit_us};
}

/* Until the processor time is read for the first time, all real time counts as spent. */
bool
budget_is_spent(struct turn_budget *s, uint32_t guess_us)
{
    s->guessed_us += guess_us;
    if (s->is_over || (s->checked_us > 0 && s->guessed_us < WALL_READ_US))
        return s->is_over;
    uint64_t now    = read_us(CLOCK_MONOTONIC);
    uint64_t before = s->checked_us > 0 ? s->checked_us : now;
    s->guessed_us   = 0;
    s->checked_us   = before;
    if (now - before < CPU_READ_US)
        return false;
    uint64_t spent = spent_us();
    s->checked_us  = now;
    if (s->begun_us == 0)
        s->begun_us = spent - (now - before);
    s->is_over = spent - s->begun_us >= s->limit_us;
    return s->is_over;
}
