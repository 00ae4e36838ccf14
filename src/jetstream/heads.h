/* heads.h - waits until this broker knows of every message that any broker has acknowledged.
 *
 * The head of a log may lag by a few milliseconds, or by a second if other programs publish.  A
 * range or a deletion must not miss such a message, so it first waits for a new poll.  All waits
 * share the same polls. */
#ifndef SERVER_JETSTREAM_HEADS_H
#define SERVER_JETSTREAM_HEADS_H

#include "jetstream/jetstream_private.h"

/* The caller embeds this in a struct of its own.  A wait cannot be cancelled. */
struct head_wait {
    struct list in_all;
    uint64_t    logs, poll_number;
    struct mono began;
    bool        includes_records;
    void (*done)(struct head_wait *w, enum err err);
};

/* Polls the logs in the bit mask `logs`.  done() is called once, and never before this function has
 * returned: with OK, or with UNAVAILABLE if a log refuses clients or the engine stops. */
void heads_refresh(struct jetstream *js, struct head_wait *w, uint64_t logs,
                   void (*done)(struct head_wait *w, enum err err));
/* The same for all logs and the bucket of the records, which has the delayed messages.  In a new
 * cluster, this also waits for the first record, which is the lease of a broker. */
void heads_refresh_all(struct jetstream *js, struct head_wait *w,
                       void (*done)(struct head_wait *w, enum err err));
/* Completes the waits that are over.  Call it after a poll, on each tick, and when the server has
 * entered LIFE_CLOSED. */
void js_heads_check(struct jetstream *js);
/* Implements server_await() for AWAIT_COVERED and AWAIT_AFTER. */
enum err heads_await_cursor(struct conn *c, const struct await_args *args, uint64_t ref);

#endif
