#include "history/server/statistician.h"

#include "base/blob.h"
#include "base/mem.h"
#include "base/trace.h"
#include "core/log/journal.h"
#include "core/past.h"
#include "core/types/types_statistics.h"
#include "core/types/vector.h"
#include "front/deletions.h"
#include "history/server/statistics.h"
#include "front/take.h"
#include "io/clock.h"
#include "io/marker.h"
#include "server/core_access.h"
#include "history/server/statistician_private.h"
#include "history/store/bundle.h"

#include <stdio.h>
#include <unistd.h>

/* This marker tells a lost statistics.db from one that has never existed. */
#define FILE_MARKER "had-statistics"

enum {
    /* A job that counts may precede each list and each of the 8 reads.  The rest is for peers. */
    JOBS_MAX        = 2 * (CLIENT_JOBS_MAX + 8 + MEMBERS_MAX + FETCH_JOBS_MAX),
    HANDOVER_BYTES  = 256 << 10,
    BATCH_BYTES_MAX = 4 << 20, /* of those that wait; the thread reads further ones from the disk */
    MERGE_RETRY_MS  = 50,
    LAG_SHOWN_MS    = 3000, /* a shorter lag comes from handing the batches over */
};

bool
statistician_is_on(const struct server *s)
{
    return s->statistician && s->statistician->statistics && s->config->statistics > 0;
}

bool
statistician_is_paused(const struct server *s)
{
    return !s->statistician->has_room || s->statistician->status.failure != ERR_OK;
}

/* Without the option, the blocks last as long as the log, so that no chart needs the log. */
struct statistics_limits
statistician_limits(const struct server *s)
{
    const struct config *c = s->config;
    return (struct statistics_limits){(int64_t)c->statistics, (int64_t)c->statistics_bytes,
                                      (int64_t)statistics_readings_ms(c->readings, c->retention),
                                      s->statistician->rules->durations};
}

static bool
are_limits_confirmed(const struct server *s)
{
    return statistics_limits_are_equal(s->statistician->confirmed, statistician_limits(s));
}

bool
statistician_shrinks_at_once(const struct server *s)
{
    return !s->statistician->has_room || are_limits_confirmed(s);
}

/* ---- what the log has to keep ---- */

/* Erasing cures no I/O error, and such errors often pass.  So the log waits for as long as the
 * statistics may take between two commits in any case. */
static bool
must_release_hold(const struct server *s)
{
    const struct statistician *x = s->statistician;
    if (x->has_room && x->status.failure == ERR_IO)
        return mono_since(server_now(s), x->unpaused_at) >= STEP_MS;
    return statistician_is_paused(s);
}

/* Paused statistics keep their hold on the log until that hold is overdue.  Then they try to
 * commit, since the cause of the pause may be over.  If they stay paused, the broker releases the
 * hold, because erasing may free the space that they need. */
static void
update_hold(struct server *s)
{
    struct statistician *x   = s->statistician;
    uint64_t             lsn = x->status.finished_lsn + 1;
    if (!statistician_is_paused(s) || x->unpaused_at.ms == 0)
        x->unpaused_at = server_now(s);
    if (x->hold == HOLD_RELEASED && !statistician_is_paused(s))
        x->hold = HOLD_KEPT;
    if (!statistician_is_on(s) || x->hold == HOLD_RELEASED)
        lsn = 0;
    else if (statistician_is_paused(s) && lsn < x->held_lsn) /* a closed file knows no place */
        lsn = x->held_lsn;
    if (lsn != x->held_lsn)
        server_hold_log(s, lsn);
    x->held_lsn = lsn;
}

/* On a full disk, rereading cannot end until something has been erased. */
const struct vector *
statistician_finished(const struct server *s)
{
    static const struct vector none;
    const struct statistician *x = s->statistician;
    if (!statistician_is_on(s))
        return server_vector(s);
    return x->status.is_rereading && x->status.failure == ERR_OK ? &none : &x->committed;
}

