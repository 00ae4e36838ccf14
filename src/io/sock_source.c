/* sock_source.c - output that is produced only when the socket has room for it (struct
 * sock_source).
 *
 * Each source is queued together with the bytes that were written before it.  Bytes that are
 * written later stay in `out`, and are sent when no source is left. */
#include "io/sock_private.h"

#include "base/check.h"
#include "base/mem.h"

enum { TURN_BYTES = 256 << 10 }; /* in one turn, so that a fast client cannot starve others */

/* Bytes, and the source that follows them. */
struct sourced {
    struct list         in_sock;
    struct buf          bytes;
    struct sock_source *source;
};

static struct sourced *
first_of(const struct sock *s)
{
    return LIST_OF(s->sourced.next, struct sourced, in_sock);
}

static void
drop_first(struct sock *s)
{
    struct sourced *it = first_of(s);
    list_remove(&it->in_sock);
    s->sourced_bytes -= it->bytes.n;
    buf_fini(&it->bytes);
    it->source->drop(it->source);
    mem_free(it);
}

void
sock_drop_sources(struct sock *s)
{
    while (sock_has_source(s))
        drop_first(s);
}

void
sock_write_source(struct sock *s, struct sock_source *source)
{
    struct sourced *it  = mem_new(sizeof *it);
    struct buf     *out = sock_out(s); /* also schedules the send for the end of the turn */
    sock_settle_out(s);
    *it = (struct sourced){.bytes = *out, .source = source};
    buf_init(out, 0);
    list_init(&it->in_sock);
    list_push_back(&s->sourced, &it->in_sock);
    s->sourced_bytes += it->bytes.n;
}

bool
sock_has_source(const struct sock *s)
{
    return !list_is_empty(&s->sourced);
}

size_t
sock_sources_left(const struct sock *s)
{
    size_t left = 0;
    LIST_EACH(at, &s->sourced)
    {
        left += LIST_OF(at, struct sourced, in_sock)->source->left;
    }
    return left;
}

/* Sends the source's next pieces until the socket is full or TURN_BYTES are sent.  Returns false if
 * the connection is broken or the source has ended. */
static bool
send_pieces(struct sock *s, struct sourced *it)
{
    struct str piece;
    size_t     taken;
    for (size_t sent = 0; sent < TURN_BYTES && it->bytes.n == 0 && s->flight.n == 0;
         sent += taken) {
        enum err e = it->source->next(it->source, &piece);
        if (e == ERR_MORE)
            return true;
        if (e != ERR_OK) {
            drop_first(s);
            return false;
        }
        if (!sock_send_bytes(s, piece, &taken))
            return false;
        CHECK(buf_add(&it->bytes, str_cut(piece, taken, piece.n)) == ERR_OK);
        s->sourced_bytes += it->bytes.n;
    }
    return true;
}

void
sock_send_source(struct sock *s)
{
    struct sourced *it     = first_of(s);
    size_t          before = it->bytes.n;
    if (before > 0) {
        sock_send_buf(s, &it->bytes);
        s->sourced_bytes -= before - it->bytes.n;
    } else if (send_pieces(s, it)) {
        sock_begin_flight(s); /* waits for room in the socket, even if `flight` is empty */
    }
}
