#include "automation/hooks/hook_cache.h"

#include "base/mem.h"
#include "core/types/types_retained.h"

void
hook_cache_init(struct hook_cache *c, struct hook_queue *queue, struct own_worker *worker)
{
    *c = (struct hook_cache){.queue = queue, .worker = worker, .average_bytes = 1};
    list_init(&c->fetching);
}

static bool
needs_fetch(const struct hook_job *job)
{
    return !job->message && list_is_empty(&job->fetch_link);
}

static struct own_lease
mark_as_fetching(struct hook_cache *c, struct hook_job *job)
{
    list_push_back(&c->fetching, &job->fetch_link);
    return job->lease;
}

void
hook_cache_fetch(struct hook_cache *c, struct hook_job *const *jobs, uint32_t count)
{
    uint32_t first = 0, n = 0;
    jobs[0]->leads_request = true;
    while (first < count && !needs_fetch(jobs[first]))
        first++;
    if (first == count)
        return;
    struct own_lease *leases = mem_resize(NULL, c->queue->count * sizeof *leases);
    for (uint32_t i = first; i < count; i++)
        if (needs_fetch(jobs[i]))
            leases[n++] = mark_as_fetching(c, jobs[i]);

    bool   reads_ahead = c->queue->state == ENDPOINT_UP && c->bytes < HOOK_CACHE_BYTES;
    size_t most        = reads_ahead ? (HOOK_CACHE_BYTES - c->bytes) / c->average_bytes : 0;
    for (struct list *node = jobs[0]->link.next; node != &c->queue->jobs && n < most;
         node              = node->next) {
        struct hook_job *job = LIST_OF(node, struct hook_job, link);
        if (!job->is_busy && needs_fetch(job))
            leases[n++] = mark_as_fetching(c, job);
    }
    own_worker_fetch(c->worker, leases, n);
    mem_free(leases);
}

static void
keep_message(struct hook_cache *c, struct hook_job *job, const struct entry *e)
{
    size_t bytes     = hook_cache_size_of(e);
    c->average_bytes = c->average_bytes - c->average_bytes / 8 + bytes / 8;
    job->published   = e->wall;
    job->is_qos_0    = headers_have_qos_0(e->headers);
    if (!job->leads_request && c->bytes + bytes > HOOK_CACHE_BYTES)
        return;
    struct entry *copy = mem_resize(NULL, bytes);
    uint8_t      *at   = (uint8_t *)(copy + 1);
    *copy              = *e;
    copy->blob         = NULL;
    copy->origin       = str_copy(&at, e->origin);
    copy->topic        = str_copy(&at, e->topic);
    copy->headers      = str_copy(&at, e->headers);
    copy->body         = e->body.n > 0 ? str_copy(&at, e->body) : STR("");
    job->message       = copy;
    c->bytes += bytes;
}

void
hook_cache_on_fetched(struct hook_cache *c, struct mark mark, const struct entry *e,
                      bool is_unwanted, struct hook_state state, uint64_t subject)
{
    LIST_EACH(node, &c->fetching)
    {
        struct hook_job *job = LIST_OF(node, struct hook_job, fetch_link);
        if (job->lease.mark.seq != mark.seq || job->lease.mark.stream != mark.stream)
            continue;
        list_remove(&job->fetch_link);
        job->is_unwanted = is_unwanted;
        job->state       = e ? state : job->state;
        job->subject     = e ? subject : job->subject;
        if (job->lane == 0 || job->state.lane == 0) /* a hold may have chosen another lane */
            job->lane = job->state.lane;
        if (e)
            keep_message(c, job, e);
        else if (job->is_busy)
            job->has_ended = true;
        else
            hook_queue_remove(c->queue, job);
        return;
    }
}

void
hook_cache_drop(struct hook_cache *c, struct hook_job *job)
{
    if (!job->message || job->correction)
        return;
    c->bytes -= hook_cache_size_of(job->message);
    mem_free(job->message);
    job->message = NULL;
}

void
hook_cache_drop_all(struct hook_cache *c)
{
    for (struct list *node = c->queue->jobs.next; c->bytes > 0; node = node->next) {
        CHECK(node != &c->queue->jobs);
        hook_cache_drop(c, LIST_OF(node, struct hook_job, link));
    }
}
