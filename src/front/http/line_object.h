/* line_object.h - any line of POST /topics, read on any thread.
 *
 * {"topic":..., "body" or "body_base64":...}, and the members of base/publish.def.  What the head
 * of the request says holds for each line that does not say otherwise. */
#ifndef FRONT_HTTP_LINE_OBJECT_H
#define FRONT_HTTP_LINE_OBJECT_H

#include "front/publish_options.h"

/* What a line of JSON says. */
struct line_read {
    struct publish_args    args;    /* topic, body, headers and memory */
    struct publish_options options; /* those of the request, until the line is read */
    const char            *why;     /* NULL, or what is wrong with it */
};

/* `meta` has the Hearsay-Meta-* headers of the request, as they are stored.  Returns NULL, or what
 * is wrong with the line.  The texts lie in `line`, `scratch` and `headers`. */
const char *line_object_read(const struct server_facts *facts, struct str meta, struct buf *scratch,
                             struct buf *headers, struct str line, struct line_read *read);

#endif
