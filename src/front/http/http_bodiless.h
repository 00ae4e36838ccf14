/* http_bodiless.h - decides about a POST that states no length, as `curl -X POST` sends it.
 *
 * Such a request has no body (RFC 9112 6.3).  But its sender may have forgotten the length, and a
 * publish would then store an empty message.  So only the calls that need no body are served.  The
 * answer closes the connection, so that a forgotten body can never pass for the next request. */
#ifndef FRONT_HTTP_HTTP_BODILESS_H
#define FRONT_HTTP_HTTP_BODILESS_H

#include "codec/http.h"

struct conn;

/* Returns OK, and clears r->keep_alive; or PROTO, and sets *problem.  `has_more` says that further
 * bytes have followed the head. */
MUST_USE enum err http_admit_bodiless(const struct conn *c, struct http_request *r, bool has_more,
                                      struct http_problem *problem);

#endif
