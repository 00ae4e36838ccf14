/* line_object.h - any line of POST /topics, read on any thread.
 *
 * {"topic":..., "body" or "body_base64":..., "type":..., "encoding":..., "meta":{...},
 *  "retain":true, "expire":..., "key":..., "after":...} */
#ifndef FRONT_HTTP_LINE_OBJECT_H
#define FRONT_HTTP_LINE_OBJECT_H

#include "front/front.h"

/* What a line of JSON says. */
struct line_read {
    struct publish_args args;
    uint32_t            expire_s; /* as the request says; 0: it does not */
    struct str          after;    /* empty: it is not there */
    const char         *why;      /* NULL, or what is wrong with it */
};

/* Returns NULL, or what is wrong with it.  The texts lie in `line`, `scratch` and `headers`. */
const char *line_object_read(const struct server_facts *facts, struct buf *scratch,
                             struct buf *headers, struct str line, struct line_read *read);

#endif
