/* http_feature.h - requests for what the engine cannot do, or cannot do now (front/feature.h). */
#ifndef FRONT_HTTP_HTTP_FEATURE_H
#define FRONT_HTTP_HTTP_FEATURE_H

#include "front/http/http.h"

/* These two return status 0 if the engine can do it, else 501 with the reason. */
struct http_problem http_feature_problem(const struct server *s, enum feature f);
/* Of a call as a whole. */
struct http_problem http_call_feature_problem(const struct server *s, const struct http_request *r);

/* For a call that got UNAVAILABLE: 503. */
struct http_problem http_unavailable(const struct conn *c);
void                http_reply_unavailable(struct conn *c, struct http_conn *h);

#endif
