#include "server/embedded/store_jobs.h"

#include "base/check.h"
#include "base/mem.h"
#include "core/takeover/takeover.h"
#include "io/backup_mark.h"
#include "io/clock.h"
#include "server/access/gate.h"
#include "server/keys.h"
#include "server/peers/peers.h"

enum {
    STORE_JOBS_MAX = 1 << 16, /* core bounds what it hands out far below */
    /* The most reads that core, a sweep and the fronts have under way.  A read must find room. */
    READ_JOBS_MAX = READS_MAX + TAKE_READS_MAX + 2 * LINKS_MAX + 4 + RETAINED_MSG_JOBS_MAX +
                    BACKGROUND_READS_MAX + RANGES_RUNNING_MAX,
    /* The reader's other jobs have no limit of their own, so they get extra room in its queue. */
    OTHER_JOBS_MAX   = 1024,
    SMALL_BODY_BYTES = 16 << 10,
};

struct store_job *
store_job_new(enum job_kind kind)
{
    struct store_job *j = mem_new(sizeof *j);
    j->kind             = kind;
    return j;
}

void
store_job_submit(struct server *s, struct store_job *j)
{
    if (s->embedded->held_job)
        store_job_hold(s, j);
    else
        CHECK(worker_give(s->embedded->store_worker, j) == ERR_OK);
}

void
store_job_hold(struct server *s, struct store_job *j)
{
    if (s->embedded->held_job)
        worker_stage(s->embedded->store_worker, s->embedded->held_job);
    else
        loop_timer_set(s->loop, &s->embedded->release, server_now(s));
    s->embedded->held_job = j;
}

static void
submit_held_jobs(struct server *s)
{
    struct store_job *last = s->embedded->held_job;
    s->embedded->held_job  = NULL;
    if (last)
        store_job_submit(s, last);
}

static void
on_release(void *ctx)
{
    peer_flush_links(ctx);
    submit_held_jobs(ctx);
}

/* ---- on the store's thread ---- */

struct wall
store_job_now(struct server *s)
{
    struct clocks c = clocks_now();
    return store_time(s->embedded->store, &c);
}

static void
run_tend(struct server *s, struct tick_job *j)
{
    store_job_now(s); /* a clock that was set is met within a second */
    store_set_sync_interval(s->embedded->store, j->sync_interval_ms);
    if (!j->is_tidy || !store_is_tidy(s->embedded->store)) /* retention may have run since */
        j->is_tidy = store_tend(s->embedded->store, j->idle) && j->idle;
    store_set_reserve(s->embedded->store, s->embedded->reserve_bytes);
    store_look(s->embedded->store);
    if (j->is_probe)
        store_write_probe(s->embedded->store, store_job_now(s));
    j->disk            = *store_disk(s->embedded->store);
    j->is_hold_overdue = store_is_hold_overdue(s->embedded->store);
    j->backup_time.ms  = backup_mark_read_ms(s->data_dir);
}

static void
run_store(void *ctx, void *const *job, uint32_t count)
{
    struct server      *s = ctx;
    struct commit_group group;
    group.count = group.messages = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct store_job *j = job[i];
        if (j->kind != JOB_COMMIT && j->kind != JOB_LATEST && j->kind != JOB_READ_AFTER)
            commit_group_flush(s, &group);
        switch (j->kind) {
        case JOB_COMMIT:
            commit_group_add(s, &group, &j->commit);
            break;
        case JOB_TICK:
            run_tend(s, &j->tend);
            break;
        case JOB_TOPICS:
            run_topics(s, &j->topics);
            break;
        case JOB_RETAIN:
            run_retain(s, &j->retain);
            break;
        case JOB_ERASE:
            run_erase(s, &j->erase);
            break;
        case JOB_NEWEST:
            run_newest(s, j->newest);
            break;
        case JOB_LATEST: /* behind the commits */
        case JOB_READ_AFTER:
            break;
        }
    }
    commit_group_flush(s, &group);
    run_latest(s, job, count);
}

static void
after_store(void *ctx)
{
    store_after_commit(((struct server *)ctx)->embedded->store);
}

static bool
is_slow_job(const void *job)
{
    enum job_kind kind = ((const struct store_job *)job)->kind;
    return kind == JOB_TICK || kind == JOB_RETAIN || kind == JOB_ERASE;
}

static bool
is_store_synced(void *ctx)
{
    return store_is_synced(((struct server *)ctx)->embedded->store);
}

/* ---- on the syncer's thread ---- */

static void
sync_store(void *ctx, void *const *job, uint32_t count)
{
    store_sync(((struct server *)ctx)->embedded->store);
    uint64_t now_us = mono_us_now();
    for (uint32_t i = 0; i < count; i++) {
        struct store_job *j = job[i];
        if (j->kind == JOB_COMMIT)
            j->commit.ended_us = now_us;
    }
}

/* ---- on the reader's thread ---- */

/* A read along the log ends at a position that is on disk.  Other reads take the tables as they
 * are, including the rows of a commit whose sync has not ended. */
