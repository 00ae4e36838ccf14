/* http_options.h - the members of a publish (base/publish.def) in the head of an HTTP request. */
#ifndef FRONT_HTTP_HTTP_OPTIONS_H
#define FRONT_HTTP_HTTP_OPTIONS_H

#include "front/publish_options.h"

/* Reads the query and the headers; status 0: all values are right.  *o borrows from the request. */
struct http_problem http_options_read(const struct http_request *r, struct publish_options *o);
/* Appends the Hearsay-Meta-* headers as they are stored, and Content-Type and Content-Encoding if
 * the body of the request is the message.  Status 0: they can be stored with these options. */
struct http_problem http_options_add_headers(const struct http_headers *headers, bool is_message,
                                             const struct publish_options *o, struct buf *out);
/* Appends all headers of the table, each followed by ", ". */
void http_options_list_headers(struct buf *out);

#endif
