/* newest.h - knows a time after which a topic has no sample, and none of its rows begins.
 *
 * The newest point of 5,000 series would otherwise cost a block of each, or 20 µs a series.  The
 * time has nanoseconds, because series often report in the same millisecond.  It is only in memory,
 * and a deletion does not lower it. */
#ifndef HISTORY_STORE_NEWEST_H
#define HISTORY_STORE_NEWEST_H

#include "history/store/keeper.h"

static inline void
newest_raise(struct kept_topic *t, int64_t ms, uint32_t ns)
{
    if (ms >= 0)
        t->newest_ns = ms < INT64_MAX / MS_NS ? time_max(t->newest_ns, ms * MS_NS + ns) : INT64_MAX;
}

/* Makes t->newest_ns valid for good, by a look at the topic's last day in the file. */
void newest_load(struct statistics *st, struct kept_topic *t);

#endif
