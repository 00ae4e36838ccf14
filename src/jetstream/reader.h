/* reader.h - reads a range of a NATS stream's history into a queue, without a JetStream consumer.
 *
 * The tool for this is the "direct get": a request that any replica answers with the first message
 * at or after a sequence number whose subject matches a pattern.  One get at a time would cost a
 * round trip for each message.  So a reader works in rounds.  In a round it sends one get for each
 * of the next few sequence numbers at once, and then chains the replies:
 *
 *     get from:   7   8   9   10   11
 *     reply:      9   9   9   10   14       the queue receives 9, 10 and 14
 *
 * The reply for 7 is message 9, so the next reply that counts is the one for 10.  The number of
 * gets in a round (the window) grows while the matching messages lie close together, and shrinks
 * otherwise.  Dense history thus needs few round trips, and sparse history causes few redundant
 * replies.
 *
 * A replica may lag.  Any message that it finds is still the right one, because a replica holds a
 * prefix of the stream.  But if it finds no match, it may merely lack the message, so only the
 * leader can confirm that no further message matches.  While the stream has no leader, the reader
 * fetches every message, without the pattern.  That needs no confirmation: once the reader has
 * received each sequence number up to `target`, it cannot have missed a match.
 *
 * Guarantee: every matching message of the range enters the queue in order, or a gap that covers it
 * does.  A gap is a struct message whose `gap_to` is not 0 (message.h).  The queue may also receive
 * messages that do not match, which the owner must filter out, and a message beyond `target`.
 *
 * Messages that deletions or rules have removed (removal.h) are no gap.  The servers keep no trace
 * of them, so while the cluster has either, a gap covers only numbers before the log's first one.
 *
 * The owner calls js_reader_read(), waits for the callback, empties the queue with js_reader_pop(),
 * and repeats this from the reader's `next` until that has passed `target`. */
#ifndef SERVER_JETSTREAM_READER_H
#define SERVER_JETSTREAM_READER_H

#include "jetstream/jetstream_private.h"

/* The limit on the bytes in the queues of all readers together.  Above it, the queues that were
 * least recently used are emptied, and their readers' `next` moves back to the first message that
 * was discarded.  The owner is not told; it finds the queue empty, and reads from `next` again. */
enum { READ_BYTES_MAX = 64 << 20 };

/* A round asks for as many messages as make about ROUND_BYTES. */
enum { ROUND_BYTES = 1 << 20, PICKS_MAX = 16 };

enum reader_state {
    READER_IDLE,        /* no round is pending; the owner may start one */
    READER_WAITING,     /* too many rounds of other readers are running */
    READER_RUNNING,     /* the requests of a round are in flight */
    READER_BACKING_OFF, /* the last round made no progress; retried at the next tick */
};

struct reader {
    struct log       *log;
    enum reader_state state;
    /* `next` is the first sequence number still to read: all earlier messages were queued or did
     * not match.  `target` is the last sequence number to read. */
    uint64_t            next, target;
    struct message_ring queue;
    /* Called when the reader has become IDLE or BACKING_OFF, but never from within js_reader_read()
     * or js_reader_search().  The callback may free the reader. */
    void (*changed)(void *ctx);
    void *ctx;
    bool  is_urgent; /* the owner sets this to put the next rounds ahead of those that wait */

    struct buf pattern; /* the subject pattern to match; empty for all subjects */
    /* The number of gets in the next round, and of rounds in a row that made no progress. */
    uint32_t      window, failures;
    bool          needs_leader;    /* a replica found nothing, so the next round asks the leader */
    uint64_t      since_us;        /* the time that js_reader_search() looks for; else 0 */
    uint64_t      pick[PICKS_MAX]; /* the numbers for the next round; see js_reader_pick() */
    uint32_t      pick_count;
    struct round *round; /* the round in flight, or NULL */
    /* Nodes in the engine's lists of readers by state and of readers with queued messages, and the
     * list of this reader's requests. */
    struct list in_state, holding, requests;
};

/* Initialises the state that all readers of the engine share. */
void readers_init(struct jetstream *js);
/* Retries the readers that are backing off, and starts waiting rounds.  The engine calls it on each
 * tick of its timer, every JS_TICK_MS. */
void readers_tick(struct jetstream *js);

/* Returns a new, idle reader for the log `l`.  `pattern` selects the topics, in the form that
 * subject_put_common() writes; ">" selects all.  The pattern is copied. */
struct reader *js_reader_new(struct log *l, struct str pattern, void (*changed)(void *ctx),
                             void *ctx);
/* The same with a pattern for those of the filters that can match in this log. */
struct reader *js_reader_for(struct log *l, const struct filters *filters,
                             void (*changed)(void *ctx), void    *ctx);
/* Returns the bit mask of the logs that can hold topics that match the filter. */
uint64_t js_logs_of(const struct jetstream *js, struct str filter);
/* Frees the reader with its queue, and cancels its requests, so that no callback follows.  The
 * reader may be in any state, and `r` may be NULL. */
void js_reader_free(struct reader *r);
/* Starts to read at the sequence number `next`, towards `target`.  The reader must be IDLE with an
 * empty queue, and `next` must not exceed `target`.  The reader retries until one round has
 * advanced r->next, and then becomes IDLE again, usually before it has reached `target`.  The queue
 * may be empty then, if no message in the rest of the range matches. */
void js_reader_read(struct reader *r, uint64_t next, uint64_t target);
/* The same from the first to the last of up to PICKS_MAX rising numbers, if the owner wants no
 * message in between.  The reader then asks for all of them at once. */
void js_reader_pick(struct reader *r, const uint64_t *seq, uint32_t count);
/* Starts a binary search for the first message that the servers stored at or after `since_us`
 * (microseconds since 1970).  The reader must be IDLE.  When it is IDLE again, `next` is the
 * sequence number of that message, or lies after the end of the log if there is none.  Nothing is
 * queued. */
void js_reader_search(struct reader *r, uint64_t since_us);
/* Removes the first message or gap from the queue, which must not be empty.  The caller releases it
 * with blob_drop(). */
struct message *js_reader_pop(struct reader *r);

#endif
