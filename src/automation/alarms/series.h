/* series.h - the order of the written points of one series, as an alarm sees it.
 *
 * A script that fills yesterday's gap says nothing about today.  So the point with the latest own
 * time is the newest, however late it has arrived.  But a wrong clock must not silence an alarm for
 * good, so two kinds of points begin a new *era*, in which all earlier messages are outdated:
 *
 *     a point that lay in the future when it arrived; any later point is newer than it
 *     an older point, when only older points have been coming for an hour
 *
 * The hour begins with the first older point, because a sensor that reports only changes may be
 * quiet for longer.  It is measured by the times of the messages, so that a replay of the log comes
 * to the same result. */
#ifndef AUTOMATION_ALARMS_SERIES_H
#define AUTOMATION_ALARMS_SERIES_H

#include "automation/alarms/rows.h"

struct point_age {
    struct rank rank;    /* zero: the message is not a point */
    int64_t     time_ns; /* INT64_MIN for a point from the future */
    uint64_t    era;     /* the Lamport time of the point that has begun it, or 0 */
};

/* A zeroed struct has had no point. */
struct series {
    struct point_age newest;
    struct wall      arrival;     /* of the newest point */
    struct wall      older_since; /* the first arrival of an older point after that, or 0 */
};

/* Returns a zeroed age unless the message is a written point. */
struct point_age point_age_of(const struct entry *e);
/* Like rank_compare().  Any point is newer than a zeroed age. */
int point_age_compare(struct point_age a, struct point_age b);

/* Makes the point the newest one, unless it is older.  Returns whether it is now the newest. */
bool series_raise(struct series *s, struct point_age point, struct wall arrival);
/* Does the same, and also counts the hour.  The points have to come in the order of the log. */
bool series_take(struct series *s, struct point_age point, struct wall arrival, struct wall now);

#endif
