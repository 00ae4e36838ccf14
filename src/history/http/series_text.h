/* series_text.h - writes a chart as JSON or CSV (docs/reference/HISTORY.md). */
#ifndef FRONT_HTTP_SERIES_TEXT_H
#define FRONT_HTTP_SERIES_TEXT_H

#include "base/buf.h"
#include "history/series/course.h"
#include "history/series/chart.h"

/* SERIES_CSV has a row for each point, and SERIES_COLUMNS a column for each series. */
enum series_format { SERIES_JSON, SERIES_CSV, SERIES_COLUMNS };
enum series_value {
    VALUE_MEAN,
    VALUE_MIN,
    VALUE_MAX,
    VALUE_LAST,
    VALUE_COUNT,
    VALUE_SUM,
    VALUE_AVERAGE, /* from here on, the figures of history/series/course.h */
    VALUE_INCREASE,
    VALUE_INTEGRAL,
    SERIES_VALUES
};
extern const char *const series_value_names[SERIES_VALUES];

/* Zero it, and set the first group of members. */
struct series_writer {
    enum series_format    format;
    enum series_value     value;               /* that the cells of SERIES_COLUMNS have */
    bool                  with[SERIES_VALUES]; /* the figures to add */
    bool                  with_total;          /* CSV gets rows for the whole range */
    const struct courses *courses;             /* folded; NULL if no figure is wanted */

    bool     has_begun, has_series;
    uint32_t series;                                       /* counts the fields of all topics */
    uint32_t point[SERIES_TOPICS_MAX * SERIES_FIELDS_MAX]; /* the next one of each series */
};

/* Appends some hundred points to `out`, and returns true once all are written.  The text of all
 * calls is a CSV file, or the members "series", "skipped" and "fields" of a JSON object. */
bool series_write(struct series_writer *w, const struct chart *chart, struct buf *out);
/* Appends only the member "fields". */
void series_write_fields(const struct chart *chart, struct buf *out);
/* Fills an empty buffer with the settings that would settle the doubts about all figures, as in
 * "counter=net, stale-after". */
void series_write_remedies(const struct series_writer *w, struct buf *out);

#endif
