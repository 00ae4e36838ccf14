#include "front/http/http_bodiless.h"

#include "codec/http_url.h"
#include "front/http/http.h"

/* The POST routes of the broker and its layers that can take all their parameters from the URL. */
static const char *const bodiless_paths[] = {
    "/read",          "/groups/{name}", "/reload",  "/reload/shrink-statistics",
    "/alarms/{name}", "/hooks/{name}",  "/renames", "/query",
};

static bool
needs_body(const struct conn *c, const struct http_request *r)
{
    struct str               param;
    const struct http_route *route = http_route_find(c, r, &param);
    for (size_t i = 0; route && i < sizeof bodiless_paths / sizeof *bodiless_paths; i++)
        if (strcmp(route->path, bodiless_paths[i]) == 0)
            return false;
    return true;
}

enum err
http_admit_bodiless(const struct conn *c, struct http_request *r, bool has_more,
                    struct http_problem *problem)
{
    struct str hold;
    /* The leases of such a take would end with the connection, and so at once. */
    bool holds = http_query_find(r->query, STR("hold"), &hold) && !str_eq(hold, STR("0"));
    if (has_more || r->expect_continue || holds || needs_body(c, r)) {
        *problem = (struct http_problem){411, "length_required",
                                         "send a Content-Length or 'Transfer-Encoding: chunked'"};
        return ERR_PROTO;
    }
    r->keep_alive = false;
    return ERR_OK;
}
