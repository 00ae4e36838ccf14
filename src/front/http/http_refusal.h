/* http_refusal.h - refuses an HTTP request by its head, before the body is read.
 *
 * A body can have many megabytes, and the broker should not buffer one for a request that it will
 * refuse anyway.  The head is enough to check TLS, Origin and Host, the login, and the route.  A
 * client without any rights (a "stranger", front/access.h) may send only a small body.
 *
 * When a head has arrived without its whole body, the front first calls http_admit_body().  It then
 * calls http_refuse_by_head() before it sends "100 Continue", and before it refuses the body of a
 * stranger as too large.  (The lines of POST /topics are read as they arrive, and use neither
 * function.)  Every request also goes through http_check_head() before it reaches its handler. */
#ifndef FRONT_HTTP_HTTP_REFUSAL_H
#define FRONT_HTTP_HTTP_REFUSAL_H

#include "front/http/http.h"

/* Checks TLS, Origin and Host.  Returns false if the request is refused with *problem: 400 without
 * the required TLS, 403 for a foreign origin, or 421 for an unknown host.  The problem's text may
 * be in `why`, so `why` must outlive *problem.
 *
 * `as` describes how the answer to this request will be written, and as->origin must be empty at
 * the call.  If the answer needs CORS headers, the function sets as->origin, even when it refuses
 * the request for its Host.  The other fields of *as do not change.  Health checks, /peer, and
 * /users from a loopback address need no TLS.  /peer may have any Host. */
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

/* Answers the request `r` and returns true if its head shows that no handler would accept it.
 * Otherwise it writes nothing and returns false.  It does not log the connection in.  It answers in
 * three cases:
 *
 * - The request fails http_check_head().
 * - The request has no route.  The answer is 404 for an unknown path, and 405 for a wrong method.
 *   OPTIONS has no route either, but gets its usual answer, which is normally 204.
 * - The request publishes one message (http_publish()), and its topic, query or headers are
 *   invalid.  It gets the error that the handler would give.
 *
 * After true, the connection closes when the answer has been sent.  `c` and `h` are still valid
 * when the function returns, but the caller must parse no more input.
 *
 * All earlier requests of the connection must have been answered.  The caller must also have filled
 * in h->lost_as from the head of `r`.  That field holds what the front needs to answer a request
 * whose body it does not read to the end: the HTTP version, the number of the request, and so
 * on. */
bool http_refuse_by_head(struct conn *c, struct http_conn *h, const struct http_request *r);

/* Returns true if the request is a health check, conn_needs_login() holds, and no further input
 * follows the request.  Health checks are requests with any method for /healthz or /readyz, and for
 * "/" unless their Accept header prefers HTML.  conn_needs_login() holds for a stranger that has
 * not logged in as a named user.
 *
 * If the result is true, the caller should answer with "Connection: close".  A load balancer that
 * kept the connection would lose it at the time limit for logins (front/stranger.h), possibly in
 * the middle of a later check, and would conclude that the broker is down. */
bool http_is_health_check_of_stranger(const struct conn *c, const struct http_ask *ask);

#endif
