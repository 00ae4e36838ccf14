/* shared_output.h - output that does not pass through the connection's own buffer.
 *
 * A front normally copies its output into conn_out().  For a message with a thousand subscribers,
 * that means a thousand copies, all made by the event loop.  This header offers three cheaper ways:
 *
 * - a parcel (base/parcel.h) holds encoded bytes that many connections send from the same memory;
 * - a slice is a part of a message body, sent from the blob (base/blob.h) that already holds it;
 * - a draft is a parcel that is not encoded yet.  It holds entries that describe the output, so
 *   that a connection thread (io/threads.h) can do the encoding instead of the event loop.
 *
 * Such output is sent after everything that was written to conn_out() before, and before everything
 * that is written later.  It uses up the connection's room (conn_room()) like any other output.  A
 * front's leaving() callback (front.h) is called for the earlier bytes, but never sees the shared
 * ones.
 *
 * A socket accepts shared output with or without TLS, but not while it has a source that produces
 * output piece by piece, or right after sock_send_ahead() (both in io/sock.h). */
#ifndef FRONT_SHARED_OUTPUT_H
#define FRONT_SHARED_OUTPUT_H

#include "base/parcel.h"
#include "core/types/types.h"

struct conn;

enum { SHARED_BODY_BYTES = 512 }; /* a shorter body is copied instead of shared */

/* Queues the parcel's bytes for sending.  The caller keeps its own reference, and may drop it at
 * once.  If the parcel has fewer than 512 bytes, or the socket accepts no shared output at present,
 * the bytes are copied to conn_out() instead. */
void conn_write_parcel(struct conn *c, struct parcel *p);

/* Returns true if conn_write_slice() may be used for these bytes.  Returns false if the front has
 * to copy them, for one of these reasons:
 * - `blob` is NULL, or there are fewer than 512 bytes;
 * - the server is recording this output to reuse it for other subscribers;
 * - the socket accepts no shared output at present;
 * - the socket is full, and a small slice would keep a much larger blob in memory. */
bool conn_may_write_slice(const struct conn *c, struct str bytes, const void *blob);

/* Queues `bytes`, which lie in `blob`, without copying them.  conn_may_write_slice() must just have
 * returned true for them; a CHECK fails if the socket cannot take the slice.  The connection takes
 * its own reference to the blob, and holds it for as long as it needs the bytes. */
void conn_write_slice(struct conn *c, struct str bytes, void *blob);

/* Returns a draft to which the caller adds entries with parcel_add_entry(), and which `encode`
 * later turns into the connection's next bytes, on any thread.  If the connection's output already
 * ends with a draft that has the same encoder, the function may return that draft, and the new
 * entries follow the earlier ones.  The connection owns the draft: add the entries at once, before
 * anything else is written to the connection.
 *
 * Returns NULL if no draft is possible or worthwhile, and the caller then encodes into conn_out()
 * itself.  For example, no new draft is started while conn_has_threads() is false, although an
 * existing draft may still be returned. */
struct parcel *conn_draft(struct conn *c, parcel_encoder *encode);

/* Returns true if the server uses its connection threads at present, so that a draft could be
 * encoded outside the event loop.  The answer is the same for all connections, and may change from
 * one turn to the next: unless the option threads-always is set, the server uses the threads only
 * while one core is not enough. */
bool conn_has_threads(const struct conn *c);

/* Returns the beginning of a long poll's answer: {"messages":[ followed by the message `e`, which
 * must be neither a gap nor large.  One message often wakes many polls, and they all get the same
 * parcel.  The function writes nothing to the connection and never returns NULL.  The caller drops
 * the returned reference. */
struct parcel *conn_page_start(struct conn *c, const struct entry *e);

#endif
