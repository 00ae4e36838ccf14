/* overlap.h - compares the readings of an import with those that the broker has.
 *
 * A meter's file has 10:15:00 where its message arrived at 10:15:03, so equal times do not show
 * that both are one reading.  A reading of the file therefore *overlaps* if the broker has one of
 * that series within half of the file's usual interval, which is the median.  Otherwise it lies in
 * a *gap*.  Each reading of a meter thus stands for exactly one row of the meter's file.
 *
 *     the file     10:00      10:15      10:30   10:45      11:00
 *     the broker   10:00:03   10:15:03                      11:00:03
 *                  overlaps   overlaps   gap     gap        overlaps
 *
 * The broker's readings include those of the series' aliases (aliases.h).  An hour of which the
 * broker has only sums has no gaps.  The command decides before it sends
 * anything, so all brokers get the same points, whatever readings they have. */
#ifndef CLI_DATA_OVERLAP_H
#define CLI_DATA_OVERLAP_H

#include "cli/history/history_input.h"

/* Sets `known_days` in each series of the spool, and *count to the number of the broker's series.
 * Returns an exit code, after saying what has failed. */
int overlap_list_series(struct spool *spool, struct hearsay *h, const struct options *o,
                        uint64_t *count);

/* Needs the list.  With `fills_gaps`, it leaves the overlapping readings out of the spool, or
 * refuses the file if the broker cannot tell them.  Otherwise it warns of those that would be added
 * without replacing one, and of those in hours that have only sums.  It also sets `shared_count`
 * and `shared_times` in each series. */
void overlap_check(struct history_input *in, struct hearsay *h, bool fills_gaps);

#endif
