/* json_simple.h - the publishes that nearly all clients send, read in one pass and on any thread.
 *
 * A simple publish is a flat object (codec/json_flat.h) that is right in every way, and has no
 * member twice and none that struct json_simple does not have.  It means exactly what
 * json_request_decode() makes of it, which reads all other members of base/publish.def. */
#ifndef FRONT_JSON_JSON_SIMPLE_H
#define FRONT_JSON_JSON_SIMPLE_H

#include "base/parsed.h"

enum { JSON_SIMPLE_BYTES_MAX = 64 << 10 }; /* a longer one that is declined would be read twice */

/* As in struct json_request. */
struct json_simple {
    struct str topic, message, ref;
    struct str after; /* empty: there is none */
    uint64_t   stamp;
    uint32_t   expire_s;
    bool       ack, retain;
};

/* Its length, with the blanks before it; 0: something else is at the front of `in`.  Texts with
 * escapes are put into `room`, which has the bytes of `in`, or JSON_SIMPLE_BYTES_MAX. */
size_t json_simple_read(struct str in, uint8_t *room, struct json_simple *publish);
/* Finds those that begin a line or follow one another. */
preparse_fn json_simple_parse;

#endif
