/* turns.h - how much processor time each turn of a loop takes, and when one has had its share.
 *
 * Whoever waits, waits for the turn to end.  So work whose amount others choose (how many
 * connections have something to say, or are closed at once) has a share of each turn: when that is
 * over, the rest waits for the next one.  Each kind of work has its own, so none starves another.
 * Time that other programs take does not count. */
#ifndef IO_TURNS_H
#define IO_TURNS_H

#include "base/durations.h"

#include <stdbool.h>

enum {
    TURN_LIMIT_US = 5000, /* no turn is to take longer */
    TURN_LONG_US  = 2000,
};

struct turn_times {
    struct durations length;
    uint64_t         longest_us;
    uint64_t         woke_us; /* by the wall; 0: nothing has happened yet */
    /* private */
    uint64_t spent_us; /* when the processor time was read last... */
    uint64_t short_us; /* ... and what the turns since then have taken, */
    uint32_t shorts;   /* which are so many */
};

/* The loop's thread begins to run it. */
void turns_begin(struct turn_times *t);
/* Something happens: the turn does not wait from here on.  Only the first call counts. */
void turns_wake(struct turn_times *t);
/* A turn ends, and the next one begins. */
void turns_next(struct turn_times *t);

/* Of one kind of work, in one turn.  It begins with the first question. */
struct turn_budget {
    uint32_t limit_us;
    /* private */
    uint32_t guessed_us; /* since the last glance at a clock */
    uint64_t checked_us; /* by the wall, when the processor time was read last, or would have been:
                          * that takes a system call; 0: it has not begun */
    uint64_t begun_us;   /* of processor time; 0: it was not read yet */
    bool     is_over;
};
/* Large pieces of work, such as a message of 16 MiB, take turns of their own: whoever can wait for
 * the next one does. */
bool turns_is_long(const struct turn_times *t);
/* In a turn that has taken long already, each kind of work gets as little as it can. */
struct turn_budget turns_budget(const struct turn_times *t, uint32_t limit_us);
/* `guess_us`: what was done since the last question, roughly.  Asked before each piece of work, it
 * is over by no more than one piece and WALL_READ_US of small ones. */
bool budget_is_spent(struct turn_budget *s, uint32_t guess_us);

#endif
