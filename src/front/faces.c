#include "front/faces.h"

#include "codec/cursor.h"
#include "codec/http_write.h"
#include "front/render.h"

/* What a face adds to a message, roughly. */
enum { FRAME_BYTES = 200, MARK_BYTES = 20 };

static void
render_line(struct buf *out, bool is_sse, const struct entry *e, struct str cursor)
{
    if (is_sse && cursor.n > 0) {
        render(out, STR("id: "));
        render(out, cursor);
        render(out, STR("\n"));
    }
    if (is_sse)
        render(out, STR("data: "));
    render_message(out, e, is_sse ? STR("") : cursor);
    render(out, is_sse ? STR("\n\n") : STR("\n"));
}

void
face_encode(struct buf *out, const struct faced *f, struct buf scratch[2])
{
    struct buf *cursor = &scratch[0], *line = &scratch[1];
    if (f->face == FACE_PAGE) {
        render(out, STR(","));
        render_message(out, f->entry, STR(""));
        return;
    }
    buf_reset(cursor);
    if (f->entry->live == 0)
        CHECK(cursor_encode(cursor, f->tag, f->stamp, &f->vector) == ERR_OK);
    if (f->face == FACE_JSON) {
        render_delivery(out, f->entry, buf_str(cursor));
    } else if (f->face == FACE_SSE || f->face == FACE_NDJSON) {
        render_line(out, f->face == FACE_SSE, f->entry, buf_str(cursor));
    } else {
        buf_reset(line);
        render_line(line, f->face == FACE_SSE_CHUNKED, f->entry, buf_str(cursor));
        CHECK(http_chunk_write(out, buf_str(line)) == ERR_OK);
    }
}

/* The marks of the vector follow, and the origin: that is the one text that the blob may lack. */
struct note {
    struct faced faced;
    struct entry entry;
};

static size_t
note_bytes(const struct faced *f, const struct entry *e)
{
    size_t bytes = sizeof(struct note) + f->vector.count * sizeof(struct mark) + e->origin.n;
    return (bytes + _Alignof(struct note) - 1) / _Alignof(struct note) * _Alignof(struct note);
}

void
face_note(struct parcel *draft, const struct faced *f)
{
    const struct entry *e = f->entry;
    struct str marks      = {(const uint8_t *)f->vector.at, f->vector.count * sizeof(struct mark)};
    size_t     encoded =
        FRAME_BYTES + f->vector.count * (size_t)MARK_BYTES + e->topic.n + e->headers.n + e->body.n;
    uint8_t *at                = parcel_note(draft, note_bytes(f, e), encoded, e->blob);
    *(struct note *)(void *)at = (struct note){*f, *e};
    at += sizeof(struct note);
    str_copy(&at, marks);
    str_copy(&at, e->origin);
}

void
face_encode_notes(struct str notes, struct buf *out)
{
    struct buf scratch[2];
    buf_init(&scratch[0], 0);
    buf_init(&scratch[1], 0);
    while (notes.n > 0) {
        struct note n     = *(const struct note *)(const void *)notes.p;
        n.faced.entry     = &n.entry;
        n.faced.vector.at = (struct mark *)(uintptr_t)(notes.p + sizeof n);
        n.entry.origin.p  = (const uint8_t *)(n.faced.vector.at + n.faced.vector.count);
        face_encode(out, &n.faced, scratch);
        notes = str_cut(notes, note_bytes(&n.faced, &n.entry), notes.n);
    }
    buf_fini(&scratch[0]);
    buf_fini(&scratch[1]);
}
