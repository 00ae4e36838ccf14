/* run.h - the state of one statement, which all files of this folder share.
 *
 *     written points -.                  .- cells -.
 *     MQTT topics ----+- series - groups +         +- streams - table - answer
 *     a subquery -----'                  '- rows --'
 *
 *     query.c       runs the statements of a request one after another
 *     fetch.c       takes a statement through its stages, and chooses its reads
 *     sources.c     finds the *series* that FROM stands for, each with a measurement and tags
 *     shared_days.c finds the days on which a named policy leaves out the points of its twin
 *     words.c       finds the fields whose 0 and 1 stand for "off" and "on"
 *     condition.c   takes WHERE apart, and evaluates expressions
 *     plan.c        finds the columns and calls of a SELECT
 *     fold.c        brings each reading to its *group*, which is a series of the answer
 *     cells.c       sums up a group's readings for one call and interval, in any order
 *     kept_rows.c   keeps single readings, for a plain SELECT and for ranks.c, which has median()
 *     portions.c    divides a range whose single readings would take too much memory
 *     meters.c      fills the cells of increase() and average(), with reads of their own
 *     stream.c      computes the results of a call for one group
 *     table.c       joins the streams; show.c makes lists instead; answer.c writes the JSON
 *     changes.c     describes the change of a statement that creates or deletes
 *
 * A subquery is a run of its own, whose table goes into the fold of its parent.  After
 * influx_fail(), the functions may go on, but their results are not used. */
#ifndef FRONT_INFLUX_RUN_H
#define FRONT_INFLUX_RUN_H

#include "history/influx/query.h"
#include "history/influx/value.h"
#include "history/decode/influx_topic.h"
#include "history/store/source.h"

#include <math.h>

#define CONSUMER STR("mqtt_consumer")
#define TOPIC_TAG STR("topic")
#define DEFAULT_POLICY STR(INFLUX_DEFAULT_POLICY)
#define SECOND_NS (1000 * MS_NS)
/* InfluxDB's times are nanoseconds in 64 bits.  These are their milliseconds. */
#define INFLUX_TIMES ((struct span){-INT64_MAX / MS_NS, INT64_MAX / MS_NS})

/* The first four limits apply to a statement together with its subqueries. */
enum {
    INFLUX_KEPT_MAX        = 2000000, /* single values at a time; sorting more would take seconds */
    INFLUX_VALUES_MAX      = 1000000, /* the cells; also the results, including the filled ones */
    INFLUX_PATTERNS_MAX    = 100,
    INFLUX_NAMES_BYTES_MAX = 128 << 20, /* of all tables of names */
    INFLUX_GROUPS_MAX      = 10000,
    INFLUX_SERIES_MAX      = 200000, /* groups times fields; the fields of all topics in a list */
    INFLUX_COLUMNS_MAX     = QUERY_FIELDS_MAX, /* also the fields, and the calls */
    INFLUX_REACH_MAX       = 4,         /* nested functions that each need one more interval */
    INFLUX_STEPS_MAX       = 200000000, /* of all patterns and expressions of a request */
    INFLUX_PIECE_BYTES     = 240 << 10, /* a longer answer is sent in pieces */
};

enum { KIND_TAG = 1 << 15 }; /* beside enum kind_bit: the column of a subquery shows a tag */

static inline int64_t
influx_ns_of(int64_t ms)
{
    return time_max(INFLUX_TIMES.from, time_min(ms, INFLUX_TIMES.until)) * MS_NS;
}

/* Two times may be further apart than a signed number can say. */
static inline double
influx_distance_ns(int64_t a, int64_t b)
{
    return (double)((uint64_t)time_max(a, b) - (uint64_t)time_min(a, b));
}

/* ---- functions ---- */

