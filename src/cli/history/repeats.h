/* repeats.h - judges whether the numbers that share a timestamp come from several things.
 *
 * Shared times alone prove nothing, because a sensor may report faster than its logger's clock
 * ticks.  But one thing continues from its last number, whereas several things *zigzag*: each time
 * starts over and covers the same range in the same direction.
 *
 *     one thing    20.1 20.3 | 20.4 20.2 | 20.2 20.5
 *     two things   20.1  5.2 | 20.3  5.1 | 20.2  5.3
 *
 * Random noise zigzags at a third of its times, so a verdict needs either many zigzags, or *clear*
 * ones, whose levels are much farther apart than they move.  Two things with the same level
 * cannot be told from one. */
#ifndef CLI_DATA_REPEATS_H
#define CLI_DATA_REPEATS_H

#include <stdint.h>

enum { REPEATS_COMPARED = 6 };

/* The first numbers of one time. */
struct repeat_group {
    unsigned count;
    double   number[REPEATS_COMPARED];
};

/* The evidence of one series.  It starts zeroed, but `time_count` may include earlier times. */
struct repeats {
    uint64_t time_count, shared_count; /* the latter: times with different numbers */
    uint64_t zigzag_count, clear_count;
    /* The current and the longest run of times that have exactly the numbers of the time before. */
    uint64_t            same_count, same_count_max;
    double              earlier; /* the last number before `previous` */
    int64_t             time_ns;
    struct repeat_group current, previous;
};

/* Takes the numbers in the order of the file. */
void repeats_add(struct repeats *r, int64_t time_ns, double number);
bool repeats_show_several_things(struct repeats r);

#endif
