/* deleted.c - tells what a deletion would remove from the statistics, for a dry run or an undo. */
#include "history/server/statistician_private.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/types/types_text.h"
#include "front/deletions.h"
#include "front/render.h"
#include "history/server/statistics.h"
#include "history/store/footprint.h"

#define UNREADABLE "{\"problem\":\"its statistics cannot be read now; see 'hearsay status'\"}"

enum { REPAIR_WAIT_MS = 10000 };

struct preview_job {
    struct statistics_job job;
    struct deletions     *set; /* has only the deletion or the removals in question */
    preview_done         *done;
    void                 *ctx;
    struct buf            object;
    bool                  is_busy; /* the job runs again until the deadline */
    struct mono           deadline;
};

static void
render_times(struct buf *out, struct span times)
{
    char since[WALL_TEXT_BYTES], until[WALL_TEXT_BYTES];
    wall_text((struct wall){times.from}, since);
    wall_text((struct wall){times.until}, until);
    buf_sayf(out, ",\"since\":\"%s\",\"until\":\"%s\"", since, until);
}

static void
render_preview(struct buf *out, const struct deletion_preview *p)
{
    buf_sayf(out, "{\"count\":%u", p->series_count);
    if (p->series_count > 0)
        render_times(out, p->times);
    if (p->unlocated_count > 0)
        buf_sayf(out, ",\"unlocated\":%u", p->unlocated_count);
    render(out, STR(",\"series\":["));
    for (const struct previewed_series *s = p->named; s < p->named + p->named_count; s++) {
        buf_sayf(out, "%s{\"topic\":", s > p->named ? "," : "");
        render_text(out, s->topic);
        render(out, STR(",\"field\":"));
        render_text(out, s->field);
        render_times(out, s->times);
        render(out, s->is_widened ? STR(",\"widened\":true") : STR(""));
        render(out, s->is_hidden ? STR(",\"hidden\":true}") : STR("}"));
    }
    render(out, STR("]}"));
}

static void
run_preview(struct statistics_job *job, struct statistics *st)
{
    struct preview_job     *j = (struct preview_job *)job;
    struct deletion_preview preview;
    enum err e = j->set->removal_count > 0 ? statistics_preview_removals(st, j->set, &preview)
                                           : statistics_preview_deletion(st, j->set->at, &preview);
    if (e != ERR_OK)
        render(&j->object, STR(UNREADABLE));
    else if (preview.series_count > 0 || preview.unlocated_count > 0)
        render_preview(&j->object, &preview);
}

static void
run_check(struct statistics_job *job, struct statistics *st)
{
    struct preview_job *j     = (struct preview_job *)job;
    struct undo_check   check = {0};
    enum err            e     = statistics_check_undo(st, j->set->at, &check);
    j->is_busy                = e == ERR_BUSY;
    buf_reset(&j->object);
    if (e != ERR_OK)
        render(&j->object, STR(UNREADABLE));
    else
        buf_sayf(&j->object,
                 "{\"readings\":%llu,\"bare\":%llu,\"unlocated\":%llu,\"replaced\":%d,\"found\":\"%"
                 ".*s\"}",
                 (unsigned long long)check.reading_count, (unsigned long long)check.bare_count,
                 (unsigned long long)check.unlocated_count, check.has_replaced,
                 STR_ARG(check.found.n > FOOTPRINT_BYTES_MAX ? STR(FOOTPRINT_TOO_LONG)
                                                             : buf_str(&check.found)));
    buf_fini(&check.found);
}

static void
on_previewed(struct statistics_job *job, struct server *s)
{
    struct preview_job *j = (struct preview_job *)job;
    if (j->is_busy && job->status.is_repairing && s->life != LIFE_CLOSED &&
        !mono_reached(server_now(s), j->deadline)) {
        statistician_count(s);
        statistician_submit(s, job);
        return;
    }
    s->statistician->client_job_count--;
    j->done(s, j->ctx, buf_str(&j->object));
    blob_drop(j->set);
    buf_fini(&j->object);
    mem_free(j);
}

static void
start_job(struct server *s, struct str                                             body,
          void (*run)(struct statistics_job *, struct statistics *), preview_done *done, void *ctx)
{
    struct statistician *x = s->statistician;
    if (!x || !x->statistics) {
        done(s, ctx, STR(""));
        return;
    }
    if (x->client_job_count >= CLIENT_JOBS_MAX || s->life == LIFE_CLOSED) {
        done(s, ctx, STR("{\"problem\":\"its statistics are busy; try again\"}"));
        return;
    }
    struct deletions *set = deletions_parse(body);
    if (!set || (set->id_count > DELETE_IDS_MAX && set->at->kind != DELETE_UNDO)) {
        blob_drop(set);
        done(s, ctx, STR("{\"problem\":\"that broker does not know such deletions; upgrade it\"}"));
        return;
    }
    struct preview_job *j = mem_new(sizeof *j);
    j->job                = (struct statistics_job){.run = run, .done = on_previewed};
    j->set                = set;
    j->done               = done;
    j->ctx                = ctx;
    j->deadline           = mono_after(server_now(s), REPAIR_WAIT_MS);
    x->client_job_count++;
    statistician_submit_after_batches(s, &j->job);
}

void
server_preview_deletion(struct server *s, struct str body, preview_done *done, void *ctx)
{
    start_job(s, body, run_preview, done, ctx);
}

void
server_check_undo(struct server *s, struct str body, preview_done *done, void *ctx)
{
    start_job(s, body, run_check, done, ctx);
}
