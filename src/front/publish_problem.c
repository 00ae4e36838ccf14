/* publish_problem.c - checks whether this broker can honour the options of a publish.
 *
 * Options that are valid one by one can still be impossible: in combination (a delayed message
 * cannot be retained), for the topic (one that is not stored has no copies), or with this engine.
 * All protocols use these checks, so they refuse such a publish for the same reasons. */
#include "front/groups.h"
#include "front/publish_options.h"

#define FINE ((struct http_problem){0})

static struct http_problem
refuse_member(enum publish_path path, const char *in_http, const char *in_json)
{
    return (struct http_problem){400, "bad_parameter", path == PUBLISH_BY_HTTP ? in_http : in_json};
}

/* Sets *due from "delay" or "at".  Many programs put the time of an event into a JSON member "at".
 * In JSON, a time in the past therefore means "now", so that the broker accepts their messages. */
static struct http_problem
find_due(const struct publish_options *o, enum publish_path path, struct wall now, struct wall *due)
{
    if (o->delay_ms > 0 && o->has_at)
        return refuse_member(path, "send Hearsay-Delay or Hearsay-At, not both",
                             "send \"delay\" or \"at\", not both");
    const struct wall asked = o->has_at ? o->at : (struct wall){now.ms + (int64_t)o->delay_ms};
    if (asked.ms < now.ms && path != PUBLISH_BY_HTTP)
        return FINE;
    if (asked.ms < now.ms)
        return (struct http_problem){
            400, "bad_parameter",
            "Hearsay-At has passed by this broker's clock: leave it out to publish now"};
    if (asked.ms - now.ms > (int64_t)DELAY_MS_MAX)
        return refuse_member(path, "Hearsay-At may be at most 365 days ahead",
                             "\"at\" may be at most 365 days ahead");
    *due = asked;
    return FINE;
}

static struct http_problem
check_engine(const struct engine_facts *engine, const struct publish_options *o, struct wall due)
{
    const char *why = NULL;
    if (o->copies != 1 && (o->copies == COPIES_ALL || o->copies > engine->copies_max))
        why = engine->lacks[FEATURE_COPIES];
    if (!why && due.ms != 0)
        why = engine->lacks[FEATURE_DELAYS];
    return why ? (struct http_problem){501, "unsupported", why} : FINE;
}

static struct http_problem
check_delay(const struct server *s, const struct publish_options *o, enum publish_path path,
            struct str topic, size_t body_bytes)
{
    if (o->retain)
        return refuse_member(
            path, "a retained message cannot be published later: leave out Hearsay-Retain",
            "a message with \"delay\" or \"at\" cannot be retained: leave out \"retain\"");
    if (o->key.n > 0)
        return refuse_member(
            path, "a message that is published later can have no Idempotency-Key: leave it out",
            "a message with \"delay\" or \"at\" can have no \"key\": leave it out");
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
    if (body_bytes > DELAYED_BYTES_MAX)
        return (struct http_problem){413, "body_too_large",
                                     "a message that is published later may have at most 256 KiB"};
    return FINE;
}

struct http_problem
publish_options_problem(const struct server *s, const struct publish_options *o,
                        enum publish_path path, struct str topic, size_t body_bytes,
                        struct wall *due)
{
    struct http_problem p = FINE;
    *due                  = (struct wall){0};
    if (publish_options_are_delayed(o))
        p = find_due(o, path, server_wall(s), due);
    if (!p.status)
        p = check_engine(&server_facts(s)->engine, o, *due);
    if (p.status || topic.n == 0)
        return p;
    if (due->ms != 0)
        return check_delay(s, o, path, topic, body_bytes);
    if ((o->copies == 1 && o->key.n == 0) || o->retain || server_stores(s, topic))
        return FINE; /* a retained message is stored even if its topic is not */
    if (o->key.n > 0)
        return (struct http_problem){
            400, "not_stored",
            "this broker does not store this topic (store = no), so it cannot know a message "
            "again: leave out the key"};
    return (struct http_problem){400, "not_stored",
                                 "this broker does not store this topic (store = no), so there are "
                                 "no copies to wait for: leave out acks"};
}
