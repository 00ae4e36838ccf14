/* large_body.h - sends a message body of more than 1 MiB without copying it for each client.
 *
 * A front normally encodes a message into the connection's output buffer.  With a large body and
 * many subscribers, that would block the event loop and multiply the memory.  Instead, the front
 * writes the text before the body, passes the body to conn_write_large(), and writes the text after
 * it.  The server encodes and sends the body piece by piece as the client reads (pieces.h), and all
 * clients that receive the same message share its memory. */
#ifndef FRONT_LARGE_BODY_H
#define FRONT_LARGE_BODY_H

#include "core/types/types.h"

struct conn;

/* A body, and the way to encode it. */
struct large_body {
    struct str  bytes;
    void       *blob; /* the reference-counted memory that holds `bytes` (base/blob.h) */
    const char *name; /* send the body as a JSON member, ,"name":"..."; NULL: send raw bytes */
    bool        is_chunked; /* wrap each piece in a chunk of HTTP/1.1 */
    struct mark mark;       /* the id of the message; stream 0: the message has none */
};

/* A large body that belongs inside a text, such as the answer to a long poll. */
struct large_body_insert {
    struct large_body body; /* body.blob NULL: the text has no large body */
    size_t            at;   /* the byte offset in the text */
};

/* Returns true if the entry's body has to be sent with conn_write_large(): it exceeds 1 MiB, and a
 * blob holds it. */
static inline bool
entry_is_large(const struct entry *e)
{
    return e->blob && e->body.n > BATCH_BODY_BYTES_MAX;
}

/* Queues the body after the output that was written so far, and before all later output.  The
 * server takes its own reference to the blob.  Until the body is sent, conn_has_room() is false.
 * If large bodies take too much memory, the server closes the connection that has read nothing for
 * the longest time. */
void conn_write_large(struct conn *c, const struct large_body *body);

/* Returns true if a large body is still being sent.  The front then stops handling requests, since
 * each answer could hold another large body in memory.  In that case this call also makes the
 * server call resume() when the body is sent. */
bool conn_is_sending_large(struct conn *c);

/* Returns true if the server has stopped reading from this connection because the incomplete
 * requests of all clients take too much memory. */
bool conn_waits_for_memory(const struct conn *c);

#endif
