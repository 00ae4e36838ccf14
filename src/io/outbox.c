#include "io/outbox.h"

#include "base/blob.h"
#include "base/mem.h"
#include "io/tls.h"

#include <errno.h>
#include <sys/socket.h>
#include <sys/uio.h>

enum {
    VECTORS_MAX       = 64,        /* pieces in one sendmsg() */
    CALL_BYTES        = 256 << 10, /* a sendmsg() of this size gets no further piece */
    ENCRYPT_BYTES_MAX = 64 << 10,  /* at once; encryption cannot be undone */
    SLACK_BYTES       = 16 << 10,
};

/* A piece with neither a parcel nor a blob represents the next bytes.n bytes of `own`. */
struct piece {
    struct str     bytes; /* until a parcel is opened, only the size is set */
    struct parcel *parcel;
    void          *blob;
};

static size_t
piece_count(const struct outbox *o)
{
    return o->pieces.n / sizeof(struct piece);
}

static struct piece *
piece_at(const struct outbox *o, size_t index)
{
    return (struct piece *)(void *)(o->pieces.p + o->pieces.start) + index;
}

static bool
is_own(const struct piece *p)
{
    return !p->parcel && !p->blob;
}

static void
add_piece(struct outbox *o, struct piece p)
{
    o->bytes += p.bytes.n;
    o->slice_bytes += p.blob ? p.bytes.n : 0;
    if (is_own(&p) && piece_count(o) > 0 && is_own(piece_at(o, piece_count(o) - 1)))
        piece_at(o, piece_count(o) - 1)->bytes.n += p.bytes.n;
    else
        CHECK(buf_add(&o->pieces, (struct str){(const uint8_t *)&p, sizeof p}) == ERR_OK);
}

struct outbox *
outbox_new(void)
{
    struct outbox *o = mem_new(sizeof *o);
    buf_init(&o->own, 0);
    buf_init(&o->pieces, 0);
    return o;
}

void
outbox_free(struct outbox *o)
{
    if (!o)
        return;
    for (size_t i = 0; i < piece_count(o); i++) {
        parcel_drop(piece_at(o, i)->parcel);
        blob_drop(piece_at(o, i)->blob);
    }
    buf_fini(&o->own);
    buf_fini(&o->pieces);
    mem_free(o);
}

static void
move_bytes(struct buf *to, struct buf *from)
{
    if (to->n > 0) {
        CHECK(buf_add(to, buf_str(from)) == ERR_OK);
        buf_reset(from);
        return;
    }
    struct buf empty = *to;
    *to              = *from;
    *from            = empty;
}

void
outbox_add_own(struct outbox *o, struct buf *bytes)
{
    if (bytes->n == 0)
        return;
    add_piece(o, (struct piece){.bytes = {NULL, bytes->n}});
    move_bytes(&o->own, bytes);
}

void
outbox_add_parcel(struct outbox *o, struct parcel *p)
{
    parcel_keep(p);
    add_piece(o, (struct piece){.bytes = {NULL, parcel_size(p)}, .parcel = p});
}

void
outbox_add_slice(struct outbox *o, struct str bytes, void *blob)
{
    blob_keep(blob);
    add_piece(o, (struct piece){.bytes = bytes, .blob = blob});
}

void
outbox_join(struct outbox *o, struct outbox *later)
{
    for (size_t i = 0; i < piece_count(later); i++)
        add_piece(o, *piece_at(later, i));
    buf_reset(&later->pieces);
    move_bytes(&o->own, &later->own);
    outbox_free(later);
}

/* ---- sending ---- */

static void
open_parcel(struct outbox *o, struct piece *p)
{
    if (!p->parcel || p->bytes.p)
        return;
    o->bytes -= p->bytes.n;
    p->bytes = parcel_bytes(p->parcel);
    o->bytes += p->bytes.n;
}

/* Fills `vector` with the first pieces, until their total reaches `bytes_max`.  Returns the number
 * of pieces, and their total size in *bytes. */
