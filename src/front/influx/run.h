/* run.h - the state of one statement, which all files of this folder share.
 *
 * query.c runs the statements of a request one after another.  For each statement, condition.c
 * takes WHERE and FROM apart, and plan.c finds the columns of a SELECT.  Then fetch.c reads the
 * data, and keeps topics and fields in the tables of names.c.  Finally, show.c writes the answer to
 * a SHOW, and table.c the answer to a SELECT, whose functions stream.c computes.  Both use answer.c
 * for the JSON.
 *
 * Each topic belongs to two measurements: to mqtt_consumer, and to one of its own name.  A missing
 * value is NAN.  After influx_fail(), the functions may go on, but their results are not used. */
#ifndef FRONT_INFLUX_RUN_H
#define FRONT_INFLUX_RUN_H

#include "front/influx/query.h"
#include "front/influx/syntax.h"
#include "series/series.h"

#include <math.h>

#define CONSUMER STR("mqtt_consumer")
#define TOPIC_TAG STR("topic")
/* InfluxDB's times are nanoseconds in 64 bits. */
#define INFLUX_TIMES ((struct span){-INT64_MAX / MS_NS, INT64_MAX / MS_NS})
/* As the time of a point, this stands for the start of the range. */
#define INFLUX_START_MS INT64_MIN

enum {
    INFLUX_TOPICS_MAX       = 10000,   /* of one statement, like the next three */
    INFLUX_SERIES_MAX       = 200000,  /* topics times fields; the names in a list */
    INFLUX_POINTS_MAX       = 500000,  /* that a statement reads */
    INFLUX_VALUES_MAX       = 1000000, /* that its functions give, including the filled ones */
    INFLUX_COLUMNS_MAX      = 512,
    INFLUX_REACH_MAX        = 4, /* nested functions that each need one more interval */
    INFLUX_PATTERNS_MAX     = 100,
    INFLUX_STEPS_MAX        = 200000000, /* of all patterns and expressions of a request */
    INFLUX_ANSWER_BYTES_MAX = 64 << 20,
};

enum influx_function_id {
    FUNCTION_MEAN,
    FUNCTION_MIN,
    FUNCTION_MAX,
    FUNCTION_SUM,
    FUNCTION_COUNT,
    FUNCTION_LAST,
    FUNCTION_SPREAD,
    FUNCTION_DIFFERENCE, /* this and the next ones are *transformations* of a stream */
    FUNCTION_DERIVATIVE,
    FUNCTION_MOVING_AVERAGE,
    FUNCTION_CUMULATIVE_SUM,
};

struct influx_function {
    const char             *name;
    enum influx_function_id id;
    bool                    is_non_negative;
};

static inline bool
influx_is_aggregate(const struct influx_node *n)
{
    return n->kind == NODE_CALL && n->function->id < FUNCTION_DIFFERENCE;
}

/* Returns true if the transformation also reads the interval before its range. */
static inline bool
influx_looks_back(const struct influx_node *call)
{
    return call->function->id != FUNCTION_CUMULATIVE_SUM;
}

/* The values of one message, for a statement without aggregates. */
struct influx_row {
    int64_t           ms, ns; /* the latter within that millisecond */
    uint64_t          serial; /* keeps the order of messages with the same time */
    const struct str *topic;
    double            value[];
};

struct influx_name {
    struct str topic, field;
    struct buf rows;
};

struct influx_names {
    struct map           by_name;
    struct influx_name **at;
    uint32_t             count, cap;
    size_t               bytes;
    bool                 is_partial; /* a limit has kept out some names */
};

struct influx_column {
    struct str          name;
    struct influx_node *node;
};

struct influx_point {
    int64_t ms;
    double  value;
    int64_t ns; /* within the millisecond */
};

static inline int
influx_compare_times(const struct influx_point *a, const struct influx_point *b)
{
    return a->ms != b->ms ? (a->ms > b->ms) - (a->ms < b->ms) : (a->ns > b->ns) - (a->ns < b->ns);
}

