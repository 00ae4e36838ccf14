/* commits.c - writes commits to the store, many in one transaction.
 *
 * A transaction costs an fsync, so the store's thread collects the commits that are queued and
 * writes them as one group. The loop's thread then reports the result of each commit. */
#include "server/embedded/store_jobs.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/types/page.h"
#include "io/clock.h"
#include "server/keys.h"
#include "server/access/access.h"
#include "server/peers/server_take.h"

/* a group ends at this many messages while retention has work */
enum { RETAINING_MESSAGES = 2048 };

/* ---- on the store's thread ---- */

static uint32_t
messages_of(const struct commit *c)
{
    return c->kind == COMMIT_BATCH ? c->batch->count : 1;
}

void
commit_group_add(struct server *s, struct commit_group *g, struct commit_job *j)
{
    g->job[g->count++] = j;
    g->messages += messages_of(&j->commit);
    if (g->count == COMMIT_GROUP_MAX || (s->embedded->retains && g->messages >= RETAINING_MESSAGES))
        commit_group_flush(s, g);
}

/* Commits the group together with a retention step, which then needs no fsync of its own. */
static void
commit_retain(struct server *s, const struct commit *commit, uint32_t count,
              struct commit_result *result, struct commit_job *last)
{
    struct retention policy  = retention_of(s);
    last->has_retention_step = store_commit_retain(
        s->embedded->store, commit, count, store_job_now(s), result, &policy, &last->retained);
    if (last->has_retention_step)
        s->embedded->retains = last->retained && last->retained->more;
}

void
commit_group_flush(struct server *s, struct commit_group *g)
{
    if (g->count == 0)
        return;
    struct commit        *commit = mem_new(g->count * sizeof *commit);
    struct commit_result *result = mem_new(g->count * sizeof *result);
    for (uint32_t i = 0; i < g->count; i++)
        commit[i] = g->job[i]->commit;
    g->job[0]->began_us = mono_us_now();
    if (s->embedded->retains)
        commit_retain(s, commit, g->count, result, g->job[g->count - 1]);
    else
        store_commit(s->embedded->store, commit, g->count, store_job_now(s), result);
    g->job[0]->ended_us = mono_us_now();
    for (uint32_t i = 0; i < g->count; i++) {
        g->job[i]->result = result[i];
        if (result[i].err != ERR_OK)
            continue;
        g->job[i]->users = access_read_updates(s, &commit[i]);
        records_find_watched(s, &commit[i], g->job[i]->is_alone, &g->job[i]->records);
    }
    g->job[0]->is_first      = true;
    g->job[0]->disk          = *store_disk(s->embedded->store);
    g->job[0]->wants_erasing = store_wants_erasing(s->embedded->store);
    g->count = g->messages = 0;
    mem_free(commit);
    mem_free(result);
}

/* ---- on the loop's thread ---- */

void
server_persist(struct server *s, const struct commit *commit)
{
    struct store_job *j = store_job_new(JOB_COMMIT);
    j->commit.commit    = *commit;
    j->commit.is_alone  = !server_has_others(s);
    if (commit->kind == COMMIT_BATCH)
        j->commit.commit.notes = keys_encode_batch(s->keys, commit->batch, s->wall);
    if (commit->kind == COMMIT_BATCH && j->commit.commit.notes)
        keys_on_storing(s->keys, j->commit.commit.notes);
    if (commit->kind == COMMIT_BATCH)
        j->commit.commit.notes = server_add_state_rows(s, commit->batch, j->commit.commit.notes);
    if (commit->kind == COMMIT_RECORDS)
        deleting_strip_rows(s, commit->records);
    buf_init(&j->commit.records, 0);
    s->counters.commits++;
    s->embedded->is_tidy = false;
    /* If the broker were killed between the commit and the PUSH, the client would repeat its QoS 2
     * publish at a peer that cannot recognise it. */
    if (s->embedded->held_job || (!j->commit.is_alone && server_is_own_qos2_commit(s, commit)))
        store_job_hold(s, j);
    else if (commit->is_followed || s->embedded->is_saving_state)
        worker_stage(s->embedded->store_worker, j);
    else
        store_job_submit(s, j);
}

enum err
server_commit_deferred(struct server *s, struct str filter)
{
    if (broker_deferred_bytes(s->embedded->broker) == 0)
        return ERR_NOTFOUND;
    return server_step(s, &(struct fact){.kind = FACT_COMMIT, .commit = {filter}}).err;
}

/* Local state names positions in the log, which other messages would take after a crash.  So it is
 * written behind the deferred messages, and fails if those cannot be written. */
void
embedded_save_state(struct server *s, struct local_state_list *list)
{
    s->embedded->is_saving_state = true;
    enum err e = list->fallback_room > 0 ? ERR_OK : server_commit_deferred(s, STR(""));
    s->embedded->is_saving_state = false;
    if (e == ERR_FULL) {
        blob_drop(list);
        mqtt_server_on_saved(s->mqtt, e);
        return;
    }
    server_persist(s, &(struct commit){.kind = COMMIT_NOTES, .notes = list});
}

/* Reports the result to core. Local state goes to its writer instead, since core does not know
 * about it. */
static void
report_commit(struct server *s, const struct commit_job *j)
{
    struct fact fact = {
        .kind      = FACT_PERSISTED,
        .persisted = {j->commit.id, j->result.err, j->result.lsn_first, j->result.is_supplied,
                      j->result.has_rulings ? &j->result.rulings : NULL},
    };
    if (j->commit.kind == COMMIT_NOTES && j->commit.notes->fallback_room > 0)
        return;
    if (j->commit.kind == COMMIT_NOTES && j->commit.id == QUIET_TIME_COMMIT)
        quiet_time_on_saved(s, j->result.err);
    else if (j->commit.kind == COMMIT_NOTES)
        mqtt_server_on_saved(s->mqtt, j->result.err);
    else
        server_step(s, &fact);
}

void
on_commit_done(struct server *s, struct commit_job *j)
{
    if (j->result.err != ERR_OK)
        s->counters.commits_failed++;
    if (j->is_first) {
        s->counters.commit_groups++;
        durations_add(&s->counters.commit, j->ended_us - j->began_us, 1);
    }
    access_apply_updates(s, j->users);
    if (j->commit.kind == COMMIT_BATCH && j->commit.notes) {
        if (j->result.err == ERR_OK)
            keys_on_stored(s->keys, j->commit.notes, s->wall);
        else
            keys_on_not_stored(s->keys, j->commit.notes);
        s->answered = true; /* repetitions of these messages may go on */
    }
    if (j->is_first) /* before the report: core seals the next batch only if the disk has room */
        server_looked(s, &j->disk);
    bool is_from_deleting = j->commit.kind == COMMIT_RECORDS && j->commit.id == 0;
    if (j->commit.kind == COMMIT_RECORDS)
        deleting_on_rows(s, &j->commit, j->result.err);
    if (!is_from_deleting)
        report_commit(s, j);
    if (!is_from_deleting && j->result.err == ERR_OK && s->life != LIFE_CLOSED)
        server_dispatch_records(s, &j->commit, buf_str(&j->records));
    if (j->commit.kind == COMMIT_BATCH && j->result.err == ERR_OK)
        LAYERS_EACH (l, s, on_batch_stored)
            l->on_batch_stored(s, j->commit.batch, j->result.lsn_first);
    buf_fini(&j->records);
    if (j->has_retention_step)
        on_retain_carried(s, j->retained);
    if (j->wants_erasing)
        erasing_hurry(s);
    commit_drop(&j->commit);
}
