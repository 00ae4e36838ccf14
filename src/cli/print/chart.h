/* chart.h - draws a series of values as text.
 *
 * A line joins the means, and a vertical stroke shows the minimum and maximum of each point, so a
 * spike stays visible however many points share a column.  The line is interrupted where points are
 * more than three times as far apart as on average, so that an outage does not look like data. */
#ifndef CLI_PRINT_CHART_H
#define CLI_PRINT_CHART_H

#include "base/buf.h"

enum { CHART_TEXT_BYTES = 40 };

struct chart_point {
    int64_t time_ms;
    double  min, mean, max;
};

struct chart {
    const struct chart_point *point; /* at least one, the oldest first */
    size_t                    count;
    int                       columns;    /* including the labels; 50 to 200 of them are used */
    bool                      is_unicode; /* draw with Braille dots instead of ASCII */
};

/* Appends the lines of the chart, with values at the left and local times below. */
void chart_draw(struct buf *out, const struct chart *c);
/* Writes a local time such as "2026-01-02 14:30:00", with milliseconds unless they are 0. */
void chart_format_time(int64_t time_ms, char text[CHART_TEXT_BYTES]);

#endif
