/* hook_merge.h - decides when a hook with `merge` posts the state of an alarm.
 *
 * By default, ntfy takes 60 notifications at once and then one every 5 s.  So after 100 devices
 * have fallen silent, the alarm of a freezer would be more than three minutes late.
 *
 * The states of one alarm form a *lane*.  An accepted request closes its lane for a minute.  The
 * states that have arrived by then are posted as one summary (hook_summary.h).  A waiting state
 * keeps its lease, so the group hands it out again after a crash or a takeover.
 *
 * The web UI creates an alarm for each sensor, and one power cut hits them all.  So two lanes are
 * shared: one for the states with ALARM_OUTAGE_HEADER, and one for those of blind alarms.  Sensors
 * that report every 5 minutes are missed one by one over 5 minutes.  A shared lane therefore closes
 * for as long as it has been busy, and posts after 0, 1, 2, 4, 8, 12 ... minutes. */
#ifndef AUTOMATION_HOOKS_HOOK_MERGE_H
#define AUTOMATION_HOOKS_HOOK_MERGE_H

#include "base/list.h"
#include "base/map.h"
#include "core/types/types.h"

struct hook_merger {
    struct map  by_key;
    struct list lanes; /* in the order of their last requests */
};

void hook_merge_init(struct hook_merger *m);
void hook_merge_fini(struct hook_merger *m);

/* Returns a hash, or 0 if the state has no sentence that a summary could quote. */
uint64_t hook_merge_lane_of(const struct entry *state);
/* Returns the time from which the lane may have its next request. */
struct mono hook_merge_due_time(const struct hook_merger *m, uint64_t lane);
/* Call it when the endpoint has accepted a request of the lane. */
void hook_merge_close_lane(struct hook_merger *m, uint64_t lane, struct mono now);

#endif
