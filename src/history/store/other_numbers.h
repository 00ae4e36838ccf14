/* other_numbers.h - finds out whether a series has another number than 0 and 1.
 *
 * InfluxQL shows 0 and 1 as "off" and "on" in a field of words, but not in that of a power meter
 * which has once said "Err".  The file does not record the difference, because an earlier release
 * that runs in between would not keep such a record true.  So the first query after a start
 * searches the series, day by day, and the result stays in memory:
 *
 * - If a day has such a number, later queries check only that day, and search again if the number
 *   has been removed.  A meter's search usually ends with its first day.
 * - If no day has one, later queries cost nothing, since each new reading and row is noted here.
 *
 * A row reveals such a number by its extremes or its sum, unless several fractions add up to a
 * whole number.  Only the hours that could hide those need their single readings. */
#ifndef STORE_STATISTICS_OTHER_NUMBERS_H
#define STORE_STATISTICS_OTHER_NUMBERS_H

#include "history/store/keeper.h"

/* Searches at most one day, and adds to *work (query_part.h).  Repeat the call until it returns
 * SEARCH_FOUND or SEARCH_EXHAUSTED.  The statistics may change between two calls. */
enum number_search_state other_numbers_search(struct statistics *st, struct kept_series *s,
                                              uint64_t *work);
/* Takes the summary of a new reading, or of a row that is written. */
void other_numbers_note(struct kept_series *s, const struct summary *values);

/* Returns true if the series needs those notes. */
static inline bool
other_numbers_are_awaited(const struct kept_series *s)
{
    return s->other_numbers.state == SEARCH_RUNNING || s->other_numbers.state == SEARCH_EXHAUSTED;
}

#endif
