/* meter.h - decides how much a meter has counted, although some of its readings are wrong.
 *
 * A rise counts.  A fall to less than half is a restart from 0, and a smaller fall is a correction,
 * from which counting goes on.  Negative readings are ignored.  Two exceptions depend only on
 * the neighbouring changes:
 *
 *     a flicker   5.1  5.2  4.7  5.4         The next change undoes a small fall: exactly, or with
 *                                            over twice the rise before, and under four times the
 *                                            fall.  This adds 0.3.
 *     a wrong 0   0.1  0.2  0  0.3           Within two hours, the next change leads to the old
 *                                            value, or at most twice that.  This adds 0.2.
 *
 * A meter that had reached the old value in one rise from 0, like a rain gauge, has restarted.
 * Two further exceptions concern large changes:
 *
 *     a detour    1500.1  0  0  1500.4       The meter leaves its level, and jumps back to it.  The
 *                                            readings between are ignored, so this adds 0.3.
 *     a leap      1500.1  88000  88000.2     The meter was replaced.  This adds 0.2.
 *
 * Both are measured by the meter's *pace*, which is its third largest rise within six days before
 * and after.  A median would take each use of a plug for a leap, since its standby makes most of
 * the rises.  A maximum would let one fault hide another.  No verdict depends on readings that are
 * more than METER_MARGIN_MS away, so the days of a week add up to the week.
 *
 * A year has millions of readings, and few of them need a verdict.  So consecutive readings with
 * ordinary changes are joined into a *run*, and an hour's row keeps only its runs. */
#ifndef SERIES_METER_H
#define SERIES_METER_H

#include "base/buf.h"
#include "series/summary.h"

#define METER_MARGIN_MS (7 * DAY_MS)

/* The times of some consecutive readings. */
struct stretch {
    int64_t first_ms, last_ms;
    int64_t serial; /* orders the readings of one millisecond */
};

/* A flicker shows in a rise, a small fall and another rise, which may lie in different runs.  So a
 * run keeps the parts of that pattern with which it begins and ends.  A missing part is 0. */
struct meter_edges {
    double  first_fall, first_rise, last_rise, last_fall; /* in the order of time */
    uint8_t change_count;                                 /* 0, 1, or 2 for more */
};

struct meter_run {
    struct stretch at;
    double         first, last;
    double         rise, pace; /* what the meter has counted within the run, and its pace there */
    uint32_t       leap_count;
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

/* Concerns the change to a run from the last one before it that is no detour. */
struct meter_verdict {
    enum meter_change  change;
    double             gain, pace;
    struct meter_edges edges;
    double undone; /* the part of the gain and of the run's rise that only ends a flicker */
};

static inline struct meter_run
meter_run_of(int64_t ms, double value)
{
    return (struct meter_run){{ms, ms, 0}, .first = value, .last = value};
}

/* Leaves out a negative reading. */
void meter_append(struct meter_runs *list, const struct meter_run *run);

/* The next two functions need a list in the order of time. */

/* Returns a verdict for each run.  The caller frees them. */
struct meter_verdict *meter_judge(const struct meter_runs *list);
/* Returns the time before which a run that begins at `ms` has to end. */
typedef int64_t meter_cut(void *ctx, int64_t ms);
/* Joins the runs between two cuts where the change is ordinary.  If more than `runs_max` remain,
 * as with a series that is no meter, the verdicts on them become final.  `cut` may be NULL. */
void meter_join(struct meter_runs *list, uint32_t runs_max, meter_cut *cut, void *ctx);

#endif
