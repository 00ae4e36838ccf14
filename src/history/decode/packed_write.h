/* packed_write.h - the points of one request to /write, as one compressed message.
 *
 * As a message of its own, a line takes fifteen times the room of its readings.  So with
 * `messages = no`, the lines of a request become a *packed write* (core/types/types_points.h).
 * Blocks would not help, because a request usually has one point for each of many topics.
 *
 * The body is a zlib stream (RFC 1950) of a string with the *names*, followed by the *values*.  The
 * two compress better apart.  In the terms of docs/internals/BLOCKS.md, each point adds:
 *
 *     names    the number of bytes that its topic shares with the previous one; the rest, as a
 *              string; its nanoseconds minus the previous ones, signed; and a string with the kind
 *              and the path of each field, which is empty if the previous point has the same
 *     values   a string for a text, and a signed number for an integer or a boolean.  Any other
 *              number is 8 times its signed digits plus its decimal places, or 7 and a double */
#ifndef HISTORY_DECODE_PACKED_WRITE_H
#define HISTORY_DECODE_PACKED_WRITE_H

#include "history/decode/line_protocol.h"
#include "history/decode/offer.h"

/* The limit holds after inflating.  Even a body that does not compress stays below 1 MiB. */
enum { PACKED_WRITE_BYTES_MAX = 1000000 };

/* A zeroed struct is empty. */
struct write_packer {
    struct buf names, values;
    struct buf topic, fields; /* of the previous point, like the time */
    int64_t    time_ns;
    struct buf scratch;
};

/* Appends the values of the parsed line, which are the `body` of a point for the next function. */
void packed_write_make_values(const struct line_parser *p, struct buf *out);
/* Returns true if the packer has to be sealed before it takes another point. */
bool packed_write_add(struct write_packer *w, const struct offered_point *p);
/* Appends the body of the message, unless the packer is empty, and frees the packer's memory. */
void packed_write_seal(struct write_packer *w, struct buf *body);
void packed_write_discard(struct write_packer *w);

/* The arguments are borrowed, and the visitor may change the sample. */
typedef void packed_visitor(void *ctx, struct str topic, struct sample *s);
/* Visits the points of a packed write, whose time must be in SPAN_ALL.  Returns false if it is
 * damaged; the points before a malformed one have then been visited. */
bool packed_write_visit(const struct entry *e, packed_visitor *visit, void *ctx);

#endif