void
statistician_commit_soon(struct server *s)
{
    s->statistician->wants_commit = true;
    statistician_count(s);
}

void
statistician_on_overdue_hold(struct server *s)
{
    if (s->statistician->hold == HOLD_KEPT)
        s->statistician->hold = HOLD_OVERDUE;
    statistician_commit_soon(s);
}

/* With `statistics = 0`, the operator may remove the file. */
static void
update_marker(const struct server *s)
{
    bool exists = marker_read(s->data_dir, FILE_MARKER, NULL);
    if (exists && s->config->statistics == 0)
        (void)!marker_remove(s->data_dir, FILE_MARKER);
    else if (!exists && statistician_is_on(s) && s->statistician->status.failure == ERR_OK)
        (void)!marker_write(s->data_dir, FILE_MARKER, STR(""));
}

/* ---- jobs ---- */

/* The statistics pause when about twice the reserve is left. */
static uint64_t
find_spare_bytes(const struct server *s)
{
    const struct statistician *x = s->statistician;
    if (x->disk_bytes == 0)
        return 0;
    return (uint64_t)time_max(1, (int64_t)x->free_bytes - 2 * (int64_t)s->config->disk_reserve);
}

static struct statistics_settings
current_settings(const struct server *s)
{
    return (struct statistics_settings){.keep_ms     = s->config->statistics,
                                        .bytes_max   = s->config->statistics_bytes,
                                        .readings_ms = (uint64_t)statistician_limits(s).readings_ms,
                                        .keeps_texts = s->config->readings > 0,
                                        .disk_bytes  = s->statistician->disk_bytes,
                                        .spare_bytes = find_spare_bytes(s),
                                        .nonce       = server_nonce(s),
                                        .is_refilling    = s->statistician->history.is_refilling,
                                        .is_alone        = !server_has_others(s),
                                        .shrinks_at_once = statistician_shrinks_at_once(s),
                                        .rules           = s->statistician->rules,
                                        .deletions =
                                            (struct deletions *)(uintptr_t)server_deletions(s)};
}

static void
run_jobs(void *ctx, void *const *jobs, uint32_t count)
{
    struct statistics *st = ((struct server *)ctx)->statistician->statistics;
    for (uint32_t i = 0; i < count; i++) {
        struct statistics_job *j   = jobs[i];
        const struct clocks    now = clocks_now();
        statistics_configure(st, &j->settings, &now);
        j->run(j, st);
        j->status  = statistics_status(st);
        j->touched = statistics_take_touched(st);
        j->seen    = (struct ids){0};
        ids_unite(&j->seen, statistics_seen(st));
        CHECK(vector_copy(&j->cursor, statistics_cursor(st)) == ERR_OK);
        CHECK(vector_copy(&j->committed, statistics_committed(st)) == ERR_OK);
    }
}

static void
on_job_done(void *ctx, void *job)
{
    struct statistician   *x = ((struct server *)ctx)->statistician;
    struct statistics_job *j = job;
    blob_drop(j->settings.rules);
    blob_drop(j->settings.deletions);
    vector_fini(&x->cursor);
    vector_fini(&x->committed);
    x->cursor    = j->cursor;
    x->committed = j->committed;
    if (j->status.refused > x->status.refused)
        x->refusal_shown_until = mono_after(server_now(ctx), HOUR_MS);
    if (j->status.too_wide > x->status.too_wide) {
        x->wide_shown_until = x->refusal_shown_until;
        memcpy(x->wide_topic, j->status.wide_topic, sizeof x->wide_topic);
    }
    bool has_recovered = x->status.failure != ERR_OK && j->status.failure == ERR_OK;
    x->status          = j->status;
    broker_set_stamp_floor(server_broker(ctx), x->status.stamp);
    if (has_recovered)
        update_marker(ctx);
    ids_clear(&x->seen);
    x->seen = j->seen;
    filling_note_touched(x->filling, j->touched);
    update_hold(ctx);
    j->done(j, ctx);
    statistician_review_history(ctx);
}