static bool
may_see_unsynced_rows(const struct read_job *j)
{
    if (j->kind == READS_LOG)
        return j->read.start != READ_AT_LSN && j->read.start != READ_AT_VECTOR;
    return j->kind == READS_RETAINED_MSGS || j->kind == READS_WORK;
}

static void
run_reads(void *ctx, void *const *job, uint32_t count)
{
    struct server *s          = ctx;
    bool           needs_sync = false;
    for (uint32_t i = 0; i < count; i++) {
        struct read_job *j = job[i];
        needs_sync |= may_see_unsynced_rows(j);
        switch (j->kind) {
        case READS_LOG:
            run_read(s, j);
            break;
        case READS_RETAINED_MSGS:
            run_retained_msgs(s, j);
            break;
        case READS_FREE_CACHE:
            store_reader_rest(s->embedded->reader);
            break;
        case READS_TRIM_HEAP:
            loop_trim_heap();
            break;
        case READS_WORK:
            j->work->run(j->work);
            break;
        }
    }
    if (needs_sync && s->embedded->store)
        store_sync(s->embedded->store);
}

/* ---- on the loop's thread ---- */

static bool
is_single_message(const void *job)
{
    const struct store_job *j = job;
    const struct batch     *b = j->kind == JOB_COMMIT ? j->commit.commit.batch : NULL;
    return b && b->count == 1 && b->msg[0].body.n <= SMALL_BODY_BYTES;
}

/* Queues a job that is no read.  Returns false if too many jobs wait. */
static bool
offer_to_reader(struct server *s, enum read_kind kind, struct background_work *work)
{
    struct read_job *j = mem_new(sizeof *j);
    j->kind            = kind;
    j->work            = work;
    if (worker_offer(s->read_worker, j, OTHER_JOBS_MAX) == ERR_OK)
        return true;
    mem_free(j);
    return false;
}

static void
on_tend_done(struct server *s, struct tick_job *j)
{
    /* Subscribers that are still catching up would have to read from the disk, each for itself. */
    bool is_read                  = s->conns.out.from_log != s->conns.out.from_log_at_tick;
    s->conns.out.from_log_at_tick = s->conns.out.from_log;
    if (j->idle && !s->embedded->is_tidy && !is_read && s->life != LIFE_CLOSED) {
        server_step(s, &(struct fact){.kind = FACT_IDLE});
        delivery_clear(&s->conns.out);
        loop_trim(s->loop);
        if (!s->embedded->heap_is_trimmed)
            s->embedded->heap_is_trimmed = offer_to_reader(s, READS_TRIM_HEAP, NULL);
    }
    s->embedded->is_tidy =
        j->is_tidy && !is_read && s->counters.commits == s->embedded->commits_tended;
    disk_watch_on_tick_done(&s->embedded->disk_watch, j->is_probe);
    s->rates.backup_time = j->backup_time;
    server_looked(s, &j->disk);
    if (j->is_probe) /* the hang may be over */
        server_tell_room(s);
    retention_review_wait(s);
    if (j->is_hold_overdue)
        LAYERS_EACH (l, s, on_overdue_hold)
            l->on_overdue_hold(s);
    if (s->life != LIFE_CLOSED)
        server_watch(s);
}

static void
on_read_job_done(void *ctx, void *job)
{
    struct read_job *j = job;
    if (j->kind == READS_LOG)
        on_read_done(ctx, j);
    else if (j->kind == READS_RETAINED_MSGS)
        on_retained_msgs_done(ctx, j);
    else if (j->kind == READS_TRIM_HEAP)
        ((struct server *)ctx)->embedded->heap_is_trimmed = false;
    else if (j->kind == READS_WORK)
        j->work->done(j->work);
    mem_free(j);
}

static void
on_store_job_done(void *ctx, void *job)
{
    struct server    *s = ctx;
    struct store_job *j = job;
    s->embedded->jobs_done++;
    switch (j->kind) {
    case JOB_COMMIT:
        on_commit_done(s, &j->commit);
        break;
    case JOB_TICK:
        on_tend_done(s, &j->tend);
        break;
    case JOB_TOPICS:
        on_topics_done(s, &j->topics);
        break;
    case JOB_RETAIN:
        on_retain_done(s, &j->retain);
        break;
    case JOB_ERASE:
        on_erase_done(s, &j->erase);
        break;
    case JOB_LATEST:
        if (!on_latest_done(s, j))
            return;
        break;
    case JOB_NEWEST:
        j->newest->done(j->newest);
        break;
    case JOB_READ_AFTER:
        j->read->err = ERR_BUSY;
        if (s->life == LIFE_CLOSED) /* the reader's thread has ended */
            on_read_job_done(s, j->read);
        else
            CHECK(worker_give(s->read_worker, j->read) == ERR_OK);
        break;
    }
    mem_free(j);
}

struct freeing {
    struct background_work work;
    struct buf             memory;
};

