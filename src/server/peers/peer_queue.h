/* peer_queue.h - data frames that wait for one peer, in their order.
 *
 * Who knows PART gets long frames in slices, each cut when its turn comes; so what was not sent
 * yet can be withdrawn, in the middle of a frame too.  How much may wait is core's affair
 * (limits.h). */
#ifndef SERVER_PEERS_PEER_QUEUE_H
#define SERVER_PEERS_PEER_QUEUE_H

#include "base/buf.h"
#include "base/list.h"

/* Why a frame is sent: what may be withdrawn together. */
enum send_reason { SEND_PUSH, SEND_PULLED, SEND_LIVE };

struct peer_queue {
    struct list items;
    size_t      bytes;  /* of what is left */
    size_t      at;     /* of the first one's payload so much went in slices */
    bool        slices; /* the peer knows PART */
};

void peer_queue_init(struct peer_queue *q);
void peer_queue_fini(struct peer_queue *q);
/* `frame` is a blob with a whole encoded frame, of which a reference is kept. */
void peer_queue_add(struct peer_queue *q, void *frame, enum send_reason why);
/* The same of one by wire_encode_long() and its body, which `blob` keeps, to a peer that takes
 * slices.
 */
void peer_queue_add_large(struct peer_queue *q, void *frame, struct str body, void *blob,
                          enum send_reason why);
/* Appends what is next to `out`: a frame, or a slice of a long one, with so many bytes of it at
 * most.  False: nothing waits. */
bool peer_queue_take(struct peer_queue *q, size_t slice_bytes, struct buf *out);
/* Drops all that waits for this reason.  Of a frame that was begun `out` gets the word that it is
 * given up, which has to go before any other data; a peer that does not know PART has begun none.
 */
void peer_queue_withdraw(struct peer_queue *q, enum send_reason why, struct buf *out);

#endif
