/* websocket.h - the server's side of a WebSocket (RFC 6455), as a stream of bytes each way.
 *
 * Frames mean nothing: a protocol that counts its bytes itself finds them in the same order,
 * however they were cut.  Pings and the end are answered here.  wslay reads the frames. */
#ifndef FRONT_WEBSOCKET_H
#define FRONT_WEBSOCKET_H

#include "base/buf.h"
#include "base/err.h"

struct websocket;

struct websocket *websocket_new(void);
void              websocket_free(struct websocket *w);

/* Take all of `in`.  What the frames held is appended to `payload`, what is to be answered to
 * `out`. REFUSED: the other side has ended it, or broke a rule, which `out` says; what came before
 * is in `payload`. */
MUST_USE enum err websocket_receive(struct websocket *w, struct str in, struct buf *payload,
                                    struct buf *out);
/* True: a new message begins behind the next *rest_bytes, which may be 0.  False: that place
 * is not known yet. */
bool websocket_find_next(const struct websocket *w, size_t *rest_bytes);
/* On any thread, where a message begins.  Appends the payloads of the whole, binary messages of one
 * frame each at the front of `in`, and returns their length.  The caller keeps those bytes from
 * websocket_receive(). */
size_t websocket_unwrap_frames(struct str in, struct buf *payload);
/* Make one frame of what stands in `out` from `at` on. */
void websocket_frame(struct buf *out, size_t at);
/* The same of one of which so many bytes follow. */
void websocket_frame_before(struct buf *out, size_t at, size_t more);
/* Say the end, unless that was said. */
void websocket_end(struct websocket *w, struct buf *out);

enum { WEBSOCKET_ACCEPT_BYTES = 28 };
/* Sec-WebSocket-Accept for a Sec-WebSocket-Key; appended. */
void websocket_accept(struct buf *out, struct str key);

#endif
