/* preparse.h - lets connection threads parse MQTT packets before the event loop handles them.
 *
 * Parsing takes time on the event loop, which all clients share.  A connection thread that has just
 * read a client's bytes can parse them instead, and the loop picks up the results (base/parsed.h).
 * Where there is no result, the loop parses the packet itself, so the outcome is the same either
 * way.
 *
 * Pre-parsing begins once the conn has a session, because only CONNECT tells the protocol
 * version. */
#ifndef FRONT_MQTT_PREPARSE_H
#define FRONT_MQTT_PREPARSE_H

#include "codec/mqtt.h"
#include "front/front.h"

/* Returns how many bytes are missing from the incomplete packet in the conn's input buffer,
 * mqtt_conn.in.  The next packet begins after that many bytes of further input.  mqtt_parser()
 * tells the thread to skip them, and mqtt_receive() copies only them to the buffer.  For MQTT over
 * WebSocket, the number counts payload bytes, without the framing.
 *
 * Returns 0 if the buffer does not begin with an incomplete packet, or if the packet's length is
 * not known yet, is malformed or exceeds the broker's limit.  It also returns 0 while the conn has
 * no session or is paused, which means that the broker has stopped reading because a packet has to
 * wait (mqtt_conn.is_paused). */
size_t mqtt_missing_bytes(const struct conn *c);

/* The parser() callback of struct front for MQTT without WebSocket.  The loop's thread calls it
 * before it hands a read to a connection thread, and the result tells that thread how to parse the
 * bytes.  If an earlier read ended in the middle of a packet, the thread skips the rest of that
 * packet.  It then parses up to 1024 packets.
 *
 * Returns a zeroed parser, with which the thread only reads, if the conn has no session or the
 * start of the next packet is not known.  That start is unknown if the input buffer is not empty
 * and mqtt_missing_bytes() returns 0, for example because the conn is paused. */
struct parser mqtt_parser(const struct conn *c);

/* Like mqtt_parser(), but for MQTT over WebSocket.  The thread skips to the start of the next
 * frame, unwraps the frames, and parses the packets in them. */
struct parser mqtt_web_parser(const struct conn *c);

/* Looks for WebSocket frames at the start of `in` that the thread has already unwrapped.  `in` must
 * begin at the start of a WebSocket message.  Returns the frames' length in `in` and sets *payload
 * to their contents, which are valid while the loop handles this read.  Returns 0, and leaves
 * *payload unchanged, if there are none.  The same frames are returned only once. */
size_t mqtt_parsed_frames(const struct conn *c, struct str in, struct str *payload);

/* Looks for a pre-parsed packet at the start of `in`.  A packet is found by its address, so not in
 * a copy of the bytes, and only once.  If this returns true, *p and *used are as mqtt_get() sets
 * them with OK.  Otherwise both are unspecified, and the caller must call mqtt_get(), which also
 * reports any error. */
bool mqtt_parsed_get(const struct conn *c, struct str in, struct mqtt_packet *p, size_t *used);

#endif
