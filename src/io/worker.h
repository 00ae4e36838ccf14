/* worker.h - a thread with a bounded queue of jobs, first in, first out.
 *
 * It takes all jobs that wait at once and runs one function over them (for the
 * store: one transaction, one fsync); the next ones gather meanwhile.  Finished
 * jobs come back on the loop's thread in the order in which they were given, and
 * before the next slow one begins.
 *
 * A worker may have a second stage on a thread of its own, which finishes jobs while
 * the first stage runs the next ones (for the store: it waits for the fsync). */
#ifndef IO_WORKER_H
#define IO_WORKER_H

#include "base/err.h"
#include "io/loop.h"

#include <stdint.h>

struct worker;

struct worker_config {
    struct loop *loop;
    const char  *name;     /* of the thread, at most 15 bytes */
    uint32_t     jobs_max; /* given and not yet taken by the thread */
    /* May the loop spin for this job (loop_spin.h)?  Called on the loop's thread; may be NULL. */
    bool (*is_small)(const void *job);
    void (*run)(void *ctx, void *const *job, uint32_t count); /* on the worker's thread */
    void (*done)(void *ctx, void *job);                       /* on the loop's thread */
    bool (*is_slow)(const void *job);                         /* NULL: none is */
    /* On the worker's thread after each run, whose jobs do not wait for it; may be NULL. */
    void (*after)(void *ctx);
    /* The second stage; all three may be NULL.  is_finished() is called after each run.  If it
     * returns false, or if the second stage has earlier jobs, the jobs go through finish(). */
    const char *finisher_name;
    bool (*is_finished)(void *ctx);
    void (*finish)(void *ctx, void *const *job, uint32_t count);
    void *ctx;
};

struct worker *worker_start(const struct worker_config *config);
/* NULL: the process may have no more threads.  Only for a worker without a second stage. */
struct worker *worker_try_start(const struct worker_config *config);
/* BUSY: the queue is full, the job stays the caller's. */
MUST_USE enum err worker_give(struct worker *w, void *job);
/* Keeps the job back until the next worker_give(), which has to follow, so that the thread gets
 * both in one call of run(). */
void worker_stage(struct worker *w, void *job);
/* For a job that the caller can do without.  Returns BUSY if `waiting_max` jobs of any kind wait,
 * so such jobs never take more than that many slots of the queue. */
MUST_USE enum err worker_offer(struct worker *w, void *job, uint32_t waiting_max);
/* Runs what was given, ends the thread, hands back what is finished, frees. */
void worker_stop(struct worker *w);

#endif
