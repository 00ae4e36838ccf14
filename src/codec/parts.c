#include "codec/parts.h"

#include "base/check.h"

enum { KIND_AT = WIRE_HEAD_BYTES - 1 };

void
parts_init(struct parts *p)
{
    *p = (struct parts){0};
    buf_init(&p->payload, PARTS_BYTES_MAX);
}

void
parts_fini(struct parts *p)
{
    buf_fini(&p->payload);
}

void
parts_trim(struct parts *p)
{
    if (p->kind == 0)
        buf_clear_free(&p->payload);
}

static enum err
refuse_part(struct wire_scratch *s, const char *problem)
{
    s->problem = problem;
    return ERR_PROTO;
}

enum err
parts_add(struct parts *p, const struct frame_part *part, struct wire_scratch *s,
          struct frame *whole)
{
    if (p->kind == 0) {
        buf_reset(&p->payload);
        p->kind  = part->kind;
        p->total = part->total;
    }
    if (part->kind != p->kind || part->total != p->total || part->at != p->payload.n)
        return refuse_part(s, "a part that does not follow the one before");
    if (part->flags & PART_GIVEN_UP) {
        p->kind = 0;
        return ERR_MORE;
    }
    CHECK(buf_add(&p->payload, part->bytes) == ERR_OK); /* the codec keeps `total` in bounds */
    if (p->payload.n < p->total)
        return ERR_MORE;
    p->kind    = 0;
    s->payload = &p->payload;
    enum err e = wire_decode_payload((enum frame_kind)part->kind, buf_str(&p->payload), s, whole);
    s->payload = NULL;
    return e;
}

static size_t
payload_bytes(const struct parts_frame *f)
{
    return f->frame.n - WIRE_HEAD_BYTES + f->body.n;
}

static void
put_part(struct buf *out, const struct parts_frame *f, uint8_t flags, size_t at, struct str bytes)
{
    struct frame part = {.kind = FRAME_PART,
                         .part = {.flags = flags,
                                  .kind  = f->frame.p[KIND_AT],
                                  .total = payload_bytes(f),
                                  .at    = at,
                                  .bytes = bytes}};
    CHECK(wire_encode(out, &part) == ERR_OK);
}

bool
parts_cut(struct buf *out, const struct parts_frame *f, size_t bytes_max, size_t *at)
{
    struct str payload = str_cut(f->frame, WIRE_HEAD_BYTES, f->frame.n);
    struct str bytes   = *at < payload.n
                             ? str_cut(payload, *at, *at + bytes_max)
                             : str_cut(f->body, *at - payload.n, *at - payload.n + bytes_max);
    put_part(out, f, 0, *at, bytes);
    *at += bytes.n;
    return *at == payload_bytes(f);
}

void
parts_give_up(struct buf *out, const struct parts_frame *f, size_t at)
{
    put_part(out, f, PART_GIVEN_UP, at, (struct str){0});
}