/* The results of one call for one series, in the order of the answer. */
struct influx_stream {
    struct influx_point *at;
    size_t               count, cap, next;
};

/* A series of the answer.  Its topic is empty if it sums up all topics. */
struct influx_group {
    struct str measurement, topic;
};

enum influx_stage {
    STAGE_BEGIN,
    STAGE_NAMES,  /* reads the topics and fields, for SHOW or a wildcard */
    STAGE_NEWEST, /* looks for last() among the newest messages */
    STAGE_PROBE,  /* reads from one end of the log, to find how much of it the statement needs */
    STAGE_READ,   /* once for each reach */
    STAGE_WRITE,
};

struct influx_run {
    struct influx_query           *query;
    const struct influx_statement *statement;
    enum influx_stage              stage;
    char                           problem[INFLUX_PROBLEM_BYTES];
    size_t                         answer_from; /* where its part of the answer begins */

    /* condition.c */
    struct influx_pattern *pattern[INFLUX_PATTERNS_MAX];
    uint32_t               pattern_count;
    struct zone           *zone;
    struct influx_node    *condition; /* without its times; NULL: always true */
    struct span            range;
    uint32_t               from_lead_ns, until_lead_ns; /* as in struct series_set */
    int64_t    start_ns; /* the lower bound, or 0; a row without an interval has this time */
    bool       has_consumer, has_topic_sources, has_field_condition;
    struct str filter; /* the only topic that can match, or "#" */
    struct map verdicts;

    /* plan.c */
    struct str           field[SERIES_SET_FIELDS_MAX];
    bool                 is_selected[SERIES_SET_FIELDS_MAX]; /* a column uses the field */
    struct influx_column column[INFLUX_COLUMNS_MAX];
    struct influx_node  *call[INFLUX_COLUMNS_MAX]; /* those that no other call encloses */
    uint32_t             field_count, column_count, call_count, node_count;
    struct str           time_name;
    struct grid          grid; /* step_ms is 0 without GROUP BY time() */
    bool                 is_by_topic, has_aggregates;
    bool                 has_reach[INFLUX_REACH_MAX + 1];
    /* InfluxDB reads one interval before the range, or as many as the longest moving average has.
     * Calls that reach further back get empty intervals there. */
    int64_t read_reach_max;

    /* fetch.c.  A call's *reach* is the number of intervals that it needs before the range. */
    struct range        read;
    struct influx_names names;  /* the result of STAGE_NAMES */
    struct influx_names topics; /* the topics that have single readings, with their rows */
    struct series_set  *set[INFLUX_REACH_MAX + 1], *reading;
    uint32_t            reach, found_count;
    uint64_t            row_count, serial;
    struct span         found; /* the times that a probe has seen */
    bool                has_found[SERIES_SET_FIELDS_MAX];

    /* table.c and show.c */
    struct influx_group *group;
    uint32_t             group_count, group_index;
    struct influx_stream stream[INFLUX_COLUMNS_MAX];
    double               value[INFLUX_COLUMNS_MAX]; /* of the current row, by field or by call */
    struct influx_name  *rows; /* of the current series, if the statement has no aggregates */
    size_t               row_index, value_count, written_rows;
    bool                 is_in_group, has_series;
};

struct influx_query {
    struct influx_request request;
    struct influx_script *script; /* NULL until the first work */
    bool                  is_valid;
    uint32_t              index; /* of the current statement */
    struct influx_run    *run;
    int64_t               steps; /* that are left */
    struct buf            out;
};

/* ---- query.c ---- */

