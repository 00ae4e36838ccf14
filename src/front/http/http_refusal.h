/* http_refusal.h - refuses an HTTP request by its head, before the body is read.
 *
 * A body can have many megabytes, and the broker should not buffer one for a request that it will
 * refuse anyway.  The head is enough to check TLS, Origin and Host, the login, and the route.  A
 * client without any rights (a "stranger", front/access.h) may send only a small body. */
#ifndef FRONT_HTTP_HTTP_REFUSAL_H
#define FRONT_HTTP_HTTP_REFUSAL_H

#include "front/http/http.h"

/* Checks TLS, Origin and Host, and sets as->origin for the CORS headers of the answer.  Returns
 * false if the request is refused with *problem, whose text may be in `why`. */
bool http_check_head(struct conn *c, const struct http_request *r, struct http_reply_as *as,
                     struct http_problem *problem, char why[HTTP_WHY_BYTES]);

/* Checks the login of a request whose body has not arrived yet.  After OK the body may be read, but
 * only LOGIN_BYTES_MAX of it if conn_is_stranger() still holds.  BUSY means that the login has to
 * wait; call again after resume().  Any other result means that the request is refused with
 * *problem. */
MUST_USE enum err http_admit_body(struct conn *c, const struct http_request *r,
                                  struct http_problem *problem);

/* If the request would fail with any body, answers it, ends the connection, and returns true.
 * Returns false if the head gives no reason for a refusal.  All earlier requests of the connection
 * must have been answered. */
bool http_refuse_by_head(struct conn *c, struct http_conn *h, const struct http_request *r);

/* Returns true for a health check on a connection that would have to log in, with no further
 * request behind it.  The answer should then close the connection, before the time limit for logins
 * (front/stranger.h) does. */
bool http_is_health_check_of_stranger(const struct conn *c, const struct http_ask *ask);

#endif
