/* turns.h - measures the turns of an event loop, and limits each kind of work within a turn.
 *
 * A turn is one iteration of the loop.  Every client waits for the current turn to end, so turns
 * must be short.  But the amount of some work is not ours to choose: thousands of connections may
 * send data, or close, at once.  Each kind of such work therefore gets a budget in each turn, and
 * the work that does not fit waits for the next turn:
 *
 *     struct turn_budget budget = turns_budget(&loop->turns, 1000);
 *     while (has_work() && !budget_is_spent(&budget, 5))
 *         do_one_piece();
 *
 * The budgets are separate, so no kind of work starves another.  They count the processor time of
 * the loop's thread; time that other programs take does not count.  Call all functions on that
 * thread. */
#ifndef IO_TURNS_H
#define IO_TURNS_H

#include "base/durations.h"

enum {
    TURN_LIMIT_US = 5000, /* the goal: no turn takes longer */
    TURN_LONG_US  = 2000, /* see turns_is_long() */
};

struct turn_times {
    struct durations length; /* histogram of the lengths of all turns */
    uint64_t         longest_us;
    uint64_t         woke_us; /* monotonic time of the turn's first event; 0: none yet */
    /* private */
    uint64_t spent_us; /* the thread's processor time at the last reading */
    uint64_t short_us; /* total length of the short turns since that reading */
    uint32_t shorts;   /* number of those turns */
};

/* Starts measuring.  Call it before the first turn, with a zeroed *t, and again whenever the loop
 * is restarted; it keeps `length` and `longest_us`. */
void turns_begin(struct turn_times *t);
/* Marks the moment at which the loop stops waiting and starts to work.  Only the first call in a
 * turn has an effect. */
void turns_wake(struct turn_times *t);
/* Ends a turn and begins the next one.  It counts the turn's length in the histogram `length`, and
 * raises `longest_us` if the turn is the longest so far.  The length is 0 if turns_wake() was not
 * called in this turn.
 *
 * Reading the processor time takes a system call.  So for a turn below 250 microseconds, the length
 * is simply the time on the monotonic clock since turns_wake().  For a longer turn, it is the
 * processor time that the turn has used.  The processor time is also read after 16 short turns in a
 * row, or after short turns that total 500 microseconds.  Returns the length, in microseconds. */
uint64_t turns_next(struct turn_times *t);
/* Keeps processor time that the thread has spent between two turns out of the next turn. */
void turns_exclude(struct turn_times *t, uint32_t us);

/* The time allowed for one kind of work in one turn.  It starts to run at the first call of
 * budget_is_spent(). */
struct turn_budget {
    uint32_t limit_us;
    /* private */
    uint32_t guessed_us; /* estimated work since the clock was last read */
    /* Monotonic time of the last check of the processor time, which takes a system call, or of the
     * first call; 0: not started. */
    uint64_t checked_us;
    uint64_t begun_us; /* processor time at the budget's start; 0: not read yet */
    bool     is_over;
};
/* Returns true if the current turn has already used more than TURN_LONG_US of processor time, for
 * example for a message of 16 MiB.  Work that can wait should then wait for the next turn. */
bool turns_is_long(const struct turn_times *t);
/* Returns a new budget of `limit_us`, for use in the current turn only.  If turns_is_long() is
 * true, the budget is the smallest possible, which still allows about 150 microseconds of work. */
struct turn_budget turns_budget(const struct turn_times *t, uint32_t limit_us);
/* Returns true once the budget is used up, and from then on.  Call it before each piece of work;
 * the first call always returns false.
 *
 * `guess_us` is a rough cost of the work since the last call, and is not charged to the budget.
 * The function reads the monotonic clock whenever the guesses add up to 5 microseconds, so the
 * guess must not always be 0.  If that clock has advanced by 150 microseconds since the last check,
 * the function checks the processor time against the budget.  The work may therefore exceed the
 * budget by 150 microseconds, plus the pieces between two readings of the monotonic clock. */
bool budget_is_spent(struct turn_budget *s, uint32_t guess_us);

#endif
