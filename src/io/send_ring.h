/* send_ring.h - sends to many sockets with one system call, through io_uring(7).
 *
 * After a commit, the broker owes a few bytes to each of hundreds of devices, and entering the
 * kernel for each of them is a large part of that work.
 *
 * Nothing here is asynchronous: a full socket accepts nothing, as with send(), and the kernel is
 * done with all buffers when the call returns.  The ring is only a shortcut.  The caller passes any
 * rest to send(), which also reports the errors. */
#ifndef IO_SEND_RING_H
#define IO_SEND_RING_H

#include "base/buf.h"

enum { SEND_RING_SOCKETS_MAX = 32 };

struct ring_send {
    int         fd;
    struct buf *bytes;
};

struct send_ring;

/* Returns NULL before Linux 6.6, and where a container or the sysctl kernel.io_uring_disabled
 * forbids io_uring.  A ring takes one file descriptor. */
struct send_ring *send_ring_open(void);
/* Ignores NULL. */
void send_ring_close(struct send_ring *r);
/* Sends in the given order, and removes from each buffer the bytes that its socket has accepted.
 * No socket may occur twice. */
void send_ring_send(struct send_ring *r, const struct ring_send *sends, uint32_t count);

#endif
