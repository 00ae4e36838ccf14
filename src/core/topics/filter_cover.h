/* filter_cover.h - compares two topic filters by the topics that they match.
 *
 * Access control needs this: a user who may read "site/#" may subscribe to "site/+/temp", because
 * the first filter covers the second.  "site/+/temp" and "site/7/#" only overlap: both match
 * "site/7/temp", but neither covers the other.
 *
 * All filters must be valid according to filter.h, whose rules of matching apply here too.  "a/#"
 * matches "a", and so covers it.  A filter that begins with a wildcard matches no topic that begins
 * with '$', so "#" neither covers nor overlaps "$SYS/#".  Two filters that both begin with '$' are
 * compared like any others; the functions do not check whether clients may use those topics. */
#ifndef CORE_TOPICS_FILTER_COVER_H
#define CORE_TOPICS_FILTER_COVER_H

#include "base/str.h"

/* Among a user's allow rules, this filter stands for the topics that begin with '$', which "#"
 * leaves out (server/access/rights.c).  Everywhere else, it is an ordinary filter. */
#define FILTER_DOLLAR_TOPICS "$*/#"

/* Returns true if `wide` matches every topic that `filter` matches.  It compares level by level,
 * so only "#" covers "#", although "+/#" matches the same topics. */
bool filter_covers(struct str wide, struct str filter);
/* Returns true if at least one topic matches both filters. */
bool filter_overlaps(struct str a, struct str b);

#endif