enum influx_function_id {
    FUNCTION_MEAN,
    FUNCTION_MIN,
    FUNCTION_MAX,
    FUNCTION_SUM,
    FUNCTION_COUNT,
    FUNCTION_LAST,
    FUNCTION_SPREAD,
    FUNCTION_INCREASE,
    FUNCTION_AVERAGE,
    FUNCTION_FIRST, /* this and the next aggregates need single readings */
    FUNCTION_INTEGRAL,
    FUNCTION_MEDIAN, /* this and the next ones need all readings of an interval at once */
    FUNCTION_PERCENTILE,
    FUNCTION_STDDEV,
    FUNCTION_MODE,
    FUNCTION_COUNT_DISTINCT,
    FUNCTION_DISTINCT,
    FUNCTION_TOP,
    FUNCTION_BOTTOM,
    FUNCTION_DIFFERENCE, /* this and the next five are *transformations* of a stream */
    FUNCTION_DERIVATIVE,
    FUNCTION_ELAPSED,
    FUNCTION_MOVING_AVERAGE,
    FUNCTION_EXPONENTIAL_AVERAGE,
    FUNCTION_CUMULATIVE_SUM,
    FUNCTION_ABS, /* this and the next ones are arithmetic */
    FUNCTION_POW,
    FUNCTION_LOG,
    FUNCTION_ATAN2,
    FUNCTION_MATH,
};

enum influx_trait {
    TAKES_TEXTS     = 1 << 0,
    TAKES_UNIT      = 1 << 1, /* as an optional second argument */
    NEEDS_NUMBER    = 1 << 2, /* as its last argument */
    GIVES_FLOAT     = 1 << 3, /* without this and the next, it gives the type of its argument */
    GIVES_INTEGER   = 1 << 4,
    GIVES_SEVERAL   = 1 << 5, /* values for one interval */
    IS_SELECTOR     = 1 << 6, /* its result is one of the readings */
    IS_NON_NEGATIVE = 1 << 7,
};

struct influx_function {
    const char             *name;
    enum influx_function_id id;
    unsigned                traits;
    double (*compute)(double); /* of FUNCTION_MATH */
};

static inline bool
influx_is_aggregate(const struct influx_node *n)
{
    return n->kind == NODE_CALL && n->function->id < FUNCTION_DIFFERENCE;
}

static inline bool
influx_is_math(const struct influx_node *n)
{
    return n->kind == NODE_CALL && n->function->id >= FUNCTION_ABS;
}

/* A call that only arithmetic encloses, such as derivative(max(x)). */
struct influx_call {
    const struct influx_node *node;
    const struct influx_node *aggregate; /* the innermost call if it aggregates, or else NULL */
    uint32_t                  field;
    uint32_t                  reach; /* the number of intervals that it needs before the range */
    bool                      uses_rows;    /* instead of cells */
    bool                      uses_courses; /* only meters.c fills its cells */
    unsigned                  types;        /* a bit for each type of value that it takes */
};

static inline bool
influx_takes(const struct influx_call *call, struct influx_value value)
{
    return (call->types & (1u << value.type)) != 0;
}

/* ---- data ---- */

/* A pair of texts, such as a topic and a field. */
struct influx_name {
    struct str owner, text;
    unsigned   kinds;     /* of a field: bits of enum kind_bit */
    uint32_t   key_bytes; /* of a text that joins the key and the value of a tag */
    void      *data;      /* NULL, or memory that the table frees */
};

struct influx_names {
    struct map           by_name;
    struct influx_name **at;
    uint32_t             count, cap;
    size_t               bytes;
};

enum influx_input { INPUT_WRITTEN, INPUT_MQTT, INPUT_SUBQUERY };

struct influx_series {
    enum influx_input input;
    struct str        name; /* orders readings of the same time */
    /* The same series under the other name of the default policy, or NULL. */
    struct influx_series *twin;
    struct span           days; /* enclose its points; see shared_days.c */
    struct str            database, policy, measurement;
    struct str         stored_policy; /* as in its topic; `policy` calls the default one autogen */
    struct influx_tag *tag;           /* sorted by their keys */
    uint32_t           tag_count;
    bool               is_chosen; /* FROM stands for this written series */
    bool               is_guest;  /* only by naming the policy of its twin */
    bool is_sorted_by_name;       /* before the time, as InfluxDB lists the totals of a subquery */
    /* An MQTT topic belongs to mqtt_consumer, and to a measurement of its own name. */
    struct influx_group *group[2];
    uint32_t             group_count; /* 0 until the fold needs them */
};

/* The values of one sample, by field. */
struct influx_row {
    int64_t               ns;
    struct influx_series *series;
    uint32_t              serial;  /* keeps the order of samples with the same time */
    bool                  is_part; /* it merges with other parts of the same series and time */
    struct influx_value   value[];
};

struct influx_reading {
    int64_t             ns;
    struct influx_value value;
};

