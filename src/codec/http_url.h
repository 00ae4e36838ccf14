/* http_url.h - percent-encoding, paths and query parameters (RFC 3986, WHATWG forms).
 *
 * '+' is itself, as RFC 3986 has it, so /topics/a/+ means what it says.  Only http_form_decode()
 * and http_filter_decode() read it as a space. */
#ifndef CODEC_HTTP_URL_H
#define CODEC_HTTP_URL_H

#include "base/buf.h"

/* Decode %XX.  *decoded is `raw` itself when nothing is escaped, else it lies in
 * `room`, which has raw.n bytes.  The result may hold any byte, NUL included.
 * INVALID: a '%' without two hex digits behind it. */
MUST_USE enum err http_url_decode(struct str raw, uint8_t *room, struct str *decoded);

/* Does the same for the value of a form, in which '+' is a blank.  The result lies in `room`. */
MUST_USE enum err http_form_decode(struct str raw, uint8_t *room, struct str *decoded);

/* Does the same for a parameter that holds a topic or a filter.  Many libraries write a space as
 * '+', so "Living+room/+" becomes "Living room/+": a '+' stays only as a whole level, where it is
 * the wildcard.  "%2B" is never a space.  The result lies in `room`. */
MUST_USE enum err http_filter_decode(struct str raw, uint8_t *room, struct str *decoded);

/* Take the next parameter from the front of *query; both slices are raw.  A parameter
 * without '=' has an empty value; empty ones ("&&") are skipped.  false: none left. */
bool http_query_next(struct str *query, struct str *key, struct str *value);
/* Is the raw key this name, once decoded? */
bool http_query_key_is(struct str raw_key, struct str name);
/* The first parameter of this name, raw; false: none, and *value is unchanged. */
bool http_query_find(struct str query, struct str name, struct str *value);

/* Append s percent-encoded for use in a path: unreserved characters, '/' and '+' stay. */
MUST_USE enum err http_path_encode(struct buf *out, struct str s);
/* For use as a key or value in a query: unreserved characters stay. */
MUST_USE enum err http_query_encode(struct buf *out, struct str s);

#endif
