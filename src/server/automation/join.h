/* join.h - lets the expressions of an automaton read other topics.
 *
 * The join holds the newest value of each other field (expressions/expression.h), and the newest
 * message of each of the section's own topics.  When a value changes, all of these messages become
 * *stale*, and the automaton takes them again, one at a time.
 *
 * A result then has several causes.  So the automaton gets each message with the highest Lamport
 * time of these, and a broker that knows more never has the older result. */
#ifndef SERVER_AUTOMATION_JOIN_H
#define SERVER_AUTOMATION_JOIN_H

#include "server/automation/automaton.h"

/* The automaton must have other fields. */
struct join *join_new(void);
/* Does nothing unless the message belongs to another topic that the automaton reads. */
void join_take_other(struct automaton *a, const struct entry *e);
/* Keeps a message of one of the section's own topics, and passes it on to the kind. */
void join_take_own(struct automaton *a, const struct entry *e, enum occasion occasion);
/* Passes one stale message on.  Returns false if there is none, or no join. */
bool join_take_stale(struct automaton *a);
/* Drops the deleted messages and their values, or all if `deletions` is NULL. */
void join_forget(struct automaton *a, const struct deletions *deletions);

#endif
