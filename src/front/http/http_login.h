/* http_login.h - decides whether an HTTP request may be served.
 *
 * HTTP has no login that lasts for a connection: each request carries its own credentials, and a
 * proxy may send the requests of several users over one connection.  http_admit() therefore logs
 * the connection in for each request (front/access.h), and compares the user's rights with those
 * that the route needs.
 *
 * A browser also sends requests on behalf of any web page that it shows.  The checks of Origin and
 * Host at the end of this header keep foreign pages out.
 *
 * The header also declares http_users_answer(), which completes a request that changes a user. */
#ifndef FRONT_HTTP_HTTP_LOGIN_H
#define FRONT_HTTP_HTTP_LOGIN_H

#include "codec/http.h"
#include "front/front.h"

struct http_conn;

/* The right that a route needs (routes.def).  For PUBLISH and SUBSCRIBE the right depends on the
 * topic, so it is checked later, when the handler knows the topic. */
enum http_need {
    HTTP_NEEDS_NOTHING,
    HTTP_NEEDS_ANY_LOGIN, /* no right, but the credentials must be correct if there are any */
    HTTP_NEEDS_PUBLISH,
    HTTP_NEEDS_SUBSCRIBE,
    HTTP_NEEDS_MONITOR,
    HTTP_NEEDS_ADMIN,
};

/* Logs the connection in with the request's credentials, or as anonymous if there are none, and
 * checks `need`.  It also checks that the engine has the feature (front/feature.h) which the path
 * needs, such as work groups for /groups.  With HTTP_NEEDS_NOTHING, only the feature is checked,
 * and the connection's login stays as it is.
 *
 *   OK           The request may go to its handler.
 *   BUSY         The login has to wait; call again after resume().
 *   INVALID      The credentials are malformed (400).  An open broker ignores them instead.
 *   REFUSED      The user or the secret is wrong (401).
 *   UNAVAILABLE  The broker is still waiting for the users of its cluster (503).
 *   DENIED       A login, the right or the feature is missing.
 *
 * The last four set *problem, and the caller sends it as the answer. */
MUST_USE enum err http_admit(struct conn *c, const struct http_request *r, enum http_need need,
                             struct http_problem *problem);

/* Returns true if the request is one that clients of InfluxDB send with a login. */
bool http_is_influx(const struct http_request *r);

/* Returns the refusal for a missing right: 401 if the client has not logged in, or else 403 with
 * the command that grants the right.  The texts are static.  `need` must not be
 * HTTP_NEEDS_NOTHING. */
struct http_problem http_denied(const struct conn *c, enum http_need need);

/* Completes a request that changes or removes a user (http_users.c).  Such a request publishes one
 * or more records, and the front's answer() calls this function with the outcome of each.  The
 * function answers the request after the last record, or at the first failure.  It ignores the
 * outcomes that follow a failure. */
void http_users_answer(struct conn *c, struct http_conn *h, const struct outcome *o);

/* ---- requests from browsers ---- */

/* Checks `origin`, the value of a request's Origin header.  Returns NULL if it is listed in the
 * option `cors` or is this broker's own, and otherwise a static sentence for the refusal.  The
 * broker's own origins are "http://" with its host name, its address or a loopback name, and its
 * port.
 *
 * Sets *allowed to the matching item of `cors`, or to an empty string if none matches.  The item is
 * borrowed from facts->cors until the options change (options() in front.h). */
const char *http_origin_problem(const struct server_facts *facts, struct str origin,
                                struct str *allowed);

/* Returns true if `origin` is "http://" or "https://" followed by the "host:port" of a broker of
 * the cluster.  Such an origin is allowed because a web page that was loaded from another broker
 * sends its requests to this broker when its own is down.  After true, *allowed is a copy of
 * `origin` that belongs to the connection, and the next call that returns true overwrites it.
 * After false, *allowed is unchanged. */
bool http_is_member_page(struct conn *c, struct str origin, struct str *allowed);

/* Returns true if the request's Accept header gives text/html a higher q value than text/plain.  A
 * browser that opens "/" does; health checks and most other programs do not.  The result is false
 * for a tie, and without an Accept header. */
bool http_wants_page(const struct http_request *r);

/* Answers with a web page that shows the problem of http_is_host_allowed(). */
void http_page_refuse_host(struct conn *c, struct http_conn *h, const struct http_problem *problem);

enum { HTTP_WHY_BYTES = 300 }; /* the size of a buffer for the text of a refusal */

/* Checks `host`, the value of the Host header with or without a port.  Returns true if the host is
 * known (hosts.h): it is empty, an IP address, "localhost", the broker's own host name, or listed
 * in the option allowed-hosts.  If that option is not set, the function returns true for any other
 * name as well, but logs the name.
 *
 * Otherwise it returns false and sets *problem (421); after true, *problem is unchanged.  The
 * problem's text is written to `why`, so `why` must outlive *problem. */
bool http_is_host_allowed(struct server *s, struct str host, struct http_problem *problem,
                          char why[HTTP_WHY_BYTES]);

#endif
