/* large_body.h - a body that is too long to be written at once, and leaves in pieces (pieces.h).
 * All clients that get the same message share its memory. */
#ifndef FRONT_LARGE_BODY_H
#define FRONT_LARGE_BODY_H

#include "core/types/types.h"

struct conn;

struct large_body {
    struct str  bytes;
    void       *blob;       /* keeps them */
    const char *name;       /* the member, as in ,"name":"..."; NULL: raw */
    bool        is_chunked; /* in chunks of HTTP/1.1 */
    struct mark mark;       /* of its message; stream 0: it has none */
};

/* ... and where it belongs in the text around it. */
struct large_body_insert {
    struct large_body body;
    size_t            at;
};

/* Is its body too long to be written at once, and kept by somebody? */
static inline bool
entry_is_large(const struct entry *e)
{
    return e->blob && e->body.n > BATCH_BODY_BYTES_MAX;
}
/* A long body leaves in pieces, behind what was written and before what will be.  Until it did
 * there is no room for more; who asks for more all the same waits: */
void conn_write_large(struct conn *c, const struct large_body *body);
/* True: the front stops, and resume() follows when it left. */
bool conn_is_sending_large(struct conn *c);
/* Is it not read since requests that are not whole take too much memory? */
bool conn_waits_for_memory(const struct conn *c);

#endif
