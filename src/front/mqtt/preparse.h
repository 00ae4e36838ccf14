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

/* Returns how many bytes are missing from the incomplete packet in the conn's input buffer.
 * Returns 0 if there is no such packet or its length is not known yet, and also while the conn is
 * paused or has no session. */
size_t mqtt_missing_bytes(const struct conn *c);

/* The parser() callbacks of struct front, for plain MQTT and for WebSocket.  They tell the thread
 * how to parse its next read, and how many bytes to skip first.  They return an empty parser if the
 * start of the next packet or frame is not known. */
struct parser mqtt_parser(const struct conn *c);
struct parser mqtt_web_parser(const struct conn *c);

/* Looks for WebSocket frames at the start of `in` that the thread has already unwrapped.  Returns
 * their length in `in` and sets *payload to their contents, or returns 0 if there are none.  `in`
 * must begin at the start of a WebSocket message. */
size_t mqtt_parsed_frames(const struct conn *c, struct str in, struct str *payload);

/* Looks for a pre-parsed packet at the start of `in`.  If this returns true, *p and *used are as
 * mqtt_get() would set them.  Otherwise the caller must call mqtt_get(). */
bool mqtt_parsed_get(const struct conn *c, struct str in, struct mqtt_packet *p, size_t *used);

#endif
