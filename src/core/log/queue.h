/* queue.h - publishes that wait to be sealed, in order; batches are cut off its front.
 *
 * Serials number the publishes of a queue 1, 2, 3...; a range of them is answered at once. */
#ifndef CORE_LOG_QUEUE_H
#define CORE_LOG_QUEUE_H

#include "base/buf.h"
#include "base/err.h"
#include "core/types/types.h"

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
/* The same of a message whose body lies in `memory`: a long one is not copied, but takes all of
 * that with it. */
MUST_USE enum err queue_add_from(struct queue *q, const struct msg *m, struct buf *memory,
                                 uint64_t *serial);
/* Any message fits. */
bool queue_takes(const struct queue *q);
/* As many messages wait as a batch takes. */
bool queue_has_full_batch(const struct queue *q);
/* The longest front that the protocol allows in one batch, beside so many bytes of deps and
 * origin: at least one message (there must be something).  Good until the queue is changed. */
const struct msg *queue_front(struct queue *q, size_t rest, uint32_t *count);
/* Where the body of the first message lies, if that is long: it is the caller's from now on, to be
 * freed behind queue_take().  Else NULL. */
void *queue_release_body(struct queue *q);
/* The front is cut off; the serial of its first message. */
uint64_t queue_take(struct queue *q, uint32_t count);
/* Forget all of it; *serial and the return value tell which publishes. */
uint32_t queue_drop(struct queue *q, uint64_t *serial);
/* Gives back what an empty queue has no use for. */
void queue_trim(struct queue *q);

/* ---- private ---- */
struct queue_item {
    uint32_t topic_n, headers_n, body_n; /* they lie behind one another in `bytes`... */
};
struct queue_long { /* ... but for a long body, which is rare */
    const uint8_t *body;
    void          *memory; /* in which it lies */
};
struct queue {
    struct buf         bytes;
    struct queue_item *item;                    /* ring; NULL: nothing was published yet */
    struct msg        *front;                   /* of the next batch */
    uint32_t           first, count, count_max; /* 0: long bodies fill it */
    size_t             body_bytes, long_bytes;
    struct queue_long  longs[QUEUE_LONGS_MAX]; /* ring */
    uint32_t           long_first, long_count;
    uint64_t           serial_next;
};

#endif
