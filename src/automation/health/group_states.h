/* group_states.h - the broker's own alarm for work groups, with the engine `jetstream`.
 *
 * Alarms need the log of the embedded engine, but hooks do not.  So the coordinator publishes a
 * state whenever a trouble of a group begins or ends, with the topic and body of the alarm's.
 *
 * The alarm's record lists the troubles that are on, for the next coordinator.  Once that record
 * exists, the states have the rights of their subjects at every broker. */
#ifndef AUTOMATION_HEALTH_GROUP_STATES_H
#define AUTOMATION_HEALTH_GROUP_STATES_H

#include "base/buf.h"
#include "front/own_publish.h"

/* The alarm of 0.4.0 watches only $SYS/brokers and $SYS/sections, and may run for the cluster. */
#define GROUP_SUBJECTS "$SYS/sections/group/"

struct server;

/* The last change, which is taken back and repeated if a publish fails.  The owner frees `before`.
 */
struct group_states {
    struct buf         before; /* the record */
    struct own_receipt receipt;
};

void group_states_open(struct server *s);
void group_states_close(struct server *s);
/* Returns the troubles that are on, as the lines of troubles.h. */
struct str group_states_recall(const struct server *s);
/* Takes this broker's troubles, once a second. */
void group_states_update(struct group_states *states, struct server *s, struct str lines);

#endif
