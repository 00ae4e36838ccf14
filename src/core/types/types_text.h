/* types_text.h - formats origins, addresses and marks for operators and clients. */
#ifndef CORE_TYPES_TYPES_TEXT_H
#define CORE_TYPES_TYPES_TEXT_H

#include "core/types/types.h"

/* Returns the origin as clients see it: `origin` itself, without a copy, or an empty string if it
 * is ORIGIN_UNKNOWN, the placeholder for a stream whose origin no broker knows. */
struct str origin_shown(struct str origin);

/* Enough room for any address, including the terminating zero. */
enum { ADDR_TEXT_BYTES = 56 };
/* Writes the address as a zero-terminated string, such as "127.0.0.1:3000" or "[::1]:3000".  IPv6
 * addresses have the short form of RFC 5952.  A zeroed struct gives "0.0.0.0:0". */
void addr_text(const struct addr *a, char text[ADDR_TEXT_BYTES]);

/* Enough room for any mark, including the terminating zero. */
enum { MARK_TEXT_BYTES = 38 };
/* Writes the id of a message as a zero-terminated string: the stream as 16 hex digits, a '-', and
 * the seq in decimal, as in "00c0ffee00c0ffee-42".  Returns the length without the zero. */
size_t mark_text(struct mark m, char text[MARK_TEXT_BYTES]);
/* Parses such an id.  Returns false unless the stream and the seq are from 1 to 2^63-1. */
bool mark_parse(struct str text, struct mark *m);

#endif
