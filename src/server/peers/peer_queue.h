/* peer_queue.h - the queue of data frames that wait to be sent to one peer.
 *
 * Data frames carry messages, records and other bulk data; frame_is_data() in
 * core/types/types_frame.h lists their kinds. Bytes that have been written to a socket cannot be
 * taken back. Data frames therefore wait in this queue, in order, until the link has room, and the
 * sender can withdraw those that the peer no longer needs.
 *
 * If the peer understands the frame PART, a frame with more than SLICE_BYTES_MAX (16 KiB) of
 * payload is sent in slices, and each slice is cut only when it is about to be sent. Such a frame
 * can be withdrawn even after its first slices have left. The queue has no size limit of its own;
 * core limits how much it queues. base/limits.h defines those limits and SLICE_BYTES_MAX. */
#ifndef SERVER_PEERS_PEER_QUEUE_H
#define SERVER_PEERS_PEER_QUEUE_H

#include "base/buf.h"
#include "base/list.h"

/* The reason for sending a frame. With SEND_PUSH, this broker sends new messages unasked. With
 * SEND_PULLED, the peer has asked for messages that it lacks; this reason also serves for all data
 * frames that have no reason of their own. With SEND_LIVE, the messages are live, that is, not
 * stored. SEND_GROUP is for GROUP frames, with which the brokers divide their work. SEND_ANSWER is
 * for a GIVE without a session. It overtakes all frames that have not begun to leave, or the peer
 * would give up on this broker, and send its client's will again. Frames with the same reason are
 * withdrawn together. */
enum send_reason { SEND_PUSH, SEND_PULLED, SEND_LIVE, SEND_GROUP, SEND_ANSWER };

struct peer_queue {
    struct list items;
    struct list group_items;  /* those of them with SEND_GROUP */
    struct list answer_items; /* and those with SEND_ANSWER */
    size_t      bytes;        /* bytes that remain to be sent */
    size_t      at;     /* payload bytes of the first frame that have already left in slices */
    bool        slices; /* the peer understands PART; the owner of the queue sets this */
    /* Frames with SEND_GROUP overtake all others that have not begun to leave.  A link sets this
     * flag while its peer is behind.  The peer needs those frames to give its work back. */
    bool prefers_groups;
};

/* Initialises an empty queue, with `slices` false. The struct must not be moved afterwards. */
void peer_queue_init(struct peer_queue *q);
/* Drops all frames, and leaves the queue as peer_queue_init() does. Call it when the link has
 * ended, because the peer gets no notice about a partly sent frame. */
void peer_queue_fini(struct peer_queue *q);
/* Appends a frame. `frame` is a blob that holds one whole encoded frame. The queue takes its own
 * reference, and drops it when the frame has been taken completely or withdrawn. */
void peer_queue_add(struct peer_queue *q, void *frame, enum send_reason why);
/* Appends a frame from wire_encode_long(), whose large `body` is separate and lies in `blob`. The
 * queue takes its own references to `frame` and `blob`. The queue can send a separate body only in
 * slices, so the frame must qualify for slicing: `q->slices` must be true, and frame and body
 * together must have more than SLICE_BYTES_MAX of payload. */
void peer_queue_add_large(struct peer_queue *q, void *frame, struct str body, void *blob,
                          enum send_reason why);
/* Moves the next piece from the queue to the end of `out`, which must have no limit. Returns false
 * if the queue is empty. If `q->slices` is true and the first frame's payload exceeds
 * SLICE_BYTES_MAX (16 KiB), the piece is a PART frame with up to `slice_bytes` of that payload.
 * Otherwise it is the whole frame. `slice_bytes` must be from 1 to SLICE_BYTES_MAX; the function
 * does not check this itself. */
bool peer_queue_take(struct peer_queue *q, size_t slice_bytes, struct buf *out);
/* Drops all queued frames with the reason `why`. If one of them was partly sent, the function
 * appends a notice to `out` that tells the peer to discard the slices. The caller must send that
 * notice before any other data frame. A peer that does not understand PART never needs one. `out`
 * must have no limit. */
void peer_queue_withdraw(struct peer_queue *q, enum send_reason why, struct buf *out);

#endif
