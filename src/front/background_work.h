/* background_work.h - runs a slow computation on another thread.
 *
 * All clients wait while the event loop works, so a job such as parsing a JSON message of 16 MiB
 * must run elsewhere.  The caller embeds a struct background_work in its own struct, next to the
 * job's input and output.  There are no locks: nothing else may touch that data until done() is
 * called.
 *
 * Jobs run one after another on the reader's thread.  With the embedded engine, that thread also
 * reads from broker.db, so a long job delays those reads.  With the JetStream engine, the thread
 * runs only these jobs.
 *
 * Call the functions below only on the loop's thread. */
#ifndef FRONT_BACKGROUND_WORK_H
#define FRONT_BACKGROUND_WORK_H

#include "base/buf.h"

struct server;

enum { BACKGROUND_WORK_BYTES = 256 << 10 }; /* the loop handles input up to this size itself */

struct background_work {
    /* Does the job: on the reader's thread, or on the loop's thread if the queue is full. */
    void (*run)(struct background_work *w);
    /* Runs afterwards on the loop's thread, and may free *w.  Both run() and done() are always
     * called, even if the connection that asked for the job has closed or the server is
     * stopping. */
    void (*done)(struct background_work *w);
};

/* Queues the job, whose `run` and `done` must be set; *w must stay valid until done() is called.  A
 * job cannot be cancelled.  If the queue is full, run() and done() are both called on the loop's
 * thread, before this function returns.
 *
 * Do not call it once server_free() has begun, because that stops the threads first; nothing checks
 * this.  server_free() still calls done() for the remaining jobs, and closes the connections.  So
 * neither done() nor the code that handles a closed connection may start a job, unless it has
 * checked that s->life is not LIFE_CLOSED (server/life.h).  Both may call server_free_buf(). */
void server_start_background_work(struct server *s, struct background_work *w);

/* Empties the buffer and frees its memory; the buffer keeps its limit and can be used again at
 * once.  An allocation above BACKGROUND_WORK_BYTES is freed on another thread, because the system
 * takes milliseconds to unmap it.  If the queue is full or the server has stopped its threads, this
 * call frees the memory itself. */
void server_free_buf(struct server *s, struct buf *b);

#endif
