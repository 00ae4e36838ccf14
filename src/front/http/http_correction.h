/* http_correction.h - what the requests that correct history share (docs/operation/CORRECT.md). */
#ifndef FRONT_HTTP_HTTP_CORRECTION_H
#define FRONT_HTTP_HTTP_CORRECTION_H

#include "front/http/http_range.h"
#include "series/series.h"

/* A read of one topic, as charts show it.  The caller zeroes it, sets visitor.done and the fields
 * of the set, and ends with series_fini(). */
struct correction_read {
    struct range_visitor visitor; /* first, so that the callbacks find the struct */
    struct series_set    set;
};

/* Each of these functions returns false if it has answered the request with an error. */

/* Checks that the engine and all members can correct history. */
bool http_correction_admit(struct conn *c);
/* Decodes the parameters with these names, which end with NULL, into `room`.  That has form.n
 * bytes, and the values are zeroed.  Others and repeated ones are refused, for the reason in
 * http_removal.h. */
bool http_correction_parse(struct conn *c, struct str form, const char *const *names,
                           struct str *values, uint8_t *room);
/* Parses the value of a time parameter. */
bool http_correction_parse_time(struct conn *c, struct str text, struct wall *time);
bool http_correction_refuse(struct conn *c, const char *detail);
/* Empties the set, and begins to fill it with at most this many steps. */
bool http_correction_read(struct conn *c, struct correction_read *r, struct str topic,
                          struct span times, int64_t step_count);

#endif
