/* grid.h - divides time into the steps of a series.
 *
 * Without a zone, steps begin at multiples of their length, counted from 1970 in UTC.  With a zone,
 * they follow its clock, so a day may have 23 or 25 hours, and weeks begin on Monday.  A step of
 * up to an hour keeps its length, so that a repeated hour has two points. */
#ifndef SERIES_GRID_H
#define SERIES_GRID_H

#include "history/series/summary.h"
#include "io/zone.h"

struct grid {
    int64_t      step_ms;             /* for months, their usual length */
    int64_t      months;              /* 0 unless a step consists of calendar months */
    struct zone *zone;                /* may be NULL */
    int64_t      offset_ms;           /* all steps begin so much later */
    bool         has_weeks_from_1970; /* weeks begin on Thursday even with a zone */
    struct span  recent;              /* the last result of grid_step_at() */
};

/* Sets *months from a text such as "3mo" or "1y".  Returns false for any other text. */
bool grid_parse_months(struct str text, uint64_t *months);

/* Returns the step that contains the time, which has to lie in SPAN_ALL. */
struct span grid_step_at(struct grid *g, int64_t ms);

#endif
