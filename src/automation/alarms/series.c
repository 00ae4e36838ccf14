#include "automation/alarms/series.h"

#include "base/span.h"
#include "history/decode/reading.h"

enum { NS_PER_MS = 1000000, AHEAD_MS_MAX = 2000 };

static bool
lies_in_future(int64_t time_ns, struct wall now)
{
    return time_ns / NS_PER_MS > now.ms + AHEAD_MS_MAX;
}

static struct wall
later_of(struct wall a, struct wall b)
{
    return a.ms > b.ms ? a : b;
}

struct point_age
point_age_of(const struct entry *e)
{
    int64_t ns;
    if (!reading_find_point_time(e, &ns))
        return (struct point_age){0};
    return lies_in_future(ns, e->wall) ? (struct point_age){rank_of(e), INT64_MIN, e->lamport}
                                       : (struct point_age){rank_of(e), ns, 0};
}

int
point_age_compare(struct point_age a, struct point_age b)
{
    if (a.rank.lamport == 0 || a.rank.lamport < b.era)
        return -1;
    if (b.rank.lamport == 0 || b.rank.lamport < a.era)
        return 1;
    if (a.time_ns != b.time_ns)
        return a.time_ns < b.time_ns ? -1 : 1;
    return rank_compare(a.rank, b.rank);
}

bool
series_raise(struct series *s, struct point_age point, struct wall arrival)
{
    const int order = point_age_compare(point, s->newest);
    point.era       = point.era > s->newest.era ? point.era : s->newest.era;
    if (order > 0)
        *s = (struct series){.newest = point, .arrival = arrival};
    else if (order == 0)
        s->newest = point;
    return order >= 0;
}

bool
series_take(struct series *s, struct point_age point, struct wall arrival, struct wall now)
{
    if (series_raise(s, point, arrival))
        return true;
    if (point.rank.lamport <= s->newest.rank.lamport) /* it was written before the newest one */
        return false;
    /* The broker's own clock may have been set back. */
    now = later_of(now, arrival);
    if (s->older_since.ms == 0)
        s->older_since = later_of(arrival, s->arrival);
    if (s->older_since.ms > now.ms)
        s->older_since = now;
    if (arrival.ms - s->older_since.ms < HOUR_MS && !lies_in_future(s->newest.time_ns, now))
        return false;
    point.era = point.rank.lamport;
    return series_raise(s, point, arrival);
}
