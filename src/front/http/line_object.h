/* line_object.h - parses one line of POST /topics.
 *
 * The body of POST /topics is NDJSON with one message on each line, such as
 *
 *   {"topic":"lamp/1","body":"on","retain":true}
 *
 * A line has "topic", either "body" or "body_base64", and any members of base/publish.def.  Options
 * in the head of the request are the defaults for all lines.  This is the complete parser;
 * line_simple.h has a fast path for the most common lines.  Any thread may call it. */
#ifndef FRONT_HTTP_LINE_OBJECT_H
#define FRONT_HTTP_LINE_OBJECT_H

#include "front/publish_options.h"

/* A parsed line. */
struct line_read {
    struct publish_args    args;    /* the parser sets topic, body, headers and memory */
    struct publish_options options; /* in: the request's defaults; out: the options of this line */
    const char            *why; /* for the caller to keep the result: NULL, or the line's error */
};

/* Parses `line` into *read.  Returns NULL on success, or a sentence that says what is wrong with
 * the line.
 *
 * `facts` supplies the size limit for bodies.  `meta` holds the request's Hearsay-Meta-* headers in
 * their stored form; each is added unless the line has a header of the same name.  The function
 * overwrites the buffers `scratch` and `headers`, and the strings in *read point into those two and
 * into `line`. */
const char *line_object_read(const struct server_facts *facts, struct str meta, struct buf *scratch,
                             struct buf *headers, struct str line, struct line_read *read);

#endif
