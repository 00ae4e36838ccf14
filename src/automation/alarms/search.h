/* search.h - finds the probes that had died before their alarm was created.
 *
 * With `no-data`, a wildcard covers the topics that have had the field.  A start sees only the
 * newest message of each topic, in which a dead probe that still reports its battery looks like a
 * light switch.  So the alarm searches the log for older messages of such topics.
 *
 * The log may be large.  The task therefore reads it while the alarm is already running, and the
 * notes record a complete search, so that only a change of the filters or fields causes another.
 * Old messages decide only which topics are watched: they never raise the alarm's condition.
 *
 * The same pass over the log finds the points that old_points.h seeks. */
#ifndef AUTOMATION_ALARMS_SEARCH_H
#define AUTOMATION_ALARMS_SEARCH_H

#include "automation/alarms/automaton.h"

struct search;

/* Call it after a start.  Returns NULL if the automaton needs no search. */
struct search *search_new(struct automaton *a);
/* Takes the messages of the log, in any order. */
void search_take(struct search *search, const struct entry *e);
/* Adds the result to the notes.  Returns true if it has topics, which then need a survey. */
bool search_finish(struct search *search, const struct deletions *deletions);
/* Ignores NULL. */
void search_free(struct search *search);

#endif
