/* json_simple.h - the fast path for ordinary publishes on a JSON socket.
 *
 * Nearly all requests look like {"type":"publish","topic":"lamp/1","message":"on"}, and need none
 * of the work of the complete decoder, json_request_decode().  A "simple" publish is a valid, flat
 * object (codec/json_flat.h) that repeats no member and has only the members of struct json_simple.
 * It has no escapes in member names or in the values of "type" and "message_base64", and no empty
 * "after".
 *
 * This module reads such a publish in one pass, on any thread, with exactly the result that the
 * complete decoder would give.  It never reports an error: it declines the object, and the complete
 * decoder takes over. */
#ifndef FRONT_JSON_JSON_SIMPLE_H
#define FRONT_JSON_JSON_SIMPLE_H

#include "base/parsed.h"

/* The size limit for a simple publish.  An object that is declined is read twice, and the limit
 * bounds that waste. */
enum { JSON_SIMPLE_BYTES_MAX = 64 << 10 };

/* The members mean the same as those in struct json_request (json_request.h) and its options.  A
 * request must have "type":"publish", "topic", and either "message" or "message_base64"; the
 * members that it leaves out are empty, 0 or false here. */
struct json_simple {
    struct str topic, message, ref;
    struct str after; /* empty: the request has no "after" */
    uint64_t   stamp;
    uint32_t   expire_s;
    bool       ack, retain;
    bool       is_deferred; /* "acks":0 */
};

/* Reads a simple publish from the start of `in` into *publish.  Returns the number of bytes used,
 * including leading white space.  Returns 0 if the first JSON_SIMPLE_BYTES_MAX bytes of `in` do not
 * start with a complete simple publish; *publish is then meaningless.  The caller checks the size
 * of the message against the configured limit.
 *
 * The strings in *publish point into `in`, or into `room` if they had to be decoded.  `room` must
 * have as many bytes as `in`, but never needs more than JSON_SIMPLE_BYTES_MAX. */
size_t json_simple_read(struct str in, uint8_t *room, struct json_simple *publish);

/* The parser for connection threads (base/parsed.h).  It adds a struct json_simple for each of the
 * consecutive simple publishes at the start of the input.  After anything else, it continues at the
 * end of the line with the next '}', and so may leave some simple publishes to the loop. */
preparse_fn json_simple_parse;

#endif