/* The running state of one aggregate for one interval. */
struct influx_cell {
    int64_t  start_ms, bare_until_ms; /* a bare row reaches from this interval to the latter */
    uint64_t count;
    struct influx_value sum; /* for integral(), the area between `low` and `high`, in ns */
    /* The extremes by time for first(), last() and integral(), and otherwise by value. */
    struct influx_reading low, high;
};

struct influx_point {
    int64_t                  ns;
    struct influx_value      value;
    const struct influx_row *row; /* from which a selector has taken the value, or NULL */
};

/* The results of one call for one group, in the order of the answer. */
struct influx_stream {
    struct influx_point *at;
    size_t               count, cap, next;
};

struct influx_cells {
    struct influx_cell *at;
    uint32_t            count, cap, recent; /* the last is the index of the latest change */
    struct map         *places; /* by their times, once the cells are out of order; else NULL */
    bool has_value;             /* a cell has got a reading that an answer does not show as null */
    /* The earlier portions have left the first cells, and the results of their rows. */
    uint32_t             settled_count;
    struct influx_stream settled;
};

struct influx_group {
    struct influx_series series; /* as the parent of a subquery sees it */
    enum influx_input    input;  /* of its readings */
    struct influx_cells *cells;  /* for each call; NULL until the group has a reading */
    struct buf           rows[INFLUX_REACH_MAX + 1];
    uint64_t             census_count, census_bytes; /* of all its rows */
    /* LIMIT has ruled out the rows beyond the one of this series and time, unless the first is
     * NULL. */
    const struct influx_series *cut_series;
    int64_t                     cut_ns;
    bool                        is_skipped; /* by the current portion */
};

struct influx_column {
    struct str          name;
    struct influx_node *node;
    uint32_t            outer_field; /* in the parent, or SERIES_NO_FIELD */
};

/* The values of the tags, fields and calls with which an expression is computed. */
struct influx_scope {
    const struct influx_series *series;
    const struct influx_value  *field, *call;
};

/* ---- runs ---- */

enum influx_stage {
    STAGE_BEGIN,
    STAGE_WRITTEN_NAMES, /* lists the written series and their fields */
    STAGE_MQTT_NAMES,    /* does the same for MQTT topics, if the plan depends on them */
    STAGE_PLAN,          /* of the subqueries, and then of the statement */
    STAGE_START,         /* a subquery comes back here each time that its parent reads it */
    STAGE_SPANS,         /* this and the next one are the reads of shared_days.c */
    STAGE_DAYS,
    STAGE_PROBE,   /* finds out which part of the range the statement needs */
    STAGE_READ,    /* once for each input and reach */
    STAGE_NUMBERS, /* the read of words.c, after those of a portion */
    STAGE_METERS,  /* the reads of increase() and average() */
    STAGE_WRITE,
    STAGE_CHANGE, /* the caller carries out the change */
    STAGE_CHANGED,
};

/* How many of the sources' series STAGE_WRITTEN_NAMES lists (sources.c). */
enum influx_extent {
    EXTENT_ALL,
    EXTENT_MAY_SKIP, /* the list may be short, but has skipped no series yet */
    EXTENT_SHORT,
};

struct influx_portion {
    enum {
        PORTION_WHOLE, /* the statement tries its whole range */
        PORTION_CENSUS,
        PORTION_PART,
        PORTION_TOO_LARGE, /* the read stops, and is repeated with fewer times */
    } state;
    struct span times, rest; /* milliseconds; the latter also has the later portions */
    struct span seen;        /* the times of its rows */
    uint32_t    until_index; /* it has the shown groups before this one */
    int64_t     steps;       /* that the request had before the first portion */
};

struct influx_run {
    struct influx_query     *query;
    struct influx_statement *statement;
    struct influx_run       *parent, *child[INFLUX_SUBQUERIES_MAX];
    uint32_t                 child_count;
    enum influx_stage        stage;
    enum log_probe           probe;

    /* sources.c */
    struct influx_names series[INPUT_SUBQUERY],
        names[INPUT_SUBQUERY];        /* the latter: their fields */
    struct influx_names databases;    /* those in which the list has found points */
    struct influx_names policies;     /* by database */
    struct influx_names measurements; /* the written ones, by database */
    struct influx_names fields, keys; /* of all sources; only SHOW has owners: measurements */
    struct str          filter[INPUT_SUBQUERY]; /* p is NULL if the input is not read */
    bool                has_consumer, has_topic_sources, has_twins, has_guests;
    bool                has_mqtt_topic; /* a topic has matched FROM */
    struct map          verdicts;       /* on topics and on patterns */
    /* The series whose fields are being listed, and the series under whose name they are kept. */
    const struct influx_series *listed, *field_owner;
    enum influx_extent          extent;

