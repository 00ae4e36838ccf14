/* filter.h - topic names and the patterns that match them, as in MQTT 5.0 section 4.7.
 *
 * A topic is UTF-8, 1..512 bytes, at most 32 levels, without control characters
 * and without '+' and '#'.  In a filter '+' stands for one level and '#', at the end,
 * for the rest, its parent included.  Topics that begin with '$' are not matched
 * by a wildcard in front.  Empty levels are levels. */
#ifndef CORE_TOPICS_FILTER_H
#define CORE_TOPICS_FILTER_H

#include "base/str.h"
#include "core/types/types_retained.h"

/* NULL when valid, else what is wrong, for the user. */
const char *topic_problem(struct str topic);
const char *filter_problem(struct str filter);
/* The same for clients, who have no access to the topics of core/types/types_record.h. */
const char *client_topic_problem(struct str topic);
const char *client_filter_problem(struct str filter);
/* Both valid. */
bool filter_match(struct str filter, struct str topic);
bool filter_is_literal(struct str filter);
/* A names_want, over topics sorted by their bytes; `filter` is a struct str. */
enum names_next filter_next(const void *filter, struct str topic, struct buf *from);

/* The level at the front of `rest`, which moves behind it.  *more tells whether a '/' followed, and
 * so another level, which may be empty. */
struct str filter_level(struct str *rest, bool *more);
static inline bool
filter_level_is(struct str level, char c)
{
    return level.n == 1 && level.p[0] == (uint8_t)c;
}

#endif
