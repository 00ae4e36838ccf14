/* doubts.h - finds the figures that rest on a guess, and names the setting that would settle it.
 *
 * An increase is doubtful if no kind of counter is declared, and the kind that the readings look
 * like gives another total.  An average or integral is doubtful if the topic has no `stale-after`,
 * and a value was held far beyond the series' usual pace, as after a logger has died at 400 W.
 * In both cases, more than 1 % of the figure must be at stake.
 *
 * An increase is also doubtful if a rename's boundary leaves out any advance of the counter, since
 * both names may be the same meter.  The course has that as `left_out_increase`.  A doubt changes
 * no figure. */
#ifndef SERIES_DOUBTS_H
#define SERIES_DOUBTS_H

#include "history/series/course.h"

#define DOUBTS_SAME_METER                                                                          \
    "if both names are the same meter, run 'hearsay rename OLD NEW --same-meter'"

/* These two need a folded course.  The first returns the likely kind, or COUNTER_UNDECLARED if the
 * increase is not in doubt.  The second returns the longest doubtful hold, or 0. */
enum counter_kind doubts_find_counter(const struct course *c);
int64_t           doubts_find_held_ms(const struct courses *set, const struct course *c);

/* Returns false if a folded course with a left-out advance looks like a thermometer or a clock.
 * That is a guess, so it only spares a remark to a user who has not asked for an increase. */
bool doubts_is_like_counter(const struct courses *set, const struct course *c);

#endif
