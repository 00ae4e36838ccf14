/* receipts.h - acknowledges publishes on a JSON socket, and the lines of POST /topics.
 *
 * A client of either kind may send many publishes without waiting for their answers.  One disk
 * commit then completes hundreds of them at once, and each gets a line of JSON, its receipt.
 * Formatting all these lines would take time from the event loop.  If conn_draft()
 * (shared_output.h) offers a draft, as it may while the server uses its connection threads, these
 * functions therefore only add the values to the draft, to be encoded later.  Otherwise they write
 * the text to conn_out() at once.  The client receives the same bytes in the same order either way,
 * and the arguments need not outlive the call.
 *
 * The functions cannot fail: they queue the receipt however much output is waiting already.  They
 * may be called after conn_close(), but the receipt is then never sent. */
#ifndef FRONT_RECEIPTS_H
#define FRONT_RECEIPTS_H

#include "front/render.h"

struct conn;

/* Queues the acknowledgement of a publish on a JSON socket, as render_ack() formats it.  `m` is the
 * id of the message, with stream 0 if the message is not stored, and `lamport` is its Lamport time.
 * `causal` is CAUSAL_UNASKED if the publish had no "after" cursor; otherwise it is CAUSAL_YES if
 * the wait for that cursor succeeded, and CAUSAL_NO if not.  `ref` is the client's own tag for the
 * request, as JSON text, or empty.
 *
 * To report a duplicate, a delay or the number of copies as well, call render_full_ack() (render.h)
 * with conn_out() instead. */
void receipts_write_ack(struct conn *c, struct mark m, uint64_t lamport, enum causal causal,
                        struct str ref);

/* Queues the receipt for a line of POST /topics, as render_receipt() formats it.  A receipt says
 * that the line was accepted; the caller writes the answer to a refused line itself.  If
 * `is_chunked` is set, the receipt is wrapped in a chunk of HTTP/1.1.  `scratch` is an initialised
 * buffer without a size limit, which the function may overwrite, so *r must not point into it. */
void receipts_write_line(struct conn *c, const struct receipt *r, bool is_chunked,
                         struct buf *scratch);

#endif
