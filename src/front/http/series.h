/* series.h - sums up the values of messages for each topic and step of time, and writes the result
 * as JSON or CSV (docs/reference/HISTORY.md).  Messages may be added in any order of their
 * times. */
#ifndef FRONT_HTTP_SERIES_H
#define FRONT_HTTP_SERIES_H

#include "base/buf.h"
#include "core/types/types.h"

enum {
    SERIES_TOPICS_MAX = 100,
    SERIES_POINTS_MAX = 100000, /* of all topics together; they take 56 bytes each */
    SERIES_FIELDS_MAX = 100,    /* further paths are not named */
};

/* The points of one topic, sorted by time.  The list of fields uses only the names. */
struct series {
    struct str           name;
    struct series_point *point;
    uint32_t             count, cap;
};

/* Zero it, and set the first three members. */
struct series_set {
    struct str field; /* borrowed */
    int64_t    step_ms;
    bool       is_csv;

    struct series topic[SERIES_TOPICS_MAX], seen_field[SERIES_FIELDS_MAX]; /* sorted by name */
    uint32_t      topic_count, seen_field_count, point_count;
    uint64_t      skipped;                      /* messages without a value */
    uint32_t      written_topic, written_point; /* where series_write() continues */
};

enum series_outcome { SERIES_OK, SERIES_TOO_MANY_TOPICS, SERIES_TOO_MANY_POINTS };

/* Adds the message's value, or counts the message as skipped.  After any outcome but SERIES_OK, the
 * set must not be written. */
enum series_outcome series_add(struct series_set *set, const struct entry *e);

/* Appends some hundred points to `out`, and returns true once all are written.  The text of all
 * calls is a CSV file, or the members "series", "skipped" and "fields" of a JSON object. */
bool series_write(struct series_set *set, struct buf *out);

void series_fini(struct series_set *set);

/* Returns the number of the step that contains `time`.  Step 0 begins with the year 1970. */
static inline int64_t
series_step_of(struct wall time, int64_t step_ms)
{
    return time.ms / step_ms - (time.ms % step_ms < 0);
}

#endif
