/* http_refusal.h - what the head of a request decides before its body is read: TLS, Origin and
 * Host, the login, and how much body a client without a login may send. */
#ifndef FRONT_HTTP_HTTP_REFUSAL_H
#define FRONT_HTTP_HTTP_REFUSAL_H

#include "front/http/http.h"

/* Checks TLS, Origin and Host, and sets as->origin.  False: the request is refused with *problem,
 * whose text may lie in `why`. */
bool http_check_head(struct conn *c, const struct http_request *r, struct http_reply_as *as,
                     struct http_problem *problem, char why[HTTP_WHY_BYTES]);

/* Checks the login of a request whose body has not arrived yet.  OK: the body may be read, but
 * only LOGIN_BYTES_MAX of it if conn_is_stranger() still holds.  BUSY: the login has to wait; ask
 * again after resume().  Others: the request is refused with *problem. */
MUST_USE enum err http_admit_body(struct conn *c, const struct http_request *r,
                                  struct http_problem *problem);

/* Answers a request that fails whatever its body is, and ends the connection.  False: the head
 * gives no reason to refuse it.  All earlier requests must have been answered. */
bool http_refuse_by_head(struct conn *c, struct http_conn *h, const struct http_request *r);

/* True if the answer to this request should end the connection. */
bool http_is_health_check_of_stranger(const struct conn *c, const struct http_ask *ask);

#endif
