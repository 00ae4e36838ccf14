/* http_route.c - finds the route (routes.def) for a method and a path.
 *
 * This file also answers the requests that have no route: OPTIONS, the preflights of browsers
 * (Fetch standard, "CORS-preflight request"), 405 and 404.
 *
 * A path is compared exactly as it was sent, without decoding it or merging slashes.  A proxy that
 * forbids /cluster can therefore not be bypassed with another spelling of that path. */
#include "front/http/http.h"

#include "front/group_request.h"
#include "front/http/http_options.h"
#include "front/http/jobs/jobs.h"
#include "front/render.h"
#include "front/http/openapi/api.h"
#include "front/layer.h"

static const struct http_route routes[] = {
#define ROUTE ROUTE_ROW
#include "front/http/routes.def"
#undef ROUTE
    {0},
};

const struct route_table *
http_route_table(const struct conn *c, size_t index)
{
    static const struct route_table own = {routes, api_operations, api_schemas};
    if (index == 0)
        return &own;
    LAYERS_EACH (l, conn_server(c), routes) {
        if (--index == 0)
            return l->routes;
    }
    return NULL;
}

/* Returns true if `path` matches the pattern of a route.  Sets *param to the part that matches
 * {x}. */
static bool
path_fits(const char *pattern, struct str path, struct str *param)
{
    struct str p     = str_of(pattern);
    size_t     fixed = str_index(p, '{');
    *param           = str_cut(path, fixed, path.n);
    return fixed == p.n ? str_eq(path, p) : str_starts(path, str_cut(p, 0, fixed));
}

/* The pattern "/groups/{name}" also matches the calls of a group, which take only POST. */
static bool
route_fits(const struct http_route *r, struct str path, struct str *param)
{
    if (!path_fits(r->path, path, param))
        return false;
    if (r->method == METHOD_POST || !str_starts(path, STR("/groups/")))
        return true;
    struct str verb = *param;
    str_take_until(&verb, '/');
    return !group_request_is_change_verb(verb) && !group_request_is_settle_verb(verb) &&
           !str_eq(verb, STR("take")) && !str_eq(verb, STR("retry-dead")) &&
           !str_eq(verb, STR("discard-dead")) && !http_is_job_verb(verb);
}

static const struct http_route *
find_route(const struct conn *c, enum http_method method, struct str path, struct str *param)
{
    const struct route_table *t;
    for (size_t i = 0; (t = http_route_table(c, i)); i++)
        for (const struct http_route *r = t->routes; r->path; r++)
            if (r->method == method && route_fits(r, path, param))
                return r;
    return NULL;
}

/* MQTT clients use any path for their WebSocket.  Some proxies add "Upgrade: websocket" to every
 * request, so at the path of another route, the subprotocol has to say that MQTT is meant. */
const struct http_route *
http_route_find(const struct conn *c, const struct http_request *r, struct str *param)
{
    const struct http_route *found =
        find_route(c, r->method == METHOD_HEAD ? METHOD_GET : r->method, r->path, param);
    /* At /stream, an MQTT client may leave out the subprotocol, as it may at an unknown path. */
    bool is_for_mqtt_by_default =
        !found || (found->handler == http_socket && !http_asks_for_stream(r));
    bool is_mqtt =
        r->method == METHOD_GET &&
        (is_for_mqtt_by_default ? http_asks_upgrade(r, STR("websocket")) : http_asks_for_mqtt(r));
    return is_mqtt ? find_route(c, METHOD_GET, STR("/mqtt"), param) : found;
}

/* ---- requests without a route ---- */

static const char *
method_text(enum http_method m)
{
    return m == METHOD_GET    ? "GET, HEAD"
           : m == METHOD_POST ? "POST"
           : m == METHOD_PUT  ? "PUT"
                              : "DELETE";
}

/* Appends the value of the header Allow for `path`; for the path "*", that is every method of any
 * route but PUT, which only sections take.  Returns false if no route has this path. */
