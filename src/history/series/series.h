/* series.h - sums up the values of some topics and fields for each step of time.
 *
 * A set takes readings and sums of readings in any order of their times.  Without statistics, the
 * caller adds each message of the range.  With statistics, their rows and blocks come first
 * (history/store/query.h), and the log adds only what they lack (remainder.h). */
#ifndef SERIES_SERIES_H
#define SERIES_SERIES_H

#include "base/map.h"
#include "history/decode/decode.h"
#include "history/series/grid.h"
#include "history/series/renames.h"

#define MS_NS INT64_C(1000000)

/* The first three are the limits of GET /series.  A set may have others. */
enum {
    SERIES_TOPICS_MAX       = 100,
    SERIES_FIELDS_MAX       = 16,
    SERIES_POINTS_MAX       = 100000, /* of all series together; they take 64 bytes each */
    SERIES_SET_FIELDS_MAX   = 256,
    SERIES_NAMED_FIELDS_MAX = 100, /* further paths are not named */
};

/* These stand for the index of a field.  The second is for sums that count a topic's messages. */
enum { SERIES_NO_FIELD = SERIES_SET_FIELDS_MAX, SERIES_MESSAGES };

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
};

struct series_topic {
    struct str     name;
    struct series *field; /* one for each field of the set; NULL in a list of fields */
};

enum series_outcome { SERIES_OK, SERIES_TOO_MANY_TOPICS, SERIES_TOO_MANY_POINTS };

/* Says which results the caller needs, so that the statistics can skip the others. */
enum series_need {
    NEEDS_ALL,      /* the points, the skipped values and the named fields */
    NEEDS_POINTS,   /* only the points */
    NEEDS_LAST,     /* only the last reading of each series; the set must be backward */
    NEEDS_MESSAGES, /* a call of on_sample() for each sample in the range, and only bare rows */
    NEEDS_FIGURES, /* the statistics fill `courses`, and on_sample() gets the messages of the log */
    NEEDS_NAMES,   /* no rows, but a call of on_name() for each series of the statistics */
};

/* These bits are stored in statistics_kinds. */
enum kind_bit {
    KIND_NUMBER  = 1 << READING_NUMBER,
    KIND_INTEGER = 1 << READING_INTEGER,
    KIND_BOOLEAN = 1 << READING_BOOLEAN,
    KIND_TEXT    = 1 << READING_TEXT,
    KIND_END     = 1 << READING_END,
    KIND_LONG    = 1 << 8, /* an integer that a double may round */
};

static inline unsigned
reading_kind_bit(const struct reading *r)
{
    return r->kind == READING_INTEGER && r->integer / (INT64_C(1) << 53) != 0 ? KIND_LONG
                                                                              : 1u << r->kind;
}

/* The course of an hour's readings.  Rows from 0.3.0 do not record it. */
struct series_shape {
    bool    is_known;
    int64_t first_ms;
    double  first, average; /* the latter weighs each value by its time */
};

/* Some readings of one field, which count in the step in which `times` begins. */
struct series_sum {
    enum {
        SUM_EXACT, /* they all lie in that step */
        SUM_BARE,  /* a bare row (split_row.h); it is empty if it begins before the range */
        SUM_REST,  /* the same, less the count and the sum of those that on_sample() has got */
    } kind;
    uint32_t            field;
    struct span         times;
    struct summary      values;
    struct series_shape shape; /* only with NEEDS_MESSAGES */
};

/* Zero it, and set the first five members, and any of the next group.  series_fini() releases the
 * zone and the rules. */
struct series_set {
    struct str            field[SERIES_SET_FIELDS_MAX]; /* borrowed */
    uint32_t              field_count;
    struct grid           grid;
    struct span           range;
    struct reading_rules *rules; /* NULL: the broker has no statistics */

    enum series_need need;
    bool             has_flat_names;         /* `field` has results of body_field_flatten() */
    bool             merges_fields;          /* every path counts as the only field */
    uint32_t         topics_max, points_max; /* 0: those of GET /series */
    /* Each end of the range lies this much earlier, by less than a millisecond. */
    uint32_t from_lead_ns, until_lead_ns;
    bool     shows_ns;     /* with NEEDS_LAST: the caller needs summary.last_ns */
    bool     is_backward;  /* the statistics begin with the newest day */
    size_t   caller_bytes; /* the memory that the caller holds for the same request */

    struct courses *courses; /* with NEEDS_FIGURES; see course.h */

