/* qos2_replica.h - lets the server read the QoS 2 replicas that peers have sent (takeover.h), and
 * keep them across a restart. */
#ifndef CORE_TAKEOVER_QOS2_REPLICA_H
#define CORE_TAKEOVER_QOS2_REPLICA_H

#include "core/types/types_take.h"

struct broker;

/* Returns the replica of the client `key` if it stems from a connection before the one with this
 * stamp, or else NULL.  Its vector may be incomplete.  The result is valid until core's next step,
 * and the replica is freed SESSION_COPY_KEEP_MS after the first such call. */
const struct handover *broker_earlier_replica(struct broker *b, uint64_t key, uint64_t stamp);

/* Calls `visit` for each replica whose broker is not linked, and so cannot send it again.  It
 * leaves out those whose client has connected since.  The argument is borrowed, and `visit` must
 * not call into core. */
void broker_visit_orphaned_replicas(const struct broker *b,
                                    void (*visit)(void *ctx, const struct orphaned_replica *r),
                                    void *ctx);
/* Takes back a replica that an earlier process with this disk has visited.  Core copies it, unless
 * its broker is no longer a member. */
void broker_restore_replica(struct broker *b, const struct orphaned_replica *r);

#endif
