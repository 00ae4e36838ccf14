/* limit_text.h - the error message for a call of front.h that has hit a limit.
 *
 * Such a call returns only LIMIT or BUSY, but a user needs to know which limit it was.  A
 * subscription, for example, can be refused because its connection has 64 already, or because the
 * broker's table is full.  The server works out the reason, so that all protocols report it in the
 * same words. */
#ifndef FRONT_LIMIT_TEXT_H
#define FRONT_LIMIT_TEXT_H

struct conn;

/* The call that was refused. */
enum server_limit {
    LIMIT_SUBSCRIPTIONS, /* server_subscribe(): too many for this connection, or for the broker */
    LIMIT_AWAITS,        /* server_await() */
    LIMIT_TOPICS,        /* server_topics_part() */
    LIMIT_LATEST,        /* server_latest() and server_standing() */
    LIMIT_LINKS,         /* server_become_peer() */
};

/* Returns a static sentence that names the limit with its number, and says what to do.  The choice
 * depends on the server's current state, so call this right after the call that was refused. */
const char *server_limit_text(const struct conn *c, enum server_limit limit);

#endif
