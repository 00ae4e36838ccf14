/* retention.c - schedules the steps in which retention removes old messages.
 *
 * A step needs a transaction, and so an fsync. So it waits for the next group of commits, which
 * includes it at no extra fsync. It gets a transaction of its own if no group has come within the
 * sync interval.
 *
 * A step is urgent if it is overdue, the limits are new, the last step left a backlog, the
 * retention period is short, the file is well over its limit, or disk space is scarce. An urgent
 * step waits for only RETAIN_WAIT_MS, and not at all if nothing is being published. */
#include "server/embedded/store_jobs.h"

#include "core/types/page.h"
#include "front/cluster.h"
#include "front/take.h"

enum {
    /* a week; a stream that is idle for less may still continue */
    RETIRE_MS_MIN       = 7 * 86400000,
    RETAIN_EVERY_MIN_MS = 100,
    RETAIN_EVERY_MAX_MS = 60000,
    RETAIN_BYTES_MS     = 1000,
    RETAIN_WAIT_MS      = 20,   /* longest wait of an urgent step for a group of commits */
    RETAIN_LATE_MS      = 1000, /* the commit of a sync interval may come so much later */
    PERIOD_PARTS        = 20,   /* steps in a retention period, at least */
};

/* ---- on the store's thread ---- */

struct retention
retention_of(struct server *s)
{
    uint64_t disk_bytes = store_disk(s->embedded->store)->total_bytes;
    return (struct retention){.age_ms = s->embedded->retain_ms,
                              .bytes  = config_quota_bytes(s->embedded->retain_bytes, disk_bytes),
                              .retire_ms      = s->embedded->retire_ms,
                              .topic_ms       = s->embedded->topic_ms,
                              .session_end_ms = s->embedded->session_end_ms};
}

void
run_retain(struct server *s, struct retain_job *j)
{
    struct retention policy    = retention_of(s);
    uint64_t         log_bytes = policy.bytes > 0 ? store_log_bytes(s->embedded->store) : 0;
    s->embedded->log_percent   = policy.bytes > 0 ? 100 * log_bytes / policy.bytes : 0;
    if (j->seeks_abandoned && policy.topic_ms == 0)
        abandoned_find(s->embedded->store, policy.age_ms, store_job_now(s), &j->abandoned);
    j->may_wait = j->may_wait && log_bytes <= policy.bytes + policy.bytes / STORE_EXCESS_PARTS;
    if (j->may_wait)
        j->alone = false;
    s->embedded->retains = !j->alone;
    if (!j->alone)
        return;
    enum err failed = store_retain(s->embedded->store, &policy, store_job_now(s), &j->retained);
    (void)failed; /* the store logs it, and the next step tries again */
}

/* ---- on the loop's thread ---- */

/* Returns the time between retention steps, which scales with the retention period. A message that
 * should last a second must not last a minute, and a period of a month needs no check each
 * second. */
static uint64_t
retention_interval_ms(const struct config *c)
{
    uint64_t ms = RETAIN_EVERY_MAX_MS;
    if (c->retention > 0 && c->retention / PERIOD_PARTS < ms)
        ms = c->retention / PERIOD_PARTS > RETAIN_EVERY_MIN_MS ? c->retention / PERIOD_PARTS
                                                               : RETAIN_EVERY_MIN_MS;
    if (c->retention_bytes > 0 && ms > RETAIN_BYTES_MS)
        ms = RETAIN_BYTES_MS;
    return ms;
}

/* Returns the least time between two searches for abandoned topics. */
static uint64_t
abandoned_interval_ms(const struct config *c)
{
    return c->retention > 0 && c->retention < RETAIN_EVERY_MAX_MS ? c->retention
                                                                  : RETAIN_EVERY_MAX_MS;
}

static void
schedule_retention(struct server *s, uint64_t ms)
{
    if (s->life != LIFE_CLOSED)
        loop_timer_set(s->loop, &s->embedded->retain, mono_after(server_now(s), ms));
}

/* Timers stand still while the machine is suspended, but messages age. */
static bool
is_step_overdue(const struct server *s)
{
    uint64_t usual_ms =
        retention_interval_ms(s->config) + s->config->sync_interval + RETAIN_LATE_MS;
    return s->wall.ms - s->embedded->retain_ran_at.ms > 2 * (int64_t)usual_ms;
}

static bool
is_step_urgent(const struct server *s)
{
    const struct config *c = s->config;
    return s->embedded->retain_is_urgent || is_step_overdue(s) || s->embedded->disk.is_scarce ||
           !s->embedded->disk.has_room || c->sync_interval == 0 ||
           (c->retention > 0 && c->retention / PERIOD_PARTS < c->sync_interval);
}

