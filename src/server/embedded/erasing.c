/* erasing.c - schedules the steps in which the store erases messages (store/store_erase.h).
 *
 * A timer begins a round, and each step that leaves work is followed by another.  While commits
 * arrive, a pause longer than the step lies between two steps, so that erasing takes at most half
 * of the store's time. */
#include "server/embedded/store_jobs.h"

#include "base/blob.h"
#include "core/topics/filter.h"
#include "core/types/vector.h"
#include "io/clock.h"

enum {
    ROUND_MS_MIN    = 1000,
    ROUND_MS_MAX    = 20000,
    ROUND_INTERVALS = 2, /* sync intervals between two rounds, since a round costs a sync, too */
    PERIOD_PARTS    = 4, /* rounds in the shortest retention period, at least */
    PAUSE_MS_MAX    = 100,
    BUSY_MS         = 100, /* after a commit, the next one is expected for so long */
};

/* ---- rules ---- */

/* A copy of the operator's rules for topics.  It is a blob, so that threads can share it. */
struct topic_rules {
    uint32_t          count;
    struct topic_rule at[]; /* the texts of the filters follow the array */
};

/* The last rule that matches counts. */
static const struct topic_rule *
find_rule(const void *ctx, struct str topic)
{
    const struct topic_rules *rules = ctx;
    for (uint32_t i = rules->count; i-- > 0;)
        if (filter_match(rules->at[i].filter, topic))
            return &rules->at[i];
    return NULL;
}

static struct store_rules
copy_rules(const struct config_topics *t)
{
    size_t   bytes   = t->count * sizeof *t->rule;
    uint64_t version = 0;
    for (uint32_t i = 0; i < t->count; i++)
        bytes += t->rule[i].filter.n;
    struct topic_rules *rules = blob_new(sizeof *rules + bytes);
    uint8_t            *text  = (uint8_t *)(rules->at + t->count);
    rules->count              = t->count;
    for (uint32_t i = 0; i < t->count; i++) {
        const struct topic_rule *rule = &t->rule[i];
        const uint64_t part[] = {version, hash64(rule->filter), rule->keep, rule->retention_ms};
        rules->at[i]          = *rule;
        rules->at[i].filter   = str_copy(&text, rule->filter);
        if (version != 0 || rule->keep > 0 || rule->retention_ms > 0)
            version = hash64((struct str){(const uint8_t *)part, sizeof part}) >> 1 | 1;
    }
    return (struct store_rules){rules, version, rules->at, rules->count, find_rule};
}

/* ---- on the store's thread ---- */

void
run_erase(struct server *s, struct erase_job *j)
{
    struct store *store = s->embedded->store;
    uint64_t      began = mono_us_now();
    switch (j->kind) {
    case ERASE_SET_RULES:
        store_set_rules(store, &j->rules);
        break;
    case ERASE_SET_DELETIONS:
        store_set_deletions(store, &j->deletions);
        break;
    case ERASE_SET_HOLD:
        j->was_hold_overdue = store_is_hold_overdue(store);
        store_hold(store, j->held_lsn);
        break;
    case ERASE_SETTLE:
        store_settle_writes(store, j->settled);
        break;
    case ERASE_STEP:
        if (j->begins_round)
            store_begin_erasing(store);
        j->more              = store_erase(store, store_job_now(s));
        j->has_packed_writes = store_has_unsettled_writes(store);
        break;
    }
    j->took_ms  = (mono_us_now() - began) / 1000;
    j->progress = store_deletion_progress(store);
}

/* ---- on the loop's thread ---- */

static uint64_t
shorten_round(uint64_t round_ms, uint64_t period_ms)
{
    return period_ms > 0 && period_ms / PERIOD_PARTS < round_ms ? period_ms / PERIOD_PARTS
                                                                : round_ms;
}

static uint64_t
round_interval_ms(const struct config *c)
{
    uint64_t ms = shorten_round(ROUND_INTERVALS * c->sync_interval, c->retention);
    for (uint32_t i = 0; i < c->topics.count; i++)
        ms = shorten_round(ms, c->topics.rule[i].retention_ms);
    return ms < ROUND_MS_MIN ? ROUND_MS_MIN : ms < ROUND_MS_MAX ? ms : ROUND_MS_MAX;
}

