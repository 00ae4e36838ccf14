/* outbox.h - a socket's queue of output that shares memory with other sockets.
 *
 * When one message goes to thousands of subscribers, a copy for each socket costs time and memory.
 * An outbox is therefore an ordered list of pieces, of three kinds:
 *
 *  - own bytes, which belong to this socket alone;
 *  - parcels (base/parcel.h): encoded messages that many sockets send from the same memory;
 *  - slices: parts of a reference-counted blob, such as the body of a message.
 *
 * One sendmsg() sends many pieces, so only the kernel or TLS copies the shared bytes.  Only one
 * thread at a time may use an outbox. */
#ifndef IO_OUTBOX_H
#define IO_OUTBOX_H

#include "base/buf.h"
#include "base/parcel.h"

struct tls;

struct outbox {
    size_t     bytes;       /* of all pieces; parcels that are not encoded yet are estimated */
    size_t     slice_bytes; /* the part of `bytes` that is in slices */
    struct buf own;         /* the own bytes of all pieces, in order */
    struct buf pieces;      /* private to outbox.c */
};

/* Returns a new, empty outbox, which the caller frees with outbox_free(). */
struct outbox *outbox_new(void);
/* Discards the unsent pieces, drops their references and frees the outbox.  Accepts NULL. */
void outbox_free(struct outbox *o);

/* Returns the size of the own bytes and the slices, or 0 for NULL.  A slice counts with its own
 * length, even if other outboxes share its blob.  Parcels are left out because their memory is
 * counted once for the whole process. */
static inline size_t
outbox_unshared_bytes(const struct outbox *o)
{
    return o ? o->own.n + o->slice_bytes : 0;
}

/* Appends the content of `bytes` and leaves that buffer empty; the caller still owns the buffer.
 * The outbox may swap its memory with the buffer's instead of copying, so the buffer must have no
 * limit. */
void outbox_add_own(struct outbox *o, struct buf *bytes);
/* Appends the parcel without copying it.  The outbox takes a reference of its own, and drops it
 * when the parcel is sent or the outbox is freed. */
void outbox_add_parcel(struct outbox *o, struct parcel *p);
/* Appends `bytes`, which must lie inside `blob`, without copying them.  The outbox takes a
 * reference of its own to `blob`, as outbox_add_parcel() does to a parcel. */
void outbox_add_slice(struct outbox *o, struct str bytes, void *blob);
/* Moves all pieces of `later` to the end of `o`, together with their references, and frees `later`.
 * The two must be different outboxes. */
void outbox_join(struct outbox *o, struct outbox *later);

/* Sends as much as the non-blocking socket `fd` accepts, and removes those bytes from the outbox.
 * Returns OK if everything was sent, MORE if the socket is full, and IO or PROTO (from TLS) if the
 * connection is broken.
 *
 * If `tls` is NULL, `ciphertext` is not used.  Otherwise the handshake must be complete, and
 * `ciphertext` must be an empty buffer without a limit.  The function encrypts 64 KiB at a time,
 * and leaves in `ciphertext` the encrypted bytes that the socket did not accept.  The caller must
 * send those before the next call, even if the outbox is empty. */
MUST_USE enum err outbox_send(struct outbox *o, int fd, struct tls *tls, struct buf *ciphertext);
/* Minimises the memory that the outbox holds; call it when the socket is full and the pieces may
 * wait for long.  It trims the own buffer, encodes draft parcels and copies wasteful slices. */
void outbox_shrink(struct outbox *o);
/* Returns true if the size of `blob` exceeds (2 * bytes.n) + 16 KiB.  A slice would then keep much
 * more memory alive, by its reference to `blob`, than a copy of `bytes` would take. */
bool outbox_slice_is_wasteful(struct str bytes, const void *blob);

#endif
