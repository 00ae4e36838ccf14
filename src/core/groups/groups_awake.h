/* groups_awake.h - lets a turn skip the work groups to which nothing has happened.
 *
 * Each job takes several turns.  If every turn looked at all of a thousand groups, each job would
 * cost a thousand times the work of one look.  So a turn looks only at the groups that are *awake*.
 * A group wakes when it gets a record, a report, a message, a worker or a result, and may fall
 * asleep after the next turn.  The caller wakes all groups a few times a second, for the work that
 * only time makes due.  At least GROUPS_FEW groups stay awake, so a broker with few never skips
 * one. */
#ifndef CORE_GROUPS_GROUPS_AWAKE_H
#define CORE_GROUPS_GROUPS_AWAKE_H

#include "core/groups/groups.h"

enum { GROUPS_FEW = 8 };

/* Does nothing if the group does not exist. */
void group_wake(struct group *g);
void groups_wake_all(struct groups *gs);
bool group_is_awake(const struct group *g);
/* Returns the awake group that follows `g`, or the first one if `g` is NULL; NULL marks the end.
 * Groups may wake during the iteration, but do not apply records meanwhile. */
struct group *groups_next_awake(const struct groups *gs, const struct group *g);
/* Lets the groups sleep that have not been woken since the last call, and have nothing to write or
 * to report.  Call it at the end of a turn. */
void groups_let_sleep(struct groups *gs);

#endif
