#include "front/pieces.h"

#include "base/blob.h"
#include "base/utf8.h"
#include "codec/base64.h"
#include "codec/http_write.h"
#include "codec/json_write.h"
#include "front/websocket.h"

void
pieces_init(struct pieces *p, const struct large_body *body)
{
    *p = (struct pieces){.body = *body, .state = body->name ? PIECES_SCAN : PIECES_BODY};
    p->piece_bytes = PIECE_BYTES;
    buf_init(&p->text, 0);
    buf_init(&p->chunk, 0);
    blob_keep(body->blob);
}

void
pieces_fini(struct pieces *p)
{
    blob_drop(p->body.blob);
    buf_fini(&p->text);
    buf_fini(&p->chunk);
}

/* Returns the next `bytes` of the body, or up to three fewer so that no UTF-8 character is
 * split. */
static struct str
next_whole_characters(const struct pieces *p, size_t bytes)
{
    enum { CONTINUES_MAX = 3 };
    struct str all = p->body.bytes;
    size_t     end = p->at + bytes;
    for (int i = 0; i < CONTINUES_MAX && end < all.n && (all.p[end] & 0xc0) == 0x80; i++)
        end--;
    return str_cut(all, p->at, end);
}

/* Checks the next part of the body.  Returns true once it is known whether the body is UTF-8. */
static bool
scan_for_utf8(struct pieces *p)
{
    struct str next = next_whole_characters(p, PIECES_SCAN_BYTES);
    p->is_text      = utf8_is_valid(next);
    p->at += next.n;
    return !p->is_text || p->at == p->body.bytes.n;
}

static struct str
frame_piece(struct pieces *p, struct str piece)
{
    if (p->body.framing == PIECES_PLAIN)
        return piece;
    buf_reset(&p->chunk);
    if (p->body.framing == PIECES_IN_FRAMES)
        websocket_write_text(&p->chunk, WEBSOCKET_TEXT_MIDDLE, piece);
    else
        CHECK(http_chunk_write(&p->chunk, piece) == ERR_OK);
    return buf_str(&p->chunk);
}

static struct str
begin_member(struct pieces *p)
{
    buf_reset(&p->text);
    buf_append(&p->text, STR(",\""));
    buf_append(&p->text, str_of(p->body.name));
    buf_append(&p->text, p->is_text ? STR("\":\"") : STR("_base64\":\""));
    return buf_str(&p->text);
}

/* Encodes the next piece as part of a JSON string.  The opening quote was sent with the name, and
 * only the last piece has the closing quote. */
static struct str
encode_member_piece(struct pieces *p)
{
    struct str next = p->is_text ? next_whole_characters(p, p->piece_bytes)
                                 : str_cut(p->body.bytes, p->at, p->at + p->piece_bytes);
    bool       ends = p->at + next.n == p->body.bytes.n;
    buf_reset(&p->text);
    CHECK((p->is_text ? json_add_text(&p->text, next) : base64_encode(&p->text, next)) == ERR_OK);
    p->at += next.n;
    if (!p->is_text && ends)
        buf_append(&p->text, STR("\""));
    return str_cut(buf_str(&p->text), p->is_text, p->text.n - (p->is_text && !ends));
}

static struct str
next_body_piece(struct pieces *p)
{
    if (p->body.name)
        return encode_member_piece(p);
    struct str next = str_cut(p->body.bytes, p->at, p->at + p->piece_bytes);
    p->at += next.n;
    return next;
}

enum err
pieces_next(struct pieces *p, struct str *piece)
{
    switch (p->state) {
    case PIECES_SCAN:
        if (scan_for_utf8(p)) {
            p->at    = 0;
            p->state = PIECES_NAME;
        }
        return ERR_MORE;
    case PIECES_NAME:
        *piece   = frame_piece(p, begin_member(p));
        p->state = PIECES_BODY;
        return ERR_OK;
    case PIECES_BODY:
        *piece = frame_piece(p, next_body_piece(p));
        if (p->at == p->body.bytes.n)
            p->state = PIECES_DONE;
        return ERR_OK;
    case PIECES_DONE:
        break;
    }
    return ERR_STALE;
}

size_t
pieces_left(const struct pieces *p)
{
    return p->body.bytes.n - (p->state == PIECES_BODY || p->state == PIECES_DONE ? p->at : 0);
}