    /* On days on which a field has one of these kinds, its topic is read as with NEEDS_MESSAGES. */
    unsigned single_kinds;
    void (*on_name)(void *ctx, struct str topic, struct str path, unsigned kinds);
    /* A caller that sets these two folds the readings itself, and the set gets no points.  The
     * first gets a reading or NULL for each field.  Only the time of the sample is set for sure. */
    void (*on_sample)(void *ctx, struct str topic, const struct sample *s,
                      const struct reading *const *readings);
    void (*on_sum)(void *ctx, struct str topic, const struct series_sum *sum);
    /* With NEEDS_LAST, returns the time of the last reading that the caller has, or -FAR_MS. */
    int64_t (*find_last_ms)(void *ctx, struct str topic, uint32_t field);
    /* With NEEDS_MESSAGES, returns true if the topic's further times are not needed.  An empty
     * topic stands for all.  May be NULL. */
    bool (*has_enough)(void *ctx, struct str topic);
    void (*on_clear)(void *ctx); /* takes back the calls above; may be NULL */
    void *ctx;

    enum series_outcome  outcome; /* after any but SERIES_OK, the set must not be written */
    struct series_topic *topic, named_field[SERIES_NAMED_FIELDS_MAX]; /* sorted */
    uint32_t             topic_count, named_field_count, point_count;
    uint32_t             piece_count; /* that wait in split rows (split_row.h) */
    uint64_t             message_count, value_count;
    struct decoder       decoder;

    /* The read that fills the set lends it the corrections of history.  All three may be NULL. */
    const struct deletions   *deletions;
    const struct rename_view *renames;
    const struct leg         *leg; /* see series_enter_leg() */
    struct {
        struct span range;
        uint32_t    from_lead_ns, until_lead_ns;
    } outside_leg;
};

static inline uint32_t
series_points_max(const struct series_set *set)
{
    return set->points_max > 0 ? set->points_max : SERIES_POINTS_MAX;
}

/* Returns the milliseconds that the range touches. */
static inline struct span
series_times(const struct series_set *set)
{
    return (struct span){set->range.from - (set->from_lead_ns > 0), set->range.until};
}

static inline bool
series_has_time(const struct series_set *set, int64_t ms, uint32_t ns)
{
    return ms >= set->range.from - (ns + set->from_lead_ns >= MS_NS) &&
           ms < set->range.until - (ns + set->until_lead_ns >= MS_NS);
}

/* Returns true if the times lie within the range and within one step. */
bool series_fits(struct series_set *set, struct span times);
/* Returns the index of the field with this path, or SERIES_NO_FIELD. */
uint32_t series_field_index(const struct series_set *set, struct str path);
/* Returns the time of the message's readings. */
int64_t series_time_of(const struct series_set *set, const struct entry *e);
/* Finds the message's value for each field of the set, or NAN.  Returns the readings' time. */
int64_t series_find_values(struct series_set *set, const struct entry *e, double *values);

/* ---- renames ---- */

static inline bool
series_is_renamed(const struct series_set *set, struct str topic)
{
    return set->renames && renames_concern(set->renames->all, topic);
}

static inline struct span
series_leg_times(const struct series_set *set)
{
    return set->leg ? set->leg->times : SPAN_ALL;
}

/* A renamed topic is added leg by leg, under the name leg->to.  While a leg is entered, the set has
 * only its times, and finds fields by their old paths.  NULL leaves the leg. */
void series_enter_leg(struct series_set *set, const struct leg *leg);
/* Replaces a stored path with its newest name.  Returns false if it belongs to another leg. */
bool series_rename_path(const struct series_set *set, struct str *path);
/* Returns false if another leg counts the messages of the current one. */
bool series_counts_messages(const struct series_set *set);

/* ---- adding ---- */

/* Adds the message's values if they are in the range.  Returns true if the outcome is still OK. */
bool series_add(struct series_set *set, const struct entry *e);
/* Adds a value or NAN for each field, at the time of the sample. */
void series_add_values(struct series_set *set, struct str topic, const struct sample *s,
                       const double *values);
/* Adds to the step that contains the time.  `field` is an index, or SERIES_MESSAGES. */
void series_add_summary(struct series_set *set, struct str topic, uint32_t field, int64_t ms,
                        const struct summary *values);
/* Returns true if the point is new. */
bool series_merge_point(struct series_points *list, int64_t start_ms, const struct summary *values);
/* Names a path that has values, for an answer without series. */
void series_name_field(struct series_set *set, struct str path);
/* Takes back all that has been added. */
void series_clear(struct series_set *set);
void series_fini(struct series_set *set);

/* ---- results ---- */

/* Returns NULL if the topic has no values. */
const struct series_topic *series_find_topic(const struct series_set *set, struct str name);
/* Returns how often a message has no value for a field. */
uint64_t series_skipped(const struct series_set *set);

#endif
