/* http_correction.h - what the requests that correct history share (docs/operation/CORRECT.md). */
#ifndef FRONT_HTTP_HTTP_CORRECTION_H
#define FRONT_HTTP_HTTP_CORRECTION_H

#include "front/http/http_range.h"
#include "history/series/chart.h"

struct tally {
    struct summary numbers;
    uint64_t       text_count;
    int64_t        first_ms;   /* FAR_MS without readings; exact only with NEEDS_MESSAGES */
    struct span    bare_times; /* of the rows that the read could not divide */
};

/* A read of one topic, as charts show it.  The caller zeroes the struct, and sets visitor.done, the
 * fields, and their number in the query.  The query's `need` chooses the result:
 *
 *     NEEDS_ALL        the chart's points, or else the names of the topic's fields
 *     NEEDS_POINTS     the tally of one field
 *     NEEDS_MESSAGES   the time of that field's first reading, in the tally */
struct correction_read {
    struct range_visitor visitor; /* first, so that the callbacks find the struct */
    struct str           field[SERIES_NAMED_FIELDS_MAX];
    struct series_query  query;
    struct source       *source;
    struct chart         chart;
    struct series_fold   tallying;
    struct tally         tally;
};

void http_correction_fini(struct correction_read *r);

/* These requests ignore no parameter, because a misspelt dry-run must not remove anything. */
#define CORRECTION_USAGE                                                                           \
    "a parameter is unknown, repeated or wrongly encoded, so nothing was changed: use "
#define CORRECTION_STRICT(names)                                                                   \
    .unknown = CORRECTION_USAGE names, .repeated = CORRECTION_USAGE names,                         \
    .bad_escape = {400, "bad_parameter", CORRECTION_USAGE names}
#define CORRECTION_TOO_MANY                                                                        \
    "a limit is reached (8,192 removals of readings or 8 MiB of them, half of that for written "   \
    "points, or 64 names of one "                                                                  \
    "series): choose a span that includes earlier removals, delete the whole topics that have "    \
    "them, or use the old names"
#define CORRECTION_AMBIGUOUS                                                                       \
    "one field has '+' where another has a space, so nothing was changed: write %2B for '+', or "  \
    "%20 for a space"

/* The search for the field that a name with '+' means. */
struct spelling {
    struct str spaced; /* the field with spaces; p is NULL if the choice is made */
    uint32_t   read_count;
    bool       exists[2];    /* as it was sent, and with spaces */
    bool       prefers_plus; /* if neither exists */
};

/* Replaces *field with s->spaced, unless the topic has a field with '+'.  Returns OK; MORE if a
 * read has begun, after which the caller calls again; or REFUSED if it has answered the request, as
 * it does if both fields exist. */
enum err http_correction_spell(struct conn *c, struct correction_read *r, struct str topic,
                               struct str *field, struct spelling *s);

/* Returns why history cannot be corrected, or the status 0. */
struct http_problem http_correction_problem(struct conn *c);

/* Each of these functions returns false if it has answered the request with an error. */

/* Checks that the engine and all members can correct history. */
bool http_correction_admit(struct conn *c);
/* Parses the value of a time parameter. */
bool http_correction_parse_time(struct conn *c, struct str text, struct wall *time);
/* Drops the last result, and begins a read with at most this many steps. */
bool http_correction_read(struct conn *c, struct correction_read *r, struct str topic,
                          struct span times, int64_t step_count);

#endif