static size_t
list_front(struct outbox *o, struct iovec vector[VECTORS_MAX], size_t bytes_max, size_t *bytes)
{
    size_t count = 0, own_at = 0;
    for (*bytes = 0; count < piece_count(o) && count < VECTORS_MAX && *bytes < bytes_max; count++) {
        struct piece *p = piece_at(o, count);
        open_parcel(o, p);
        const uint8_t *at = is_own(p) ? buf_str(&o->own).p + own_at : p->bytes.p;
        own_at += is_own(p) ? p->bytes.n : 0;
        vector[count] = (struct iovec){(void *)(uintptr_t)at, p->bytes.n};
        *bytes += p->bytes.n;
    }
    return count;
}

static void
consume_bytes(struct outbox *o, size_t bytes)
{
    o->bytes -= bytes;
    while (bytes > 0) {
        struct piece *p    = piece_at(o, 0);
        size_t        sent = bytes < p->bytes.n ? bytes : p->bytes.n;
        if (is_own(p))
            buf_consume(&o->own, sent);
        else
            p->bytes.p += sent;
        o->slice_bytes -= p->blob ? sent : 0;
        p->bytes.n -= sent;
        bytes -= sent;
        if (p->bytes.n > 0)
            return;
        parcel_drop(p->parcel);
        blob_drop(p->blob);
        buf_consume(&o->pieces, sizeof *p);
    }
}

/* Returns OK if the socket took all `bytes`, MORE if it took only *taken, or IO. */
static enum err
send_vector(int fd, struct iovec *vector, size_t count, size_t bytes, size_t *taken)
{
    /* msg_iovlen is a size_t in glibc and an int in musl; `count` is at most VECTORS_MAX. */
    const struct msghdr message = {.msg_iov = vector, .msg_iovlen = (uint16_t)count};
    ssize_t             n       = sendmsg(fd, &message, MSG_NOSIGNAL);
    *taken                      = n > 0 ? (size_t)n : 0;
    if (n < 0 && errno != EAGAIN && errno != EINTR && errno != ENOBUFS)
        return ERR_IO;
    return *taken == bytes ? ERR_OK : ERR_MORE;
}

static enum err
send_plain(struct outbox *o, int fd)
{
    struct iovec vector[VECTORS_MAX];
    size_t       bytes, taken;
    size_t       count = list_front(o, vector, CALL_BYTES, &bytes);
    enum err     e     = send_vector(fd, vector, count, bytes, &taken);
    consume_bytes(o, taken);
    return e;
}

static enum err
send_encrypted(struct outbox *o, int fd, struct tls *tls, struct buf *ciphertext)
{
    struct iovec vector[VECTORS_MAX];
    size_t       bytes, taken, left = ENCRYPT_BYTES_MAX;
    size_t       count = list_front(o, vector, ENCRYPT_BYTES_MAX, &bytes);
    for (size_t i = 0; i < count; i++) {
        struct str text = str_cut((struct str){vector[i].iov_base, vector[i].iov_len}, 0, left);
        if (tls_encrypt(tls, text, ciphertext) != ERR_OK)
            return ERR_PROTO;
        left -= text.n;
    }
    consume_bytes(o, ENCRYPT_BYTES_MAX - left);
    vector[0]  = (struct iovec){ciphertext->p + ciphertext->start, ciphertext->n};
    enum err e = send_vector(fd, vector, 1, ciphertext->n, &taken);
    buf_consume(ciphertext, taken);
    return e;
}

enum err
outbox_send(struct outbox *o, int fd, struct tls *tls, struct buf *ciphertext)
{
    enum err e = ERR_OK;
    while (e == ERR_OK && o->bytes > 0)
        e = tls ? send_encrypted(o, fd, tls, ciphertext) : send_plain(o, fd);
    return e;
}

bool
outbox_slice_is_wasteful(struct str bytes, const void *blob)
{
    return blob_bytes(blob) > 2 * bytes.n + SLACK_BYTES;
}

void
outbox_shrink(struct outbox *o)
{
    if (o->own.cap - o->own.n > SLACK_BYTES)
        buf_fit(&o->own);
    for (size_t i = 0; i < piece_count(o); i++) {
        struct piece *p = piece_at(o, i);
        open_parcel(o, p); /* an unencoded draft keeps whole batches in memory */
        if (!p->blob || !outbox_slice_is_wasteful(p->bytes, p->blob))
            continue;
        struct parcel *copy = parcel_of(p->bytes);
        blob_drop(p->blob);
        o->slice_bytes -= p->bytes.n;
        *p = (struct piece){.bytes = parcel_bytes(copy), .parcel = copy};
    }
}
