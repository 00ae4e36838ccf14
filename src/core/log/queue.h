/* queue.h - publishes that wait to be sealed, in order; batches are cut off its front.
 *
 * Serials number the publishes of a queue 1, 2, 3...; a range of them is answered at once. */
#ifndef CORE_LOG_QUEUE_H
#define CORE_LOG_QUEUE_H

#include "base/buf.h"
#include "base/err.h"
#include "core/types/types.h"
#include "core/types/types_large.h"

enum {
    QUEUE_MESSAGES_MAX = 8 * BATCH_MESSAGES_MAX, /* then publishes get BUSY */
    QUEUE_BYTES_MAX    = 8 << 20,
    QUEUE_LONG_BYTES   = 32 << 20, /* the same, of bodies that have a batch of their own, */
    QUEUE_LONGS_MAX    = 32,       /* ... and of so many of them */
};

/* A batch that was cut off. */
struct sealed {
    struct batch *batch;  /* one reference, the caller's */
    uint64_t      serial; /* of its first message */
};

struct queue;

void queue_init(struct queue *q);
void queue_fini(struct queue *q);

/* OK sets *serial.  BUSY: it is full, until a batch is cut off. */
MUST_USE enum err queue_add(struct queue *q, const struct msg *m, uint64_t *serial);
/* The same for a message whose body lies in `memory`.  The queue takes over that buffer instead of
 * copying the body if the body is large, or has UNCOPIED_BYTES_MIN and nearly fills the buffer. */
MUST_USE enum err queue_add_from(struct queue *q, const struct msg *m, struct buf *memory,
                                 uint64_t *serial);
/* Any message fits. */
bool queue_takes(const struct queue *q);
/* Is there room for any message that is not large, and for a short one behind it? */
bool queue_takes_two(const struct queue *q);
/* Keeps the message that was added last in one batch with the next one, unless the two are too
 * large for a batch. */
void queue_join_next(struct queue *q);
/* As many messages wait as a batch takes. */
bool queue_has_full_batch(const struct queue *q);
/* The longest front that the protocol allows in one batch, beside so many bytes of deps and
 * origin: at least one message (there must be something).  Good until the queue is changed. */
const struct msg *queue_front(struct queue *q, size_t rest, uint32_t *count);
/* The bodies whose buffers the queue has taken over, in order.  Good until the queue is changed. */
const struct uncopied *queue_uncopied(const struct queue *q);
size_t                 queue_uncopied_count(const struct queue *q);
/* Cuts off the front, and returns the serial of its first message.  The memory of its uncopied
 * bodies becomes the caller's. */
uint64_t queue_take(struct queue *q, uint32_t count);
/* Forget all of it; *serial and the return value tell which publishes. */
uint32_t queue_drop(struct queue *q, uint64_t *serial);
/* Gives back what an empty queue has no use for. */
void queue_trim(struct queue *q);

/* ---- private ---- */
struct queue_item {
    uint16_t topic_n;
    bool     is_uncopied;
    bool     has_sequel; /* see queue_join_next() */
    uint32_t headers_n, body_n;
};
struct queue {
    struct buf         bytes;    /* the topic, headers and copied body of each item */
    struct buf         uncopied; /* an array of struct uncopied */
    struct queue_item *item;     /* ring; NULL: nothing was published yet */
    struct msg        *front;    /* of the next batch */
    uint32_t           first, count, count_max; /* 0: long bodies fill it */
    size_t             body_bytes, long_bytes;
    size_t             short_bytes; /* all bytes but those of long bodies */
    uint32_t           long_count;
    uint64_t           serial_next;
};

#endif
