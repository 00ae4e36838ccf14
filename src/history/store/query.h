/* query.h - gives a fold what the statistics have for it, in slices of a millisecond or two.
 *
 * The keys of all tables begin with the time.  So a query first chooses its topics, and then goes
 * through the days once, for all of them together.  query_part.h reads one topic of one day.
 *
 * Anything may happen to the statistics between two slices, so a query holds only ids.  The planner
 * (history/series/planner.h) knows which messages it has covered; the log supplies the rest. */
#ifndef STORE_STATISTICS_QUERY_H
#define STORE_STATISTICS_QUERY_H

#include "history/store/source.h"

struct statistics_query;

/* The source has to outlive the query. */
struct statistics_query *statistics_query_new(struct source *source);
/* Any thread may call it between two slices.  Accepts NULL. */
void statistics_query_free(struct statistics_query *q);

/* Runs one slice of a query that is not done.  After an error, the query is done and the fold is
 * empty again, so that everything is left to the log. */
void statistics_query_continue(struct statistics_query *q, struct statistics *st);
bool statistics_query_is_done(const struct statistics_query *q);

#endif
