/* http_feature.h - HTTP errors for requests that the broker's engine cannot serve.
 *
 * An engine may lack a feature altogether (front/feature.h); the JetStream engine has no work
 * groups, for example.  The answer to such a request is 501.  An engine may also be unreachable for
 * a while, and the answer is then 503.  In both cases the engine supplies the explanation. */
#ifndef FRONT_HTTP_HTTP_FEATURE_H
#define FRONT_HTTP_HTTP_FEATURE_H

#include "front/http/http.h"

/* Returns a problem with status 0 if the engine has the feature `f`, or else a 501 with the
 * engine's reason. */
struct http_problem http_feature_problem(const struct server *s, enum feature f);

/* Does the same for the feature that the request's path needs as a whole, such as work groups for
 * /groups.  It does not check features that only a parameter or a header asks for. */
struct http_problem http_call_feature_problem(const struct server *s, const struct http_request *r);

/* Returns the 503 problem for a server call that returned UNAVAILABLE. */
struct http_problem http_unavailable(const struct conn *c);

/* Answers the connection's current request with that 503. */
void http_reply_unavailable(struct conn *c, struct http_conn *h);

#endif
