/* meter.h - decides how much a meter has counted, although some of its readings are wrong.
 * counter.h has the rules for a meter whose kind is declared.
 *
 * A rise counts.  A fall to less than half is a restart from 0, and a *small fall* is a correction,
 * from which counting goes on.  Negative readings are ignored.  The exceptions are:
 *
 *     noise       5.2  5.1  5.0  5.2  5.1  5.3   The meter has to make up for these small falls
 *                                                before it counts again, so this adds 0.1.
 *     a flicker   5.1  5.2  4.7  5.4             A single fall that the next change undoes is
 *                                                treated like noise, so this adds 0.3.
 *     a detour    1500.1  0  0  1500.4           The meter leaves its level, and jumps back to it.
 *                                                The readings between are ignored: this adds 0.3.
 *     a wrong 0   0.1  0.2  0  0.3               A brief detour at a small count.  This adds 0.2.
 *     a leap      1500.1  88000  88000.2         The meter was replaced.  This adds 0.2.
 *
 * Detours and leaps are measured by the meter's *pace*, which is its third largest rise within six
 * days before and after.  A median would take each use of a plug for a leap, since its standby
 * makes most of the rises.  A maximum would let one fault hide another.
 *
 * A verdict needs the readings of METER_MARGIN_MS around it, so the days of a week add up to the
 * week.  A meter may say 0 for any time, however, so the margin before a range is counted from the
 * last reading above 0.
 *
 * A year has millions of readings, and few of them need a verdict.  So consecutive readings with
 * ordinary changes are joined into a *run*, and an hour's row keeps only its runs. */
#ifndef SERIES_METER_H
#define SERIES_METER_H

#include "base/buf.h"
#include "history/series/summary.h"

#define METER_MARGIN_MS (7 * DAY_MS)

/* The times of some consecutive readings. */
struct stretch {
    int64_t first_ms, last_ms;
    int64_t serial; /* orders the readings of one millisecond */
};

/* The first and the last change of some readings, which tell a flicker from a correction. */
struct meter_edges {
    double first_rise, last_rise; /* 0 if that change is a fall or a leap */
    bool   has_change;
};

struct meter_run {
    struct stretch     at;
    double             first, last;
    double             rise, pace; /* the meter's increase within the run, and its pace there */
    double             noise;      /* the size of the noise that the run's own falls show, or 0 */
    double             debt;       /* the part of these falls that the meter has not made up for */
    uint32_t           leap_count;
    uint16_t           device; /* tells apart the meters that renames have put into one series */
    struct meter_edges edges;
};

/* A zeroed struct is an empty list.  Free `at`. */
struct meter_runs {
    struct meter_run *at;
    uint32_t          count, cap;
};

enum meter_change {
    CHANGE_ORDINARY,
    CHANGE_LARGE, /* it counts, but readings beyond the list might show that it is wrong */
    CHANGE_LEAP,
    CHANGE_DETOUR, /* the whole run is ignored */
};

/* Concerns the change to a run from the last one before it that is not a detour. */
struct meter_verdict {
    enum meter_change  change;
    struct meter_edges edges;
    double             gain, pace, small_fall;
    double             noise;      /* the size of the noise that the fall is evidence of, or 0 */
    double             debt;       /* the fall, if the meter has to make up for it */
    double increase, run_increase; /* the gain and the run's rise, less the debts that they repay */
    /* The rule ignores the run, although the meter may have counted up to it, or restarted there.
     */
    bool is_overruled;
};

/* If a member were left out, gcc would first clear the struct with a slow instruction. */
static inline struct meter_run
meter_run_of(int64_t ms, double value)
{
    return (struct meter_run){{ms, ms, 0}, value, value, 0, 0, 0, 0, 0, 0, {0, 0, false}};
}

/* Adds without the error of binary fractions, by which 1500.2 - 1500.1 is 0.10000000000013642. */
double meter_add(double a, double b);

/* Multiplies in the same way. */
static inline double
meter_scale(double value, double factor)
{
    return meter_add(value * factor, 0);
}

void meter_append(struct meter_runs *list, const struct meter_run *run);

/* The next two functions need a list in the order of time, without negative readings. */

/* Returns a verdict for each run.  The caller frees them. */
struct meter_verdict *meter_judge(const struct meter_runs *list);
/* Returns the time before which a run that begins at `ms` has to end. */
typedef int64_t meter_cut(void *ctx, int64_t ms);
/* Joins the runs of one device between two cuts where the change is ordinary, and no lone small
 * fall.  `keeps_falls` leaves all falls and their surroundings to another rule.  If more than
 * `runs_max` remain, as with a series that is not a meter, the verdicts on them become final. `cut`
 * may be NULL. */
void meter_join(struct meter_runs *list, bool keeps_falls, uint32_t runs_max, meter_cut *cut,
                void *ctx);

#endif
