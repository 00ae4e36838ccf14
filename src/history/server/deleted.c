/* deleted.c - the history's part in deletions (front/layer_deletions.h). */
#include "history/server/statistician_private.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/types/types_text.h"
#include "front/deletions.h"
#include "front/inquiry.h"
#include "front/layer_deletions.h"
#include "front/render.h"
#include "front/users.h"
#include "history/decode/influx_topic.h"
#include "history/server/renames.h"
#include "history/server/statistics.h"
#include "history/server/undo.h"
#include "history/store/footprint.h"
#include "server/deletion_request.h"

#define UNREADABLE "{\"problem\":\"its statistics cannot be read now; see 'hearsay status'\"}"

enum { REPAIR_WAIT_MS = 10000 };

/* ---- what a deletion would remove from the statistics, for a dry run or an undo ---- */

struct preview_job {
    struct statistics_job job;
    void (*run_search)(struct statistics_job *job, struct statistics *st);
    struct deletions *set; /* has only the deletion or the removals in question */
    preview_done     *done;
    void             *ctx;
    struct buf        object;
    bool              is_busy; /* the job runs again until the deadline */
    struct mono       deadline;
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

/* A search begins by emptying the buffer, so other jobs get their turns while a bulk leaves it. */
static void
run_after_bulk(struct statistics_job *job, struct statistics *st)
{
    if (statistics_commit_slice(st))
        return;
    job->run = ((struct preview_job *)job)->run_search;
    job->run(job, st);
}

static void
on_previewed(struct statistics_job *job, struct server *s)
{
    struct preview_job *j = (struct preview_job *)job;
    if (job->run == run_after_bulk && s->life != LIFE_CLOSED) {
        statistician_submit(s, job);
        return;
    }
    if (job->run == run_after_bulk)
        render(&j->object, STR(UNREADABLE));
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

/* docs/reference/HTTP-CALLS.md describes the object of a dry run.  That of an undo has the members
 * of struct undo_check. */
static void
start_preview(struct server *s, const struct inquiry *q, preview_done *done, void *ctx)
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
    struct deletions *set = deletions_parse(q->text);
    if (!set || (set->id_count > DELETE_IDS_MAX && set->at->kind != DELETE_UNDO)) {
        blob_drop(set);
        done(s, ctx, STR("{\"problem\":\"that broker does not know such deletions; upgrade it\"}"));
        return;
    }
    struct preview_job *j = mem_new(sizeof *j);
    j->job.run            = run_after_bulk;
    j->run_search         = q->kind == INQUIRY_UNDO ? run_check : run_preview;
    j->job.done           = on_previewed;
    j->set                = set;
    j->done               = done;
    j->ctx                = ctx;
    j->deadline           = mono_after(server_now(s), REPAIR_WAIT_MS);
    x->client_job_count++;
    statistician_submit_after_batches(s, &j->job);
}

/* ---- requests ---- */

static void
add_heads(struct delete_job *j)
{
    const struct ids *seen = statistician_seen(j->server); /* readings outlive their streams */
    for (size_t i = 0; i < seen->count; i++)
        delete_job_add_head(j, (struct mark){seen->at[i].stream, seen->at[i].last});
    /* Statistics may have outlived the whole log, and a deletion needs at least one head. */
    if (j->heads.n == 0 && server_statistics_report(j->server).state)
        delete_job_add_head(j, (struct mark){j->id, 1});
}

/* One statement of InfluxQL can make thousands, so written points get only half of the room. */
static bool
removals_fit(const struct delete_job *j, const struct deletion_rows *rows)
{
    const struct deletions *set      = server_deletions(j->server);
    struct buf              replaced = {0};
    struct deletions       *grown    = deletions_add(set, rows->at, rows->count, &replaced);
    size_t                  bytes = 0, written_bytes = 0, written_count = 0;
    for (const struct deletion *d = grown->at; d < grown->at + grown->count; d++) {
        if (d->kind != DELETE_READINGS)
            continue;
        bytes += deletion_bytes(d);
        if (influx_topic_has_prefix(d->filter) && influx_topic_has_prefix(j->request.filter)) {
            written_bytes += deletion_bytes(d);
            written_count++;
        }
    }
    bool fits = (grown->removal_count <= READING_REMOVALS_MAX &&
                 bytes <= READING_REMOVALS_BYTES_MAX && written_count <= READING_REMOVALS_MAX / 2 &&
                 written_bytes <= READING_REMOVALS_BYTES_MAX / 2) ||
                (set && grown->removal_count <= set->removal_count);
    blob_drop(grown);
    buf_fini(&replaced);
    return fits;
}

/* A removal is needless once its whole topic is deleted.  Adds a retirement of such removals, and
 * returns true if the rows then fit.  Release 0.4.0 obeys a retirement, so the sets stay equal. */
static bool
make_room(const struct delete_job *j, struct deletion_rows *rows)
{
    const struct deletions *set   = server_deletions(j->server);
    struct mark            *ids   = mem_new(DELETION_MARKS_MAX * sizeof *ids);
    uint32_t                count = 0;
    for (uint32_t i = 0; set && i < set->count && count < DELETION_MARKS_MAX; i++) {
        const struct deletion *d     = &set->at[i];
        const struct deletion  by_id = {.marks = set->ids, .mark_count = set->id_count};
        struct entry           last  = {.topic = d->filter, .wall = {DELETION_ANY_TIME.ms - 1}};
        bool                   is_needless = d->kind == DELETE_READINGS;
        for (uint32_t k = 0; is_needless && k < d->mark_count; k++) {
            last.mark = d->marks[k];
            is_needless =
                deletions_cover_readings(set, &last) && !deletion_has_id(&by_id, last.mark);
        }
        if (is_needless)
            ids[count++] = (struct mark){d->id, 1};
    }
    const struct deletion retirement = {.made       = j->made,
                                        .before     = DELETION_ANY_TIME,
                                        .filter     = STR(DELETION_RETIREMENT),
                                        .marks      = ids,
                                        .mark_count = deletion_sort_marks(ids, count, false)};

    bool fits =
        count > 0 && deletion_rows_add(rows, j->server, retirement) && removals_fit(j, rows);
    mem_free(ids);
    return fits;
}

static void
store_removals(struct delete_job *j, struct deletion_rows *rows, uint32_t count)
{
    const struct str user = conn_caller_name(delete_job_conn(j));
    if (count == 0 || (!removals_fit(j, rows) && !make_room(j, rows))) {
        delete_job_finish(j, ERR_LIMIT);
    } else if (j->request.is_dry_run) {
        for (uint32_t i = 0; i < count; i++)
            buf_sayf(&j->body, "%.*s%c", STR_ARG(rows->at[i].body), '\0');
        j->result.question = buf_str(&j->body);
        delete_job_finish(j, ERR_OK);
    } else {
        tracef(TRACE_INFO, "%.*s removes readings with the record %.*s", STR_ARG(user),
               STR_ARG(rows->at->key));
        deleting_store_rows(j->server, rows->at, rows->count);
    }
}

/* Each name that the series has had gets a removal of its own, and one commit stores them all.  A
 * preview ignores the heads, so a dry run sends only one. */
static void
make_removals(struct delete_job *j, struct deletion d)
{
    struct deletion_rows rows = {0};
    bool                 fits = true;
    d.mark_count              = j->request.is_dry_run ? 1 : d.mark_count;
    for (uint32_t index = 0; fits && deletion_take_target(&d, &j->request, index); index++) {
        struct series_part part[REMOVALS_AT_ONCE] = {
            {{d.filter, d.field}, {d.since.ms, d.before.ms}}};
        uint32_t count = renames_find_parts(server_renames(j->server), part, REMOVALS_AT_ONCE);
        fits           = count > 0;
        for (uint32_t i = 0; fits && i < count; i++) {
            d.filter    = part[i].name.topic;
            d.field     = part[i].name.field;
            d.since.ms  = part[i].times.from;
            d.before.ms = part[i].times.until;
            fits        = deletion_rows_add(&rows, j->server, d);
        }
    }
    store_removals(j, &rows, fits ? rows.count : 0);
    deletion_rows_fini(&rows);
}

const struct layer_deletions history_deletions = {
    .add_heads       = add_heads,
    .remove_readings = make_removals,
    .check_ids       = undo_begin,
    .is_asking       = undo_is_asking,
    .free_check      = undo_free,
    .preview         = start_preview,
    .finished        = statistician_finished,
    .finish_soon     = statistician_commit_soon,
    .has_noted       = statistician_has_noted,
    .has_erased      = statistician_has_erased,
};
