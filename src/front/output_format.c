#include "front/output_format.h"

#include "codec/cursor.h"
#include "codec/http_write.h"
#include "front/render.h"
#include "front/websocket.h"

/* Estimates of the encoded size: the fixed text around a message, and one mark of its cursor. */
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
output_format_encode(struct buf *out, const struct output_message *f, struct buf scratch[2])
{
    struct buf *cursor = &scratch[0], *line = &scratch[1];
    if (f->format == OUTPUT_PAGE) {
        render(out, STR(","));
        render_message(out, f->entry, STR(""));
        return;
    }
    buf_reset(cursor);
    if (f->entry->live == 0)
        CHECK(cursor_encode(cursor, f->tag, f->stamp, &f->vector) == ERR_OK);
    if (f->format == OUTPUT_JSON) {
        render_delivery(out, f->entry, buf_str(cursor));
    } else if (f->format == OUTPUT_SSE || f->format == OUTPUT_NDJSON) {
        render_line(out, f->format == OUTPUT_SSE, f->entry, buf_str(cursor));
    } else {
        buf_reset(line);
        render_line(line, f->format == OUTPUT_SSE_CHUNKED, f->entry, buf_str(cursor));
        if (f->format == OUTPUT_NDJSON_FRAMED)
            websocket_write_text(out, WEBSOCKET_TEXT_WHOLE, buf_str(line));
        else
            CHECK(http_chunk_write(out, buf_str(line)) == ERR_OK);
    }
}

/* One message in a draft.  The marks of the cursor's vector follow the struct, and then the origin,
 * which is the only string of an entry that may lie outside its blob. */
struct draft_entry {
    struct output_message message;
    struct entry          entry;
};

/* Returns the size of a draft entry with the data that follows it, padded to align the next
 * entry. */
static size_t
draft_entry_bytes(const struct output_message *f, const struct entry *e)
{
    size_t bytes = sizeof(struct draft_entry) + f->vector.count * sizeof(struct mark) + e->origin.n;
    return (bytes + alignof(struct draft_entry) - 1) / alignof(struct draft_entry) *
           alignof(struct draft_entry);
}

void
output_format_add_to_draft(struct parcel *draft, const struct output_message *f)
{
    const struct entry *e = f->entry;
    struct str marks      = {(const uint8_t *)f->vector.at, f->vector.count * sizeof(struct mark)};
    size_t     encoded =
        FRAME_BYTES + f->vector.count * (size_t)MARK_BYTES + e->topic.n + e->headers.n + e->body.n;
    uint8_t *at = parcel_add_entry(draft, draft_entry_bytes(f, e), encoded, e->blob);
    *(struct draft_entry *)(void *)at = (struct draft_entry){*f, *e};
    at += sizeof(struct draft_entry);
    str_copy(&at, marks);
    str_copy(&at, e->origin);
}

void
output_format_encode_draft(struct str entries, struct buf *out)
{
    struct buf scratch[2];
    buf_init(&scratch[0], 0);
    buf_init(&scratch[1], 0);
    while (entries.n > 0) {
        struct draft_entry n = *(const struct draft_entry *)(const void *)entries.p;
        n.message.entry      = &n.entry;
        n.message.vector.at  = (struct mark *)(uintptr_t)(entries.p + sizeof n);
        n.entry.origin.p     = (const uint8_t *)(n.message.vector.at + n.message.vector.count);
        output_format_encode(out, &n.message, scratch);
        entries = str_cut(entries, draft_entry_bytes(&n.message, &n.entry), entries.n);
    }
    buf_fini(&scratch[0]);
    buf_fini(&scratch[1]);
}
