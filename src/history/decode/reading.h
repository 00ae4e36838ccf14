/* reading.h - the values and the time of a message, as a broker with statistics sees them.
 *
 * A *reading* is one value of a message.  Besides the numbers and words of body_fields.h, such a
 * broker accepts a few more words, numbers with a known unit, and bodies that end with a zero byte.
 * A list of units is needed because ids such as "3f" and versions such as "2beta" look the same.
 *
 * The time of a reading may differ from that of its message, as after an outage of a bridge.  A
 * time that is far from the message's is ignored, since it comes from a wrong clock. */
#ifndef SERIES_READING_H
#define SERIES_READING_H

#include "core/types/types.h"
#include "history/decode/body_fields.h"
#include "history/series/summary.h"
#include "io/zone.h"

/* A reading is at most so much later than its message. */
#define READING_AHEAD_MS HOUR_MS
/* A reading that is further from its message, in either direction, is *late*. */
#define READING_LATE_MS INT64_C(60000)

enum { READING_BODY_BYTES_MAX = 1 << 20 }; /* a longer body has no readings */

/* Like body_fields_visit() and body_field_parse(), with the further forms. */
bool reading_visit(struct str body, body_field_visitor *visit, void *ctx);
bool reading_parse(struct str text, double *value);

/* Parses a date with a time (base/when.h), or the seconds, milliseconds, microseconds or
 * nanoseconds since 1970, which it tells apart by their size. */
bool reading_parse_time(struct str text, int64_t *ms);
#define DELAYED_ID_HEADER "meta-delayed-id: "
/* Returns the rest of the first line that begins with `name`, or an empty text. */
struct str reading_find_header(struct str headers, struct str name);
/* Returns true if the message stands for a line of line protocol (influx_topic.h). */
bool reading_find_point_time(const struct entry *e, int64_t *time_ns);

struct reading_rule;
/* Returns the time of the message's readings. */
int64_t reading_time(const struct entry *e, const struct reading_rule *rule);
/* Finds by how much the time in the body is ahead of the message's, however implausible that is.
 * Returns false if the body has no time. */
bool reading_clock_offset(const struct entry *e, const struct reading_rule *rule,
                          int64_t *ahead_ms);

/* ---- the operator's rules for topics ---- */

struct reading_rule {
    struct str filter, time_field;
    bool       is_counted;      /* the topic has statistics */
    bool       outlasts_expiry; /* its readings stay when their messages expire */
    bool       omits_lines;     /* /write packs its lines (packed_write.h) */

    const struct zone *zone; /* of the times that name none; NULL: that of the process */
    int64_t stale_after_ms;  /* a value holds for at most this long; 0: until the next reading */

    struct str counter; /* declares the kinds of its counters (core/types/types_counter.h) */

    int64_t keep_ms, readings_ms; /* shorter than those of the broker; 0: the section has none */
};

/* An immutable blob. */
struct reading_rules {
    uint64_t            version;    /* a hash of the rules' filters and `is_counted` */
    int64_t             durations;  /* a hash of the rules that decide durations; 0: none does */
    int64_t             longest_ms; /* of these durations */
    uint32_t            count;
    struct reading_rule at[];
};

struct reading_rules *reading_rules_new(const struct topic_rule *rules, uint32_t count);
/* Returns the rule that holds for the topic.  Its texts and its zone lie in the blob. */
struct reading_rule reading_rules_find(const struct reading_rules *rules, struct str topic);

#endif
