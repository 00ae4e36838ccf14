/* receipts.h - acknowledges publishes that arrive in a stream, on a JSON socket or as NDJSON.
 *
 * One disk commit completes hundreds of such publishes at once, and each gets a line of JSON, its
 * receipt.  Formatting all these lines would take time from the event loop.  If conn_draft()
 * (shared_output.h) offers a draft, as it may while the server uses its connection threads, these
 * functions therefore only add the values to the draft, to be encoded later.  Otherwise they write
 * the text to conn_out() at once.  The client receives the same bytes in the same order either way,
 * and the arguments need not outlive the call. */
#ifndef FRONT_RECEIPTS_H
#define FRONT_RECEIPTS_H

#include "front/render.h"

struct conn;

/* Queues the acknowledgement of a publish on a JSON socket, as render_ack() formats it.  `m` is the
 * id of the message, with stream 0 if the message is not stored, and `lamport` is its Lamport time.
 * `causal` tells whether the publish had an "after" cursor, and whether the wait for it succeeded.
 * `ref` is the client's own tag for the request, as JSON text, or empty.  This short form cannot
 * report a duplicate, a delay or the number of copies. */
void receipts_write_ack(struct conn *c, struct mark m, uint64_t lamport, enum causal causal,
                        struct str ref);

/* Queues the receipt for a line of POST /topics, as render_receipt() formats it.  If `is_chunked`
 * is set, the receipt is wrapped in a chunk of HTTP/1.1.  `scratch` is an initialised buffer
 * without a size limit, which the function may overwrite, so *r must not point into it. */
void receipts_write_line(struct conn *c, const struct receipt *r, bool is_chunked,
                         struct buf *scratch);

#endif