/* Each job is slow, so that the loop gets its result before the next one runs. */
static bool
is_slow(const void *job)
{
    (void)job;
    return true;
}

void
statistician_submit(struct server *s, struct statistics_job *j)
{
    j->settings = current_settings(s);
    j->cursor = j->committed = (struct vector){0};
    blob_keep(j->settings.rules);
    if (j->settings.deletions)
        blob_keep(j->settings.deletions);
    CHECK(worker_give(s->statistician->worker, j) == ERR_OK);
}

/* ---- counting ---- */

struct count_job {
    struct statistics_job  job;
    struct statistics_news news;
    struct buf             batches;
    struct vector          end;
    enum hold_phase        hold; /* when the job was made */
    bool                   has_more;
};

static void
drop_batches(struct buf *batches)
{
    const struct logged_batch *all = (const void *)batches->p;
    for (size_t i = 0; i < batches->n / sizeof *all; i++)
        blob_drop(all[i].batch);
    buf_fini(batches);
    *batches = (struct buf){0};
}

static void
run_count(struct statistics_job *job, struct statistics *st)
{
    struct count_job *j = (struct count_job *)job;
    if (j->hold == HOLD_OVERDUE)
        statistics_retry(st);
    j->has_more = statistics_work(st, &j->news);
    drop_batches(&j->batches);
}

static void
free_count_job(struct count_job *j)
{
    vector_fini(&j->end);
    vector_fini(&j->news.retired);
    mem_free(j);
}

static void
on_counted(struct statistics_job *job, struct server *s)
{
    struct count_job    *j = (struct count_job *)job;
    struct statistician *x = s->statistician;
    x->count_job_count--;
    if (j->hold == HOLD_OVERDUE) {
        x->hold = must_release_hold(s) ? HOLD_RELEASED : HOLD_KEPT;
        update_hold(s);
    }
    if (j->has_more || x->counts_again)
        statistician_count(s);
    free_count_job(j);
}

static struct count_job *
make_count_job(struct server *s)
{
    struct statistician  *x       = s->statistician;
    const struct journal *journal = broker_journal(server_broker(s));
    struct count_job     *j       = mem_new(sizeof *j);
    j->job                        = (struct statistics_job){.run = run_count, .done = on_counted};
    j->hold                       = x->hold;
    j->batches                    = x->batches;
    x->batches                    = (struct buf){0};
    x->batch_bytes                = 0;
    CHECK(vector_copy(&j->end, server_vector(s)) == ERR_OK);
    uint32_t count  = (uint32_t)(j->batches.n / sizeof *j->news.batch);
    j->news         = (struct statistics_news){.batch        = (const void *)j->batches.p,
                                               .count        = count,
                                               .lsn_last     = journal->durable_lsn,
                                               .end          = &j->end,
                                               .has_room     = x->has_room,
                                               .wants_commit = x->wants_commit};
    x->wants_commit = false;
    for (uint32_t i = 0; journal->retired.used > 0 && i < x->cursor.count; i++) {
        const struct retired *stream = journal_retired(journal, x->cursor.at[i].stream);
        if (stream)
            CHECK(vector_raise(&j->news.retired, (struct mark){stream->id, stream->head}) ==
                  ERR_OK);
    }
    return j;
}

static void
submit_count(struct server *s)
{
    s->statistician->count_job_count++;
    statistician_submit(s, &make_count_job(s)->job);
}

void
statistician_count(struct server *s)
{
    struct statistician *x = s->statistician;
    x->counts_again        = x->count_job_count > 0;
    if (!x->counts_again && x->worker && s->life != LIFE_CLOSED)
        submit_count(s);
}

void
statistician_submit_after_batches(struct server *s, struct statistics_job *j)
{
    if (s->statistician->batches.n > 0)
        submit_count(s);
    statistician_submit(s, j);
}

