/* figures.h - the summary from which an hour's average and increase follow without its readings.
 *
 * A value holds until the next reading, until a text ends it, or until it is stale.  The figures
 * cover the time from the hour's first number to its last reading.  A reader (course.h) bridges the
 * time between two hours. */
#ifndef SERIES_FIGURES_H
#define SERIES_FIGURES_H

#include "history/series/meter.h"
#include "history/decode/sample.h"

/* A zeroed struct stands for no readings.  Free `runs.at`. */
struct figures {
    int64_t           stale_ms; /* from figures_stale_ms(); set it before the first reading */
    struct summary    values;
    double            first, area; /* the latter in value times milliseconds */
    int64_t           first_ms, covered_ms;
    bool              has_ended; /* a text has followed the last number */
    struct meter_runs runs;
};

/* Returns the part of a topic's `stale-after` that matters within an hour, or 0. */
static inline int64_t
figures_stale_ms(int64_t stale_after_ms)
{
    return stale_after_ms < HOUR_MS ? stale_after_ms : 0;
}

/* Call it in the order of time. */
void figures_add(struct figures *f, int64_t ms, const struct reading *r);
/* Makes room for the next hour. */
void figures_reset(struct figures *f);

/* Joins the runs, and appends their bytes. */
void figures_pack_runs(struct figures *f, struct buf *out);
/* Needs the other members.  Returns false for malformed bytes. */
bool figures_unpack_runs(struct figures *f, struct str bytes);

#endif
