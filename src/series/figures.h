/* figures.h - what an hour keeps besides its sum, for the time when its readings are gone.
 *
 * A value holds until the next reading, or until a text ends it.  The figures cover the time from
 * the hour's first number to its last reading.  With `first` and the summary's `last`, a reader can
 * bridge the time between two hours. */
#ifndef SERIES_FIGURES_H
#define SERIES_FIGURES_H

#include "series/sample.h"

/* A zeroed struct stands for no readings. */
struct figures {
    struct summary values;
    double         first, area; /* the latter in value times milliseconds */
    int64_t        first_ms, covered_ms;
    double         rise, rise_max; /* the sum of the steps up, and the largest one */
    int64_t        fall_count;
    bool           has_ended; /* a text has followed the last number */
};

/* Call it in the order of time. */
static inline void
figures_add(struct figures *f, int64_t ms, const struct reading *r)
{
    if (f->values.count > 0 && !f->has_ended) {
        f->area += f->values.last * (double)(ms - f->values.last_ms);
        f->covered_ms += ms - f->values.last_ms;
    }
    f->has_ended = !reading_is_number(r);
    if (f->has_ended)
        return;
    const struct summary one  = summary_of(reading_number(r), ms);
    double               step = f->values.count > 0 ? one.last - f->values.last : 0;
    if (f->values.count == 0) {
        f->first    = one.last;
        f->first_ms = ms;
    }
    f->rise += step > 0 ? step : 0;
    f->rise_max = step > f->rise_max ? step : f->rise_max;
    f->fall_count += step < 0;
    summary_merge(&f->values, &one);
}

#endif
