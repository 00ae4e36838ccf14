/* reader.h - reads a part of a stream, in rounds, into a queue for its owner.
 *
 * A direct get asks any replica for the first message from a sequence number on that matches a
 * subject.  A round sends one for each of the next numbers at once, and chains the answers: the
 * answer for 7 is message 9, so the next one that counts is the answer for 10.  The window of a
 * round grows while most answers count, so dense history needs few round trips and sparse history
 * few answers.
 *
 * A replica may lag.  What it finds is right all the same, since it has a prefix of the stream; but
 * that there is nothing more, only the leader can say.  Without a leader, the reader asks for every
 * message, which it can count.
 *
 * Promised: each message that matches is put into the queue, or a gap that covers it, in order. */
#ifndef SERVER_JETSTREAM_READER_H
#define SERVER_JETSTREAM_READER_H

#include "server/jetstream/jetstream_private.h"

enum { READ_BYTES_MAX = 64 << 20 }; /* in all queues: those that waited longest are read again */

enum reader_state {
    READER_IDLE,
    READER_WAITING, /* for the round of another reader to end */
    READER_RUNNING,
    READER_BACKING_OFF, /* its last round got nowhere */
};

struct reader {
    struct log         *log;
    enum reader_state   state;
    uint64_t            next, target; /* all below `next` is in the queue, or was not wanted */
    struct message_ring queue;
    void (*changed)(void *ctx); /* a round has ended; it may free the reader */
    void *ctx;

    struct buf    pattern; /* empty: all */
    uint32_t      window, failures;
    bool          needs_leader; /* a replica found nothing: the leader is asked next */
    uint64_t      since_us;     /* not 0: it searches, between `next` and `target` */
    struct round *round;
    struct list   in_state, holding, requests;
};

void readers_init(struct jetstream *js);
/* Every tick. */
void readers_tick(struct jetstream *js);

/* `pattern`: as subject_put_common() writes it. */
struct reader *js_reader_new(struct log *l, struct str pattern, void (*changed)(void *ctx),
                             void *ctx);
void           js_reader_free(struct reader *r); /* NULL is fine */
/* IDLE, with an empty queue: read on from `next`, which is not above `target`. */
void js_reader_read(struct reader *r, uint64_t next, uint64_t target);
/* IDLE: find the first message that was stored at this time or later.  When it is idle again,
 * `next` is that one. */
void js_reader_search(struct reader *r, uint64_t since_us);
/* The first of the queue, with its reference. */
struct message *js_reader_pop(struct reader *r);

#endif
