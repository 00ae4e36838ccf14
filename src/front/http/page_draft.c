#include "front/http/page_draft.h"

#include "front/output_format.h"
#include "front/large_body.h"
#include "front/render.h"

enum {
    ESCAPE_BYTES = 6,   /* the longest JSON escape of one byte */
    FRAME_BYTES  = 300, /* upper bound for a message's JSON without its strings */
};

/* The trailer of a finished draft, whose layout is
 *
 *   the messages | head | text before the messages | text after them | struct ending */
struct ending {
    size_t head_bytes, before_bytes, after_bytes;
};

/* Appends `head`, with the 0 of its Content-Length replaced by `body_bytes`. */
static void
render_head(struct buf *out, struct str head, size_t body_bytes)
{
    const struct str name = STR("Content-Length: ");
    const uint8_t   *at   = memmem(head.p, head.n, name.p, name.n);
    CHECK(at);
    size_t zero = (size_t)(at - head.p) + name.n;
    render(out, str_cut(head, 0, zero));
    render_u64(out, body_bytes);
    render(out, str_cut(head, zero + 1, head.n));
}

static void
encode_answer(struct str entries, struct buf *out)
{
    struct ending e;
    struct buf    messages;
    size_t        end = entries.n - sizeof e;
    memcpy(&e, entries.p + end, sizeof e);
    size_t after = end - e.after_bytes, before = after - e.before_bytes,
           head = before - e.head_bytes;
    buf_init(&messages, 0);
    buf_reserve(&messages, out->cap);
    output_format_encode_draft(str_cut(entries, 0, head), &messages);
    if (e.head_bytes > 0)
        render_head(out, str_cut(entries, head, before),
                    e.before_bytes + messages.n + e.after_bytes);
    render(out, str_cut(entries, before, after));
    render(out, buf_str(&messages));
    render(out, str_cut(entries, after, end));
    buf_fini(&messages);
}

bool
page_draft_add(struct page_draft *d, const struct entry *e, size_t room_bytes)
{
    size_t bytes_max =
        FRAME_BYTES + ESCAPE_BYTES * (e->origin.n + e->topic.n + e->headers.n + e->body.n);
    if (!e->blob || entry_is_large(e) || d->bytes_max + bytes_max > room_bytes)
        return false;
    if (!d->entries)
        d->entries = parcel_draft(encode_answer);
    d->bytes_max += bytes_max;
    output_format_add_to_draft(d->entries,
                               &(struct output_message){.format = OUTPUT_PAGE, .entry = e});
    return true;
}

struct parcel *
page_draft_answer(struct page_draft *d, struct str head, const struct str before[2],
                  struct str after)
{
    const struct ending e      = {head.n, before[0].n + before[1].n, after.n};
    struct parcel      *answer = d->entries;
    size_t              bytes  = e.head_bytes + e.before_bytes + e.after_bytes;
    uint8_t            *at     = parcel_add_entry(answer, bytes + sizeof e, bytes, NULL);
    str_copy(&at, head);
    str_copy(&at, before[0]);
    str_copy(&at, before[1]);
    str_copy(&at, after);
    memcpy(at, &e, sizeof e);
    *d = (struct page_draft){0};
    return answer;
}

void
page_draft_encode(struct page_draft *d, struct buf *out)
{
    const struct str none[2] = {0};
    if (!d->entries)
        return;
    struct parcel *messages = page_draft_answer(d, none[0], none, none[0]);
    render(out, parcel_bytes(messages));
    parcel_drop(messages);
}