/* Ends the statement with this error, unless it has one.  Returns false. */
bool influx_fail(struct influx_run *r, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Takes steps from the request's budget.  Returns false if the statement has failed. */
bool influx_charge(struct influx_run *r, int64_t steps);

static inline bool
influx_has_failed(const struct influx_run *r)
{
    return r->problem[0] != '\0';
}

/* ---- condition.c ---- */

/* Sets this file's members of the run. */
bool condition_plan(struct influx_run *r);
bool condition_compile(struct influx_run *r, struct influx_node *pattern);
/* Returns true if the name, compiled pattern or star stands for the text. */
bool condition_node_matches(struct influx_run *r, const struct influx_node *n, struct str text);
bool condition_list_matches(struct influx_run *r, const struct influx_node *list, struct str text);
bool condition_has_measurement(struct influx_run *r, struct str name);
/* Returns true if some values of the fields would let a message of the topic count. */
bool condition_wants_topic(struct influx_run *r, struct str topic);
bool condition_holds(struct influx_run *r, struct str topic, const double *values);
/* Computes an expression, whose names or calls have their index in `values`. */
double condition_compute(const struct influx_node *n, const double *values);
/* Computes a time or a duration.  Returns false if the statement has failed. */
bool condition_compute_ns(struct influx_run *r, const struct influx_node *n, int64_t *ns);
void condition_fini(struct influx_run *r);

/* ---- names.c ---- */

/* Finds or adds a name.  Returns NULL if the table is full. */
struct influx_name *names_add(struct influx_names *names, struct str topic, struct str field);
struct influx_name *names_find(const struct influx_names *names, struct str topic,
                               struct str field);
void                names_sort(struct influx_names *names);
void                names_fini(struct influx_names *names);
/* Sorts the texts, removes repeated ones, and returns the new count. */
uint32_t names_sort_texts(struct str *texts, uint32_t count);
/* Sets r->group from sorted, distinct topics, in the order of measurements and topics.  An empty
 * topic stands for the sum of all topics, which is then the only series of mqtt_consumer. */
void names_make_groups(struct influx_run *r, const struct str *topics, uint32_t count);

/* ---- show.c ---- */

/* Writes a part of the answer.  Returns true once all of it is written. */
bool show_write(struct influx_run *r);

/* ---- plan.c ---- */

/* Returns the index of the field, which it adds if necessary. */
uint32_t plan_add_field(struct influx_run *r, struct str name);
/* Returns true if the columns depend on the fields that exist. */
bool plan_has_wildcard(const struct influx_statement *s);
bool plan_dimensions(struct influx_run *r);
bool plan_columns(struct influx_run *r);

/* ---- fetch.c ---- */

/* Moves on to the next stage that the statement needs, and sets r->read if that stage reads. */
void fetch_advance(struct influx_run *r);
bool fetch_visit(struct influx_run *r, const struct entry *e);
/* Returns the times that calls with this reach cover. */
struct span fetch_range(const struct influx_run *r, uint32_t reach);
/* Sorts the rows into the order of the answer, and returns their number. */
size_t fetch_sort_rows(const struct influx_run *r, struct influx_name *topic);
/* Returns NULL after the last row. */
const struct influx_row *fetch_row(const struct influx_run *r, const struct influx_name *topic,
                                   size_t index);
void                     fetch_fini(struct influx_run *r);

/* ---- stream.c ---- */

/* Replaces the stream by the results of the call for the topic.  r->rows must be sorted. */
void stream_compute(struct influx_run *r, const struct influx_node *call, struct str topic,
                    struct influx_stream *s);

/* ---- table.c ---- */

/* Writes a part of the answer.  Returns true once all of it is written. */
bool table_write(struct influx_run *r);

/* ---- answer.c ---- */

void answer_number(struct buf *out, double value);
void answer_time(const struct influx_run *r, int64_t ms, int64_t extra_ns);
/* Opens a series, and writes its name unless that is empty. */
void answer_begin_series(struct influx_run *r, struct str name);
/* Opens the next row of the series.  For the first row, it also opens the list of rows. */
void answer_begin_row(struct influx_run *r);
void answer_end_series(struct influx_run *r);

#endif
