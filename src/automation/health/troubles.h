/* troubles.h - finds out what is wrong with this broker, for `self-alarms` and `heartbeat-url`.
 *
 * A *trouble* is a fault that has lasted long enough to need a person.  Each broker lists its
 * troubles in a record, as lines with a subject and a sentence:
 *
 *     $SYS/brokers/attic:3000/disk The disk of the broker attic:3000 will soon be full: ...
 *     $SYS/brokers/cellar:3000/gone The broker cellar:3000 is gone: attic:3000 cannot reach it.
 *
 * The built-in alarm (automation/self_alarm.h) is on for each subject that some member lists.  So
 * one broker publishes the states, as for any alarm, and a restart does not end a trouble.  The
 * subjects lie below $SYS, which takes the right to monitor. */
#ifndef SERVER_HEALTH_TROUBLES_H
#define SERVER_HEALTH_TROUBLES_H

#include "base/buf.h"

struct server;

/* Looks for faults, and calls the heartbeat if it is due.  Call it each second. */
void troubles_tick(struct server *s);
/* Call it before loop_free(). */
void troubles_free(struct server *s);
/* Appends the lines of all members.  A subject may occur several times. */
void troubles_list_all(struct server *s, struct buf *lines);
/* Returns true if the subject is the disk of a peer that cannot serve.  Such a peer may have raised
 * the alarm without being able to write its record, so a missing line is no all-clear. */
bool troubles_may_be_unlisted(struct server *s, struct str subject);

#endif
