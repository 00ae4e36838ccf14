/* course.h - folds the readings of series into figures that respect time.
 *
 * A washing machine reports every few seconds while it runs, and hardly ever while it is off.  The
 * mean of its readings is therefore many times its average power.  Here a value *holds* until the
 * next reading, until a text ends it, or until it is stale, and weighs as much as that time.
 * meter.h and counter.h have the rules for the increase, which counts at the time of the reading
 * that shows it.  doubts.h says which figures deserve a warning.
 *
 * Both figures depend on the order of time, but rows, blocks and the log arrive in any order.  So a
 * *course* collects what is known of one series, and is sorted and folded at the end.  To bound its
 * memory, a long course joins its readings within each step and day.  A reading that arrives later
 * for such a time is left out, and makes the result approximate. */
#ifndef SERIES_COURSE_H
#define SERIES_COURSE_H

#include "base/map.h"
#include "history/series/counter.h"
#include "history/series/figures.h"
#include "history/series/grid.h"
#include "history/decode/reading.h"

enum { COURSES_ITEMS_MAX = 1000000 }; /* holds and runs of all courses; each has about 75 bytes */

/* The figures of one step, or of the whole range. */
struct step_figures {
    int64_t start_ms, covered_ms; /* the latter is the time in which a value has held */
    double  area;                 /* in value times milliseconds */
    double  increase;
};

/* One or more consecutive readings.  The area ends at the last of them. */
struct hold {
    struct stretch at;
    double         last, area; /* the former is NAN for a text */
    int64_t        covered_ms;
    uint32_t       gap_count; /* the gaps between its readings */
    /* The longest gap with a value other than 0 that joining has hidden, and that value. */
    uint32_t longest_ms;
    double   longest_value;
};

struct course {
    struct str topic;
    uint32_t   field;
    int64_t    stale_after_ms; /* 0: never */
    bool       has_start;      /* it needs no earlier reading */
    int64_t    oldest_ms;
    int64_t    shown_ms; /* of the last reading above 0 before the range, or -FAR_MS */

    enum counter_kind counter;

    struct hold      *hold;
    uint32_t          hold_count, hold_cap, joined_count; /* the items after the last joining */
    struct meter_runs runs;
    struct span       unusable; /* has the readings that no run takes: 0 if net, or else negative */

    /* course_fold() sets these.  The steps are consecutive, and begin with the first value. */
    struct step_figures *step, whole;
    uint32_t             step_count, leap_count;
    bool                 is_approximate;
    enum counter_kind likely_counter; /* inferred if an increase is wanted, and none is declared */
    double            likely_increase;
    /* The advances between devices, which the increase leaves out, and the time of the last one. */
    double  left_out_increase;
    int64_t left_out_ms;
    /* The increase leaves out readings that would change it if they were real: a spike, unless the
     * kind rules that out; a restarting counter's dropout; or unusable ones at an end of the data.
     */
    bool    has_ignored_readings;
    int64_t ignored_ms, leap_ms; /* the times of the last such reading, and of the last leap */
};

/* Zero it, and set the first group of members. */
struct courses {
    struct grid                 grid; /* its zone is borrowed, like the rules */
    struct span                 range;
    int64_t                     now_ms; /* no value holds beyond it */
    bool                        wants_increase;
    const struct reading_rules *rules;
    const struct str           *field;   /* the name for each index; NULL if no kind is declared */
    struct str                  counter; /* the request's declaration, which wins over the rules */

    struct map all;
    bool       is_backward; /* the next readings come newest first */
    uint16_t   device;      /* of the next readings: see struct rename_effect */
    double     factor;      /* multiplies them, unless it is 0 */
    int64_t    serial;
    size_t     item_count;
};

/* Returns the times whose readings the figures need, apart from those that give a course its start.
 */
struct span courses_window(const struct courses *set);
/* Returns true if no step, and no end of the range, divides these times. */
bool courses_fit(struct courses *set, struct span times);

/* A full set must get no more readings, and has no valid figures. */
static inline bool
courses_are_full(const struct courses *set)
{
    return set->item_count > COURSES_ITEMS_MAX;
}

/* Includes the spare room of the lists. */
static inline size_t
courses_bytes(const struct courses *set)
{
    return set->item_count * 2 * sizeof(struct hold);
}

/* The first returns NULL if there is no such course, and the second adds it. */
struct course *courses_find(const struct courses *set, struct str topic, uint32_t field);
struct course *courses_open(struct courses *set, struct str topic, uint32_t field);
/* Returns the kind that the request or the rules declare. */
enum counter_kind courses_find_counter(const struct courses *set, struct str topic, uint32_t field);
/* Frees all courses. */
void courses_clear(struct courses *set);

/* `value` is NAN for a text. */
void course_add_reading(struct courses *set, struct course *c, int64_t ms, double value);
/* Returns the times that an hour's figures cover.  Steps that divide them get even shares. */
struct span course_hour_times(const struct figures *hour);
void        course_add_hour(struct courses *set, struct course *c, const struct figures *hour);
/* Adds a row without figures.  The mean counts as the value from `from_ms` to the last reading. */
void course_add_row(struct courses *set, struct course *c, int64_t from_ms,
                    const struct summary *values);

/* A zeroed course outside the set may collect readings on trial.  course_drop() empties it. */
void course_add_all(struct courses *set, struct course *to, const struct course *from);
void course_drop(struct courses *set, struct course *c);

/* Returns the times in which the last value of a hold is valid, given the next reading. */
struct span course_held_times(const struct course *c, const struct hold *h, int64_t next_ms);

/* Computes the figures.  There are no steps if the series has no value in the range.  Returns false
 * if there would be more than `steps_max`. */
bool course_fold(struct courses *set, struct course *c, uint32_t steps_max);
/* Hides the rounding errors of a long sum, so that a constant 21.3 has the average 21.3. */
double course_round_figure(double value);

#endif
