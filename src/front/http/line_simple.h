/* line_simple.h - the most common lines of POST /topics, read in one pass and on any thread.
 *
 * A simple line is a flat object (codec/json_flat.h) with a valid "topic", a "body" and nothing
 * else.  It means exactly what http_lines.c makes of any line. */
#ifndef FRONT_HTTP_LINE_SIMPLE_H
#define FRONT_HTTP_LINE_SIMPLE_H

#include "base/parsed.h"

struct line_simple {
    struct str topic, body;
};

/* `line` is without its end.  The texts are slices of it, or if they had escapes, of `room`, which
 * has as many bytes.  False: it is no simple line. */
bool line_simple_read(struct str line, uint8_t *room, struct line_simple *simple);
/* Tries every line, also those that only frame the chunks of a body. */
parse_ahead line_simple_parse;

#endif
