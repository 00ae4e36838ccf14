/* notice.h - encodes the notices in which a broker names the messages that it has stored.
 *
 * A notice gives the log, the sequence number and the topic of one message; feed.c explains what
 * for.  Every broker receives all notices, so they have to be small.  They travel in batches, and
 * each notice is written relative to the earlier ones of its batch, as five varints and a text:
 *
 *     LOG      the index of the log
 *     STEP     the sequence number minus that of the log's previous notice, modulo 2^64
 *     FRONT    how many bytes at the front of the topic are those of the previous topic
 *     BACK     the same for its end
 *     LENGTH   the number of bytes between them, which follow
 *
 * So "hall/17/power" takes 7 bytes after "hall/25/power". */
#ifndef SERVER_JETSTREAM_NOTICE_H
#define SERVER_JETSTREAM_NOTICE_H

#include "base/buf.h"
#include "base/limits.h"

enum { NOTICE_LOGS_MAX = 64 };

struct notice {
    uint32_t   log_index;
    uint64_t   seq;
    struct str topic;
};

/* The values from the earlier notices of a batch.  They are zero when a batch begins. */
struct notice_context {
    uint64_t seq[NOTICE_LOGS_MAX];
    size_t   topic_bytes;
    uint8_t  topic[TOPIC_BYTES_MAX];
};

/* Appends the notice to `to`, which must be a buffer without a limit. */
void notice_put(struct buf *to, struct notice_context *context, const struct notice *n);
/* Takes the next notice off the front of *rest.  Its topic points into *context, and need not be a
 * valid topic.  Returns false at the end of the batch, or if the notice is malformed. */
MUST_USE bool notice_get(struct str *rest, struct notice_context *context, struct notice *n);

#endif