void
server_on_erase(void *ctx)
{
    struct server  *s = ctx;
    struct erasing *x = &s->embedded->erasing;
    if (s->life == LIFE_CLOSED)
        return;
    /* A running round may have passed the messages that are due now, so a new one follows it. */
    struct store_job *j   = store_job_new(JOB_ERASE);
    j->erase.begins_round = !x->is_stepping && mono_reached(server_now(s), x->round_at);
    if (j->erase.begins_round)
        x->round_at = mono_after(server_now(s), round_interval_ms(s->config));
    x->is_stepping = true;
    store_job_submit(s, j);
}

void
erasing_hurry(struct server *s)
{
    if (!s->embedded->erasing.is_stepping && s->embedded->store_worker && s->life != LIFE_CLOSED)
        loop_timer_set(s->loop, &s->embedded->erasing.timer, server_now(s));
}

void
on_erase_done(struct server *s, struct erase_job *j)
{
    struct erasing *x = &s->embedded->erasing;
    x->progress       = j->progress;
    if (j->was_hold_overdue)
        retention_hurry(s);
    if (j->kind != ERASE_STEP) {
        blob_drop((void *)(uintptr_t)j->rules.ctx);
        blob_drop((void *)(uintptr_t)j->deletions.ctx);
        x->round_at = (struct mono){0};
        erasing_hurry(s);
        return;
    }
    if (!j->more) {
        x->has_packed_writes = j->has_packed_writes;
        deleting_report(s);
    }
    struct mono at = x->round_at;
    if (x->commits != s->counters.commits)
        x->busy_until = mono_after(server_now(s), BUSY_MS);
    if (j->more && mono_reached(server_now(s), x->busy_until))
        at = server_now(s);
    else if (j->more)
        at = mono_after(server_now(s), j->took_ms < PAUSE_MS_MAX ? j->took_ms + 2 : PAUSE_MS_MAX);
    else if (x->progress.phase == DELETION_WAL || x->progress.phase == DELETION_FREE_PAGES)
        at = mono_min(at, mono_after(server_now(s), ROUND_MS_MIN));
    x->is_stepping = j->more;
    x->commits     = s->counters.commits;
    if (s->life != LIFE_CLOSED)
        loop_timer_set(s->loop, &x->timer, at);
}

static void
pass_to_store(struct server *s, struct erase_job job)
{
    if (s->embedded->store_worker) {
        struct store_job *j = store_job_new(JOB_ERASE);
        j->erase            = job;
        store_job_submit(s, j);
        return;
    }
    run_erase(s, &job);
    on_erase_done(s, &job);
}

void
server_erase_by_rules(struct server *s)
{
    if (s->life != LIFE_CLOSED)
        pass_to_store(s, (struct erase_job){.kind  = ERASE_SET_RULES,
                                            .rules = copy_rules(&s->config->topics)});
}

void
server_hold_log(struct server *s, uint64_t lsn)
{
    if (s->life != LIFE_CLOSED)
        pass_to_store(s, (struct erase_job){.kind = ERASE_SET_HOLD, .held_lsn = lsn});
}

void
server_settle_writes(struct server *s, const struct vector *settled)
{
    struct erase_job job = {.kind = ERASE_SETTLE};
    if (s->life != LIFE_CLOSED && vector_copy(&job.settled, settled) == ERR_OK)
        pass_to_store(s, job);
}

bool
server_has_packed_writes(const struct server *s)
{
    return s->embedded->erasing.has_packed_writes;
}

void
server_erase_deleted(struct server *s, const struct store_deletions *deletions)
{
    if (s->life == LIFE_CLOSED)
        return;
    if (deletions->ctx)
        blob_keep((void *)(uintptr_t)deletions->ctx);
    pass_to_store(s, (struct erase_job){.kind = ERASE_SET_DELETIONS, .deletions = *deletions});
}