    /* condition.c */
    struct zone        *zone;      /* may be the parent's */
    struct influx_node *condition; /* without its times; NULL: always true */
    struct span         own_ns;    /* its times; both bounds are inclusive */
    uint32_t            condition_node_count;
    struct influx_node *measurement_condition; /* replaces `condition` in SHOW MEASUREMENTS */
    bool                compares_texts;        /* with another name than `topic` */
    struct str          foreign_tag; /* a tag other than `topic` that the statement uses */

    /* plan.c */
    struct arena          arrays;   /* has those by field, column and call */
    uint32_t              capacity; /* of each array */
    struct str           *field;
    enum influx_type     *field_type;
    bool                 *is_selected; /* a sample needs one such field */
    struct influx_column *column;
    struct influx_call   *call;
    uint32_t              field_count, column_count, call_count, node_count;
    struct str            time_name;
    struct influx_names   dimensions; /* the sorted keys of GROUP BY */
    struct grid           grid;       /* step_ms is 0 without GROUP BY time() */
    bool                  has_own_interval, has_aggregates;
    bool                  is_one_selector; /* so a row without an interval has the reading's time */
    bool                  is_one_mqtt_group; /* all MQTT topics go into the same group */
    bool                  has_reach[INFLUX_REACH_MAX + 1];
    /* InfluxDB reads one interval before the range, or as many as the longest moving average has.
     * Calls that reach further back get empty intervals there. */
    int64_t read_reach_max;

    /* fetch.c */
    struct span        times_ns; /* `own_ns`, within the times that the parent reads */
    struct span        window;   /* the milliseconds that a probe has left */
    struct range       read;
    struct source     *source;
    struct series_fold fold;
    uint32_t           read_count, reach;
    enum influx_input  input;

    /* meters.c */
    struct series_figures *figures;       /* of the current call and input, or NULL */
    uint32_t               figures_index; /* counts through the inputs of all calls */

    /* shared_days.c */
    struct influx_names days; /* bitmaps of the days with points, by series and first day */

    /* words.c */
    struct influx_names word_fields;   /* by MQTT topic; for a plain SELECT or a condition */
    struct influx_names sought_topics; /* of the current read */
    uint32_t            checked_count, sought_count; /* of the fields */
    bool                has_met_0_or_1, has_matched_a_word, has_found_numbers;

    /* fold.c */
    struct influx_names   groups; /* by measurement and the values of their tags */
    struct influx_series *recent;
    struct influx_value  *value; /* of the current sample, by field */
    uint32_t              used_group_count, serial, found_count;
    struct span           found;         /* the times that a probe of the log has seen */
    bool                  is_disordered; /* integral() needs another read, which keeps rows */

    /* portions.c, kept_rows.c and stream.c */
    struct influx_portion portion;
    struct influx_names   row_texts;
    struct arena          selected_rows; /* that the settled results point to */
    size_t                row_bytes, settled_bytes, stream_bytes;

    /* changes.c */
    struct influx_change change; /* owns its targets */

    /* table.c and show.c */
    struct influx_names   list, candidates;
    struct influx_group **shown, *group; /* the latter is being written */
    uint32_t              shown_count, shown_index, stream_count;
    struct influx_stream *stream;
    struct influx_value  *output; /* of the current row, by field or by call */
    size_t                row_index, written_rows, value_count;
    size_t                passed_rows; /* of the group, in earlier portions */
    bool                  has_series;
};

enum influx_warning {
    WARNING_MISSING,
    WARNING_OUTDATED,
    WARNING_TAG,
    WARNING_ROWS,
    WARNING_POLICY,
    WARNING_DURATION,
    WARNING_HEIRS,
    WARNING_CAST,
    WARNING_DATABASE,
    WARNING_COUNTER,
    WARNING_BOUNDARY,
    WARNING_HELD,
    WARNING_LEAPS,
    WARNING_IGNORED,
    WARNING_CUT_ROWS,
    WARNING_UNREADABLE,
    WARNING_GET,
    WARNING_TEXTS,
    WARNING_SHARED_DAYS,
    WARNING_COUNT,
};

