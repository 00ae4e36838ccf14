/* Hearsay-Delay and Hearsay-At: a message is stored now, and published later. */
#include "front/http/http_delay.h"

#include "base/when.h"
#include "front/delays.h"
#include "front/groups.h"

#define FINE ((struct http_problem){0})

static struct http_problem
refuse(const char *why)
{
    return (struct http_problem){400, "bad_parameter", why};
}

struct http_problem
http_read_due(const struct server *s, const struct http_request *r, struct wall *due)
{
    struct wall now = server_wall(s);
    struct str  delay, at;
    uint64_t    ms;
    bool        has_delay = http_header_find(&r->headers, STR("Hearsay-Delay"), &delay);
    bool        has_at    = http_header_find(&r->headers, STR("Hearsay-At"), &at);
    *due                  = (struct wall){0};
    if (has_delay && has_at)
        return refuse("send Hearsay-Delay or Hearsay-At, not both");
    if (has_delay && (!http_duration_ms(delay, &ms) || ms == 0 || ms > DELAY_MS_MAX))
        return refuse("Hearsay-Delay must be a time such as 90s, 10m or 7d, at most 365d");
    if (has_delay)
        due->ms = now.ms + (int64_t)ms;
    if (!has_at)
        return FINE;
    if (!when_is_moment(at) || !when_read(at, now, due))
        return refuse("Hearsay-At must be a time such as 2026-01-02T15:04:05Z or "
                      "2026-01-02T15:04:05+01:00");
    if (due->ms < now.ms)
        return refuse("Hearsay-At has passed by this broker's clock: leave it out to publish now");
    if (due->ms - now.ms > (int64_t)DELAY_MS_MAX)
        return refuse("Hearsay-At may be at most 365 days ahead");
    return FINE;
}

struct http_problem
http_due_problem(const struct conn *c, struct str topic, const struct http_wish *w, bool stands)
{
    struct server *s = conn_server(c);
    if (stands)
        return refuse("a retained message cannot be published later: leave out Hearsay-Retain");
    if (w->key.n > 0)
        return refuse(
            "a message that is published later can have no Idempotency-Key: leave it out");
    if (!server_stores(s, topic))
        return (struct http_problem){400, "not_stored",
                                     "this broker does not store this topic (store = no), so its "
                                     "messages cannot wait: leave out the delay"};
    if (!server_may_group(s))
        return (struct http_problem){409, "older_broker",
                                     "a broker of an older release is reachable, which cannot "
                                     "publish later: 'hearsay status' names it; upgrade it first"};
    if (!server_may_delay(s))
        return (struct http_problem){507, "too_many",
                                     "100,000 messages, or 1 GiB of them, wait to be published "
                                     "later: send this one when some of them are"};
    return FINE;
}
