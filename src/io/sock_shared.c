/* sock_shared.c - output that a sock shares with other socks, or that a connection thread encodes.
 *
 * Parcels, slices and drafts go into the sock's outbox (outbox.h).  To keep the order, the bytes
 * that were written before such a piece move into the outbox ahead of it.  Bytes that are written
 * later stay in `out` until the outbox is sent. */
#include "io/sock_private.h"

enum {
    SHARED_BYTES_MIN = 512,      /* copying fewer bytes is faster than counting references */
    DRAFT_BYTES_MAX  = 64 << 10, /* a draft of this size gets no more entries */
};

struct outbox *
sock_fill_outbox(struct sock *s)
{
    sock_end_draft(s);
    if (!s->outbox)
        s->outbox = outbox_new();
    if (s->out.n > 0 && !sock_has_source(s)) {
        sock_settle_out(s);
        outbox_add_own(s->outbox, &s->out);
        sock_recycle_buf(s->loop, &s->out);
    }
    return s->outbox;
}

/* The outbox cannot be used while a source waits, because the piece would overtake the source.  Nor
 * can it after sock_send_ahead(), whose bytes are removed only from the front of `out`. */
static bool
can_share(const struct sock *s, size_t bytes)
{
    return bytes >= SHARED_BYTES_MIN && !sock_has_source(s) && s->ahead == 0;
}

void
sock_write_parcel(struct sock *s, struct parcel *p)
{
    if (s->writing) /* encode now: a waiting draft would keep whole batches in memory */
        (void)parcel_bytes(p);
    if (!can_share(s, parcel_size(p))) {
        CHECK(buf_add(sock_out(s), parcel_bytes(p)) == ERR_OK);
        return;
    }
    outbox_add_parcel(sock_fill_outbox(s), p);
    sock_mark_dirty(s);
}

/* A new draft starts only after a large draft or many bytes.  Writers that alternate between
 * entries and plain bytes therefore create few drafts. */
struct parcel *
sock_draft(struct sock *s, parcel_encoder *encode)
{
    size_t bytes_before = s->draft ? parcel_size(s->draft) : s->out.n;
    if (s->draft && bytes_before < DRAFT_BYTES_MAX && parcel_is_draft_of(s->draft, encode))
        return s->draft;
    if (!threads_are_in_use(s->loop) || s->writing ||
        !can_share(s, threads_are_eager(s->loop) ? SHARED_BYTES_MIN : bytes_before))
        return NULL;
    sock_fill_outbox(s);
    sock_mark_dirty(s);
    return s->draft = parcel_draft(encode);
}

void
sock_end_draft(struct sock *s)
{
    if (!s->draft)
        return;
    if (s->writing)
        (void)parcel_bytes(s->draft);
    if (!s->outbox)
        s->outbox = outbox_new();
    outbox_add_parcel(s->outbox, s->draft);
    parcel_drop(s->draft);
    s->draft = NULL;
}

bool
sock_takes_slice(const struct sock *s, struct str bytes, const void *blob)
{
    return can_share(s, bytes.n) && !(s->writing && outbox_slice_is_wasteful(bytes, blob));
}

void
sock_write_slice(struct sock *s, struct str bytes, void *blob)
{
    CHECK(sock_takes_slice(s, bytes, blob));
    outbox_add_slice(sock_fill_outbox(s), bytes, blob);
    sock_mark_dirty(s);
}

void
sock_on_outbox_sent(struct sock *s, enum err e)
{
    struct outbox *o = s->outbox;
    if (e == ERR_IO && sock_on_failure(s)) {
        buf_reset(&s->flight);
        outbox_free(o);
        s->outbox = NULL;
        return;
    }
    if (e == ERR_MORE) {
        outbox_shrink(o);
        sock_begin_flight(s); /* waits for room in the socket, even if `flight` is empty */
    } else if (e != ERR_OK) {
        sock_doom(s, e);
    }
    sock_recycle_buf(s->loop, &s->flight);
    if (o->bytes > 0)
        return;
    sock_recycle_buf(s->loop, &o->own);
    if (s->out.cap == 0) {
        s->out = o->own;
        buf_init(&o->own, 0);
    }
    outbox_free(o);
    s->outbox = NULL;
}

void
sock_send_outbox(struct sock *s)
{
    sock_on_outbox_sent(s, outbox_send(sock_fill_outbox(s), s->fd, s->tls, &s->flight));
}
