/* ranges.c - runs the reads of front/range.h, one step at a time on the reader's thread.
 *
 * Only a few reads run at once, which bounds their memory.  The slices of a source (range_source.h)
 * may take seconds, so its read goes to the end of the queue between them.  Its layer has to bound
 * the memory of such reads. */
#include "front/range.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "core/log/batch.h"
#include "core/log/journal.h"
#include "core/topics/deletions.h"
#include "core/topics/filter.h"
#include "core/topics/filters.h"
#include "core/types/page.h"
#include "core/types/types_expiry.h"
#include "core/types/vector.h"
#include "front/access.h"
#include "front/deletions.h"
#include "io/clock.h"
#include "server/access/rights.h"
#include "server/embedded/range_source.h"
#include "server/embedded/store_jobs.h"
#include "store/store_walk.h"

enum {
    RANGES_WAITING_MAX = 16384,   /* a further read gets BUSY */
    COUNTED_BODY_BYTES = 4 << 10, /* a longer body is not read just to count its message */
    /* While clients publish, a read pauses before each step for about the time of a commit.  On a
     * machine without a spare core, publishes would otherwise wait for the processor. */
    PAUSE_US         = 600,
    DEFERRED_AT_ONCE = 2000,
};

/* A read goes through these phases in this order, and skips those that it does not need. */
enum phase {
    PHASE_COMMIT, /* waits until the deferred messages are on disk */
    PHASE_SLICES, /* the source reads its own data */
    PHASE_PASS,   /* prepares the next pass of a source, after which the visit comes back here */
    PHASE_COUNT,  /* walks backwards to the first of the last messages */
    PHASE_VISIT,
    PHASE_FINISH,
    PHASE_DONE,
};

/* A blob, because the store recognises by it the steps of one read. */
struct wanted_topics {
    struct filters       *asked;
    struct readable       readable;
    struct range_visitor *visitor;
    struct str            literal[FILTERS_MAX];
    bool                  has_every_topic;
};

struct range_job {
    struct background_work work; /* first, so that the callbacks find the struct */
    struct range_job      *next; /* in the queue */
    struct server         *server;
    uint64_t               conn, rights_version;
    struct range_visitor  *visitor;
    struct range           range; /* its pointers lead to the job's own copies */
    struct wanted_topics  *topics;
    struct vector          upto, position, end;
    enum phase             phase;
    struct store_walk      walk, counting;
    struct range_result    result;
    struct buf             deferred; /* of struct tail_item, each with a reference */
    struct vector          deferred_end;
    size_t                 deferred_at; /* the index of the next one to visit */

    /* The walk's choice of topics before any pass, which holds for the deferred messages. */
    bool (*want)(const void *ctx, struct str topic);
    const void *want_ctx;

    /* These belong to a read with a source. */
    void *source_state;
    bool  has_further_pass;
    bool  has_probed; /* whether a client that has ended its side still listens */

    /* These belong to one step. */
    uint64_t          commits; /* the server's count when the step was submitted */
    bool              pauses;
    struct wall       now;
    struct deletions *deletions;
    struct page      *damage; /* tells core what to repair, or is NULL */
};

static bool
has_slices(const struct range_job *job)
{
    return job->range.source && job->range.source->start_slice;
}

/* ---- on the reader's thread ---- */

static bool
is_wanted(const void *ctx, struct str topic)
{
    const struct wanted_topics *t = ctx;
    return (t->has_every_topic || filters_match(t->asked, topic)) &&
           readable_has(&t->readable, topic) &&
           (!t->visitor->wants_topic || t->visitor->wants_topic(t->visitor, topic));
}

static bool
on_message(void *ctx, const struct entry *e)
{
    struct range_job *job = ctx;
    if (entry_is_expired(e, job->now) || deletions_cover(job->deletions, e))
        return true;
    if (job->phase == PHASE_VISIT)
        return job->visitor->visit(job->visitor, e);
    job->walk.low = e->lsn;
    return ++job->result.last_found < job->range.last;
}

/* Returns true if the walk has come to its end without an error. */
static bool
advance_walk(struct range_job *job, struct store_walk *w)
{
    struct store_reader *reader = server_store_reader(job->server);
    struct range_result *result = &job->result;
    result->err                 = store_walk_step(reader, w, on_message, job);
    if (w->unreadable > result->unreadable) /* both walks meet the same rows */
        result->unreadable = w->unreadable;
    job->visitor->has_met_unreadable |= w->unreadable > 0;
    /* An ordinary read finds out which batch is damaged. */
    const struct read row = {.start     = READ_AT_LSN,
                             .lsn       = w->unreadable_lsn,
                             .lsn_last  = w->read.lsn_last,
                             .bytes_max = 1,
                             .count_max = 1};
    if (result->err == ERR_OK && row.lsn > 0)
        result->err = store_read(reader, &row, &job->damage);
    return result->err == ERR_OK && (w->is_stopped || store_walk_is_complete(w));
}

