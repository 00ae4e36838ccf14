/* http_correction.h - what the requests that correct history share (docs/operation/CORRECT.md). */
#ifndef FRONT_HTTP_HTTP_CORRECTION_H
#define FRONT_HTTP_HTTP_CORRECTION_H

#include "front/http/http_range.h"
#include "history/series/series.h"

struct tally {
    struct summary numbers;
    uint64_t       text_count;
    int64_t        first_ms;   /* FAR_MS without readings; exact only with NEEDS_MESSAGES */
    struct span    bare_times; /* of the rows that the read could not divide (history/series/split_row.h) */
};

/* A read of one topic, as charts show it.  The caller zeroes the struct, sets visitor.done and the
 * set's fields, and ends with series_fini().  The set's `need` chooses the result:
 *
 *     NEEDS_ALL        the set's points, or else the names of the topic's fields
 *     NEEDS_POINTS     the tally of one field
 *     NEEDS_MESSAGES   the time of that field's first reading, in the tally */
struct correction_read {
    struct range_visitor visitor; /* first, so that the callbacks find the struct */
    struct series_set    set;
    struct tally         tally;
};

/* Each of these functions returns false if it has answered the request with an error. */

/* Checks that the engine and all members can correct history. */
bool http_correction_admit(struct conn *c);
/* Decodes the form into `values`, which the caller has zeroed.  `names` ends with NULL, and `room`
 * has form.n bytes.  Unknown and repeated parameters are refused, because a misspelt dry-run must
 * not remove anything. */
bool http_correction_parse(struct conn *c, struct str form, const char *const *names,
                           struct str *values, uint8_t *room);
/* Parses the value of a time parameter. */
bool http_correction_parse_time(struct conn *c, struct str text, struct wall *time);
bool http_correction_refuse(struct conn *c, const char *detail);
/* Empties the set, and begins to fill it with at most this many steps. */
bool http_correction_read(struct conn *c, struct correction_read *r, struct str topic,
                          struct span times, int64_t step_count);

#endif
