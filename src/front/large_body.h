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

/* Says what each piece of a body is wrapped in. */
enum piece_framing {
    PIECES_PLAIN,
    PIECES_IN_CHUNKS, /* of HTTP/1.1 */
    PIECES_IN_FRAMES, /* the middle frames of a WebSocket's text message */
};

/* A body, and the way to encode it. */
struct large_body {
    struct str bytes;
    void      *blob; /* the reference-counted memory that holds `bytes` (base/blob.h) */
    /* If NULL, the bytes are sent as they are.  Otherwise they are sent as a JSON member with this
     * name, preceded by a comma.  Valid UTF-8 becomes an escaped string; other bytes become base64,
     * and "_base64" is appended to the name.  The name is not copied, so use a string literal. */
    const char        *name;
    enum piece_framing framing;
    /* The id of the message, or stream 0 if it has none.  Bodies with the same mark must have the
     * same bytes, because the server keeps only one of them in memory. */
    struct mark mark;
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

/* Queues the body after the output that was written so far, and before all later output, which may
 * include further large bodies.  The server copies the struct, and takes its own reference to the
 * blob.  Until the body is sent, conn_has_room() is false.
 *
 * If large bodies take too much memory, this call may close the receiver of a large body that has
 * read nothing for the longest time.  That may be `c`, which nevertheless stays valid until the end
 * of the turn. */
void conn_write_large(struct conn *c, const struct large_body *body);

/* Returns true if a large body is still being sent, and then also arranges for the server to call
 * resume() once it is sent.  The front should handle no further requests until then, since each
 * answer could hold another large body in memory. */
bool conn_is_sending_large(struct conn *c);

/* Returns true if the server has stopped reading from this connection because the incomplete
 * requests of all clients take too much memory. */
bool conn_waits_for_memory(const struct conn *c);

#endif