/* Visits some of the deferred messages.  Returns true if none is left. */
static bool
advance_deferred(struct range_job *job)
{
    const struct tail_item *all   = (const void *)job->deferred.p;
    struct store_walk      *w     = &job->walk;
    size_t                  count = job->deferred.n / sizeof *all, work = 0;
    for (; job->deferred_at < count && work < DEFERRED_AT_ONCE; job->deferred_at++) {
        const struct tail_item *item =
            &all[w->is_backward ? count - 1 - job->deferred_at : job->deferred_at];
        for (uint32_t i = 0; i < item->batch->count && !w->is_stopped; i++, work++) {
            uint32_t     index = w->is_backward ? item->batch->count - 1 - i : i;
            struct entry e     = batch_entry(item->batch, index, STR(""));
            e.lsn              = item->lsn + index;
            if (e.body.n > w->body_bytes_max)
                e.body = STR("");
            if (e.wall.ms >= w->since.ms && e.wall.ms < w->until.ms && e.topic.n > 0 &&
                job->want(job->want_ctx, e.topic))
                w->is_stopped = !on_message(job, &e);
        }
    }
    return job->deferred_at == count;
}

/* The deferred messages follow the log, so a source gets them in its last pass. */
static bool
advance_visit(struct range_job *job)
{
    struct store_walk *w = &job->walk;
    if (w->is_backward)
        return advance_deferred(job) && (w->is_stopped || advance_walk(job, w));
    return (job->deferred_at > 0 || advance_walk(job, w)) &&
           (job->has_further_pass || advance_deferred(job));
}

static enum err
find_position(struct range_job *job)
{
    const struct store_walk *w    = &job->walk;
    struct page             *page = NULL;
    job->result.lsn               = w->is_backward ? w->high : w->low;
    const struct read read        = {
               .start = READ_PLACES, .lsn = job->result.lsn, .lsn_last = w->read.lsn_last};
    if (!w->is_stopped)
        CHECK(vector_merge(&job->end, &job->deferred_end) == ERR_OK);
    enum err e = read.lsn > read.lsn_last
                     ? vector_copy(&job->position, &job->end)
                     : store_read(server_store_reader(job->server), &read, &page);
    for (uint32_t i = 0; e == ERR_OK && page && i < page->before_count; i++)
        e = vector_raise(&job->position, page->before[i]);
    page_drop(page);
    /* The client's vectors may come from a broker whose log has another order. */
    if (w->upto)
        vector_lower(&job->position, w->upto);
    if (e == ERR_OK)
        e = vector_merge(&job->position, &w->read.have);
    return e == ERR_OK ? vector_merge(&job->end, &w->read.have) : e;
}

static void
run_step(struct background_work *w)
{
    struct range_job     *job = (struct range_job *)w;
    struct range_visitor *v   = job->visitor;
    if (job->pauses)
        thread_sleep_us(PAUSE_US);
    switch (job->phase) {
    case PHASE_PASS:
        job->has_further_pass = job->range.source->begin_pass(job->source_state);
        job->phase            = PHASE_VISIT;
        break;
    case PHASE_COUNT:
        if (advance_walk(job, &job->counting))
            job->phase = PHASE_VISIT;
        break;
    case PHASE_VISIT:
        if (v->visit && !advance_visit(job))
            break;
        if (job->has_further_pass && !job->walk.is_stopped) {
            job->phase = PHASE_PASS;
            break;
        }
        if (has_slices(job) &&
            job->range.source->end_passes(job->source_state, !job->walk.is_stopped)) {
            job->phase = PHASE_SLICES;
            break;
        }
        job->result.err = find_position(job);
        job->phase      = v->finish ? PHASE_FINISH : PHASE_DONE;
        break;
    case PHASE_FINISH:
        if (v->finish(v))
            job->phase = PHASE_DONE;
        break;
    case PHASE_COMMIT:
    case PHASE_SLICES:
    case PHASE_DONE:
        break;
    }
}

/* ---- on the loop's thread ---- */

/* Returns NULL if nobody waits for the result any more. */
static struct conn *
find_client(const struct range_job *job)
{
    struct conn *c = pool_find(&job->server->conns.pool, job->conn);
    return c && !conn_is_closing(c) && job->server->life != LIFE_CLOSED ? c : NULL;
}

static void
drop_deferred(struct range_job *job)
{
    for (size_t i = 0; i < job->deferred.n / sizeof(struct tail_item); i++)
        blob_drop(((struct tail_item *)(void *)job->deferred.p)[i].batch);
    buf_clear_free(&job->deferred);
    job->deferred_at = 0;
}

