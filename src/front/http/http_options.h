/* http_options.h - reads the options of a publish from the head of an HTTP request.
 *
 * Over HTTP, the optional members of a publish (base/publish.def) arrive as headers, such as
 * "Hearsay-Retain: 1", or in the query, such as "?acks=2".  Some control the publish, and become a
 * struct publish_options.  Others describe the message, and are stored with it as lines of the form
 * "name: value": "Hearsay-Meta-Room: 12" becomes "meta-room: 12". */
#ifndef FRONT_HTTP_HTTP_OPTIONS_H
#define FRONT_HTTP_HTTP_OPTIONS_H

#include "front/publish_options.h"

/* Sets *o to the defaults, and then to the options in the request's query and headers.  Returns a
 * problem with status 0 on success.  Returns a 400 for an invalid value, a header that is repeated
 * with another value, or a misspelt parameter (parameters.h).  The strings in *o point into the
 * request. */
struct http_problem http_options_read(const struct http_request *r, struct publish_options *o);

/* Appends the Hearsay-Meta-* headers to `out` in their stored form.  If `is_message` is set, the
 * request's body is the message itself, and Content-Type and Content-Encoding are stored too.  `o`
 * is the result of http_options_read().  Pass an empty `out` without a limit: any lines that it
 * already holds count as headers of this message.
 *
 * Returns a problem with status 0 on success.  Returns a 400, and may leave part of the headers in
 * `out`, in these cases:
 *
 *     - One of these headers is repeated, even with the same value.
 *     - The request has both Hearsay-Expire and Hearsay-Meta-Message-Expiry, which would be
 *       stored under the same name.
 *     - The stored lines are longer than HEADERS_BYTES_MAX (16 KiB) together.  This includes the
 *       lines that the caller will append with publish_options_write(). */
struct http_problem http_options_add_headers(const struct http_headers *headers, bool is_message,
                                             const struct publish_options *o, struct buf *out);
/* Refuses a CloudEvent if http_options_add_headers() has left an attribute out of `lines`. */
struct http_problem http_options_check_event(const struct http_headers *headers, struct str lines);

/* Appends the name of each header in base/publish.def, followed by ", ", for the answer to a CORS
 * preflight.  The Hearsay-Meta-* headers are not listed at all, because clients choose their
 * names. */
void http_options_list_headers(struct buf *out);

#endif
