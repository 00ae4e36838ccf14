/* saved_checkpoints.h - keeps the checkpoints of the other brokers on this broker's disk.
 *
 * The clients of a dead broker resume at its last checkpoint (checkpoint.h), which its peers hold
 * in memory.  If those peers restart as well, the only position left is "since" in each session's
 * record.  That may be days old, and the clients would get the messages of those days again.
 *
 * So once a second, a broker saves each checkpoint that has advanced as a row of its local state.
 * The rows are slots: a new process takes the slot of the oldest checkpoint. */
#ifndef FRONT_MQTT_CLUSTER_SAVED_CHECKPOINTS_H
#define FRONT_MQTT_CLUSTER_SAVED_CHECKPOINTS_H

#include "base/str.h"

struct mqtt_server;

/* Saves the checkpoints that have advanced.  Call it each second if the cluster has other
 * brokers. */
void mqtt_checkpoints_save(struct mqtt_server *mqtt);
/* Reads one row at the start, and gives its checkpoint back to the server. */
void mqtt_checkpoints_restore(struct mqtt_server *mqtt, struct str name, struct str row);

#endif
