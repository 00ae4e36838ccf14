#include "codec/wire.h"

#include "codec/wire_part.h"
#include "base/big_endian.h"
#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"

struct kind {
    const char *name;
    wire_put   *put;
    wire_get   *get;
};

static const struct kind kinds[FRAME_KIND_END] = {
#define X(kind, number, name, put, get) [number] = {name, put, get},
#include "codec/wire.def"
#undef X
};

#define X(kind, number, name, put, get)                                                            \
    static_assert(FRAME_##kind == (number), "wire.def and types_frame.h agree");
#include "codec/wire.def"
#undef X

enum {
    CRC_AT  = 4, /* offsets in a frame */
    KIND_AT = 8,
#define X(kind, number, name, put, get) +1
    KIND_COUNT = 0
#include "codec/wire.def"
#undef X
};
static_assert(KIND_COUNT == FRAME_KIND_END - 1, "every kind has its row");

void
wire_scratch_init(struct wire_scratch *s)
{
    *s = (struct wire_scratch){0};
}

void
wire_scratch_fini(struct wire_scratch *s)
{
    mem_free(s->mark);
    mem_free(s->head);
    wire_scratch_init(s);
}

const char *
wire_name(unsigned kind)
{
    return kind < FRAME_KIND_END && kinds[kind].name ? kinds[kind].name : "?";
}

static enum err
refuse(struct wire_scratch *s, const char *problem)
{
    s->problem = problem;
    return ERR_PROTO;
}

enum err
wire_decode_payload(enum frame_kind kind, struct str payload, struct wire_scratch *s,
                    struct frame *frame)
{
    struct wire_in in = {.p = payload.p, .end = payload.p + payload.n, .s = s};

    *frame = (struct frame){.kind = kind};
    kinds[frame->kind].get(&in, frame); /* fields that are not known stand behind: skipped */
    if (!in.problem)
        return ERR_OK;
    if (frame->kind == FRAME_PUSH)
        blob_drop(frame->push.batch);
    if (frame->kind == FRAME_LIVE)
        blob_drop(frame->live.batch);
    return refuse(s, in.problem);
}

enum err
wire_decode(struct str in, struct wire_scratch *s, struct frame *frame, size_t *used)
{
    /* The length is judged as soon as it is there: garbage is not waited for. */
    if (in.n < CRC_AT)
        return ERR_MORE;
    size_t length = (size_t)be_get(in.p, 4);
    if (length < WIRE_HEAD_BYTES - CRC_AT)
        return refuse(s, "frame too short");
    if (length > FRAME_BYTES_MAX - CRC_AT)
        return refuse(s, "frame too long");
    if (in.n - CRC_AT < length)
        return ERR_MORE;

    struct str all = {in.p, CRC_AT + length};
    if (be_get(in.p + CRC_AT, 4) != hash_crc32(0, str_cut(all, KIND_AT, all.n)))
        return refuse(s, "bad CRC");
    uint8_t kind = in.p[KIND_AT];
    if (kind >= FRAME_KIND_END || !kinds[kind].get) {
        *used = all.n;
        return ERR_NOTFOUND;
    }
    struct str payload = str_cut(all, WIRE_HEAD_BYTES, all.n);
    enum err   e       = wire_decode_payload((enum frame_kind)kind, payload, s, frame);
    if (e == ERR_OK)
        *used = all.n;
    return e;
}

struct mark
wire_peek_payload(enum frame_kind kind, struct str payload)
{
    enum { STREAM_AT = 1, SEQ_AT = STREAM_AT + 8, PEEK_BYTES = SEQ_AT + 8 };
    const uint8_t *p = payload.p;
    if (kind != FRAME_PUSH || payload.n < PEEK_BYTES)
        return (struct mark){0};
    return (struct mark){be_get(p + STREAM_AT, 8), be_get(p + SEQ_AT, 8)};
}

static enum frame_kind
kind_at(struct str in, size_t at)
{
    return at < in.n && in.p[at] < FRAME_KIND_END ? (enum frame_kind)in.p[at] : 0;
}

enum frame_kind
wire_peek(struct str in, struct mark *first)
{
    enum { PART_KIND_AT = WIRE_HEAD_BYTES + 1, TOTAL_AT };
    enum frame_kind kind = kind_at(in, KIND_AT);
    size_t          at   = WIRE_HEAD_BYTES;
    if (kind == FRAME_PART) {
        kind = kind_at(in, PART_KIND_AT);
        for (at = TOTAL_AT; at < in.n && in.p[at] & 0x80; at++)
            continue;
        bool is_first = at + 1 < in.n && in.p[at + 1] == 0;
        at            = is_first ? at + 4 : in.n; /* behind total, at and n */
    }
    *first = wire_peek_payload(kind, str_cut(in, at, in.n));
    return kind;
}

/* But for length and CRC. */
static enum err
put_frame(struct wire_out *w, const struct frame *frame, size_t bytes_max)
{
    CHECK(frame->kind > 0 && frame->kind < FRAME_KIND_END);
    struct buf *out    = w->buf;
    size_t      before = out->n;
    uint8_t    *head;

    w->err = buf_room(out, WIRE_HEAD_BYTES, &head);
    if (w->err != ERR_OK)
        return w->err;
    buf_grew(out, WIRE_HEAD_BYTES);
    kinds[frame->kind].put(w, frame);
    if (w->err == ERR_OK && out->n - before > bytes_max)
        w->err = ERR_LIMIT;
    if (w->err != ERR_OK)
        out->n = before;
    else
        out->p[out->start + before + KIND_AT] = (uint8_t)frame->kind;
    return w->err;
}

enum err
wire_encode_long(struct buf *out, const struct frame *frame)
{
    return put_frame(&(struct wire_out){.buf = out, .leaves_body = true}, frame, FRAME_BYTES_MAX);
}

enum err
wire_encode(struct buf *out, const struct frame *frame)
{
    size_t   before = out->n;
    enum err e      = put_frame(&(struct wire_out){.buf = out}, frame, FRAME_BYTES_MAX);
    if (e != ERR_OK)
        return e;
    size_t   bytes = out->n - before;
    uint8_t *head  = out->p + out->start + before;
    be_put(head, bytes - CRC_AT, 4);
    be_put(head + CRC_AT, hash_crc32(0, (struct str){head + KIND_AT, bytes - KIND_AT}), 4);
    return ERR_OK;
}
