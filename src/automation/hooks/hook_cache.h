/* hook_cache.h - fetches the messages of a hook's jobs, and keeps them until they are sent.
 *
 * A message that is no longer in memory costs a read of a whole page of the log.  So when a request
 * needs a message, the cache also fetches those of the jobs behind it, up to HOOK_CACHE_BYTES.  Any
 * message may be dropped at any time, and is then fetched again. */
#ifndef SERVER_HOOKS_HOOK_CACHE_H
#define SERVER_HOOKS_HOOK_CACHE_H

#include "automation/hooks/hook_queue.h"

enum { HOOK_CACHE_BYTES = 2 << 20 };

struct hook_cache {
    struct hook_queue *queue;
    struct own_worker *worker;
    struct list        fetching; /* of jobs */
    size_t             bytes;
    size_t             average_bytes; /* of recent messages; never 0 */
};

void hook_cache_init(struct hook_cache *c, struct hook_queue *queue, struct own_worker *worker);

/* Begins to fetch the messages that the jobs of a new request lack.  The first of these messages is
 * kept even if the cache is full, so that each request makes progress. */
void hook_cache_fetch(struct hook_cache *c, struct hook_job *const *jobs, uint32_t count);
/* Handles on_fetched() of the worker, and sets the job's `message` if there is room.  If the lease
 * has ended, a busy job gets `has_ended`, and any other is removed. */
void hook_cache_on_fetched(struct hook_cache *c, struct mark mark, const struct entry *e,
                           bool is_unwanted, struct hook_state state, uint64_t subject);

/* Drops the job's message, if it has one.  Call it before the job is freed. */
void hook_cache_drop(struct hook_cache *c, struct hook_job *job);
void hook_cache_drop_all(struct hook_cache *c);

/* Returns the memory that a copy of the message takes. */
static inline size_t
hook_cache_size_of(const struct entry *e)
{
    return sizeof *e + e->origin.n + e->topic.n + e->headers.n + e->body.n;
}

#endif
