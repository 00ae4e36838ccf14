/* query_figures.h - the part of a query (query_part.h) with NEEDS_FIGURES.
 *
 * It gives one day of one topic to the fold's courses (history/series/course.h).  An hour comes
 * from its row if the row has figures, and no step divides it.  Otherwise it comes from the blocks,
 * unless they turn out to have fewer readings than the row. */
#ifndef STORE_STATISTICS_QUERY_FIGURES_H
#define STORE_STATISTICS_QUERY_FIGURES_H

#include "history/store/query_part.h"

/* Returns the days to read for the topic.  They go back to each field's last number before the
 * query's range, however old that is.  A meter needs the margin of history/series/meter.h, too. */
struct span query_figures_find_days(struct query_part *p, const struct feed *f,
                                    struct kept_topic *t);

/* These two return true if samples remain to be read. */
bool query_figures_begin(struct query_part *p, struct kept_topic *t);
bool query_figures_continue(struct query_part *p);
void query_figures_end(struct query_part *p);

#endif
