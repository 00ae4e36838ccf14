/* http_preparse.h - what a connection thread parses ahead: heads of requests, and lines of NDJSON.
 */
#ifndef FRONT_HTTP_HTTP_PREPARSE_H
#define FRONT_HTTP_HTTP_PREPARSE_H

#include "front/http/http.h"

/* For struct front. */
struct parser http_parser(const struct conn *c);
/* As http_request_decode(). */
MUST_USE enum err http_next_head(struct conn *c, struct str in, struct http_request *r,
                                 size_t *used, struct http_problem *problem);
/* By http_lines.c: a body is being read whose lines are objects of JSON. */
bool http_lines_are_objects(const struct http_conn *h);

#endif