/* The state that a statement shares with its subqueries. */
struct influx_shared {
    char        problem[INFLUX_PROBLEM_BYTES], warning[WARNING_COUNT][INFLUX_PROBLEM_BYTES];
    struct span outdated;      /* of all reads so far */
    size_t      answer_from;   /* where its unsent part of the answer begins */
    const char *open_brackets; /* closes the part that has been sent, or is NULL */
    struct influx_pattern *pattern[INFLUX_PATTERNS_MAX];
    uint32_t               pattern_count;
    struct influx_names    texts; /* owns the texts of kept values */
    size_t                 names_bytes, cell_count, kept_count, array_bytes;
    bool                   is_partial;      /* a limit has kept names out of a list */
    bool                   has_mqtt_values; /* a SELECT has a group of MQTT topics in its table */
};

struct influx_query {
    struct influx_request request;
    struct influx_script *script; /* NULL until the first work */
    bool                  is_valid;
    uint32_t              index;     /* of the current statement */
    struct influx_run    *top, *run; /* its run, and the one that works, which may be a subquery */
    struct influx_shared *shared;
    int64_t               steps;          /* the remaining budget of the request */
    struct buf            out, databases; /* the latter has those of the request */
};

/* ---- query.c ---- */

struct influx_run *influx_run_new(struct influx_query *q, struct influx_statement *s,
                                  struct influx_run *parent);
