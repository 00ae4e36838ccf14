/* self_alarm.h - the alarm "hearsay", which `self-alarms = yes` adds to those of the file.
 *
 * It is an ordinary section, so it has a runner, can be muted, and ends its states when the option
 * is removed.  Only its readings are special: they are made from the troubles of all members
 * (health/troubles.h), and are in no log. */
#ifndef SERVER_AUTOMATION_SELF_ALARM_H
#define SERVER_AUTOMATION_SELF_ALARM_H

#include "server/config/config_sections.h"

#define SELF_ALARM_NAME "hearsay"
#define SELF_ALARM_NAME_TAKEN "self-alarms uses this name: rename the section"

struct automaton;
struct server;

/* Appends the section, if the server's options ask for it.  Returns INVALID, and appends to
 * `problem`, if the file has an alarm of that name. */
MUST_USE enum err self_alarm_add(const struct server *s, struct config_sections *all,
                                 struct buf *problem);
bool              self_alarm_is(const struct server *s, const struct automaton *a);
/* Gives the alarm a reading for each subject.  Does nothing for any other automaton. */
void self_alarm_feed(struct server *s, struct automaton *a);

#endif
