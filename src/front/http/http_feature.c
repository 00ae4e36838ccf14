#include "front/http/http_feature.h"

#define FINE ((struct http_problem){0})

struct http_problem
http_feature_problem(const struct server *s, enum feature f)
{
    const char *why = server_facts(s)->engine.lacks[f];
    return why ? (struct http_problem){501, "unsupported", why} : FINE;
}

struct http_problem
http_call_feature_problem(const struct server *s, const struct http_request *r)
{
    if (str_starts(r->path, STR("/groups")))
        return http_feature_problem(s, FEATURE_GROUPS);
    if (str_starts(r->path, STR("/delayed/")))
        return http_feature_problem(s, FEATURE_DELAYS);
    if (str_eq(r->path, STR("/renames")))
        return http_feature_problem(s, FEATURE_CORRECTIONS);
    if (str_starts(r->path, STR("/cluster/")) || str_eq(r->path, STR("/peer")))
        return http_feature_problem(s, FEATURE_PEERS);
    return FINE;
}

struct http_problem
http_unavailable(const struct conn *c)
{
    return (struct http_problem){503, "not_ready",
                                 server_facts(conn_server(c))->engine.unavailable};
}

void
http_reply_unavailable(struct conn *c, struct http_conn *h)
{
    const struct http_problem p = http_unavailable(c);
    http_reply_problem_with(c, h, &p, NULL);
}
