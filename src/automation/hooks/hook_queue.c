#include "automation/hooks/hook_queue.h"

#include "base/mem.h"
#include "core/types/page.h"

#define JOB_OF(node) LIST_OF(node, struct hook_job, link)
#define AT_ONCE ((struct mono){0})

static uint64_t
lesser(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

void
hook_queue_init(struct hook_queue *q)
{
    *q = (struct hook_queue){0};
    list_init(&q->jobs);
    hook_merge_init(&q->merger);
    hook_flaps_init(&q->flaps);
}

void
hook_queue_configure(struct hook_queue *q, uint32_t parallel, uint32_t batch, uint64_t retry_ms,
                     uint64_t wait_ms)
{
    q->wait_ms  = wait_ms;
    q->parallel = parallel;
    q->batch    = batch;
    q->retry_ms = retry_ms;
    q->state    = ENDPOINT_UP;
    q->failures = 0;
    q->wake_at = q->quiet_until = AT_ONCE;
}

uint32_t
hook_queue_capacity(const struct hook_queue *q)
{
    return 2 * q->parallel * q->batch + HOOK_LOOKAHEAD + q->merge_room;
}

void
hook_queue_add(struct hook_queue *q, struct own_lease lease, struct mono now)
{
    struct hook_job *job = mem_new(sizeof *job);
    job->lease           = lease;
    job->batch_max       = lease.attempt > 1 && q->merge_room == 0 ? 1 : UINT32_MAX;
    job->retry_at        = mono_after(now, q->has_waited ? 0 : q->wait_ms);
    list_init(&job->fetch_link);
    list_push_back(&q->jobs, &job->link);
    q->count++;
    q->wake_at = AT_ONCE;
}

void
hook_queue_add_correction(struct hook_queue *q, struct page *page, struct hook_state state,
                          uint64_t tag, struct wall now)
{
    struct hook_job *job = mem_new(sizeof *job);
    *job                 = (struct hook_job){.correction = page,
                                             .tag        = tag,
                                             .state      = state,
                                             .lane       = state.lane,
                                             .batch_max  = state.lane != 0 ? UINT32_MAX : 1,
                                             .published  = now,
                                             .message    = (struct entry *)(uintptr_t)page->entry};
    list_init(&job->fetch_link);
    list_push_back(&q->jobs, &job->link);
    q->correction_count++;
    q->wake_at = AT_ONCE;
}

void
hook_queue_remove(struct hook_queue *q, struct hook_job *job)
{
    list_remove(&job->link);
    for (struct list *node = q->jobs.next; job->holds_another && node != &q->jobs;
         node              = node->next)
        if (JOB_OF(node)->subject == job->subject)
            JOB_OF(node)->held_until = AT_ONCE;
    list_remove(&job->fetch_link);
    --*(job->correction ? &q->correction_count : &q->count);
    page_drop(job->correction);
    mem_free(job);
    q->wake_at = AT_ONCE;
}

void
hook_queue_release(struct hook_queue *q, struct hook_job *job)
{
    job->is_busy = job->leads_request = false;
    if (job->last_failure == 0) /* it has waited for a batch already */
        job->retry_at = AT_ONCE;
    q->wake_at = AT_ONCE;
}

/* ---- the next request ---- */

bool
hook_queue_hold(struct hook_queue *q, struct hook_job *job, struct hook_job *const *preceding,
                uint32_t count, struct mono now)
{
    struct list *earlier = job->subject != 0 ? job->link.prev : &q->jobs;
    while (earlier != &q->jobs && JOB_OF(earlier)->subject != job->subject)
        earlier = earlier->prev;
    if (earlier == &q->jobs)
        return false;
    while (count > 0)
        if (preceding[--count] == JOB_OF(earlier))
            return false;
    JOB_OF(earlier)->holds_another = true;
    if (JOB_OF(earlier)->lane != 0 && job->lane != 0) /* the job must not wait for another lane */
        JOB_OF(earlier)->lane = job->lane;
    if (job->held_until.ms == 0) {
        job->held_until = mono_after(now, HOOK_HOLD_MS);
        q->probe_ms = lesser(q->probe_ms, HOOK_PROBE_MS_MAX); /* the earlier job probes for it */
    }
    return !mono_reached(now, job->held_until);
}

static bool
is_full(const struct hook_queue *q)
{
    return JOB_OF(q->jobs.prev)->published.ms != 0 && q->count >= hook_queue_capacity(q);
}

/* Waiting all-clears must not keep other states out of the queue either. */
static struct mono
find_deferral_end(const struct hook_queue *q, const struct hook_job *job)
{
    return job->may_be_deferred && q->merge_room > 0 && !is_full(q)
               ? hook_flaps_due_time(&q->flaps, &job->state)
               : AT_ONCE;
}

bool
hook_queue_is_deferred(const struct hook_queue *q, const struct hook_job *job, struct mono now)
{
    return !mono_reached(now, find_deferral_end(q, job));
}

bool
hook_queue_defer(struct hook_queue *q, struct hook_job *job, struct mono now)
{
    job->may_be_deferred = job->lane != 0;
    return hook_queue_is_deferred(q, job, now);
}

/* A full queue opens the lanes early, because the states of other alarms could not enter it.  The
 * last job has to be fetched first, so that the summary leaves out no state.  That also holds for a
 * hook's first request, since the states that have waited before a restart arrive in several turns.
 */
static struct mono
find_lane_opening(const struct hook_queue *q, const struct hook_job *job)
{
    if (job->lane == 0 || q->merge_room == 0 || job->batch_max != UINT32_MAX)
        return AT_ONCE;
    bool is_last_fetched = JOB_OF(q->jobs.prev)->published.ms != 0;
    if (!is_last_fetched && q->accepted_serial == 0 && q->state == ENDPOINT_UP)
        return MONO_NEVER;
    return is_full(q) ? AT_ONCE : hook_merge_due_time(&q->merger, job->lane);
}

static bool
do_jobs_take_turns(const struct hook_queue *q)
{
    return q->state == ENDPOINT_FAILING || q->state == ENDPOINT_MISSING;
}

/* Returns whether the job has failed, and the endpoint has accepted a later request. */
static bool
is_overtaken(const struct hook_queue *q, const struct hook_job *job)
{
    return job->first_failure != 0 && q->accepted_serial > job->first_failure;
}

static bool
has_whole_batch(const struct hook_queue *q)
{
    uint32_t count = 0;
    for (struct list *node = q->jobs.next; q->wait_ms > 0 && node != &q->jobs && count < q->batch;
         node              = node->next)
        count += !JOB_OF(node)->is_busy && JOB_OF(node)->last_failure == 0;
    return count == q->batch;
}

static struct mono
due_time(const struct hook_queue *q, const struct hook_job *job, bool has_batch)
{
    switch (q->state) {
    case ENDPOINT_UP:
        return is_overtaken(q, job) || (has_batch && job->last_failure == 0) ? AT_ONCE
                                                                             : job->retry_at;
    case ENDPOINT_FAILING: /* a new message should not wait long because of bad ones */
        return mono_after(q->down_at,
                          job->last_failure == 0 ? lesser(q->retry_ms, q->probe_ms) : q->probe_ms);
    case ENDPOINT_MISSING:
        return mono_after(q->down_at, job->last_failure == 0
                                          ? lesser(HOOK_PROBE_MS_MAX, q->probe_ms)
                                          : q->probe_ms);
    case ENDPOINT_UNAVAILABLE:
        return mono_after(q->down_at, q->probe_ms);
    case ENDPOINT_GONE:
        break;
    }
    return MONO_NEVER;
}

static struct hook_job *
find_due_job(struct hook_queue *q, struct mono now)
{
    struct hook_job *best      = NULL;
    bool             has_batch = has_whole_batch(q);
    LIST_EACH(node, &q->jobs)
    {
        struct hook_job *job     = JOB_OF(node);
        struct mono      due     = job->is_busy ? MONO_NEVER : due_time(q, job, has_batch);
        struct mono      opening = find_lane_opening(q, job);
        struct mono      lasted  = find_deferral_end(q, job);
        due                      = mono_reached(due, opening) ? due : opening;
        due                      = mono_reached(due, lasted) ? due : lasted;
        due                      = mono_reached(due, job->held_until) ? due : job->held_until;
        q->wake_at               = mono_min(q->wake_at, due);
        if (!mono_reached(now, due))
            continue;
        if (!do_jobs_take_turns(q))
            return job;
        if (!best || job->last_failure < best->last_failure)
            best = job;
    }
    return best;
}

uint32_t
hook_queue_pick(struct hook_queue *q, struct mono now, uint32_t open_requests,
                struct hook_job **jobs, uint32_t most)
{
    if (!mono_reached(now, q->quiet_until))
        q->wake_at = q->quiet_until;
    if (!mono_reached(now, q->wake_at))
        return 0;
    q->wake_at = MONO_NEVER;
    if (open_requests >= (q->state == ENDPOINT_UP ? q->parallel : 1))
        return 0;
    struct hook_job *first = find_due_job(q, now);
    if (!first)
        return 0;

    /* Only jobs with the same history share a request, so that a suspect holds up no others.  In
     * a lane, each history would cost a minute, so there the rule applies only to probes. */
    uint64_t lane          = q->merge_room > 0 ? first->lane : 0;
    bool     is_whole_lane = lane != 0 && !do_jobs_take_turns(q);
    uint64_t limit         = lesser(lane != 0 ? most : lesser(most, q->batch), first->batch_max);
    uint32_t count         = 0;
    for (struct list *node = &first->link; node != &q->jobs && count < limit; node = node->next) {
        struct hook_job *job = JOB_OF(node);
        if (job->is_busy || (lane != 0 && job->lane != lane) ||
            (!is_whole_lane && job->last_failure != first->last_failure) ||
            job->batch_max != first->batch_max || hook_queue_is_deferred(q, job, now))
            continue;
        job->is_busy  = true;
        jobs[count++] = job;
    }
    q->serial++;
    q->has_waited = false;
    return count;
}

/* ---- outcomes ---- */

/* A proxy also answers 404 while its backend restarts.  So beyond the usual limit, the interval
 * grows slowly, and stays at about a quarter of the outage. */
static uint64_t
next_probe_ms(uint64_t last_ms, bool is_missing)
{
    return is_missing && last_ms >= HOOK_PROBE_MS_MAX
               ? lesser(last_ms + last_ms / 4, HOOK_MISSING_MS_MAX)
               : lesser(2 * last_ms, HOOK_PROBE_MS_MAX);
}

/* A request that was sent before the endpoint went down says nothing about its present state. */
static void
enter_state(struct hook_queue *q, enum endpoint_state state, struct mono now, uint64_t serial)
{
    if (q->state == ENDPOINT_GONE || (serial <= q->down_serial && state != ENDPOINT_GONE))
        return;
    if (state != ENDPOINT_UP) {
        q->probe_ms    = q->state == ENDPOINT_UP
                             ? lesser(q->retry_ms, HOOK_PROBE_MS_MAX)
                             : next_probe_ms(q->probe_ms, state == ENDPOINT_MISSING);
        q->down_at     = now;
        q->down_serial = q->serial;
    }
    q->state = state;
}

static enum hook_verdict
split_batch(struct hook_job *const *jobs, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        jobs[i]->batch_max = (count + 1) / 2;
    return VERDICT_KEEP;
}

static enum hook_verdict
judge_unknown_cause(struct hook_queue *q, struct mono now, struct hook_outcome outcome,
                    struct hook_job *const *jobs, uint32_t count)
{
    bool is_up = q->state == ENDPOINT_UP;
    if (is_up && count == 1 && jobs[0]->lease.attempt > 1)
        return VERDICT_FAILED_ATTEMPT;
    /* Even a failure that counts adds to `failures`.  Otherwise one success in the middle of an
     * outage would make all waiting messages look bad. */
    bool counts    = is_up && count == 1 && is_overtaken(q, jobs[0]) && !jobs[0]->correction;
    bool is_silent = outcome.result == HOOK_UNANSWERED && q->accepted_serial < outcome.serial;
    if (!is_up || ++q->failures >= HOOK_FAILURES_MAX || (is_silent && !counts))
        enter_state(q, outcome.result == HOOK_MISSING ? ENDPOINT_MISSING : ENDPOINT_FAILING, now,
                    outcome.serial);
    if (counts)
        return VERDICT_FAILED_ATTEMPT;
    for (uint32_t i = 0; i < count; i++) {
        if (jobs[i]->first_failure == 0 || jobs[i]->correction) /* which has no last attempt */
            jobs[i]->first_failure = outcome.serial;
        jobs[i]->last_failure = outcome.serial;
        jobs[i]->retry_at     = mono_after(now, q->retry_ms);
    }
    if (jobs[0]->lane != 0 && !(is_up && is_overtaken(q, jobs[0])))
        return VERDICT_KEEP;
    return split_batch(jobs, count);
}

enum hook_verdict
hook_queue_judge(struct hook_queue *q, struct mono now, struct hook_outcome outcome,
                 struct hook_job *const *jobs, uint32_t count)
{
    struct mono until = mono_after(now, lesser(outcome.retry_after_ms, HOOK_RETRY_AFTER_MS_MAX));
    if (outcome.result != HOOK_ACCEPTED && mono_reached(until, q->quiet_until))
        q->quiet_until = until;
    switch (outcome.result) {
    case HOOK_ACCEPTED:
    case HOOK_SOME_DROPPED:
    case HOOK_ALL_DROPPED:
        if (outcome.serial > q->accepted_serial)
            q->accepted_serial = outcome.serial;
        q->failures = 0;
        if (jobs[0]->lane != 0)
            hook_merge_close_lane(&q->merger, jobs[0]->lane, now);
        enter_state(q, ENDPOINT_UP, now, outcome.serial);
        if (outcome.result == HOOK_SOME_DROPPED)
            return split_batch(jobs, count);
        return outcome.result == HOOK_ACCEPTED ? VERDICT_DONE : VERDICT_DEAD;
    case HOOK_REJECTED:
        enter_state(q, ENDPOINT_UP, now, outcome.serial);
        return count == 1 ? VERDICT_FAILED_ATTEMPT : split_batch(jobs, count);
    case HOOK_FAILED:
    case HOOK_MISSING:
    case HOOK_UNANSWERED:
        return judge_unknown_cause(q, now, outcome, jobs, count);
    case HOOK_UNAVAILABLE:
        enter_state(q, ENDPOINT_UNAVAILABLE, now, outcome.serial);
        break;
    case HOOK_GONE:
        enter_state(q, ENDPOINT_GONE, now, outcome.serial);
        break;
    }
    return VERDICT_KEEP;
}
