/* series.h - sums up the values of some topics and fields for each step of time.
 *
 * Without statistics, the caller adds each message of the range, in any order of their times.
 *
 * With statistics, a set first gets their rows (store/statistics/statistics.h).  A row is *whole*
 * if it lies within the range and within one step; it is then simply added.  Any other row is
 * *split*, and the answer needs its single readings.  So several *passes* over the log follow:
 *
 *     the two edges    the messages that the split rows have counted
 *     other topics     the topics that have no statistics
 *     newer messages   the messages that the statistics have not counted yet
 *
 * For example, a series from 10:02 with steps of an hour takes the rows from 10:05 on, and reads
 * 10:00 to 10:05 from the log.  If the log has fewer readings there than the row, some are gone,
 * and the row counts instead, in the step in which it begins.  A split row needs no pass if
 * all its readings come before the split, as at the end of a range that reaches to the present. */
#ifndef SERIES_SERIES_H
#define SERIES_SERIES_H

#include "base/map.h"
#include "series/grid.h"
#include "series/reading.h"

#include <stdatomic.h>

/* The first three are the limits of GET /series.  A set may have others. */
enum {
    SERIES_TOPICS_MAX       = 100,
    SERIES_FIELDS_MAX       = 16,
    SERIES_POINTS_MAX       = 100000, /* of all series together; they take 56 bytes each */
    SERIES_SET_FIELDS_MAX   = 256,
    SERIES_NAMED_FIELDS_MAX = 100, /* further paths are not named */
    SERIES_EDGES            = 2,
};

struct series_point {
    int64_t        start_ms;
    struct summary values;
};

/* Points, sorted by time. */
struct series_points {
    struct series_point *at;
    uint32_t             count, cap;
};

struct series {
    struct series_points points;
    /* The split rows, and their readings from the log, by the parts into which steps cut them. */
    struct series_points split_rows, pieces;
};

struct series_topic {
    struct str     name;
    struct series *field; /* one for each field of the set; NULL in a list of fields */
};

enum series_outcome { SERIES_OK, SERIES_TOO_MANY_TOPICS, SERIES_TOO_MANY_POINTS };
enum series_pass { PASS_NONE, PASS_FIRST_EDGE, PASS_LAST_EDGE, PASS_OTHER_TOPICS, PASS_NEWER };

/* The state of the statistics from which a set has got its rows. */
struct series_source {
    struct vector cursor;                      /* the messages that they have counted */
    struct map    topics;                      /* the hashes of the topics that they answer for */
    int64_t       kept_from_ms, steps_from_ms; /* where their hours begin, and their steps */
    /* For each edge: the times of its readings, and those of the messages that have late ones. */
    struct span edge[SERIES_EDGES], late[SERIES_EDGES];
    struct span inner;                      /* the split rows that lie within the range */
    uint64_t    message_count, value_count; /* in the whole rows */
};

/* Says which results the caller needs, so that the statistics and the passes can skip the others.
 */
enum series_need {
    NEEDS_ALL,      /* the points, `skipped` and the named fields */
    NEEDS_POINTS,   /* only the points */
    NEEDS_LAST,     /* only the last reading of each series */
    NEEDS_MESSAGES, /* no rows: the passes see each message with a reading in the range */
    NEEDS_NAMES,    /* no rows, but a call of on_name() for each series of the statistics */
};
/* The sum of all topics is a topic with an empty name. */
enum series_grouping { BY_TOPIC, AS_SUM, BY_TOPIC_AND_AS_SUM };

/* Zero it, and set the first five members, and any of the next group.  series_fini() releases the
 * zone and the rules. */
struct series_set {
    struct str            field[SERIES_SET_FIELDS_MAX]; /* borrowed */
    uint32_t              field_count;
    struct grid           grid;
    struct span           range;
    struct reading_rules *rules; /* NULL: the broker has no statistics */

    enum series_need     need;
    enum series_grouping grouping;
    bool                 has_flat_names;         /* `field` has results of body_field_flatten() */
    uint32_t             topics_max, points_max; /* 0: those of GET /series */
    const atomic_bool   *is_abandoned;           /* once it is true, the rows may end early */
    void (*on_name)(void *ctx, struct str topic, struct str path);
    void *ctx;

    enum series_outcome  outcome; /* after any but SERIES_OK, the set must not be written */
    enum series_pass     pass;
    struct series_source source;
    struct series_topic *topic, named_field[SERIES_NAMED_FIELDS_MAX]; /* sorted */
    uint32_t             topic_count, named_field_count, point_count, piece_count;
    uint64_t             skipped; /* how often a message has no value for a field */
};

/* Adds the message's values, or counts them as skipped.  Returns true if the outcome is still OK.
 */
bool series_add(struct series_set *set, const struct entry *e);
/* Returns the time of the message's readings. */
int64_t series_time_of(const struct series_set *set, const struct entry *e);
/* Finds the message's value for each field of the set, or NAN.  Returns false for an invalid body.
 */
bool series_find_values(const struct series_set *set, struct str body, double *values);
/* Returns the index of the field with this path, or the number of fields. */
uint32_t series_field_index(const struct series_set *set, struct str path);
/* Returns NULL if the topic has no values. */
const struct series_topic *series_find_topic(const struct series_set *set, struct str name);
/* Takes back all that has been added. */
void series_clear(struct series_set *set);
void series_fini(struct series_set *set);

/* ---- with statistics ---- */

/* Returns true if the row is whole. */
bool series_fits(struct series_set *set, struct span row);
/* Adds a row of the field with this index. */
void series_add_row(struct series_set *set, struct str topic, uint32_t field, struct span row,
                    const struct summary *values);
/* Adds a row that counts the messages of a topic. */
void series_add_messages(struct series_set *set, struct span row, uint64_t count);
/* Names a path that has values, for an answer without series. */
void series_name_field(struct series_set *set, struct str path);
/* Notes that the statistics answer for the topic. */
void series_claim_topic(struct series_set *set, struct str topic);
/* Completes the edges.  Call it after the last row. */
void series_end_rows(struct series_set *set);

/* Moves on to the next pass that is needed, and returns the times of the messages that it has to
 * see.  The last pass, PASS_NEWER, gets the messages beyond the cursor.  The other passes get the
 * messages that the cursor covers. */
struct span series_next_pass(struct series_set *set, struct str filter);
/* Returns true if the current pass needs the topic. */
bool series_wants_topic(const struct series_set *set, struct str topic);

#endif
