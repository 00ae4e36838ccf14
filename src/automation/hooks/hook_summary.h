/* hook_summary.h - turns several states of alarms into one, which fits into a notification.
 *
 * A summary has the keys of a state, so a hook's expressions need not know of it.  Only the newest
 * state of each topic counts, and the summary is "on" if any of those is.  Its message has a few
 * sentences, and names the other topics:
 *
 *     plug/2 has been silent for 1h.
 *     Also on (94): plug/7, plug/8, …
 *     plug/1 has been silent for 1h. The alarm quiet has ended for plug/1. */
#ifndef AUTOMATION_HOOKS_HOOK_SUMMARY_H
#define AUTOMATION_HOOKS_HOOK_SUMMARY_H

#include "base/buf.h"
#include "core/types/types.h"

/* There is at least one state, and those of each topic are in order.  The result borrows
 * from them and from `body`.  With `lists_states`, its key "states" has all their bodies. */
struct entry hook_summary_make(const struct entry *const *states, uint32_t count, bool lists_states,
                               struct buf *body);

#endif
