/* hook_merge.h - decides when a hook with `merge` posts the state of an alarm.
 *
 * By default, ntfy takes 60 notifications at once and then one every 5 s.  So after 100 devices
 * have fallen silent, the alarm of a freezer would be more than three minutes late.
 *
 * The states of one alarm form a *lane*, and the states with ALARM_OUTAGE_HEADER form one more.  An
 * accepted request closes its lane for a minute.  The states that have arrived by then are posted
 * as one summary (hook_summary.h).  A waiting state keeps its lease, so the group hands it out
 * again after a crash or a takeover.
 *
 * A full disk raises many states: the broker's own alarm, and one for each alarm that goes blind.
 * The first of them is the disk's *speaker*.  The others are *covered*: the hook posts neither them
 * nor their all-clears.
 *
 * The merger lives only in memory.  Whatever it forgets causes a further request, and no loss. */
#ifndef AUTOMATION_HOOKS_HOOK_MERGE_H
#define AUTOMATION_HOOKS_HOOK_MERGE_H

#include "base/list.h"
#include "base/map.h"
#include "core/types/types.h"

struct hook_merger {
    struct map  by_key;
    struct list memos; /* the least recently written one first */
};

void hook_merge_init(struct hook_merger *m);
void hook_merge_fini(struct hook_merger *m);

/* Returns a hash, or 0 if the state has no sentence that a summary could quote. */
uint64_t hook_merge_lane_of(const struct entry *state);
/* Returns the time from which the lane may have its next request. */
struct mono hook_merge_due_time(const struct hook_merger *m, uint64_t lane);
/* Call it when the endpoint has accepted a request of the lane. */
void hook_merge_close_lane(struct hook_merger *m, uint64_t lane, struct mono now);

/* Takes note of a state that the hook is about to post, and returns true if it is covered. */
bool hook_merge_cover(struct hook_merger *m, const struct entry *state);

/* Call it for each accepted state.  `topic` is that of struct hook_state, and `unstored_lamport` is
 * 0 unless the state was posted from memory because the disk was full. */
void hook_merge_on_accepted(struct hook_merger *m, uint64_t topic, uint64_t unstored_lamport);
/* Returns true for the stored copy of a state that was posted from memory. */
bool hook_merge_is_repeat(const struct hook_merger *m, uint64_t topic, uint64_t lamport);

#endif
