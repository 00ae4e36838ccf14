/* mutes.h - the mutes of alarms (automation/http/mutes.h), as the broker that runs an alarm sees
 * them.
 *
 * Each alarm has one record (mute_list.h).  A broker merges the versions that concurrent writes
 * leave, so the last write wins only for the topics that it has named.
 *
 * If a mute begins far in the future, either the writer's clock or our own is wrong.  Its duration
 * is right in both cases.  So a broker *times* such a mute on the monotonic clock, from the moment
 * at which it first sees the mute.  It then writes the end into the record, so that the mute does
 * not return when a wall clock reaches its beginning. */
#ifndef SERVER_AUTOMATION_MUTES_H
#define SERVER_AUTOMATION_MUTES_H

#include "base/buf.h"
#include "automation/http/mutes.h"

/* Returns the latest end of the topic's mutes, even if that is past, or 0. */
struct wall mutes_end(const struct server *s, struct str alarm, struct str topic);
/* Returns a number that changes when a mute of the alarm begins or ends. */
uint64_t mutes_version(const struct server *s, struct str alarm);
/* Begins and ends the timing of mutes.  Call it each second. */
void mutes_tick(struct server *s);
/* Implements sections.merge_mutes. */
bool mutes_merge(const struct server *s, struct str winner, struct str loser, struct buf *out);
/* Deletes the record of an alarm that has been removed. */
void mutes_remove(struct server *s, struct str alarm);

#endif
