/* http_refusal.h - refuses an HTTP request by its head, before the body is read.
 *
 * A body can have many megabytes, and the broker should not buffer one for a request that it will
 * refuse anyway.  The head is enough to check TLS, Origin and Host, the login, and the route.  A
 * client without any rights (a "stranger", front/access.h) may send only a small body. */
#ifndef FRONT_HTTP_HTTP_REFUSAL_H
#define FRONT_HTTP_HTTP_REFUSAL_H

#include "front/http/http.h"

/* Checks TLS, Origin and Host.  Returns false if the request is refused with *problem: 400 without
 * the required TLS, 403 for a foreign origin, or 421 for an unknown host.  The problem's text may
 * be in `why`, so `why` must outlive *problem.
 *
 * Pass an empty as->origin.  The function sets it if the answer needs CORS headers, even if it then
 * refuses the host, and changes nothing else in *as.  Health checks, /peer, and /users from a
 * loopback address need no TLS.  /peer may have any Host. */
bool http_check_head(struct conn *c, const struct http_request *r, struct http_reply_as *as,
                     struct http_problem *problem, char why[HTTP_WHY_BYTES]);

/* Logs the connection in for a request whose body has not arrived yet.  After OK the body may be
 * read, but only LOGIN_BYTES_MAX (8 KiB) of it if conn_is_stranger() still holds.  BUSY means that
 * the login has to wait; call again after resume().  The other results are those of http_admit(),
 * and mean that the request is refused with *problem.
 *
 * OK does not mean that the request is valid.  A request without a route, or one that fails
 * http_check_head(), gets OK without a login, and is refused later. */
MUST_USE enum err http_admit_body(struct conn *c, const struct http_request *r,
                                  struct http_problem *problem);

/* If the request would fail with any body, answers it, ends the connection, and returns true.  That
 * is the case if it fails http_check_head(), has no route, or is a single publish with an invalid
 * head.  Otherwise writes nothing and returns false.  It does not log the connection in.
 *
 * All earlier requests of the connection must have been answered, and h->lost_as must describe how
 * to answer this one. */
bool http_refuse_by_head(struct conn *c, struct http_conn *h, const struct http_request *r);

/* Returns true if the request is a health check, conn_needs_login() holds, and no further input
 * follows the request.  Health checks are /healthz, /readyz, and "/" unless it asks for the web
 * page.  The answer should then close the connection, before the time limit for logins
 * (front/stranger.h) does. */
bool http_is_health_check_of_stranger(const struct conn *c, const struct http_ask *ask);

#endif
