/* series_query.h - a question about readings, and the fold that makes its answer.
 *
 *     query --> source --> samples and sums --> fold --> answer
 *
 * The source (history/store/source.h) has applied replacement, deletions and renames, so a fold
 * gets each reading once, either alone or within a sum.  The times may come in any order. */
#ifndef HISTORY_SERIES_SERIES_QUERY_H
#define HISTORY_SERIES_SERIES_QUERY_H

#include "history/decode/decode.h"
#include "history/series/grid.h"
#include "history/series/query_room.h"

struct feed;

/* The last two stand for the index of a field.  Sums of SERIES_MESSAGES count messages. */
enum { QUERY_FIELDS_MAX = 2048, SERIES_NO_FIELD = QUERY_FIELDS_MAX, SERIES_MESSAGES };

enum series_need {
    NEEDS_ALL,      /* as the next, with counts of messages, and names until a number is found */
    NEEDS_POINTS,   /* a sum may stand for readings of one step */
    NEEDS_LAST,     /* only the last reading of each series; the query must be backward */
    NEEDS_MESSAGES, /* samples, and sums only where the samples are gone */
    NEEDS_FIGURES,  /* courses (course.h), which also take the readings before the range */
    NEEDS_NAMES,    /* only the names of the series */
    /* The rest are *surveys*.  They only ask whether some reading exists, so the fold may get a
     * reading twice, or one that a point has replaced. */
    NEEDS_SPANS,   /* samples, and sums without values whose times enclose all other readings */
    NEEDS_DAYS,    /* a sample or a sum for each day with readings */
    NEEDS_NUMBERS, /* samples, and the calls of on_other_number() */
};

/* These bits are stored in statistics_kinds. */
enum kind_bit {
    KIND_NUMBER  = 1 << READING_NUMBER,
    KIND_INTEGER = 1 << READING_INTEGER,
    KIND_BOOLEAN = 1 << READING_BOOLEAN,
    KIND_TEXT    = 1 << READING_TEXT,
    KIND_END     = 1 << READING_END,
    KIND_LONG    = 1 << 8, /* an integer that a double may round */
    KIND_WORD    = 1 << 9, /* beside KIND_TEXT: a state of an MQTT topic, such as "heat" */
};

/* Sensors send the other texts instead of a number. */
static inline bool
reading_is_word(const struct reading *r)
{
    return r->kind == READING_TEXT && r->text.n > 0 &&
           !str_eq_nocase(r->text, STR("unavailable")) && !str_eq_nocase(r->text, STR("unknown")) &&
           !str_eq_nocase(r->text, STR("nan"));
}

/* The words "off" and "on" are stored as 0 and 1.  No word stands for any *other number*. */
static inline bool
number_is_other(double number)
{
    return number != 0 && number != 1;
}

static inline unsigned
reading_kind_bit(const struct reading *r)
{
    return r->kind == READING_INTEGER && r->integer / (INT64_C(1) << 53) != 0 ? KIND_LONG
                                                                              : 1u << r->kind;
}

/* A probe sees only the log, or only the newest message of each topic.  planner.h chooses it. */
enum log_probe { PROBE_NONE, PROBE_LOG, PROBE_NEWEST };

/* A query never changes while it runs, and borrows all that it points to. */
struct series_query {
    struct str        filter;
    const struct str *field;
    uint32_t          field_count;
    /* A field is a path, a result of body_field_flatten(), or the one name for all paths. */
    enum { MATCH_PATH, MATCH_FLAT_NAME, MATCH_ANY } match;
    struct span           range;
    uint32_t              from_lead_ns, until_lead_ns; /* each end lies this much earlier */
    struct grid           grid;
    struct reading_rules *rules; /* NULL: the broker has no statistics */
    enum series_need      need;
    unsigned              single_kinds; /* readings of these kinds have to come as samples */
    bool                  shows_ns;     /* with NEEDS_LAST: the fold needs summary.last_ns */
    bool                  is_backward;  /* the newest readings should come first */
    enum log_probe        probe;

