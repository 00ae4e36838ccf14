/* http_login.h - decides whether an HTTP request may be served.
 *
 * HTTP has no login that lasts for a connection: each request carries its own credentials, and a
 * proxy may send the requests of several users over one connection.  http_admit() therefore logs
 * the connection in for each request (front/access.h), and compares the user's rights with those
 * that the route needs.
 *
 * A browser also sends requests on behalf of any web page that it shows.  The checks of Origin and
 * Host at the end of this header keep foreign pages out. */
#ifndef FRONT_HTTP_HTTP_LOGIN_H
#define FRONT_HTTP_HTTP_LOGIN_H

#include "codec/http.h"
#include "front/front.h"

struct http_conn;

/* The right that a route needs (routes.def).  For PUBLISH and SUBSCRIBE the right depends on the
 * topic, so it is checked later, when the handler knows the topic. */
enum http_need {
    HTTP_NEEDS_NOTHING,
    HTTP_NEEDS_PUBLISH,
    HTTP_NEEDS_SUBSCRIBE,
    HTTP_NEEDS_MONITOR,
    HTTP_NEEDS_ADMIN,
};

/* Logs the connection in with the request's credentials, and checks `need`.  It also checks that
 * the engine has the feature which the path needs.  With HTTP_NEEDS_NOTHING, the credentials are
 * ignored.
 *
 * Returns OK if the request may go to its handler.  Returns BUSY if the login has to wait; call
 * again after resume().  Any other result means that the request is refused with *problem. */
MUST_USE enum err http_admit(struct conn *c, const struct http_request *r, enum http_need need,
                             struct http_problem *problem);

/* Returns the refusal for a missing right: 401 if the client has not logged in, or else 403 with
 * the command that grants the right. */
struct http_problem http_denied(const struct conn *c, enum http_need need);

/* Handles the outcome of one record of a change to a user (http_users.c).  The request is answered
 * after the last record, or at the first failure. */
void http_users_answer(struct conn *c, struct http_conn *h, const struct outcome *o);

/* ---- requests from browsers ---- */

/* Checks the Origin header of a request.  Returns NULL if the origin is listed in the option `cors`
 * or is this broker's own, and otherwise a static sentence for the refusal.  Sets *allowed to the
 * matching item of `cors`, or to an empty string if none matches. */
const char *http_origin_problem(const struct server_facts *facts, struct str origin,
                                struct str *allowed);

/* Returns true if `origin` is another broker of the cluster.  The web page of that broker switches
 * to this one when its own broker is down.  On success, *allowed is a copy of `origin` in memory
 * that belongs to the connection. */
bool http_is_member_page(struct conn *c, struct str origin, struct str *allowed);

/* Returns true if the request prefers text/html to text/plain.  A browser that opens "/" does;
 * health checks and other programs do not. */
bool http_wants_page(const struct http_request *r);
enum { HTTP_WHY_BYTES = 300 };

/* Checks the Host header against the option allowed-hosts (hosts.h).  Returns false and sets
 * *problem if the request is refused; the problem's text is written to `why`. */
bool http_is_host_allowed(struct server *s, struct str host, struct http_problem *problem,
                          char why[HTTP_WHY_BYTES]);

#endif
