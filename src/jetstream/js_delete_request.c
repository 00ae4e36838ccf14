/* js_delete_request.c - turns an administrator's request into a deletion, or counts what that
 * deletion would cover.  The deletion lists the heads of all logs, and that of the records, which
 * gives delayed messages their ids. */
#include "jetstream/removal.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/types/vector.h"
#include "core/types/types_delayed.h"
#include "io/entropy.h"
#include "jetstream/heads.h"

#define END_OF_9999_MS INT64_C(253402300799999)

struct js_delete_job {
    struct head_wait       wait;
    struct jetstream      *js;
    struct js_delete_job **slot;
    uint64_t               conn, id;
    delete_done           *done;
    struct delete_request  request;
    struct delete_result   result;
    bool                   has_heads;
    struct mono            written_at;
    struct deletion_rows   unconfirmed;
    struct deletion_walk  *walk; /* of a dry run */
    uint8_t                filter[TOPIC_BYTES_MAX];
};

static void
finish_job(struct js_delete_job *j, enum err err)
{
    struct conn *c = js_find_conn(j->js, j->conn);
    j->result.err  = err;
    if (c)
        j->done(c, &j->result);
    *j->slot = NULL;
    deletion_walk_free(j->walk);
    deletion_rows_fini(&j->unconfirmed);
    blob_drop(j->request.targets);
    mem_free(j);
}

static void
count_delayed(void *ctx, const struct record *r)
{
    struct js_delete_job *j = ctx;
    j->result.delayed +=
        deletions_cover_record(j->walk->set, r) && !deletions_cover_record(j->js->deletions, r);
}

static void
on_counted(void *ctx)
{
    struct js_delete_job *j = ctx;
    j->result.messages      = j->walk->messages;
    j->result.bytes         = j->walk->bytes;
    js_records_each(j->js, STR(DELAY_RECORDS), count_delayed, j);
    finish_job(j, ERR_OK);
}

/* All records leave in one turn, so a client that goes away cannot divide them. */
static enum err
write_deletion(struct js_delete_job *j, const struct conn *c, struct deletion d)
{
    struct deletion_rows *rows = &j->unconfirmed;
    while (deletion_take_target(&d, &j->request, rows->count))
        if (!deletion_rows_add(rows, j->js->server, d))
            return ERR_LIMIT;
    if (!deletion_fits(j->js->deletions, rows->at, rows->count))
        return ERR_LIMIT;
    for (uint32_t i = 0; i < rows->count; i++) {
        enum err e = js_deleting_write(j->js, rows->at[i].key, rows->at[i].body);
        if (e != ERR_OK && i > 0)
            return js_unavailable(j->js, "only some of the series are deleted, because the servers "
                                         "are busy: repeat the request");
        if (e != ERR_OK)
            return e == ERR_LIMIT ? e : log_unavailable(&j->js->bucket[BUCKET_RECORDS]);
        if (i == 0)
            deletion_log(c, rows->at);
    }
    j->written_at = js_now(j->js);
    return ERR_OK;
}

static enum err
make_deletion(struct js_delete_job *j, const struct conn *c)
{
    struct jetstream            *js      = j->js;
    const struct log            *records = &js->bucket[BUCKET_RECORDS];
    const struct delete_request *r       = &j->request;
    struct mark                  marks[MERGED_IDS_MAX];
    struct deletion              d = {.id     = j->id,
                                      .made   = server_wall(js->server),
                                      .before = r->before,
                                      .filter = r->filter,
                                      .marks  = marks};
    for (const struct mark *id = r->ids; id < r->ids + r->id_count; id++)
        if (!vector_has(&js->heads, *id) && (id->stream != records->id || id->seq > records->head))
            return ERR_NOTFOUND;
    if (r->filter.n == 0) {
        d.mark_count = deletion_merge_ids(r, r->is_dry_run ? NULL : js->deletions, marks);
    } else {
        marks[d.mark_count++] = (struct mark){records->id, records->head};
        for (uint32_t i = 0; i < js->streams; i++)
            if (js->log[i].head > 0)
                marks[d.mark_count++] = (struct mark){js->log[i].id, js->log[i].head};
        d.mark_count = deletion_sort_marks(marks, d.mark_count, true);
    }
    if (!r->is_dry_run)
        return write_deletion(j, c, d);
    j->walk = deletion_walk_new(js, &d, false, on_counted, j);
    return ERR_OK;
}

static void
on_heads(struct head_wait *w, enum err err)
{
    struct js_delete_job *j = LIST_OF(w, struct js_delete_job, wait);
    const struct conn    *c = js_find_conn(j->js, j->conn);
    j->has_heads            = true;
    if (c && err == ERR_OK)
        err = make_deletion(j, c);
    if (!c || err != ERR_OK)
        finish_job(j, err);
}

enum err
js_delete(struct conn *c, const struct delete_request *request, delete_done *done)
{
    struct jetstream      *js   = c->server->jetstream;
    struct js_delete_job **slot = js->delete_jobs;
    while (*slot)
        if (++slot == js->delete_jobs + DELETE_JOBS_MAX)
            return ERR_BUSY;
    struct js_delete_job *j = *slot = mem_new(sizeof *j);
    uint8_t              *text      = j->filter;

    *j                = (struct js_delete_job){.js      = js,
                                               .slot    = slot,
                                               .conn    = pool_handle(c),
                                               .id      = entropy_u64() >> 1 | 1,
                                               .done    = done,
                                               .request = *request,
                                               .result  = {.is_dry_run = request->is_dry_run}};
    j->request.filter = str_copy(&text, request->filter);
    if (request->targets)
        blob_keep(request->targets);
    /* This engine has no statistics, so the kind that all releases know has the same effect, if a
     * limit of the time makes it spare the side records. */
    if (request->kind == DELETE_MESSAGES_ONLY) {
        j->request.kind = DELETE_EVERYTHING;
        if (request->filter.n > 0 && request->before.ms > END_OF_9999_MS)
            j->request.before.ms = END_OF_9999_MS;
    }
    heads_refresh_all(js, &j->wait, on_heads);
    return ERR_OK;
}

void
js_delete_on_stored(struct jetstream *js, uint64_t id)
{
    for (uint32_t i = 0; i < DELETE_JOBS_MAX; i++) {
        struct js_delete_job *j = js->delete_jobs[i];
        for (uint32_t k = 0; j && k < j->unconfirmed.count; k++) {
            if (j->unconfirmed.at[k].mark.stream != id)
                continue;
            j->unconfirmed.at[k] = j->unconfirmed.at[--j->unconfirmed.count];
            j->written_at        = js_now(js);
            if (j->unconfirmed.count == 0)
                finish_job(j, ERR_OK);
            return;
        }
    }
}

void
js_delete_tick(struct jetstream *js)
{
    for (uint32_t i = 0; i < DELETE_JOBS_MAX; i++) {
        struct js_delete_job *j = js->delete_jobs[i];
        if (j && j->has_heads &&
            (!js_find_conn(js, j->conn) ||
             js_has_elapsed(js, j->walk ? j->walk->progress_at : j->written_at, JS_GIVE_UP_MS)))
            finish_job(j, js_unavailable(js, "the servers have not confirmed the request, which "
                                             "may still take effect: repeat it"));
    }
}
