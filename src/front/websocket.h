/* websocket.h - a WebSocket (RFC 6455), as a byte stream in each direction.
 *
 * Browsers can speak MQTT only inside a WebSocket.  MQTT packets carry their own lengths and need
 * not be aligned with frames (MQTT-6.0.0-2), so this module ignores frame boundaries.  It unwraps
 * the binary frames from the client into one stream of payload bytes, and wraps the broker's output
 * in frames.  It also answers pings and the closing handshake.  A text frame ends the connection
 * (MQTT-6.0.0-1).
 *
 * A WebSocket for lines is the opposite: it takes text frames and refuses binary ones, and its
 * stream has a newline after each message.
 *
 * The module only works on buffers and does no I/O.  The library wslay parses the frames.
 *
 * The buffers that the functions append to must have no size limit. */
#ifndef FRONT_WEBSOCKET_H
#define FRONT_WEBSOCKET_H

#include "base/buf.h"
#include "base/err.h"

struct websocket;

/* Returns the state for one connection whose opening handshake is complete.  It never returns NULL,
 * and the caller frees the state with websocket_free(). */
struct websocket *websocket_new(void);

/* The same for a WebSocket that carries lines of text. */
struct websocket *websocket_new_for_lines(void);

/* The same for the client's side, which a bridge has.  A client masks its frames with numbers from
 * random(), so it writes them with websocket_send(). */
struct websocket *websocket_new_client(uint64_t (*random)(void));

/* Appends `payload` to `out` as one binary frame, unless the WebSocket has been closed. */
void websocket_send(struct websocket *w, struct str payload, struct buf *out);

/* Frees the state, without writing a close frame.  `w` may be NULL. */
void websocket_free(struct websocket *w);

/* Consumes all of `in`, which may begin and end in the middle of a frame.  Appends the data of
 * its frames to `payload`.  Appends the frames that must be sent in reply, such as a pong, to
 * `out`.
 *
 * Returns OK, or REFUSED if the client has closed the WebSocket or broken a rule.  After REFUSED,
 * `out` has the close frame, and `payload` has the data that came before.  The caller then sends
 * `out` and ends the connection. */
MUST_USE enum err websocket_receive(struct websocket *w, struct str in, struct buf *payload,
                                    struct buf *out);

/* Returns true if the client has sent a close frame. */
bool websocket_was_closed(const struct websocket *w);

/* After websocket_receive() has ended the connection: keeps its output until websocket_end(), so
 * that the earlier payload can still be answered. */
void websocket_postpone_end(struct websocket *w, struct str last_frames);
bool websocket_is_end_postponed(const struct websocket *w);

/* Finds where the client's next WebSocket message begins, so that websocket_unwrap_frames() can
 * start there.  Returns true, and sets *rest_bytes to the number of input bytes that must still go
 * through websocket_receive() before that position.  The number is 0 if the next byte begins a
 * message.  Returns false if the input so far ends inside a frame header or before the last frame
 * of a fragmented message. */
bool websocket_find_next(const struct websocket *w, size_t *rest_bytes);

/* The fast path for connection threads; it needs no struct websocket.  `in` must start at the
 * beginning of a message.  The function appends the data of the leading complete, unfragmented
 * binary messages to `payload`, and stops at anything else.  Returns the number of bytes of `in`
 * that it used; the caller must not pass those to websocket_receive(). */
size_t websocket_unwrap_frames(struct str in, struct buf *payload);

/* Turns the bytes of `out` from offset `at` to the end into one binary frame, by inserting a frame
 * header of 2 to 10 bytes before them.  `at` must be at most out->n. */
void websocket_frame(struct buf *out, size_t at);

/* Like websocket_frame(), but the frame also includes `more` further bytes, which are not in `out`.
 * The caller must send exactly that many payload bytes next, before any other frame. */
void websocket_frame_before(struct buf *out, size_t at, size_t more);

/* A message of text is one frame, or a first one, any number of middle ones, and a last one.  The
 * values are the first byte of such a frame. */
enum websocket_text_part {
    WEBSOCKET_TEXT_WHOLE  = 0x81,
    WEBSOCKET_TEXT_FIRST  = 0x01,
    WEBSOCKET_TEXT_MIDDLE = 0x00,
    WEBSOCKET_TEXT_LAST   = 0x80,
};

/* Appends `text` to `out` as a frame from the server.  The whole message must be valid UTF-8. */
void websocket_write_text(struct buf *out, enum websocket_text_part part, struct str text);

/* Appends a close frame with the code for a normal closure to `out`, unless this module has
 * produced a close frame already.  The caller then sends `out` and ends the connection; it need not
 * wait for the client's close frame.  The function does not free `w`. */
void websocket_end(struct websocket *w, struct buf *out);

enum { WEBSOCKET_ACCEPT_BYTES = 28 };

/* Appends the value of the header Sec-WebSocket-Accept that answers the client's Sec-WebSocket-Key
 * `key`.  The value has WEBSOCKET_ACCEPT_BYTES bytes.  The function does not validate `key`. */
void websocket_accept(struct buf *out, struct str key);

#endif
