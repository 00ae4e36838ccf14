/* chart.h - the fold of GET /series, which sums up each topic and field for each step of time. */
#ifndef HISTORY_SERIES_CHART_H
#define HISTORY_SERIES_CHART_H

#include "history/series/feed.h"

enum {
    SERIES_TOPICS_MAX       = 100,
    SERIES_FIELDS_MAX       = 16,
    SERIES_POINTS_MAX       = 100000, /* of all series together; they take 64 bytes each */
    SERIES_LENGTH_MAX       = 20000,  /* of one series; a point out of order moves the later ones */
    SERIES_NAMED_FIELDS_MAX = 100,    /* further paths are not named */
};

struct series_point {
    int64_t        start_ms;
    struct summary values;
};

struct series_points {
    struct series_point *at; /* sorted by time */
    uint32_t             count, cap;
};

struct series_topic {
    struct str            name;
    struct series_points *field; /* one for each field of the chart; NULL in a list of fields */
};

struct chart {
    struct series_fold fold; /* a chart whose fold has stopped must not be written */
    const struct str  *field;
    uint32_t           field_count;
    struct grid        grid;

    struct series_topic topic[SERIES_TOPICS_MAX], named_field[SERIES_NAMED_FIELDS_MAX]; /* sorted */
    uint32_t            topic_count, named_field_count, point_count;
    uint64_t            message_count, value_count;
    bool                has_too_many_topics;
    bool                has_cut_rows; /* it has left out a bare row that reaches into the range */
};

/* Prepares a zeroed or used chart for the query.  `room` may be NULL. */
void chart_begin(struct chart *c, const struct series_query *q, struct query_room *room);
/* Frees all that has been added. */
void chart_clear(struct chart *c);
/* Adds to the step that contains the time. */
void chart_add(struct chart *c, struct str topic, uint32_t field, int64_t ms,
               const struct summary *values);
bool chart_has_topic(const struct chart *c, struct str name);
/* Returns how often a message has no value for a field. */
uint64_t chart_skipped(const struct chart *c);

#endif