    /* Returns the other written topic that forms one series with this one, or an empty text.  The
     * function may be NULL.  With a `room` of TOPIC_BYTES_MAX, it also names a twin that the answer
     * does not show, and that need not exist. */
    struct str (*find_twin)(const void *ctx, struct str topic, uint8_t *room);
    const void *twin_ctx;
    /* The answer may prefer one twin, and leave out the other one's readings on the days that both
     * have.  The first function returns true for both topics of such a pair, and the second for the
     * topic and time that are left out.  Both are NULL if there is no such pair. */
    bool (*prefers_a_twin)(const void *ctx, struct str topic);
    bool (*leaves_out)(const void *ctx, struct str topic, int64_t ms);
};

static inline bool
series_query_is_survey(const struct series_query *q)
{
    return q->need >= NEEDS_SPANS;
}

/* Returns the milliseconds whose readings the fold takes. */
static inline struct span
series_query_times(const struct series_query *q)
{
    return (struct span){q->need == NEEDS_FIGURES ? -FAR_MS : q->range.from - (q->from_lead_ns > 0),
                         q->range.until};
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
        SUM_BARE,  /* a row whose readings are gone; it is empty if it begins before the range */
        SUM_REST,  /* the same, less the count and the sum of those that on_sample() has got */
    } kind;
    uint32_t            field;
    struct span         times;
    struct summary      values;
    struct series_shape shape; /* only with NEEDS_MESSAGES */
};

#define DAMAGE_WARNING                                                                             \
    "readings may be missing, because statistics.db is damaged, lost or unreadable: see 'hearsay " \
    "status'"

struct series_fold {
    void *ctx;
    /* Gets a reading or NULL for each field of the query.  The topic is feed->leg.to. */
    void (*on_sample)(void *ctx, const struct feed *feed, const struct sample *s,
                      const struct reading *const *readings);
    void (*on_sum)(void *ctx, const struct feed *feed, const struct series_sum *sum);
    void (*on_name)(void *ctx, struct str topic, struct str path, unsigned kinds);
    void (*on_clear)(void *ctx); /* takes back the calls above; may be NULL */
    struct courses *courses;     /* with NEEDS_FIGURES, the statistics add to these directly */

    /* With NEEDS_LAST, returns the time of the last reading that the fold has, or -FAR_MS. */
    int64_t (*find_last_ms)(void *ctx, struct str topic, uint32_t field);
    /* With NEEDS_MESSAGES, returns true if the topic's further times are not needed.  An empty
     * topic stands for all.  May be NULL. */
    bool (*has_enough)(void *ctx, struct str topic);
    /* Returns the first and the last nanosecond in which the topic's readings can still change the
     * answer.  May be NULL. */
    struct span (*find_needed_ns)(void *ctx, struct str topic);
    /* Learns that a field has had words, also outside the range.  May be NULL. */
    void (*on_words)(void *ctx, struct str topic, uint32_t field);
    /* With NEEDS_NUMBERS, the first returns true while the fold wants to know whether the field has
     * another number than 0 and 1.  The second learns that it has. */
    bool (*seeks_other_number)(void *ctx, struct str topic, uint32_t field);
    void (*on_other_number)(void *ctx, struct str topic, uint32_t field);

    struct query_room *room;                /* NULL: the memory is not counted */
    size_t             bytes, source_bytes; /* that the request and its source hold */
    bool               is_stopped;          /* by the fold itself, or for lack of room */
    bool               has_met_damage; /* the statistics could not be read, or are being salvaged */
    struct span        outdated;       /* includes the hours that it has got from outdated rows */
};

enum { OUTDATED_WARNING_BYTES = 320 };

/* Writes the warning for a fold's `outdated`, which must not be empty. */
void series_explain_outdated(struct span times, char text[OUTDATED_WARNING_BYTES]);

/* Call it when one of the two counts of bytes has grown. */
static inline void
series_fold_take_room(struct series_fold *f)
{
    if (f->room && !query_room_hold(f->room, f->bytes + f->source_bytes))
        f->is_stopped = true;
}

#endif