static void
run_freeing(struct background_work *w)
{
    buf_fini(&((struct freeing *)w)->memory);
}

static void
on_freed(struct background_work *w)
{
    mem_free(w);
}

void
server_free_buf(struct server *s, struct buf *b)
{
    if (b->cap <= BACKGROUND_WORK_BYTES || s->life == LIFE_CLOSED) {
        buf_clear_free(b);
        return;
    }
    struct freeing *f = mem_new(sizeof *f);
    f->work           = (struct background_work){run_freeing, on_freed};
    f->memory         = *b;
    buf_init(b, f->memory.limit);
    server_start_background_work(s, &f->work);
}

void
server_start_background_read(struct server *s, struct background_work *w)
{
    struct read_job *j = mem_new(sizeof *j);
    j->kind            = READS_WORK;
    j->work            = w;
    CHECK(worker_give(s->read_worker, j) == ERR_OK);
}

void
server_start_background_work(struct server *s, struct background_work *w)
{
    if (offer_to_reader(s, READS_WORK, w))
        return;
    w->run(w);
    w->done(w);
}

static void
submit_tick(struct server *s)
{
    struct store_job *j         = store_job_new(JOB_TICK);
    j->tend.idle                = s->counters.commits == s->embedded->commits_tended;
    j->tend.is_tidy             = j->tend.idle && s->embedded->is_tidy;
    j->tend.sync_interval_ms    = s->config->sync_interval;
    j->tend.is_probe            = disk_watch_sees_hang(&s->embedded->disk_watch);
    s->embedded->commits_tended = s->counters.commits;
    store_job_submit(s, j);
}

/* Each second: others may fill the disk while nothing is published. */
void
server_on_tend(void *ctx)
{
    struct server *s        = ctx;
    uint64_t       progress = s->embedded->jobs_done + store_writes(s->embedded->store).syncs;
    loop_timer_set(s->loop, &s->embedded->tend, mono_after(server_now(s), TEND_MS));
    disk_watch_note_read(&s->embedded->disk_watch, server_oldest_read());
    if (disk_watch_on_second(&s->embedded->disk_watch, progress, s->config->disk_timeout))
        submit_tick(s);
    server_review_disk(s);
    server_tick_tls(s);
    key_secret_review(s);
    keys_tick(s->keys, server_wall(s));
    server_observe_calm(s);
    mqtt_server_tick(s->mqtt);
    gate_review(s);
    deleting_tick(s);
    quiet_time_tick(s);
    LAYERS_EACH (l, s, tick)
        l->tick(s);
    if (s->counters.reads != s->embedded->reads_tended) {
        s->embedded->reads_tended = s->counters.reads;
        s->embedded->reader_rests = false;
    } else if (!s->embedded->reader_rests) {
        s->embedded->reader_rests = offer_to_reader(s, READS_FREE_CACHE, NULL);
    }
}

/* ---- threads ---- */

void
server_start_reader(struct server *s)
{
    s->read_worker =
        worker_start(&(struct worker_config){.loop     = s->loop,
                                             .name     = "reader",
                                             .jobs_max = READ_JOBS_MAX + OTHER_JOBS_MAX,
                                             .run      = run_reads,
                                             .done     = on_read_job_done,
                                             .ctx      = s});
}

void
server_start_workers(struct server *s)
{
    struct worker_config config = {
        .loop          = s->loop,
        .name          = "store",
        .jobs_max      = STORE_JOBS_MAX,
        .is_small      = is_single_message,
        .run           = run_store,
        .done          = on_store_job_done,
        .is_slow       = is_slow_job,
        .after         = after_store,
        .finisher_name = "syncer",
        .is_finished   = is_store_synced,
        .finish        = sync_store,
        .ctx           = s,
    };
    store_postpone_syncs(s->embedded->store);
    store_time_syncs(s->embedded->store, mono_now);
    s->embedded->store_worker = worker_start(&config);
    s->embedded->release      = (struct loop_timer){.fire = on_release, .ctx = s};
    loop_timer_set(s->loop, &s->embedded->tend, mono_after(server_now(s), TEND_MS));
    server_on_retain(s);
    server_on_erase(s);
    server_start_reader(s);
}

/* What they still hold is finished, but core is told nothing more: it would ask for more.  Pages of
 * large messages for slow clients would take seconds each on a busy machine, and go nowhere. */
void
server_stop_workers(struct server *s)
{
    if (s->embedded->store_worker) {
        mqtt_server_save_all(s->mqtt);
        server_commit_deferred(s, STR("")); /* a second signal skips the phase that does this */
        submit_held_jobs(s);
        loop_timer_stop(s->loop, &s->embedded->release);
    }
    life_enter(&s->life, LIFE_CLOSED);
    LAYERS_EACH (l, s, stop_threads)
        l->stop_threads(s);
    if (s->embedded->reader)
        store_reader_end(s->embedded->reader);
    if (s->read_worker)
        worker_stop(s->read_worker);
    if (s->embedded->store_worker)
        worker_stop(s->embedded->store_worker);
}
