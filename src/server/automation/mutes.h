/* mutes.h - the mutes of alarms (front/mutes.h), as the broker that runs an alarm sees them.
 *
 * Each alarm has one record, with its name and then a line "FROM UNTIL FILTER" for each mute.  A
 * mute that has ended stays until its place is needed, so that an alarm also notifies if no broker
 * ran at that moment.  Of two concurrent writes, the last one wins. */
#ifndef SERVER_AUTOMATION_MUTES_H
#define SERVER_AUTOMATION_MUTES_H

#include "front/mutes.h"

/* Returns the latest end of the topic's mutes, even if that is past, or 0. */
struct wall mutes_end(const struct server *s, struct str alarm, struct str topic);
/* Returns a number that changes when a mute of the alarm begins or ends. */
uint64_t mutes_version(const struct server *s, struct str alarm);
/* Deletes the record of an alarm that has been removed. */
void mutes_remove(struct server *s, struct str alarm);

#endif
