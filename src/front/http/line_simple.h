/* line_simple.h - the fast path for the most common lines of POST /topics.
 *
 * Most lines look like {"topic":"lamp/1","body":"on"}, and need none of the work of the complete
 * parser (line_object.h).  A "simple" line is a flat object (codec/json_flat.h) with two strings, a
 * "topic" that clients may publish to and a "body".  It has no other member, and nothing follows
 * its closing brace.  This module reads such a line in one pass, on any thread, with the result
 * that line_object_read() would give if the request's head set no options.  It never reports an
 * error: it declines the line, and the complete parser takes over. */
#ifndef FRONT_HTTP_LINE_SIMPLE_H
#define FRONT_HTTP_LINE_SIMPLE_H

#include "base/parsed.h"

/* A parsed line.  The members after `body` are empty or zero for a simple line; only
 * line_simple_parse() sets them, for other lines.  `headers` is in stored form, and the members
 * after it mean the same as in struct publish_options. */
struct line_simple {
    struct str topic, body;
    struct str headers, key, after;
    uint64_t   stamp;
    bool       retain;
};

/* Reads `line`, which is given without its line ending, into *simple.  Returns false if the line is
 * not simple; *simple is then meaningless.  The strings in *simple point into `line`, or into
 * `room` if they had escapes.  `room` must have as many bytes as the line.  The caller checks the
 * size of the body against the configured limit. */
bool line_simple_read(struct str line, uint8_t *room, struct line_simple *simple);

/* The parser for connection threads (base/parsed.h), which adds a struct line_simple for each line
 * that it can read.  It tries every line of the input, including those that only frame HTTP chunks,
 * and a last line that has no line ending yet.
 *
 * It also reads valid lines that are not simple, unless they begin with a blank, delay the message,
 * set "acks" or "timeout", or their strings need more bytes than the line has.  The thread does not
 * know the request's head, so it reads the lines as if the head had no options, and without the
 * configured limit on the body.  The event loop must check that limit itself, and must not use such
 * a result where the head's options would change it. */
preparse_fn line_simple_parse;

#endif
