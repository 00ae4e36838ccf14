/* groups_alarms.h - stores the options with which a work group asks for alarms.
 *
 * Earlier releases could not read a definition with further options.  So each of these has only a
 * record "group/ID/OPTION" with its value, which precedes the definition.  The value 0 deletes the
 * record.  The record has no generation, so it outlasts a rewind, and has to be reset when the
 * group is created or removed. */
#ifndef CORE_GROUPS_GROUPS_ALARMS_H
#define CORE_GROUPS_GROUPS_ALARMS_H

#include "core/groups/groups.h"

enum group_alarm { GROUP_ALARM_OF_DEAD, GROUP_ALARM_OF_AGE, GROUP_ALARMS };

/* Returns true, and appends the record, if the definition changes this option. */
bool groups_write_alarm(struct groups *gs, const struct group_definition *definition,
                        enum group_alarm alarm, struct buf *headers, struct buf *body);

/* ---- for the rest of this folder ---- */

struct group_alarm_record {
    uint64_t value, lamport, stream;
};

/* Applies the record, if it is that of such an option. */
void group_alarms_on_record(struct groups *gs, const struct record *r);
/* Copies the values of the records to the group's options. */
void group_alarms_apply(struct group *g);

#endif
