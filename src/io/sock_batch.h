/* sock_batch.h - sends the short outputs of many socks together, at the end of a turn.
 *
 * Only the simple case joins a batch: an open sock whose whole output is a few bytes in `out`, and
 * whose owner does not wait for drained().  Any other sock makes the batch leave first.  So the
 * socks keep their order, and no owner can write to a sock while that sock is in a batch. */
#ifndef IO_SOCK_BATCH_H
#define IO_SOCK_BATCH_H

#include "io/send_ring.h"

struct loop;
struct sock;

/* Each turn begins with a zeroed struct. */
struct sock_batch {
    uint32_t     pumped_count, count;
    struct sock *sock[SEND_RING_SOCKETS_MAX];
};

/* The first call opens the loop's ring.  Returns false if the system has none, in which case each
 * sock sends by itself. */
bool sock_batch_obtain_ring(struct loop *l);
/* Like sock_pump(), but the output may wait for sock_batch_send(). */
void sock_batch_pump(struct sock_batch *b, struct sock *s);
void sock_batch_send(struct sock_batch *b);

#endif
