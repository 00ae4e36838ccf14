/* limit_text.h - the error message for a call of front.h that has hit a limit.
 *
 * Such a call returns only LIMIT or BUSY, but a user needs to know which limit it was.  A
 * subscription, for example, can be refused because its connection has 64 already, or because the
 * broker's table is full.  The server works out the reason, so that all fronts use the same words,
 * in an answer or in the log. */
#ifndef FRONT_LIMIT_TEXT_H
#define FRONT_LIMIT_TEXT_H

struct conn;

/* The call that was refused. */
enum server_limit {
    LIMIT_SUBSCRIPTIONS, /* server_subscribe() and server_change_filters() */
    LIMIT_AWAITS,        /* server_await() */
    LIMIT_TOPICS,        /* server_topics_part() */
    LIMIT_LATEST,        /* server_latest() and server_standing() */
    LIMIT_LINKS,         /* server_become_peer() */
};

/* Returns a static sentence that names a limit with its number and, except for LIMIT_LINKS, says
 * what to do.  For LIMIT_TOPICS, LIMIT_SUBSCRIPTIONS and LIMIT_LATEST, that may be the limit on
 * output that clients have not read.  The function does not know why the call failed: it infers the
 * limit from the server's current state, and names one even if none was reached.  So call it right
 * after the refusal, and not for other errors such as UNAVAILABLE. */
const char *server_limit_text(const struct conn *c, enum server_limit limit);

#endif
