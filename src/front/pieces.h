/* pieces.h - encodes a large body (large_body.h) in pieces, as fast as the client reads them.
 *
 * Encoding many megabytes at once would block the event loop, and would need a copy for each
 * client.  This iterator encodes up to 48 KiB at a time, straight from the memory that all clients
 * share.
 *
 * As a member of a JSON object, a body is a string if it is valid UTF-8, as in ,"body":"...".
 * Otherwise it is base64 under another name, ,"body_base64":"...".  Before it can write the name,
 * the iterator must therefore scan the body to its end, or until it finds invalid UTF-8:
 *
 *   SCAN -> NAME -> BODY -> DONE        a raw body (body.name is NULL) starts at BODY */
#ifndef FRONT_PIECES_H
#define FRONT_PIECES_H

#include "base/buf.h"
#include "base/err.h"
#include "front/large_body.h"

enum {
    PIECE_BYTES       = 48 << 10,  /* most body bytes in a piece; a multiple of 3, for base64 */
    PIECES_SCAN_BYTES = 512 << 10, /* most body bytes that one call checks for UTF-8 */
};

enum pieces_state { PIECES_SCAN, PIECES_NAME, PIECES_BODY, PIECES_DONE };

struct pieces {
    struct large_body body; /* holds one reference to the blob */
    enum pieces_state state;
    /* Offset in the body up to which it is scanned (SCAN) or encoded (BODY). */
    size_t     at;
    size_t     piece_bytes; /* a multiple of 3 up to PIECE_BYTES; the caller may change it */
    bool       is_text;     /* the body is valid UTF-8 so far; false before any scan */
    struct buf text, chunk; /* hold the current piece as JSON, and with its framing */
};

/* Starts the iterator at the beginning of the body.  *p need not be zeroed.  The function copies
 * *body and takes a reference to the body's blob.  It does not copy the string body->name, which
 * must outlive the iterator.  Call pieces_fini() afterwards. */
void pieces_init(struct pieces *p, const struct large_body *body);

/* Frees the iterator's buffers and drops the reference to the blob, but does not free *p.  It may
 * be called in any state. */
void pieces_fini(struct pieces *p);

/* Produces the next piece of output, wrapped as body.framing says.  For a JSON
 * member, the pieces include its comma, name and quotes.  They never include the last, empty chunk
 * of a response.  A piece can be longer than PIECE_BYTES: base64 adds a third, JSON escapes take up
 * to six bytes for each byte of the body, and a chunk adds its framing.  Only OK changes *piece.
 *
 *   OK     *piece is set, and is valid until the next call or pieces_fini().
 *   MORE   The call has scanned a part of the body and has no output yet.  Call again in a
 *          later turn of the loop.
 *   STALE  The whole body was produced by earlier calls.  This is the normal end. */
MUST_USE enum err pieces_next(struct pieces *p, struct str *piece);

/* Returns the number of body bytes that have not been encoded yet.  Scanning does not reduce it. */
size_t pieces_left(const struct pieces *p);

#endif
