/* http_range.h - GET /topics/{filter} with `last`, `until` or `order`, and the code that it shares
 * with GET /series/{filter}.  docs/reference/HISTORY.md describes both. */
#ifndef FRONT_HTTP_HTTP_RANGE_H
#define FRONT_HTTP_HTTP_RANGE_H

#include "front/http/http_poll.h"
#include "front/range.h"

/* The parts of a request that http_poll.c has read. */
struct http_range_request {
    struct range        range; /* with the filters, `after`, `is_backward` and `is_early` */
    struct str          since, until, page; /* decoded; p is NULL if one is missing */
    uint32_t            limit, last;        /* the latter is 0 if it is missing */
    enum http_poll_kind kind; /* a stream must have `last`, and goes forward without an end */
};

/* Answers the request, at once if it is invalid. */
void http_range_begin(struct conn *c, const struct http_range_request *request);

/* Parses a duration, which counts back from `now`, a date and time (base/when.h), or the
 * milliseconds since 1970. */
bool http_time_parse(struct str text, struct wall now, struct wall *time);
#define HTTP_TIME_FORMS "a time such as 90s, 10m, 2h, 7d, 14:30, 2026-01-02 or 2026-01-02T14:30Z"

/* Each of the next four functions returns false if it has answered the request with an error. */

/* Sets range->since and range->until from two parameters, whose p is NULL if they are missing. */
bool http_range_read_times(struct conn *c, struct str since, struct str until, struct wall now,
                           struct range *range);
/* Checks the engine and the client's rights, and calls server_read_range(). */
bool http_range_start(struct conn *c, const struct range *range, struct range_visitor *visitor);
/* Does the same for a further read of a request whose rights have been checked. */
bool http_range_continue(struct conn *c, const struct range *range, struct range_visitor *visitor);
/* Call it first in the visitor's done().  It also returns false if `c` is NULL. */
bool http_range_end(struct conn *c, const struct range_result *result);

/* Answers with this body, and may take its memory. */
void http_range_reply(struct conn *c, struct http_said *said, struct buf *body);

#endif
