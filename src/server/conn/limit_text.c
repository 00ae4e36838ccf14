/* limit_text.c - the error texts that a client gets when a table or a queue of the server is
 * full. */
#include "server/server_private.h"

#include "base/limits.h"

static_assert(SUBSCRIPTIONS_PER_CONN == 64 && SESSIONS_MAX == 131072 &&
                  SUBSCRIBED_FILTERS_MAX == 1048576 && AWAITS_MAX == 4096 && LINKS_MAX == 64,
              "the texts name these numbers");

const char *
server_limit_text(const struct conn *c, enum server_limit limit)
{
    bool unsent = server_is_output_full(c->server);
    if (limit == LIMIT_SUBSCRIPTIONS && c->sub_count >= SUBSCRIPTIONS_PER_CONN)
        return "a connection may have 64 subscriptions: close some, or use one filter for many "
               "topics";
    if (limit == LIMIT_TOPICS || (unsent && limit != LIMIT_AWAITS && limit != LIMIT_LINKS))
        return "too many answers wait for clients that do not read them: try again later, or use "
               "another broker";
    switch (limit) {
    case LIMIT_SUBSCRIPTIONS:
        return "this broker has reached its limit of 131072 subscriptions or 1048576 filters: try "
               "again later, or use another broker";
    case LIMIT_AWAITS:
        return "4096 requests already wait for copies or for a cursor, which is the limit: try "
               "again later, or use another broker";
    case LIMIT_LATEST:
        return "too many requests for newest or retained messages already wait for the disk: try "
               "again";
    case LIMIT_TOPICS:
    case LIMIT_LINKS:
        break;
    }
    return "this broker has reached its limit of 64 links with other brokers";
}