void
retention_review_wait(struct server *s)
{
    if (s->embedded->retain_waits && is_step_urgent(s))
        schedule_retention(s, RETAIN_WAIT_MS);
}

void
retention_hurry(struct server *s)
{
    s->embedded->retain_is_urgent = true;
    schedule_retention(s, 0);
}

/* Tells core what a step has removed, and drops `retained`, which may be NULL. Returns true if
 * there is more to remove. */
static bool
report_retention(struct server *s, struct retained *retained)
{
    bool more = retained && retained->more;
    s->embedded->retain_is_urgent |= more;
    s->embedded->retain_ran_at = s->wall;
    if (retained && s->life != LIFE_CLOSED) {
        quiet_time_apply(s);
        server_step(s, &(struct fact){.kind = FACT_RETAINED, .retained = retained});
    }
    retained_drop(retained);
    return more;
}

/* While there is more to remove, the following groups of commits include a step too. */
void
on_retain_carried(struct server *s, struct retained *retained)
{
    s->embedded->retain_waits = false;
    bool more                 = report_retention(s, retained);
    schedule_retention(s, more ? RETAIN_WAIT_MS : retention_interval_ms(s->config));
}

/* The warning lasts until half as many topics are abandoned as cause it, because their count is an
 * estimate.  The log repeats it each time that they have doubled. */
static void
warn_of_abandoned(struct embedded *e, const struct abandoned_topics *found)
{
    if (found->count < (e->abandoned.count > 0 ? ABANDONED_NOTABLE / 2 : ABANDONED_NOTABLE)) {
        e->abandoned.count = e->abandoned_logged = 0;
        return;
    }
    e->abandoned = *found;
    if (found->count < 2 * e->abandoned_logged)
        return;
    e->abandoned_logged = found->count;
    tracef(TRACE_WARN, "topics pile up: about %llu are no longer used, above all in '%s'. %s",
           (unsigned long long)found->count, found->filter, ABANDONED_TOPICS_ADVICE);
}

/* While there is more to remove and nothing is published, one step follows the other at once. */
void
on_retain_done(struct server *s, struct retain_job *j)
{
    bool more                 = j->alone && report_retention(s, j->retained);
    s->embedded->retain_waits = !j->alone;
    if (j->seeks_abandoned)
        warn_of_abandoned(s->embedded, &j->abandoned);
    if (j->may_wait && !is_step_urgent(s))
        schedule_retention(s, s->config->sync_interval + RETAIN_LATE_MS);
    else if (!j->alone)
        schedule_retention(s, RETAIN_WAIT_MS);
    else if (more && s->life != LIFE_CLOSED)
        server_on_retain(s);
    else
        schedule_retention(s, retention_interval_ms(s->config));
}

/* While commits arrive, they include the steps. An urgent step runs alone if no commit has arrived
 * since the last call. Any step does if it has waited for a group in vain. */
void
server_on_retain(void *ctx)
{
    struct server    *s           = ctx;
    struct store_job *j           = store_job_new(JOB_RETAIN);
    bool              quiet       = s->counters.commits == s->embedded->commits_retained;
    j->retain.alone               = quiet || s->embedded->retain_waits;
    j->retain.may_wait            = !s->embedded->retain_waits && !is_step_urgent(s);
    s->embedded->retain_is_urgent = false;
    s->embedded->commits_retained = s->counters.commits;
    j->retain.seeks_abandoned     = mono_reached(server_now(s), s->embedded->abandoned_due_at);
    if (j->retain.seeks_abandoned)
        s->embedded->abandoned_due_at = mono_after(server_now(s), abandoned_interval_ms(s->config));
    /* Only another broker can come back with a session that has ended. */
    bool is_alone               = server_has_caught_up(s) && !server_has_others(s);
    s->embedded->session_end_ms = is_alone ? 1 : RETIRE_MS_MIN;
    store_job_submit(s, j);
}

/* ---- options ---- */

uint64_t
server_retire_ms(const struct config *c)
{
    uint64_t quiet = c->retention > RETIRE_MS_MIN ? c->retention : RETIRE_MS_MIN;
    return c->retention > 0 || c->retention_bytes > 0 ? quiet : 0;
}

void
server_store_options(struct server *s)
{
    s->embedded->retain_ms        = s->config->retention;
    s->embedded->retain_bytes     = s->config->retention_bytes;
    s->embedded->topic_ms         = s->config->topic_retention;
    s->embedded->reserve_bytes    = s->config->disk_reserve;
    s->embedded->retain_is_urgent = true;
    s->embedded->abandoned_due_at = (struct mono){0};
    if (!s->embedded->store_worker)
        return;
    schedule_retention(s, 0);
    server_erase_by_rules(s);
}
