/* old_points.h - keeps the written points that are not their series' newest away from `when`.
 *
 * For an alarm, a series is the points of one topic that have something which the alarm reads.  It
 * may be an own topic, another topic (join.h), or a `device`.  series.h has the rule.
 *
 * A start sees only the last message of each topic, which may be an old point.  Notes (notes.h) and
 * states say how new the newest point is, but not what it contains, and a new alarm has neither.
 * So the alarm *seeks* the newest point in the log (search.h), while it is already running, if
 *
 *     the start has met an old point, and not the newest one, or
 *     a series without a note has a point that has arrived more than a minute late.
 *
 * The latter point is *in doubt* until then.  It changes no state, but it does count as a fresh
 * value of a topic that is not missing, whose timer would otherwise begin when the search ends. */
#ifndef AUTOMATION_ALARMS_OLD_POINTS_H
#define AUTOMATION_ALARMS_OLD_POINTS_H

#include "automation/alarms/automaton.h"

void old_points_init(struct automaton *a);
/* Sets a->point and a->standing for the present message.  `is_from_log` is false for a message
 * of automaton_recall(), which may be ahead of others that the alarm has yet to take. */
void old_points_judge(struct automaton *a, const struct entry *e, bool is_from_log);
/* Takes the cause of a state that another task has published at `time`. */
void old_points_recall(struct automaton *a, struct str topic, struct point_age cause,
                       struct wall time);
void old_points_update_notes(struct automaton *a);
/* Drops the rows of deleted points, or all if `deletions` is NULL. */
void old_points_forget(struct automaton *a, const struct deletions *deletions);

/* Returns false if nothing is sought.  Otherwise, the whole log has to follow, in its order. */
bool old_points_begin_search(struct automaton *a);
void old_points_search(struct automaton *a, const struct entry *e);
void old_points_end_search(struct automaton *a);
/* Passes one point that a search has found to automaton_take().  Returns false if there is none. */
bool old_points_take_found(struct automaton *a);

#endif
