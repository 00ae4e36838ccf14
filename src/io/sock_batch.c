#include "io/sock_batch.h"

#include "io/sock_private.h"

enum {
    DIRECT_SENDS    = 4, /* the first ones of a turn leave at once, so a calm loop needs no ring */
    SHORT_BYTES_MAX = 2048, /* the turn's budget sees the time for a batch only afterwards */
};

static bool
is_simple(const struct sock *s)
{
    return s->state == SOCK_OPEN && !s->task && !s->writing && !s->waited && !s->bulk &&
           !s->outbox && !s->draft && !sock_has_source(s) && s->flight.n == 0 && s->out.n > 0 &&
           s->out.n <= SHORT_BYTES_MAX && (!s->tls || tls_is_ready(s->tls));
}

bool
sock_batch_obtain_ring(struct loop *l)
{
    if (!l->has_tried_ring)
        l->ring = send_ring_open();
    l->has_tried_ring = true;
    return l->ring != NULL;
}

void
sock_batch_pump(struct sock_batch *b, struct sock *s)
{
    if (++b->pumped_count <= DIRECT_SENDS || threads_are_in_use(s->loop) || !is_simple(s) ||
        !sock_batch_obtain_ring(s->loop)) {
        sock_batch_send(b);
        sock_pump(s);
        return;
    }
    sock_settle_out(s);
    if (s->tls) {
        if (tls_encrypt(s->tls, buf_str(&s->out), &s->flight) != ERR_OK) {
            sock_doom(s, ERR_PROTO);
            return;
        }
        buf_reset(&s->out);
    }
    b->sock[b->count++] = s;
    /* leaving() may have made the sock dirty again, and no sock may join a batch twice. */
    if (b->count == SEND_RING_SOCKETS_MAX || !list_is_empty(&s->dirty))
        sock_batch_send(b);
}

void
sock_batch_send(struct sock_batch *b)
{
    struct ring_send sends[SEND_RING_SOCKETS_MAX];
    if (b->count == 0)
        return;
    for (uint32_t i = 0; i < b->count; i++) {
        struct sock *s = b->sock[i];
        sends[i]       = (struct ring_send){s->fd, s->tls ? &s->flight : &s->out};
    }
    send_ring_send(b->sock[0]->loop->ring, sends, b->count);
    for (uint32_t i = 0; i < b->count; i++) {
        struct sock *s = b->sock[i];
        if (s->tls)
            sock_send_tls_output(s);
        else if (s->out.n > 0)
            sock_send_buf(s, &s->out);
        sock_recycle_buf(s->loop, &s->out);
        sock_recycle_buf(s->loop, &s->flight);
        sock_count(s);
    }
    b->count = 0;
}
