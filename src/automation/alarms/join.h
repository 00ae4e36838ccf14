/* join.h - lets the expressions of an automaton read other topics.
 *
 * The join holds the newest value of each other field (expressions/expression.h), and the newest
 * message of each of the section's own topics.  When a value changes, all of these messages become
 * *stale*, and the automaton takes them again, one at a time.
 *
 * A window sensor may report only its battery, while the window stays open.  So for an alarm, the
 * join also holds the last message that had all fields of the condition, and uses that message if
 * the condition has no value for the newest one.
 *
 * A result has several causes, and the automaton gets each message with the highest Lamport time
 * among them.  So the result of a broker that has seen more messages counts as the newer one. */
#ifndef SERVER_AUTOMATION_JOIN_H
#define SERVER_AUTOMATION_JOIN_H

#include "automation/alarms/automaton.h"

/* The automaton must have other fields. */
struct join *join_new(void);
/* Does nothing unless the message belongs to another topic that the automaton reads. */
void join_take_other(struct automaton *a, const struct entry *e);
/* Keeps a message of one of the section's own topics, and passes it on to the kind. */
void join_take_own(struct automaton *a, const struct entry *e, enum occasion occasion);
/* Runs the condition without counting a failure, because the alarm runs it, too. */
struct expression_result join_try_condition(struct automaton *a, const struct entry *e);
/* Passes one stale message on.  Returns false if there is none, or no join. */
bool join_take_stale(struct automaton *a);
/* Calls automaton_note_in_advance() for the own and the other topics. */
void join_note_own_times(struct automaton *a);
/* Drops the deleted messages and their values, or all if `deletions` is NULL. */
void join_forget(struct automaton *a, const struct deletions *deletions);

#endif