void
statistician_on_batch(struct server *s, struct batch *batch, uint64_t lsn)
{
    struct statistician      *x      = s->statistician;
    const struct logged_batch logged = {batch, lsn};
    if (!statistician_is_on(s) || x->batch_bytes >= BATCH_BYTES_MAX)
        return;
    blob_keep(batch);
    CHECK(buf_add(&x->batches, (struct str){(const uint8_t *)&logged, sizeof logged}) == ERR_OK);
    x->batch_bytes += blob_bytes(batch);
    if (x->batch_bytes >= HANDOVER_BYTES)
        statistician_count(s);
}

void
statistician_hurry(struct server *s, const struct vector *needed)
{
    if (!vector_covers(server_vector(s), needed) && broker_deferred_bytes(server_broker(s)) > 0)
        server_step(s, &(struct fact){.kind = FACT_COMMIT, .commit = {STR("")}});
    if (!vector_covers(&s->statistician->cursor, needed))
        statistician_count(s);
}

/* ---- merging ---- */

static void
run_merge(struct statistics_job *job, struct statistics *st)
{
    struct merge *m         = (struct merge *)job;
    bool          is_import = m->deletions_version == MERGE_ANY_DELETIONS;
    m->err                  = ERR_BUSY;
    if (!vector_covers(statistics_cursor(st), &m->needed) ||
        (!is_import && m->deletions_version != statistics_status(st).noted_deletions))
        return;
    m->err = is_import && page_has_notes(buf_str(&m->page))
                 ? ERR_PROTO
                 : statistics_merge_page(st, buf_str(&m->page), m->ties, &m->result);
    if (m->err != ERR_OK || !is_import)
        return;
    statistics_set_unsent(st, span_hull(statistics_status(st).unsent, m->result.times));
    m->err = statistics_commit(st);
}

static void
on_merged(struct statistics_job *job, struct server *s)
{
    struct merge *m = (struct merge *)job;
    if (m->err != ERR_BUSY || s->life == LIFE_CLOSED || mono_reached(server_now(s), m->deadline)) {
        m->on_result(m, s);
        return;
    }
    list_push_back(&s->statistician->merges, &m->link);
    statistician_wake(s, MERGE_RETRY_MS);
}

void
merge_begin(struct server *s, struct merge *m)
{
    m->job = (struct statistics_job){.run = run_merge, .done = on_merged};
    m->err = s->statistician->has_room ? ERR_BUSY : ERR_FULL;
    list_push_back(&s->statistician->merges, &m->link);
    statistician_wake(s, 0);
}

void
merge_free(struct merge *m)
{
    buf_fini(&m->page);
    vector_fini(&m->needed);
    mem_free(m);
}

static void
continue_merges(struct server *s)
{
    struct statistician *x = s->statistician;
    while (!list_is_empty(&x->merges)) {
        struct merge *m = LIST_OF(x->merges.next, struct merge, link);
        list_remove(&m->link);
        if (m->err != ERR_BUSY || s->life == LIFE_CLOSED) {
            m->on_result(m, s);
            continue;
        }
        statistician_hurry(s, &m->needed);
        statistician_submit(s, &m->job);
    }
}

/* ---- time ---- */

static void
on_timer(void *ctx)
{
    continue_merges(ctx);
    requests_continue(ctx);
    fetching_continue(ctx);
    filling_continue(ctx);
    statistician_review_history(ctx);
}

void
statistician_wake(struct server *s, uint64_t ms)
{
    struct loop_timer *timer = &s->statistician->timer;
    struct mono        at    = mono_after(server_now(s), ms);
    if (s->life != LIFE_CLOSED && (timer->slot == 0 || at.ms < timer->at.ms))
        server_timer(s, timer, at);
}

void
statistician_tick(struct server *s, bool has_room, uint64_t free_bytes)
{
    struct statistician *x = s->statistician;
    x->free_bytes          = free_bytes;
    if (statistician_is_on(s) && x->has_room && !has_room)
        tracef(
            TRACE_WARN,
            "statistics: they pause, so that the log gets the rest of the disk; free some space");
    x->wants_commit |= x->has_room && !has_room; /* the hold may end after that job */
    bool had_room = x->has_room;
    x->has_room   = has_room;
    if (had_room && !has_room)
        statistician_review_limits(s, false);
    settling_tick(s);
    if (!x->worker)
        return;
    statistician_count(s);
    requests_announce_unsent(s);
    fetching_continue(s);
    filling_continue(s);
}

