/* http_preparse.h - lets a connection thread parse HTTP input before the event loop sees it.
 *
 * Parsing takes much of the event loop's time when clients send many small requests.  The thread
 * that reads the socket can do that work in advance (base/parsed.h), for request heads and for the
 * NDJSON lines of POST /topics.  The loop uses such a result if there is one for the bytes that it
 * has reached, and otherwise parses them itself.  The outcome is the same either way. */
#ifndef FRONT_HTTP_HTTP_PREPARSE_H
#define FRONT_HTTP_HTTP_PREPARSE_H

#include "front/http/http.h"

/* The parser() callback of the HTTP front.  Returns the parser for the connection's next input: one
 * for request heads, or one for NDJSON lines.  Its `parse` is NULL if the connection is reading
 * another kind of body or has unprocessed input left. */
struct parser http_parser(const struct conn *c);

/* Decodes the request head at the start of `in`, or takes the pre-parsed result if there is one.
 * The results are those of http_request_decode():
 *
 *   OK     *r is set, and its strings are borrowed from `in`.  *used is the size of the head.  The
 *          caller has to reset `seen` in the connection's http_conn to 0 for the next head.
 *   MORE   The head is incomplete.  Call again with the same bytes and those that follow.  The
 *          bytes may move in memory; `seen` remembers how many of them were scanned.
 *   PROTO  The head is not valid, or is longer than HTTP_HEAD_BYTES_MAX (16 KiB).  The caller
 *          answers with *problem, whose texts are static, and then closes the connection. */
MUST_USE enum err http_next_head(struct conn *c, struct str in, struct http_request *r,
                                 size_t *used, struct http_problem *problem);

/* Returns true while the connection handles a POST /topics of the type application/x-ndjson, in
 * which each line has to be a JSON object that names its topic.  Returns false for any other
 * request, and between requests.  In particular, it is false for POST /topics/TOPIC, in which each
 * line is the body of a message.  The function does not look at the lines.  It is defined in
 * http_lines.c. */
bool http_lines_are_objects(const struct http_conn *h);

#endif
