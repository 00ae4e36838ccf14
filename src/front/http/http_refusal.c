#include "front/http/http_refusal.h"

#include "front/access.h"
#include "front/http/hosts.h"
#include "front/stranger.h"

/* Returns true if the request meets the broker's demand for TLS, or is exempt from it.  Exempt are:
 *
 * - links between brokers, which have a key of their own;
 * - health checks, which know no certificate.  "/" counts as one, unless it asks for the web page
 *   or for MQTT over WebSocket;
 * - /users from a loopback address, for `hearsay user --data`.  That command knows no certificate
 *   either, and its login does not leave this machine. */
static bool
may_be_plain(const struct conn *c, const struct http_request *r)
{
    struct str path = r->path;
    if (!conn_lacks_tls(c))
        return true;
    if (http_asks_for_mqtt(r))
        return false;
    return str_eq(path, STR("/peer")) || str_eq(path, STR("/healthz")) ||
           ((str_eq(path, STR("/readyz")) || (str_eq(path, STR("/")) && !http_wants_page(r))) &&
            !http_asks_upgrade(r, STR("websocket"))) ||
           (conn_is_local(c) && (str_eq(path, STR("/users")) || str_starts(path, STR("/users/"))));
}

/* A page at an unknown name may be a stranger's (hosts.h).  Such a page has no login, since
 * browsers keep logins apart by name.  So it is harmless where callers without a login may do
 * nothing. */
static bool
is_same_origin(const struct conn *c, struct str host, struct str origin)
{
    const struct server_facts *facts = server_facts(conn_server(c));
    return conn_is_login_required(c)
               ? hosts_is_named_by_origin(host, origin)
               : hosts_is_same_origin(facts->host, facts->allowed_hosts, host, origin);
}

/* /peer is exempt from the check of Host, because brokers may reach each other by any name. */
bool
http_check_head(struct conn *c, const struct http_request *r, struct http_reply_as *as,
                struct http_problem *problem, char why[HTTP_WHY_BYTES])
{
    struct server             *s       = conn_server(c);
    const struct server_facts *facts   = server_facts(s);
    const char                *foreign = NULL;
    struct str                 origin, ignored;
    as->is_influx      = http_is_influx(r);
    as->has_login_form = http_header_find(&r->headers, STR("Hearsay-Login-Form"), &ignored);
    conn_follow_forwarded(c, &r->headers);
    if (!may_be_plain(c, r)) {
        *problem = (struct http_problem){400, "tls_required",
                                         "this broker refuses clients without TLS: write https://"};
        return false;
    }
    if (http_header_find(&r->headers, STR("Origin"), &origin))
        foreign = http_origin_problem(facts, origin, &as->origin);
    if (!foreign || is_same_origin(c, r->host, origin) ||
        http_is_member_page(c, origin, &as->origin))
        return (str_eq(r->path, STR("/peer")) && !http_asks_for_mqtt(r)) ||
               http_is_host_allowed(s, r->host, problem, why);
    http_set_summary(conn_state(c), STR("Origin:"), origin);
    if (hosts_is_named_by_origin(r->host, origin))
        foreign = "this web page may not use the broker under this name: add the name to the "
                  "option allowed-hosts, or its origin to the option cors";
    *problem = (struct http_problem){403, "foreign_origin", foreign};
    return false;
}

enum err
http_admit_body(struct conn *c, const struct http_request *r, struct http_problem *problem)
{
    struct http_reply_as     as = {0};
    struct str               param;
    char                     why[HTTP_WHY_BYTES];
    const struct http_route *to = http_route_find(c, r, &param);
    if (!to || !http_check_head(c, r, &as, problem, why))
        return ERR_OK; /* the request is refused later, whatever its login is */
    enum err e = http_admit(c, r, to->needs, problem);
    if (e != ERR_OK || to->needs <= HTTP_NEEDS_ANY_LOGIN || !conn_is_stranger(c))
        return e;
    *problem = http_denied(c, to->needs);
    return ERR_DENIED;
}

bool
http_refuse_by_head(struct conn *c, struct http_conn *h, const struct http_request *r)
{
    struct http_ask     ask     = {.request = r, .as = h->lost_as};
    struct http_problem problem = {0};
    char                why[HTTP_WHY_BYTES];
    ask.as.keep_alive             = false;
    const struct http_route *to   = http_route_find(c, r, &ask.param);
    bool                     fine = http_check_head(c, r, &ask.as, &problem, why);

    if (fine && to && to->handler == http_publish) {
        problem = http_publish_refusal(c, h, &ask);
        fine    = problem.status == 0;
    }
    if (fine && to)
        return false;
    h->as   = ask.as;
    h->busy = true;
    if (fine)
        http_route_none(c, h, &ask);
    else
        http_reply_problem_with(c, h, &problem, NULL);
    return true;
}

/* A load balancer that kept its connection would lose it at the time limit for logins.  With a
 * check every 5 or 10 s, that would happen just as it sends one, and the broker would seem to be
 * down.  "Connection: close" makes it use a new connection for each check. */
bool
http_is_health_check_of_stranger(const struct conn *c, const struct http_ask *ask)
{
    struct str path = ask->request->path;
    return conn_needs_login(c) && ask->rest.n == 0 &&
           (str_eq(path, STR("/healthz")) || str_eq(path, STR("/readyz")) ||
            (str_eq(path, STR("/")) && !http_wants_page(ask->request)));
}