/* ---- the start and the stop ---- */

static const char *
name_file(const struct server *s, const char *name, char *path, size_t bytes)
{
    snprintf(path, bytes, "%s/%s", s->data_dir, name);
    return path;
}

enum err
statistician_unpack_backup(struct server *s, struct buf *problem)
{
    char log[sizeof s->data_dir + sizeof "/broker.db"],
        path[sizeof s->data_dir + sizeof "/" STATISTICS_FILE];
    name_file(s, STATISTICS_FILE, path, sizeof path);
    if (!bundle_is_backup(name_file(s, "broker.db", log, sizeof log)))
        return ERR_OK;
    return bundle_unpack(log, path, access(path, F_OK) != 0, problem);
}

/* The log has had the streams that it has retired. */
static void
compare_log(struct server *s)
{
    struct statistics   *st     = s->statistician->statistics;
    const struct vector *cursor = statistics_cursor(st);
    struct vector        end    = {0};
    CHECK(vector_copy(&end, server_vector(s)) == ERR_OK);
    for (uint32_t i = 0; i < cursor->count; i++)
        if (journal_retired(broker_journal(server_broker(s)), cursor->at[i].stream))
            (void)!vector_raise(&end, cursor->at[i]);
    statistics_compare_log(st, &end, broker_stamp(server_broker(s)));
    broker_set_stamp_floor(server_broker(s), statistics_status(st).stamp);
    vector_fini(&end);
}

static enum err
open_file(struct server *s, struct buf *problem)
{
    struct statistician *x = s->statistician;
    char                 path[sizeof s->data_dir + sizeof "/" STATISTICS_FILE];
    char                 marker[sizeof s->data_dir + sizeof "/" FILE_MARKER];
    name_file(s, STATISTICS_FILE, path, sizeof path);
    if (x->statistics || (s->config->statistics == 0 && access(path, F_OK) != 0))
        return ERR_OK;
    if (server_vector(s)->count > 0)
        statistics_keep_lost_file(path, name_file(s, FILE_MARKER, marker, sizeof marker));
    enum err e = x->log ? ERR_OK : store_reader_open(&x->log, server_store(s));
    if (e != ERR_OK)
        buf_sayf(problem, "the log in '%s' cannot be read: %s", s->data_dir, err_text(e));
    else
        e = statistics_open(&x->statistics, path, s->facts.cluster, x->log, problem);
    if (e != ERR_OK)
        return e;
    if (s->config->statistics == 0)
        tracef(TRACE_INFO,
               "statistics = 0, so %s gets no new rows and loses no old ones; remove the file if "
               "you do not need them",
               path);
    compare_log(s);
    x->status      = statistics_status(x->statistics);
    x->unannounced = x->status.unsent;
    ids_unite(&x->seen, statistics_seen(x->statistics));
    CHECK(vector_copy(&x->cursor, statistics_cursor(x->statistics)) == ERR_OK);
    CHECK(vector_copy(&x->committed, &x->cursor) == ERR_OK);
    x->worker = worker_start(&(struct worker_config){.loop     = s->loop,
                                                     .name     = "statistics",
                                                     .jobs_max = JOBS_MAX,
                                                     .run      = run_jobs,
                                                     .done     = on_job_done,
                                                     .is_slow  = is_slow,
                                                     .ctx      = s});
    return ERR_OK;
}