static void
keep_deferred(struct range_job *job)
{
    const struct journal *j = broker_journal(job->server->embedded->broker);
    drop_deferred(job);
    for (uint64_t lsn = j->durable_lsn + 1; lsn <= j->lsn;) {
        const struct tail_item *item = tail_at(&j->tail, lsn);
        blob_keep(item->batch);
        CHECK(buf_add(&job->deferred, (struct str){(const uint8_t *)item, sizeof *item}) == ERR_OK);
        lsn = item->lsn + (batch_is_gap(item->batch) ? 1 : item->batch->count);
    }
    CHECK(vector_copy(&job->deferred_end, &j->visible) == ERR_OK);
}

/* Fixes the end of the log, so that the read ends however fast new messages arrive. */
static void
begin_walks(struct range_job *job)
{
    const struct server *s = job->server;
    CHECK(vector_copy(&job->end, server_vector(s)) == ERR_OK);
    job->result.stamp       = server_stamp(s);
    job->walk.read.lsn_last = broker_journal(s->embedded->broker)->durable_lsn;
    if (job->range.sees_deferred)
        keep_deferred(job);
    job->phase = has_slices(job) ? PHASE_PASS : job->range.last > 0 ? PHASE_COUNT : PHASE_VISIT;
    if (job->phase == PHASE_VISIT && !job->visitor->visit && job->visitor->finish)
        job->phase = PHASE_FINISH;
    if (job->phase != PHASE_COUNT)
        return;
    job->counting                = job->walk;
    job->counting.is_backward    = true;
    job->counting.is_brief       = true;
    job->counting.body_bytes_max = COUNTED_BODY_BYTES;
    job->walk.low = job->walk.high = job->walk.read.lsn_last + 1;
}

static bool
needs_slice(const struct range_job *job)
{
    return has_slices(job) && job->range.source->needs_slice(job->source_state);
}

static void
submit_step(struct range_job *job)
{
    struct server *s = job->server;
    job->pauses      = job->phase > PHASE_SLICES && job->commits != s->counters.commits;
    job->commits     = s->counters.commits;
    if (job->phase <= PHASE_SLICES && needs_slice(job)) {
        job->phase = PHASE_SLICES;
        job->range.source->start_slice(job->source_state, &job->work);
        return;
    }
    if (job->phase <= PHASE_SLICES)
        begin_walks(job);
    job->now       = server_wall(s);
    job->deletions = (struct deletions *)(uintptr_t)server_deletions(s);
    if (job->deletions)
        blob_keep(job->deletions);
    if (job->range.source && job->phase < PHASE_FINISH)
        job->range.source->set_deletions(job->source_state, job->deletions);
    s->counters.reads++;
    server_start_background_read(s, &job->work);
}

static void
start_job(struct range_job *job)
{
    struct server *s             = job->server;
    bool           needs_commit  = job->phase == PHASE_COMMIT && !job->range.is_early;
    bool           is_committing = false;
    s->embedded->ranges.running_count++;
    for (uint32_t i = 0; i < job->range.filter_count && needs_commit; i++)
        is_committing |= server_commit_deferred(s, job->range.filter[i]) == ERR_OK;
    if (!is_committing) {
        submit_step(job);
        return;
    }
    struct store_job *barrier = store_job_new(JOB_READ_AFTER);
    barrier->read             = mem_new(sizeof *barrier->read);
    barrier->read->kind       = READS_WORK;
    barrier->read->work       = &job->work;
    store_job_submit(s, barrier);
}

static void
end_job(struct range_job *job, struct conn *c)
{
    job->result.filter       = job->range.filter;
    job->result.filter_count = job->range.filter_count;
    job->result.position     = &job->position;
    job->result.end          = has_slices(job) && job->walk.is_stopped ? &job->position : &job->end;
    if (has_slices(job))
        job->range.source->end_passes(job->source_state, false);
    job->visitor->done(job->visitor, c, &job->result);
    if (c)
        conn_count_unsent(c);
    if (job->range.source)
        job->range.source->close(job->source_state);
    blob_drop(job->topics->asked);
    readable_drop(&job->topics->readable);
    blob_drop(job->topics);
    drop_deferred(job);
    vector_fini(&job->walk.read.have);
    vector_fini(&job->upto);
    vector_fini(&job->position);
    vector_fini(&job->end);
    vector_fini(&job->deferred_end);
    mem_free(job);
}

static void
enqueue_job(struct range_queue *queue, struct range_job *job, bool is_urgent)
{
    struct range_job **link = queue->first && !is_urgent ? &queue->last->next : &queue->first;
    job->next               = *link;
    *link                   = job;
    if (!job->next)
        queue->last = job;
    queue->waiting_count++;
}

