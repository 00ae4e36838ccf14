/* pieces.h - a long body on its way to a client, written in pieces as the client takes them.
 *
 * Nobody copies it: all clients that get it share its memory.  As a member of a JSON object it is
 * text if it is UTF-8, and base64 if not, so all of it is looked through before the name is
 * written:
 *
 *   LOOKS -> NAMES -> TELLS -> OVER        raw bytes begin with TELLS */
#ifndef FRONT_PIECES_H
#define FRONT_PIECES_H

#include "base/buf.h"
#include "base/err.h"
#include "front/large_body.h"

enum {
    PIECE_BYTES       = 48 << 10, /* of the body; a multiple of three, as base64 wants it */
    PIECES_SCAN_BYTES = 512 << 10,
};

enum pieces_state { PIECES_SCAN, PIECES_NAME, PIECES_BODY, PIECES_DONE };

struct pieces {
    struct large_body body; /* of the blob one reference */
    enum pieces_state state;
    size_t            at;
    bool              is_text;
    struct buf        text, chunk;
};

void pieces_init(struct pieces *p, const struct large_body *body);
void pieces_fini(struct pieces *p);

/* OK    *piece is the next one, borrowed until the next call.
 * MORE  it was looked at for long enough; go on in another turn.
 * STALE there is none left. */
MUST_USE enum err pieces_next(struct pieces *p, struct str *piece);
/* Bytes of the body that were not told yet. */
size_t pieces_left(const struct pieces *p);

#endif