enum err
statistician_open(struct server *s, struct buf *problem)
{
    const struct store_disk *disk = store_disk(server_store(s));
    struct statistician     *x = s->statistician = mem_new(sizeof *x);
    x->rules      = reading_rules_new(s->config->topics.rule, s->config->topics.count);
    x->has_room   = disk->has_room && !disk->is_scarce;
    x->filling    = filling_new();
    x->timer      = (struct loop_timer){.fire = on_timer, .ctx = s};
    x->disk_bytes = disk->total_bytes;
    x->free_bytes = disk->free_bytes;
    list_init(&x->fetching.frames);
    list_init(&x->merges);
    list_init(&x->imports);
    list_init(&x->point_imports);
    enum err e              = open_file(s, problem);
    x->history.is_refilling = x->status.is_refilling || server_vector(s)->count == 0;
    update_marker(s);
    update_hold(s);
    statistician_review_limits(s, false);
    return e;
}

void
statistician_apply_options(struct server *s)
{
    struct statistician *x       = s->statistician;
    struct buf           problem = {0};
    if (!x)
        return;
    blob_drop(x->rules);
    x->rules = reading_rules_new(s->config->topics.rule, s->config->topics.count);
    if (!are_limits_confirmed(s))
        x->confirmed = (struct statistics_limits){0};
    if (open_file(s, &problem) != ERR_OK)
        tracef(TRACE_ERROR, "statistics: %.*s, and reload", STR_ARG(buf_str(&problem)));
    buf_fini(&problem);
    update_marker(s);
    update_hold(s);
    statistician_count(s);
}

void
statistician_stop(struct server *s)
{
    struct statistician *x = s->statistician;
    if (!x)
        return;
    loop_timer_stop(s->loop, &x->timer);
    if (!x->worker)
        return;
    statistics_interrupt(x->statistics);
    worker_stop(x->worker);
    x->worker = NULL;
    continue_merges(s);
    requests_continue(s);
}

/* Core has not heard of the last commits, so only the batches say where the log ends. */
static void
count_last_batches(struct server *s)
{
    const struct statistics_settings settings = current_settings(s);
    const struct clocks              now      = clocks_now();
    struct count_job                *j        = make_count_job(s);
    j->news.end                               = NULL;
    statistics_configure(s->statistician->statistics, &settings, &now);
    run_count(&j->job, s->statistician->statistics);
    free_count_job(j);
}

void
statistician_close(struct server *s)
{
    struct statistician *x = s->statistician;
    if (!x)
        return;
    if (x->batches.n > 0)
        count_last_batches(s);
    statistics_close(x->statistics);
    store_reader_close(x->log);
    filling_free(x->filling);
    fetching_close(s);
    settling_close(s);
    vector_fini(&x->history.first_end);
    ids_clear(&x->seen);
    blob_drop(x->rules);
    vector_fini(&x->cursor);
    vector_fini(&x->committed);
    mem_free(x);
    s->statistician = NULL;
}

/* ---- what others ask ---- */

const struct ids *
statistician_seen(const struct server *s)
{
    return &s->statistician->seen;
}

bool
statistician_has_noted(const struct server *s, uint64_t deletions_version)
{
    const struct statistician *x = s->statistician;
    return !x || !x->statistics || x->status.noted_deletions == deletions_version;
}

bool
statistician_has_erased(const struct server *s, uint64_t deletions_version)
{
    const struct statistician *x = s->statistician;
    return !x || !x->statistics || x->status.erased_deletions == deletions_version;
}

struct reading_rules *
server_reading_rules(const struct server *s)
{
    return statistician_is_on(s) ? s->statistician->rules : NULL;
}

struct reading_rules *
server_keep_reading_rules(const struct server *s)
{
    if (!s->statistician)
        return reading_rules_new(s->config->topics.rule, s->config->topics.count);
    blob_keep(s->statistician->rules);
    return s->statistician->rules;
}

static const char *
name_problem(const struct statistician *x)
{
    if (x->status.failure == ERR_BUSY)
        return "another program has locked statistics.db: close it";
    if (!x->has_room || x->status.failure == ERR_FULL)
        return "the disk is nearly full: free some space";
    return x->status.failure == ERR_OK ? NULL
                                       : "statistics.db cannot be written: see the broker's log";
}

