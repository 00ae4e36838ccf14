/* groups_handover.h - lets the leases of work groups outlast an orderly stop of their broker.
 *
 * A worker does not stop working when its broker does.  If its lease were forgotten, a second
 * worker would get the same message, and the first one could not report its result.  So a stopping
 * broker writes the remaining time of each lease into a delta.  Until that time has passed, the
 * dispatcher does not grant the message, and any broker accepts group_settle() and group_extend()
 * for it.  That broker "adopts" the lease, under the worker id 0.  If the worker never calls, the
 * message is handed out again with the next attempt number, so that a late call of the first worker
 * cannot end the lease of the second.  This happens after the last attempt, too.
 *
 * Snapshots do not list these leases, and a writer soon overwrites its old deltas.  So a stopping
 * broker also writes down again the leases that others have handed over.  Each broker of a rolling
 * restart then finds all of them on its own disk.
 *
 * An older release reads such an entry as a delay before the next attempt.  It waits just as long,
 * but does not adopt the lease. */
#ifndef CORE_GROUPS_GROUPS_HANDOVER_H
#define CORE_GROUPS_GROUPS_HANDOVER_H

#include "core/groups/groups.h"

/* The dispatcher waits this much longer than a lease that was handed over. */
enum { GROUP_ADOPTION_GRACE_MS = 500 };

/* Returns the longest time for which a lease of this worker may outlast its broker.  0 means that
 * the worker cannot settle a message once its connection has ended. */
typedef uint64_t groups_lease_limit_ms(const void *ctx, uint64_t worker);

/* Returns true if every lease is settled or can be handed over. */
bool groups_can_hand_over(const struct groups *gs, groups_lease_limit_ms *limit_ms,
                          const void *ctx);
/* Queues for group_write() all leases that can be handed over.  The leases stay valid here, so
 * workers can still settle them.  A further call queues only those that have changed since. */
void groups_hand_over(struct groups *gs, groups_lease_limit_ms *limit_ms, const void *ctx,
                      struct mono now);
/* Returns the longest lease or retry delay in a delta, and 0 for any other record of a group.  For
 * that long, a snapshot does not replace the delta. */
uint64_t groups_longest_delay_ms(const struct record *r);

#endif
