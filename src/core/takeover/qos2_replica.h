/* qos2_replica.h - lets the server read the QoS 2 replicas that peers have sent (takeover.h). */
#ifndef CORE_TAKEOVER_QOS2_REPLICA_H
#define CORE_TAKEOVER_QOS2_REPLICA_H

#include "core/types/types_take.h"

struct broker;

/* Returns the replica of the client `key` if it stems from a connection before the one with this
 * stamp, or else NULL.  Its vector may be incomplete.  The result is valid until core's next step,
 * and the replica is freed SESSION_COPY_KEEP_MS after the first such call. */
const struct handover *broker_earlier_replica(struct broker *b, uint64_t key, uint64_t stamp);

#endif