static bool
awaits_readings(const struct server *s)
{
    return server_has_others(s) && s->statistician->status.hole_messages > 0 &&
           fetching_state(s) != EXCHANGE_DONE;
}

/* Returns true after damage that no member is known to make good.  A member that has only the rows
 * of some messages, as from version 0.3.0, cannot be told from one that has lost them, too. */
static bool
may_need_backup(const struct server *s)
{
    const struct statistics_status *status = &s->statistician->status;
    return status->kept_file_count > 0 &&
           (!server_has_others(s) || (status->lacks_messages && !awaits_readings(s)));
}

/* Any broker asks a new member for older rows, so those count only after damage. */
const char *
server_history_warning(const struct server *s)
{
    const struct statistician *x = s->statistician;
    if (!statistician_is_on(s))
        return NULL;
    if (may_need_backup(s))
        return DAMAGE_WARNING;
    if (awaits_readings(s) || x->history.is_refilling || !span_is_empty(x->status.unsure) ||
        (x->status.kept_file_count > 0 && !span_is_empty(x->status.hole)))
        return "readings may be missing, because this broker has not fetched them from the others "
               "yet: ask again when 'hearsay status' shows the statistics as ok";
    return NULL;
}

struct statistics_report
server_statistics_report(const struct server *s)
{
    const struct statistician *x = s->statistician;
    if (!statistician_is_on(s))
        return (struct statistics_report){0};
    struct statistics_report r     = {.problem = name_problem(x), .status = x->status};
    const struct vector     *heads = server_vector(s);
    for (uint32_t i = 0; i < heads->count; i++) {
        uint64_t seq = vector_seq(&x->cursor, heads->at[i].stream);
        r.lag += heads->at[i].seq > seq ? heads->at[i].seq - seq : 0;
    }
    const struct logged_batch *waiting = (const void *)x->batches.p;
    uint64_t                   handed  = 0;
    for (size_t i = 0; i < x->batches.n / sizeof *waiting; i++)
        handed += waiting[i].batch->count;
    int64_t since_ms =
        r.lag <= handed && handed > 0 ? waiting->batch->wall.ms : x->status.counted_ms;
    r.lag_ms = r.lag > 0 && since_ms != 0 ? (uint64_t)time_max(0, server_wall(s).ms - since_ms) : 0;
    bool is_alone    = !server_has_others(s);
    bool is_lagging  = r.lag > handed && (since_ms == 0 || r.lag_ms >= LAG_SHOWN_MS);
    bool is_fetching = awaits_readings(s) || (!is_alone && !span_is_empty(r.status.hole));
    /* Until each reachable member has made its offer, the broker does not know its hole. */
    bool is_unsure = x->history.phase != HISTORY_COMPLETE || fetching_state(s) == EXCHANGE_BUSY;
    bool is_damaged =
        (r.status.kept_file_count > 0 && is_alone) || !span_is_empty(r.status.damaged);
    r.may_need_backup = may_need_backup(s);
    warnings_write(s, r.warning, sizeof r.warning);
    r.state = r.problem                                                          ? "paused"
              : x->status.is_repairing                                           ? "repairing"
              : is_unsure || is_lagging || is_fetching || x->status.is_rereading ? "catching-up"
              : is_damaged                                                       ? "damaged"
              : x->status.room >= ROOM_NONE                                      ? "full"
                                                                                 : "ok";
    r.status.refused += x->refused_count;
    r.status.too_wide += x->too_wide_count;
    r.wide_topic = mono_reached(server_now(s), x->wide_shown_until) ? NULL : x->wide_topic;
    if (!x->has_room || x->status.failure == ERR_FULL)
        r.status.readings_days = 0;
    if (is_alone) {
        r.status.missed += r.status.skipped;
        r.status.hole_messages = 0;
    }
    if (is_fetching)
        r.hole_hours = (uint64_t)time_max(0, time_min(r.status.hole.until, server_wall(s).ms) -
                                                 r.status.hole.from - 1) /
                           HOUR_MS +
                       1;
    return r;
}