static bool
find_allowed(const struct conn *c, struct str path, struct buf *allowed)
{
    bool       any   = str_eq(path, STR("*")), known;
    unsigned   added = any ? 1u << METHOD_PUT : 0; /* a bit for each enum http_method */
    struct str param;
    const struct route_table *t;
    for (size_t i = 0; (t = http_route_table(c, i)); i++)
        for (const struct http_route *r = t->routes; r->path; r++) {
            unsigned bit = 1u << r->method;
            if (added & bit || !(any || route_fits(r, path, &param)))
                continue;
            added |= bit;
            render(allowed, str_of(method_text(r->method)));
            render(allowed, STR(", "));
        }
    known = added != 0;
    render(allowed, STR("OPTIONS"));
    return known;
}

static bool
is_preflight(const struct http_ask *ask)
{
    struct str method;
    return ask->request->method == METHOD_OPTIONS && ask->as.origin.n > 0 &&
           http_header_find(&ask->request->headers, STR("Access-Control-Request-Method"), &method);
}

/* Answers the preflight that a browser sends before a request from a page that `cors` allows.  The
 * preflight succeeds even for an unknown path, so that the page can read the 404 of the real
 * request.  The requested headers are listed besides "*", because "*" does not cover Authorization,
 * and old browsers do not understand it at all. */
static void
answer_preflight(struct conn *c, struct http_conn *h, const struct http_headers *headers)
{
    const struct http_header extra[] = {
        {STR("Access-Control-Allow-Methods"), STR("GET, HEAD, POST, DELETE, PUT")},
        {STR("Access-Control-Max-Age"), STR("600")},
    };
    struct str value;

    buf_reset(&h->text);
    render(&h->text, STR("Access-Control-Allow-Headers: "));
    http_options_list_headers(&h->text);
    render(&h->text, STR("If-None-Match, Last-Event-ID, *"));
    if (http_header_find(headers, STR("Access-Control-Request-Headers"), &value) && value.n > 0) {
        render(&h->text, STR(", "));
        render(&h->text, value);
    }
    render(&h->text, STR("\r\n"));
    if (http_header_find(headers, STR("Access-Control-Request-Private-Network"), &value))
        render(&h->text, STR("Access-Control-Allow-Private-Network: true\r\n"));
    http_reply(c, h,
               &(struct http_said){
                   .status = 204, .extra = extra, .extra_count = 2, .lines = buf_str(&h->text)});
}

/* By default, HAProxy checks a server's health with "OPTIONS /".  That request therefore gets the
 * answer of /readyz while the broker is not ready. */
static void
answer_options(struct conn *c, struct http_conn *h, const struct http_ask *ask, struct str allowed)
{
    const struct http_header allow    = {STR("Allow"), allowed};
    bool                     is_ready = server_readiness(conn_server(c)).kind == READINESS_READY;
    if (str_eq(ask->request->path, STR("/")) && !is_ready)
        (void)http_readyz(c, h, ask);
    else
        http_reply(c, h, &(struct http_said){.status = 204, .extra = &allow, .extra_count = 1});
}

void
http_route_none(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    static const struct http_problem wrong_method = {
        405, "wrong_method", "this path supports only the methods in the header Allow"};
    struct buf allowed;
    buf_init(&allowed, 0);
    bool known = find_allowed(c, ask->request->path, &allowed);

    if (is_preflight(ask))
        answer_preflight(c, h, &ask->request->headers);
    else if (known && ask->request->method == METHOD_OPTIONS)
        answer_options(c, h, ask, buf_str(&allowed));
    else if (known)
        http_reply_problem_with(c, h, &wrong_method,
                                &(struct http_header){STR("Allow"), buf_str(&allowed)});
    else if (ask->as.is_influx)
        http_reply_problem(c, h, 404, "not_found",
                           "of the API of InfluxDB 2, Hearsay has only /api/v2/write. Flux is not "
                           "supported: send InfluxQL to /query");
    else
        http_reply_problem(c, h, 404, "not_found",
                           "no such path: see /topics, /latest, /cluster, /healthz, /readyz, "
                           "/metrics; none of them "
                           "ends with a slash or begins with two");
    buf_fini(&allowed);
}
