/* receipts.h - acknowledges publishes that arrive in a stream, on a JSON socket or as NDJSON.
 *
 * One disk commit completes hundreds of such publishes at once, and each gets a line of JSON, its
 * receipt.  Formatting all these lines would take time from the event loop.  When the loop is busy,
 * these functions therefore only add the values to a draft, and the connection's thread encodes
 * them (shared_output.h).  Otherwise they write the text at once.  The client receives the same
 * bytes in the same order either way, and the arguments need not outlive the call. */
#ifndef FRONT_RECEIPTS_H
#define FRONT_RECEIPTS_H

#include "front/render.h"

struct conn;

/* Sends the acknowledgement of a JSON socket, as render_ack() formats it.  `m` is the id of the
 * message.  `ref` is the client's own tag for the request, as JSON text, or empty. */
void receipts_write_ack(struct conn *c, struct mark m, uint64_t lamport, enum causal causal,
                        struct str ref);

/* Sends the receipt for a line of POST /topics, as render_receipt() formats it; as a chunk of
 * HTTP/1.1 if `is_chunked` is set.  `scratch` is a buffer without a size limit, which the function
 * may overwrite. */
void receipts_write_line(struct conn *c, const struct receipt *r, bool is_chunked,
                         struct buf *scratch);

#endif