static void
start_waiting_jobs(struct range_queue *queue)
{
    while (queue->first && queue->running_count < RANGES_RUNNING_MAX) {
        struct range_job *job = queue->first;
        queue->first          = job->next;
        queue->waiting_count--;
        if (find_client(job))
            start_job(job);
        else
            end_job(job, NULL);
    }
}

static void
on_step_done(struct background_work *w)
{
    struct range_job *job = (struct range_job *)w;
    struct server    *s   = job->server;
    blob_drop(job->deletions);
    job->deletions = NULL;
    if (job->damage && s->life != LIFE_CLOSED) /* core takes the page over */
        server_step(s, &(struct fact){.kind = FACT_PAGE, .page = {0, job->damage}});
    else
        page_drop(job->damage);
    job->damage = NULL;
    if (job->result.err == ERR_CORRUPT)
        server_on_broken_file(s);
    if (job->visitor->visit && server_is_output_full(s))
        job->result.err = ERR_BUSY;
    struct conn *c = find_client(job);
    if (c && job->rights_version !=
                 rights_reading_version(c, job->range.filter, job->range.filter_count))
        job->result.err = ERR_STALE;
    if (c && has_slices(job) && conn_has_ended(c) && !job->has_probed) {
        job->has_probed = true;
        sock_probe(c->sock);
    }
    if (!c || job->result.err != ERR_OK || job->phase == PHASE_DONE) {
        end_job(job, c);
    } else if (job->phase == PHASE_SLICES && needs_slice(job) && s->embedded->ranges.first) {
        enqueue_job(&s->embedded->ranges, job, false);
    } else {
        submit_step(job);
        return;
    }
    s->embedded->ranges.running_count--;
    start_waiting_jobs(&s->embedded->ranges);
}

static void
choose_topics(struct range_job *job, const struct conn *c)
{
    struct wanted_topics *t            = blob_new(sizeof *t);
    struct read          *read         = &job->walk.read;
    bool                  may_read_all = true;
    t->asked                           = filters_new(job->range.filter, job->range.filter_count);
    for (uint32_t i = 0; i < t->asked->count; i++) {
        if (job->range.ignores_rights || conn_may_read_all(c, t->asked->at[i]))
            t->literal[read->literal_count++] = t->asked->at[i];
        else
            may_read_all = false;
    }
    if (!may_read_all)
        t->readable = (job->range.is_for_writer ? rights_share_publishing : rights_share_reading)(
            c, t->asked->at, t->asked->count);
    t->visitor         = job->visitor;
    t->has_every_topic = job->range.has_every_topic;
    read->want         = is_wanted;
    read->want_ctx     = t;
    read->literal      = t->asked->wild_count == 0 ? t->literal : NULL;
    job->topics        = t;
    job->range.filter  = t->asked->at;

    job->rights_version = rights_reading_version(c, job->range.filter, job->range.filter_count);
}

enum err
embedded_read_range(struct conn *c, const struct range *range, struct range_visitor *visitor)
{
    struct range_queue *queue = &c->server->embedded->ranges;
    if (queue->waiting_count >= RANGES_WAITING_MAX || c->server->life == LIFE_CLOSED)
        return ERR_BUSY;
    struct range_job *job = mem_new(sizeof *job);
    job->work             = (struct background_work){run_step, on_step_done};
    job->server           = c->server;
    job->conn             = pool_handle(c);
    job->visitor          = visitor;
    job->range            = *range;
    job->range.after      = &job->walk.read.have;
    job->range.upto       = range->upto ? &job->upto : NULL;

    job->walk = (struct store_walk){
        .upto           = job->range.upto,
        .since          = range->since,
        .until          = range->until,
        .body_bytes_max = range->brief_bytes > 0 ? range->brief_bytes : INT32_MAX,
        .is_backward    = range->is_backward,
        .is_brief       = range->brief_bytes > 0,
        .is_newest_only = range->is_newest_only,
    };
    if (range->after)
        CHECK(vector_copy(&job->walk.read.have, range->after) == ERR_OK);
    if (range->upto)
        CHECK(vector_copy(&job->upto, range->upto) == ERR_OK);
    choose_topics(job, c);
    if (range->source)
        job->source_state =
            range->source->open(range->source_ctx, c, job->topics->asked, &job->walk);
    job->want     = job->walk.read.want;
    job->want_ctx = job->walk.read.want_ctx;
    if (queue->running_count < RANGES_RUNNING_MAX)
        start_job(job);
    else
        enqueue_job(queue, job, range->is_continuation);
    return ERR_OK;
}
