/* pattern.h - regular expressions that run in bounded time, by PCRE2.
 *
 * PCRE2 backtracks, so some patterns need exponential time.  It can stop after a number of steps,
 * but does not say how many a match has taken.  So a match is tried with a rising limit, and each
 * limit is charged to a budget that all matches of a query share. */
#ifndef FRONT_INFLUX_PATTERN_H
#define FRONT_INFLUX_PATTERN_H

#include "base/str.h"

struct influx_pattern;

/* Returns NULL, and writes the reason, if the text is invalid. */
struct influx_pattern *influx_pattern_new(struct str text, char *problem, size_t problem_bytes);
void                   influx_pattern_free(struct influx_pattern *p);

/* Returns true if the pattern matches a part of the text.  If the steps do not suffice, it returns
 * false and leaves *steps negative. */
bool influx_pattern_matches(struct influx_pattern *p, struct str text, int64_t *steps);

/* If the pattern has the form ^TEXT$, as for one value of a variable of Grafana, returns TEXT
 * without its escapes.  Otherwise p is NULL.  `room` must be as long as the pattern. */
struct str influx_pattern_literal(struct str pattern, uint8_t *room);

#endif
