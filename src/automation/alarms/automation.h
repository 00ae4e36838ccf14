/* automation.h - the sections [alarm] and [republish] of a broker (docs/reference/ALARMS.md).
 *
 *     automaton.h    decides what one section publishes; alarm.c and republish.c are its kinds
 *     task.h         feeds an automaton from the log, at the broker that sections/runner.h chooses
 *     hearing.h      decides whether a silence counts, and blindness.h reports when it cannot
 *     automation.c   follows the configuration, and cleans up after a removed section
 *
 * Brokers without a section also have to guard the topics of its alarm, and a section may be
 * removed while its broker is down.  So each section has a record:
 *
 *     alarm warm                       its kind and name
 *     up 1767366245000 1767369845000   for `silent` and `no-data`; see uptime.h
 *     note 5f0c6a1b2d3e4f50 17673...   see notes.h
 *     reads home/heating               the alarm reads this other topic, or did so once
 *     removed                          the alarm is gone, but its states keep their rights
 *
 * A section is removed when its runner loses it and no reachable broker has it, or when the
 * coordinator reaches all members and none has it.  That broker ends the states that are on, and
 * then deletes the position, so that a later section of the same name begins anew. */
#ifndef SERVER_AUTOMATION_AUTOMATION_H
#define SERVER_AUTOMATION_AUTOMATION_H

#include "base/buf.h"

struct server;

/* Call it once the embedded engine is open.  sections/reconciler.h manages the sections. */
void automation_open(struct server *s);
/* Call it after the threads have stopped. */
void automation_free(struct server *s);
/* Handles a ready session whose ref is TASK_SESSION_REF. */
void automation_on_session_ready(struct server *s, uint64_t session);

#endif