/* Ends the statement with this error, unless it has one.  Returns false. */
bool influx_fail(struct influx_run *r, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Adds a message to the answer, unless it has one of this kind. */
void influx_warn(struct influx_run *r, enum influx_warning kind, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Takes steps from the request's budget.  Returns false if the statement has failed. */
bool influx_charge(struct influx_run *r, int64_t steps);
/* Counts the memory of the request in its room.  Returns false if the statement has failed. */
bool influx_hold_memory(struct influx_run *r);
/* These two return memory that lasts as long as the request.  The second frees the buffer. */
void      *influx_allocate(struct influx_run *r, size_t bytes);
struct str influx_keep_text(struct influx_run *r, struct buf *text);

static inline bool
influx_has_failed(const struct influx_run *r)
{
    return r->query->shared->problem[0] != '\0';
}

/* ---- names.c ---- */

/* Finds or adds a name.  If the tables become too large, it also fails the statement. */
struct influx_name *names_add(struct influx_run *r, struct influx_names *names, struct str owner,
                              struct str text);
struct influx_name *names_find(const struct influx_names *names, struct str owner, struct str text);
/* Gives the name zeroed data, and returns them. */
void *names_attach(struct influx_run *r, struct influx_name *name, size_t bytes);
void  names_sort(struct influx_names *names);
void  names_clear(struct influx_run *r, struct influx_names *names);
/* Returns the value with a text that lasts as long as the statement. */
struct influx_value names_keep_value(struct influx_run *r, struct influx_value value);

/* ---- sources.c ---- */

/* Returns the default policy that has been set, or an empty text.  p is NULL if nobody has created
 * the database. */
struct str sources_default_policy(const struct influx_run *r, struct str database);
/* Sets the filter for STAGE_WRITTEN_NAMES. */
void sources_begin(struct influx_run *r);
/* Returns true if that stage has skipped series on which the plan may depend. */
bool sources_need_full_list(const struct influx_run *r);
/* Returns true if the stage has to be repeated to learn whether the database exists. */
bool sources_widen_list(struct influx_run *r);
/* After that stage, chooses among the written series, and sets the filter for MQTT topics. */
void sources_choose(struct influx_run *r);
/* Collects the fields and the keys of all sources, whose subqueries must have their plans. */
void sources_collect_names(struct influx_run *r);
/* Narrows the reads to the series that the resolved condition allows. */
void sources_narrow(struct influx_run *r);
/* Tells a read about the twins, which sources_narrow() finds. */
void sources_describe_twins(const struct influx_run *r, struct series_query *q);
/* Returns NULL unless the statement has listed this written topic. */
struct influx_series *sources_find_written(const struct influx_run *r, struct str topic);
/* These three concern the input that is being read. */
bool sources_want_topic(struct influx_run *r, struct str topic);
void sources_note_name(void *run, struct str topic, struct str path, unsigned kinds);
struct influx_series *sources_find_series(struct influx_run *r, struct str topic);
/* Finds the measurements under which the statement sees the series, and returns their number. */
uint32_t sources_find_measurements(struct influx_run *r, const struct influx_series *s,
                                   struct str names[2]);
/* Returns the value of a tag, or an empty text. */
struct str sources_find_tag(const struct influx_series *s, struct str key);
/* Returns the kinds that the sources are known to have for the field, or 0. */
unsigned         sources_field_kinds(const struct influx_run *r, struct str field);
enum influx_type sources_type_of(unsigned kinds);
/* Notes that the statement uses the name as a tag. */
void sources_use_tag(struct influx_run *r, struct str key);
/* Warns if the statement, once it has read its sources, looks as if it was meant for points. */
void sources_warn_of_topics(struct influx_run *r);

/* ---- shared_days.c ---- */

/* Completes the query and r->fold for the read of STAGE_SPANS or STAGE_DAYS.  `times` are the
 * milliseconds that the statement reads. */
void shared_days_ask(struct influx_run *r, struct series_query *q, struct span times);
/* Forgets the days of earlier reads.  Without STAGE_SPANS, each series may have any day. */
void shared_days_begin(struct influx_run *r, bool has_spans);
/* Returns true if STAGE_DAYS can find a shared day. */
bool shared_days_are_possible(const struct influx_run *r, struct span times);
/* Warns if STAGE_DAYS has found one within the times. */
void shared_days_warn(struct influx_run *r, struct span times);
/* These two are the prefers_a_twin() and leaves_out() of a read. */
bool shared_days_prefer_a_twin(const void *run, struct str topic);
bool shared_days_leave_out(const void *run, struct str topic, int64_t ms);

/* ---- words.c ---- */

/* Is the on_words() of a fold. */
void words_note(void *run, struct str topic, uint32_t field);
/* Returns true if the answer so far depends on fields that STAGE_NUMBERS has not checked. */
bool words_need_check(const struct influx_run *r);
/* Completes the query and r->fold for the read of that stage. */
void words_ask_for_numbers(struct influx_run *r, struct series_query *q);
/* Returns true if the node is a field whose value in this scope stands among words. */
bool words_surround(const struct influx_run *r, const struct influx_node *n,
                    const struct influx_scope *scope);
/* Does the same as condition_compute(), but turns such a field's 0 and 1 into "off" and "on". */
struct influx_value words_compute(const struct influx_run *r, const struct influx_node *n,
                                  const struct influx_scope *scope);

/* ---- condition.c ---- */

/* Sets this file's members of the run.  Until condition_resolve(), only `topic` is a tag. */
bool condition_plan(struct influx_run *r);
void condition_resolve(struct influx_run *r);
bool condition_compile(struct influx_run *r, struct influx_node *pattern);
/* Returns true if the name, compiled pattern or star stands for the text. */
bool condition_node_matches(struct influx_run *r, const struct influx_node *n, struct str text);
bool condition_list_matches(struct influx_run *r, const struct influx_node *list, struct str text);
/* Returns the only text that the name, string or pattern stands for; otherwise p is NULL. */
struct str condition_find_literal(struct influx_run *r, const struct influx_node *n);
/* Does the same for the values of `topic` that the condition allows. */
struct str condition_find_topic(struct influx_run *r, const struct influx_node *n);
/* Returns true if the node compares a name with a string or a pattern. */
bool condition_is_about_text(const struct influx_node *n);
bool condition_is_about_time(const struct influx_node *n);
/* Returns true if the tags that the key has rule out the condition, unless fields hide them.  It
 * also works before condition_resolve(). */
bool condition_contradicts(struct influx_run *r, const struct influx_node *n,
                           const struct influx_key *key);
/* Returns true if some values of the fields would let a sample of the series count. */
bool condition_allows(struct influx_run *r, const struct influx_series *s);
/* These two judge `measurement_condition`.  `findings` has a zeroed byte for each of its
 * condition_node_count comparisons, and the first function gets each series of the measurement. */
void condition_note_series(struct influx_run *r, const struct influx_node *n,
                           const struct influx_series *s, uint8_t *findings);
bool condition_allows_measurement(const struct influx_node *n, const uint8_t *findings);
/* Returns true if the sample counts.  The condition must allow its series. */
bool condition_holds(struct influx_run *r, const struct influx_series *s,
                     const struct influx_value *values);
/* Remembers and returns a verdict.  r->verdicts then has `r` for yes, and another address for no.
 */
bool                condition_keep_verdict(struct influx_run *r, uint64_t key, bool is_yes);
struct influx_value condition_compute(const struct influx_node  *n,
                                      const struct influx_scope *scope);
/* Computes a time or a duration.  Returns false if the statement has failed. */
bool condition_compute_ns(struct influx_run *r, const struct influx_node *n, int64_t *ns);

static inline bool
condition_has_fields(const struct influx_run *r)
{
    return r->condition && r->condition->has_fields;
}

/* ---- plan.c ---- */

/* Allocates the arrays, once the names are collected. */
void plan_begin(struct influx_run *r);
/* Makes the name a tag, or gives it the index of its field. */
void plan_name(struct influx_run *r, struct influx_node *name);
/* Sets call->function, and checks the arguments. */
bool plan_function(struct influx_run *r, struct influx_node *call);
/* Returns true if the columns depend on the fields that exist. */
bool plan_has_wildcard(const struct influx_statement *s);
/* Plans the part of GROUP BY that needs no names, and that subqueries inherit. */
bool             plan_dimensions(struct influx_run *r);
bool             plan_columns(struct influx_run *r);
enum influx_type plan_type_of(const struct influx_run *r, const struct influx_node *n);
/* Returns what fill(NUMBER) gives for a column of this type. */
struct influx_value plan_fill_value(const struct influx_run *r, enum influx_type type);
/* Returns true if the statement has no interval, and only calls of this function. */
bool plan_has_only(const struct influx_run *r, enum influx_function_id id);

/* ---- fetch.c ---- */

/* Moves on to the next stage, or passes the work to another run.  Returns true if r->read is due.
 */
bool fetch_advance(struct influx_run *r);
bool fetch_visit(struct influx_run *r, const struct entry *e);
/* Returns the nanoseconds that calls with this reach cover; both bounds are inclusive. */
struct span fetch_times_ns(const struct influx_run *r, int64_t reach);

/* ---- portions.c ---- */

void portions_begin(struct influx_run *r);
bool portions_go_backward(const struct influx_run *r);
/* Returns true if the group has to keep this row. */
bool portions_admit_row(struct influx_run *r, struct influx_group *g, int64_t ns,
                        const struct influx_value *values);
bool portions_skip_topic(const struct influx_run *r, struct str topic);
/* These return true if they have sent the run back to STAGE_READ.  Call them after the reads of a
 * portion, before a group is written, and when its rows are used up. */
bool portions_read_again(struct influx_run *r);
bool portions_read_more_groups(struct influx_run *r);
bool portions_read_more_times(struct influx_run *r);
/* These two return the milliseconds of the current reach, and the steps that a read divides them
 * into. */
struct span fetch_read_times(const struct influx_run *r);
struct grid fetch_grid(const struct influx_run *r);

/* ---- meters.c ---- */

/* Returns false if the statement has failed. */
bool meters_check_call(struct influx_run *r, const struct influx_node *call);
/* Returns true if r->read is due, and otherwise moves on to STAGE_WRITE. */
bool meters_plan_read(struct influx_run *r);
/* Call it after each such read, until it returns true. */
bool                meters_work(struct influx_run *r);
struct influx_value meters_result(const struct influx_call *call, const struct influx_cell *cell);

/* ---- fold.c ---- */

/* Returns NULL, or the series of a topic of the current input.  Its groups then have cells. */
struct influx_series *fold_use_series(struct influx_run *r, struct str topic);
/* Prepares r->fold for a read. */
void fold_connect(struct influx_run *r);
/* Adds a sample of a series that the condition allows.  It has a value for each field. */
void fold_add(struct influx_run *r, struct influx_series *s, int64_t ns,
              const struct influx_value *values);
/* Returns true if a read from one end of the range has found all that the topic's groups need. */
bool fold_has_enough(void *run, struct str topic);
/* Frees all rows, and the cells that are not settled. */
void fold_drop_portion(struct influx_run *r);
/* Empties all groups. */
void fold_clear(struct influx_run *r);

/* ---- cells.c ---- */

/* Returns the start of the interval that contains the time, or 0 without GROUP BY time(). */
int64_t cells_start_ms(struct influx_run *r, int64_t ns);
/* Finds or adds the cell for the time.  The pointer is valid until the next call. */
struct influx_cell *cells_find(struct influx_run *r, struct influx_cells *cells, int64_t ns);
/* Adds a reading.  Returns true if a selector has picked it. */
bool cells_add(struct influx_run *r, const struct influx_call *call, const struct influx_series *s,
               struct influx_cell *cell, struct influx_reading reading);
void cells_add_sum(struct influx_run *r, const struct influx_call *call,
                   const struct influx_series *s, struct influx_cell *cell,
                   const struct series_sum *sum);
/* The cell must have readings.  Only a selector's result has a time. */
struct influx_reading cells_result(const struct influx_call *call, const struct influx_cell *cell);
void                  cells_sort(struct influx_cells *cells);
void                  cells_drop_unsettled(struct influx_run *r, struct influx_cells *cells);
void                  cells_clear(struct influx_run *r, struct influx_cells *cells);

/* ---- kept_rows.c ---- */

size_t             kept_rows_count(const struct influx_run *r, const struct buf *rows);
struct influx_row *kept_rows_at(const struct influx_run *r, const struct buf *rows, size_t index);
void kept_rows_append(struct influx_run *r, struct buf *rows, const struct influx_row *head,
                      const struct influx_value *values);
/* Returns about how much memory a row with these values takes. */
size_t kept_rows_bytes_of(const struct influx_run *r, const struct influx_value *values);
/* Returns a copy that outlasts the portion. */
const struct influx_row *kept_rows_select(struct influx_run *r, const struct influx_row *row);
/* Sorts the rows by time, merges their parts, and returns their number. */
size_t kept_rows_sort(struct influx_run *r, struct buf *rows);
/* Returns how many rows of a group can be in the answer or before it, or 0 for any number. */
size_t kept_rows_needed(const struct influx_run *r);
/* Drops the rows beyond kept_rows_needed(), once there are many. */
void kept_rows_trim(struct influx_run *r, struct influx_group *g);
void kept_rows_clear(struct influx_run *r, struct buf *rows);

/* ---- ranks.c ---- */

/* Appends the results of an aggregate that uses rows, which must be sorted. */
void ranks_compute(struct influx_run *r, const struct influx_call *call, const struct buf *rows,
                   struct influx_stream *s);

/* ---- stream.c ---- */

/* Returns false if the statement has failed. */
bool stream_append(struct influx_run *r, struct influx_stream *s, struct influx_point point);
/* Fills the empty stream of a call with its results for r->group, whose rows must be sorted. */
void stream_compute(struct influx_run *r, uint32_t call_index);
/* Computes the results of the group's rows, which cover whole intervals and may then be freed. */
void stream_settle_portion(struct influx_run *r, struct influx_group *g);
void stream_clear(struct influx_stream *s);

/* ---- table.c and show.c ---- */

/* Each writes a part of the answer, and returns true once all of it is written. */
bool table_write(struct influx_run *r);
bool show_write(struct influx_run *r);
/* Returns a shown group, in the order of the answer. */
struct influx_group *table_group_at(const struct influx_run *r, uint32_t index);

/* ---- changes.c ---- */

/* Fails a deletion with a condition that it cannot have.  Call it before condition_plan(), and
 * again before condition_resolve(), when the fields are known. */
void changes_check_condition(struct influx_run *r, const struct influx_node *n, bool is_below_or);
/* Call it for a deletion that has its plan.  Returns true if it has to read the written series. */
bool changes_plan_read(struct influx_run *r);
/* Completes the query and r->fold for that read. */
void changes_ask_for_readings(struct influx_run *r, struct series_query *q);
/* Moves on from STAGE_WRITE to STAGE_CHANGE, or beyond it if nothing matches. */
void changes_list(struct influx_run *r);

/* ---- answer.c ---- */

void answer_value(struct buf *out, struct influx_value value);
void answer_time(const struct influx_run *r, int64_t ns);
/* Opens a series, and writes its name unless that is empty. */
void answer_begin_series(struct influx_run *r, struct str name);
/* Opens the next row of the series.  For the first row, it also opens the list of rows. */
void answer_begin_row(struct influx_run *r);
void answer_end_series(struct influx_run *r);

#endif
