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

/* Works like http_feature_problem(), for the feature that every request to this path needs, such as
 * work groups for /groups.  It does not check features that only a parameter or a header asks
 * for. */
struct http_problem http_call_feature_problem(const struct server *s, const struct http_request *r);

/* Returns the problem for a server call that has just returned UNAVAILABLE: status 503, the code
 * "not_ready", and the engine's explanation.  That text belongs to the engine, and the next server
 * call may overwrite it, so use or copy it at once. */
struct http_problem http_unavailable(const struct conn *c);

/* Answers the connection's current request with the problem of http_unavailable(), without a
 * Retry-After header.  As after any other answer, a keep-alive connection stays open. */
void http_reply_unavailable(struct conn *c, struct http_conn *h);

#endif
