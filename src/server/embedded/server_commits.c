#include "server/embedded/server_store.h"

#include "core/types/page.h"
#include "io/clock.h"
#include "server/keys.h"
#include "server/access/server_access.h"
#include "server/peers/server_take.h"

enum { RETAINING_MESSAGES = 2048 }; /* in one transaction, while retention has something to take */

/* ---- on the store's thread ---- */

static uint32_t
messages_of(const struct commit *c)
{
    return c->kind == COMMIT_BATCH ? c->batch->count : 1;
}

void
group_add(struct server *s, struct commit_group *g, struct commit_job *j)
{
    g->job[g->count++] = j;
    g->messages += messages_of(&j->commit);
    if (g->count == GROUP_MAX || (s->embedded->retains && g->messages >= RETAINING_MESSAGES))
        group_commit(s, g);
}

/* A step of retention that goes with a group needs no sync of its own. */
static void
commit_retain(struct server *s, const struct commit *commit, uint32_t count,
              struct commit_result *result, struct commit_job *last)
{
    struct retention policy = retention_of(s);
    last->carried = store_commit_retain(s->embedded->store, commit, count, store_job_now(s), result,
                                        &policy, &last->retained);
    if (last->carried)
        s->embedded->retains = last->retained && last->retained->more;
}

void
group_commit(struct server *s, struct commit_group *g)
{
    struct commit        commit[GROUP_MAX];
    struct commit_result result[GROUP_MAX];
    if (g->count == 0)
        return;
    for (uint32_t i = 0; i < g->count; i++)
        commit[i] = g->job[i]->commit;
    uint64_t began = mono_us_now();
    if (s->embedded->retains)
        commit_retain(s, commit, g->count, result, g->job[g->count - 1]);
    else
        store_commit(s->embedded->store, commit, g->count, store_job_now(s), result);
    g->job[0]->took_us = mono_us_now() - began;
    for (uint32_t i = 0; i < g->count; i++) {
        g->job[i]->result = result[i];
        if (result[i].err != ERR_OK)
            continue;
        g->job[i]->users = access_read(s, &commit[i]);
        records_note(&commit[i], g->job[i]->is_alone, &g->job[i]->records);
    }
    g->job[0]->leads = true;
    g->job[0]->disk  = *store_disk(s->embedded->store);
    g->count = g->messages = 0;
}

/* ---- on the loop's thread ---- */

void
server_persist(struct server *s, const struct commit *commit)
{
    struct store_job *j = store_job_new(JOB_COMMIT);
    j->commit.commit    = *commit;
    j->commit.is_alone  = !server_has_others(s);
    if (commit->kind == COMMIT_BATCH)
        j->commit.commit.notes = keys_note(s->keys, commit->batch, s->wall);
    buf_init(&j->commit.records, 0);
    s->counters.commits++;
    s->embedded->is_tidy = false;
    store_job_give(s, j);
}

void
embedded_note(struct server *s, struct note_list *list)
{
    server_persist(s, &(struct commit){.kind = COMMIT_NOTES, .notes = list});
}

/* Core knows nothing of notes. */
static void
tell_of_commit(struct server *s, const struct commit_job *j)
{
    struct fact fact = {
        .kind      = FACT_PERSISTED,
        .persisted = {j->commit.id, j->result.err, j->result.lsn_first},
    };
    if (j->commit.kind == COMMIT_NOTES)
        mqtt_home_noted(s->mqtt, j->result.err);
    else
        server_step(s, &fact);
}

void
on_commit_done(struct server *s, struct commit_job *j)
{
    if (j->result.err != ERR_OK)
        s->counters.commits_failed++;
    if (j->leads) {
        s->counters.commit_groups++;
        durations_add(&s->counters.commit, j->took_us, 1);
    }
    access_take(s, j->users);
    if (j->commit.kind == COMMIT_BATCH && j->commit.notes && j->result.err == ERR_OK)
        keys_noted(s->keys, j->commit.notes, s->wall);
    if (j->leads) /* first: core seals the next batch only if the disk has room */
        server_looked(s, &j->disk);
    tell_of_commit(s, j);
    if (j->result.err == ERR_OK && s->life != LIFE_CLOSED)
        server_tell_records(s, &j->commit, buf_str(&j->records), j->result.lsn_first);
    buf_fini(&j->records);
    if (j->carried)
        on_retain_carried(s, j->retained);
    commit_drop(&j->commit);
}
