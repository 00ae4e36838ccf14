/* counter.h - the increase of a meter whose owner has declared its kind.
 *
 * The readings 4.5, 0, 0, 6.3 add 6.3 for a gauge of the day's rain, and 1.8 for a water meter with
 * two failed polls.  The default rule (meter.h) has to guess.  These rules know:
 *
 *     lifetime     Only what exceeds the highest level so far counts, unless it is taken back
 *                  within six hours, or is a leap.  If the meter falls, and does not jump back
 *                  within a week, counting goes on from there.  A 0 may last for any time.
 *     restarting   The peaks are added up.  The meter has restarted at the bottom of a fall to less
 *                  than half, unless it jumps back within two hours and a third of the count's
 *                  age, or up to six hours after an untimely 0.  Spikes do not count.
 *     net          Each change counts, also a fall.  A reading of exactly 0 is skipped.
 *
 * The rules need only the ends of runs, so a declaration also applies to rows that were written
 * before it.  They look no further than METER_MARGIN_MS, so the days of a week add up to the week.
 *
 * An inferred kind only raises doubts, and never decides a figure: it is wrong too often for short
 * series that the default rule gets right. */
#ifndef SERIES_COUNTER_H
#define SERIES_COUNTER_H

#include "core/types/types_counter.h"
#include "history/series/meter.h"

/* Returns the kind that a declaration gives to the field.  Both may use paths or flat names. */
enum counter_kind counter_find_kind(struct str declaration, struct str field);

/* A run may have joined restarts at small counts, or many in one hour.  Returns the sum of the
 * peaks before them, or 0. */
double counter_find_hidden_peaks(const struct meter_run *run);

/* The next two functions need a list in the order of time, which may have negative readings. */

/* Like meter_judge(), but sets only the two increases of each verdict, CHANGE_LEAP, and
 * `is_overruled`. */
struct meter_verdict *counter_judge(const struct meter_runs *list, enum counter_kind kind);
/* Returns the kind that the readings look like. */
enum counter_kind counter_infer_kind(const struct meter_runs *list);

#endif
