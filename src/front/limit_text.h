/* limit_text.h - what a client is told when a call of front.h has met a limit. */
#ifndef FRONT_LIMIT_TEXT_H
#define FRONT_LIMIT_TEXT_H

struct conn;

enum server_limit {
    LIMIT_SUBSCRIPTIONS, /* of this conn, or of all */
    LIMIT_AWAITS,
    LIMIT_TOPICS,
    LIMIT_LATEST,
    LIMIT_LINKS,
};
/* Which limit it was that a call has met, with its number and what to do; to be asked at once. */
const char *server_limit_text(const struct conn *c, enum server_limit limit);

#endif
