/* outbox.h - what a socket has to send, in order: bytes of its own, and memory that it shares with
 * other sockets.  All of it leaves by one gathering write (sendmsg), so shared bytes are copied
 * only by the kernel, or by TLS.  One thread at a time uses an outbox. */
#ifndef IO_OUTBOX_H
#define IO_OUTBOX_H

#include "base/buf.h"
#include "base/parcel.h"

struct tls;

struct outbox {
    size_t     bytes;       /* in all; an estimate as far as parcels are still drafts */
    size_t     slice_bytes; /* of them */
    struct buf own;
    struct buf pieces; /* private */
};

struct outbox *outbox_new(void);
void           outbox_free(struct outbox *o); /* NULL is fine */

/* All but parcels, which are counted once for all who send them. */
static inline size_t
outbox_unshared_bytes(const struct outbox *o)
{
    return o ? o->own.n + o->slice_bytes : 0;
}

/* Takes all that is in `bytes`, perhaps with its memory. */
void outbox_add_own(struct outbox *o, struct buf *bytes);
/* These two take a reference. */
void outbox_add_parcel(struct outbox *o, struct parcel *p);
void outbox_add_slice(struct outbox *o, struct str bytes, void *blob);
/* Moves all of `later` behind what `o` has, and frees `later`. */
void outbox_join(struct outbox *o, struct outbox *later);

/* Sends as much as the socket takes.  With `tls`, `sealed` gets what was encrypted and not taken;
 * it has to leave before the next call.
 * OK: all has left.  MORE: the socket is full.  IO, PROTO: the connection is broken. */
MUST_USE enum err outbox_send(struct outbox *o, int fd, struct tls *tls, struct buf *ciphertext);
/* The rest may wait for long, so it is to hold no more memory than it has to. */
void outbox_shrink(struct outbox *o);
/* Would a slice keep much more memory alive than a copy takes? */
bool outbox_slice_is_wasteful(struct str bytes, const void *blob);

#endif
