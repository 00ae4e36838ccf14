/* line_simple.h - the most common lines of POST /topics, read in one pass and on any thread.
 *
 * A simple line is a flat object (codec/json_flat.h) with a valid "topic", a "body" and nothing
 * else.  It means exactly what line_object_read() makes of it. */
#ifndef FRONT_HTTP_LINE_SIMPLE_H
#define FRONT_HTTP_LINE_SIMPLE_H

#include "base/parsed.h"

struct line_simple {
    struct str topic, body;
    struct str headers, key, after; /* empty in a simple line */
    uint64_t   stamp;
    bool       retain;
};

/* `line` is without its end.  The texts are slices of it, or if they had escapes, of `room`, which
 * has as many bytes.  False: it is no simple line. */
bool line_simple_read(struct str line, uint8_t *room, struct line_simple *simple);
/* Tries every line, also those that only frame the chunks of a body.  Objects that are not simple
 * are read as in a request without any option, and with no limit on the body. */
preparse_fn line_simple_parse;

#endif
