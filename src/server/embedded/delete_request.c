/* delete_request.c - turns an administrator's request into a deletion, or counts what that deletion
 * would cover.
 *
 * The heads are taken when the request arrives.  But a retained or newest message can outlive all
 * knowledge of its stream, so the reader's thread first looks for such messages, page by page, and
 * adds their marks to the heads.  It also counts the retained messages that the deletion covers,
 * because their subscribers are not told.  Then the deletion is stored.  A dry run counts all
 * messages instead. */
#include "server/embedded/delete_request.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/log/journal.h"
#include "core/topics/filter_cover.h"
#include "core/topics/side_record.h"
#include "core/types/page.h"
#include "core/types/vector.h"
#include "front/delays.h"
#include "front/layer_deletions.h"
#include "io/entropy.h"
#include "server/embedded/deleting.h"
#include "server/embedded/store_jobs.h"

enum {
    PAGE_BYTES         = 1 << 20,
    QUESTION_BYTES_MAX = 128 << 10,
    RETIRED_HEADS_MAX  = DELETION_MARKS_MAX / 2, /* further ones count if messages are left here */
};

struct conn *
delete_job_conn(const struct delete_job *j)
{
    struct conn *c = pool_find(&j->server->conns.pool, j->conn);
    return c && !conn_is_closing(c) && j->server->life != LIFE_CLOSED ? c : NULL;
}

/* The statistics ignore the heads, so any mark can stand for them. */
static void
write_question(struct delete_job *j)
{
    const struct delete_request *r   = &j->request;
    const struct mark            any = {1, 1};
    const struct deletion        d   = {.kind       = r->kind,
                                        .before     = r->before,
                                        .filter     = r->filter,
                                        .marks      = r->filter.n > 0 ? &any : r->ids,
                                        .mark_count = r->filter.n > 0 ? 1 : r->id_count};
    buf_reset(&j->body);
    if (j->further_count > 0) /* a preview of the first of them is better than none */
        j->result.question = str_cut(buf_str(j->further_body), 0, QUESTION_BYTES_MAX);
    else if (deletion_removes_readings(&d))
        j->result.question = deletion_record(&d, j->key, &j->body).body;
}

static void
free_job(struct delete_job *j)
{
    *j->slot = NULL;
    vector_fini(&j->visible);
    buf_fini(&j->heads);
    buf_fini(&j->body);
    blob_drop(j->request.targets);
    blob_drop(j->counted);
    blob_drop(j->earlier);
    if (j->check)
        j->layer->free_check(j);
    mem_free(j);
}

void
delete_job_finish(struct delete_job *j, enum err err)
{
    j->result.err = err;
    if (err == ERR_OK && j->request.is_dry_run && j->request.kind != DELETE_READINGS)
        write_question(j);
    if (delete_job_conn(j))
        j->done(delete_job_conn(j), &j->result);
    free_job(j);
}

void
delete_request_free_abandoned(struct deleting *x, bool frees_all)
{
    for (uint32_t i = 0; i < DELETE_JOBS_MAX; i++) {
        struct delete_job *j = x->jobs[i];
        if (j && (frees_all || (j->check && j->layer->is_asking(j) && !delete_job_conn(j))))
            free_job(j);
    }
}

void
delete_request_close_waiting(struct deleting *x)
{
    for (uint32_t i = 0; i < DELETE_JOBS_MAX; i++)
        if (x->jobs[i] && delete_job_conn(x->jobs[i]))
            conn_close(delete_job_conn(x->jobs[i]));
}

void
delete_request_on_stored(struct server *s, uint64_t id, enum err err)
{
    for (uint32_t i = 0; i < DELETE_JOBS_MAX; i++) {
        struct delete_job *j = s->embedded->deleting.jobs[i];
        if (j && j->id == id)
            delete_job_finish(j, err == ERR_OK ? ERR_OK : ERR_FULL);
    }
}

/* ---- counting ---- */

static void
count_message(void *ctx, const struct entry *e, uint64_t bytes, bool is_copy)
{
    struct delete_job *j = ctx;
    if (topic_is_internal(e->topic) || !deletions_cover(j->counted, e) ||
        deletions_cover(j->earlier, e))
        return;
    j->result.retained += j->census.table == CENSUS_RETAINED && bytes > e->headers.n &&
                          !str_starts(e->topic, STR(IMPORT_TOPICS));
    j->result.messages += !is_copy;
    j->result.bytes += is_copy ? 0 : bytes;
}

static void
run_count(struct background_work *w)
{
    struct delete_job *j = (struct delete_job *)w;
    j->result.err = store_census(server_store_reader(j->server), &j->census, count_message, j);
}

static void
store_deletion(struct delete_job *j)
{
    if (!deletion_fits(server_deletions(j->server), &j->record, 1)) {
        delete_job_finish(j, ERR_LIMIT);
        return;
    }
    struct record rows[1 + FURTHER_RECORDS_MAX] = {j->record};
    char          key[FURTHER_RECORDS_MAX][DELETION_KEY_BYTES];
    for (uint32_t i = 0; i < j->further_count; i++) {
        rows[1 + i]             = j->record;
        rows[1 + i].mark.stream = entropy_u64() >> 1 | 1;
        rows[1 + i].key         = deletion_key(rows[1 + i].mark.stream, key[i]);
        rows[1 + i].body        = buf_str(&j->further_body[i]);
    }
    deletion_log(delete_job_conn(j), &j->record);
    deleting_store_rows(j->server, rows, 1 + j->further_count);
}

static void
on_counted(struct background_work *w)
{
    struct delete_job *j = (struct delete_job *)w;
    if (j->result.err == ERR_OK && !j->census.is_done && delete_job_conn(j))
        server_start_background_read(j->server, w);
    else if (j->request.is_dry_run || !delete_job_conn(j))
        delete_job_finish(j, j->result.err == ERR_OK ? ERR_OK : ERR_IO);
    else /* also after an error, since the count is only for the answer */
        store_deletion(j);
}

static void
start_count(struct delete_job *j)
{
    const struct delayed_message *m;
    j->census.table = j->request.is_dry_run ? CENSUS_LOG : CENSUS_RETAINED;
    for (size_t at = 0; j->request.is_dry_run && (m = server_next_delayed(j->server, &at));)
        j->result.delayed += deletions_cover(
            j->counted, &(struct entry){.mark = m->id, .wall = m->accepted, .topic = m->topic});
    j->earlier = (struct deletions *)(uintptr_t)server_deletions(j->server);
    if (j->earlier)
        blob_keep(j->earlier);
    j->work = (struct background_work){run_count, on_counted};
    server_start_background_read(j->server, &j->work);
}

/* ---- making the deletion ---- */

static bool
knows_all_ids(const struct delete_request *r, const struct deletion *heads)
{
    for (uint32_t i = 0, k = 0; i < r->id_count; i++) {
        while (k < heads->mark_count && heads->marks[k].stream != r->ids[i].stream)
            k++;
        if (k == heads->mark_count || heads->marks[k].seq < r->ids[i].seq)
            return false;
    }
    return true;
}

static void
store_targets(struct delete_job *j, struct deletion d)
{
    struct deletion_rows rows = {0};
    bool                 fits = true;
    while (fits && deletion_take_target(&d, &j->request, rows.count))
        fits = deletion_rows_add(&rows, j->server, d);
    if (fits && deletion_fits(server_deletions(j->server), rows.at, rows.count)) {
        deletion_log(delete_job_conn(j), rows.at);
        deleting_store_rows(j->server, rows.at, rows.count);
    } else {
        delete_job_finish(j, ERR_LIMIT);
    }
    deletion_rows_fini(&rows);
}

static void
make_deletion(struct delete_job *j)
{
    struct delete_request *r     = &j->request;
    struct mark           *heads = (void *)j->heads.p;
    struct mark            ids[MERGED_IDS_MAX];

    struct deletion d = {.id     = j->id,
                         .kind   = r->kind,
                         .made   = j->made,
                         .before = r->before,
                         .filter = r->filter,
                         .marks  = heads};
    d.mark_count      = (uint32_t)(j->heads.n / sizeof *heads);
    r->id_count       = deletion_sort_marks(r->ids, r->id_count, false);
    if (!knows_all_ids(r, &d)) {
        delete_job_finish(j, ERR_NOTFOUND);
        return;
    }
    if (r->filter.n == 0) {
        d.filter     = STR("");
        d.marks      = ids;
        d.mark_count = deletion_merge_ids(r, server_deletions(j->server), ids);
    }
    if (d.mark_count == 0 || d.mark_count > DELETION_MARKS_MAX) { /* 0: the broker is empty */
        delete_job_finish(j, d.mark_count == 0 ? ERR_OK : ERR_LIMIT);
        return;
    }
    if (r->kind == DELETE_READINGS && j->layer) {
        j->layer->remove_readings(j, d);
        return;
    }
    if (r->targets) {
        store_targets(j, d);
        return;
    }
    struct buf replaced;
    buf_init(&replaced, 0);
    j->record        = deletion_record(&d, j->key, &j->body);
    j->record.origin = server_origin(j->server);
    j->counted       = deletions_add(NULL, &j->record, 1, &replaced);
    start_count(j);
    buf_fini(&replaced);
}

/* ---- finding the heads ---- */

void
delete_job_add_head(struct delete_job *j, struct mark m)
{
    if (m.stream > 0 && m.seq > 0 && (m.stream | m.seq) <= INT64_MAX) /* a row may be damaged */
        CHECK(buf_add(&j->heads, (struct str){(const uint8_t *)&m, sizeof m}) == ERR_OK);
}

static void
sort_heads(struct delete_job *j)
{
    j->heads.n =
        sizeof(struct mark) *
        deletion_sort_marks((void *)j->heads.p, (uint32_t)(j->heads.n / sizeof(struct mark)), true);
}

static void
add_known_heads(struct delete_job *j)
{
    const struct journal         *journal = broker_journal(server_broker(j->server));
    const struct deletions       *set     = server_deletions(j->server);
    const struct retired         *retired;
    const struct delayed_message *m;
    CHECK(vector_copy(&j->visible, broker_latest(server_broker(j->server))) == ERR_OK);
    for (uint32_t i = 0; i < j->visible.count; i++)
        delete_job_add_head(j, j->visible.at[i]);
    for (uint32_t at = 0, n = 0;
         n < RETIRED_HEADS_MAX && (retired = pool_next(&journal->retired, &at)); n++)
        delete_job_add_head(j, (struct mark){retired->id, retired->head});
    for (size_t at = 0; (m = server_next_delayed(j->server, &at));)
        if (!vector_has(&j->visible, m->id))
            delete_job_add_head(j, m->id);
    /* To replace an older deletion, the new one needs the streams that were forgotten since. */
    for (uint32_t i = 0; set && j->request.filter.n > 0 && i < set->count; i++) {
        const struct deletion *old = &set->at[i];
        if (old->filter.n == 0 || old->kind != j->request.kind ||
            old->mark_count > RETIRED_HEADS_MAX || !filter_covers(j->request.filter, old->filter))
            continue;
        for (uint32_t k = 0; k < old->mark_count; k++)
            if (!vector_has(&j->visible, old->marks[k]))
                delete_job_add_head(j, old->marks[k]);
    }
    if (j->layer)
        j->layer->add_heads(j);
}

void
delete_job_continue(struct delete_job *j)
{
    sort_heads(j);
    make_deletion(j);
}

static void
run_search(struct background_work *w)
{
    struct delete_job *j    = (struct delete_job *)w;
    const struct read  read = {
         .start = READ_KEPT, .lsn = j->next_page, .have = j->visible, .bytes_max = PAGE_BYTES};
    struct page *page;
    j->result.err = store_read(server_store_reader(j->server), &read, &page);
    if (j->result.err != ERR_OK)
        return;
    for (uint32_t i = 0; i < page->count; i++)
        delete_job_add_head(j, page->entry[i].mark);
    sort_heads(j);
    j->next_page = page->lsn_next;
    page_drop(page);
}

static void
on_searched(struct background_work *w)
{
    struct delete_job *j = (struct delete_job *)w;
    if (j->result.err != ERR_OK || !delete_job_conn(j))
        delete_job_finish(j, ERR_IO);
    else if (j->next_page != 0)
        server_start_background_read(j->server, w);
    else if (j->layer && j->request.id_count > 0 && j->request.kind == DELETE_EVERYTHING)
        j->layer->check_ids(j);
    else
        make_deletion(j);
}

enum err
embedded_start_deletion(struct conn *c, const struct delete_request *request, delete_done *done)
{
    struct server      *s    = c->server;
    struct delete_job **slot = s->embedded->deleting.jobs;
    enum err            e    = deleting_check_members(s, request->kind);
    if (e != ERR_OK)
        return e;
    if (s->embedded->disk_watch.gives_way)
        return ERR_IO;
    while (*slot)
        if (++slot == s->embedded->deleting.jobs + DELETE_JOBS_MAX)
            return ERR_BUSY;
    struct delete_job *j = *slot = mem_new(sizeof *j + request->filter.n + request->field.n);
    uint8_t           *text      = j->texts;

    *j                = (struct delete_job){.work    = {run_search, on_searched},
                                            .server  = s,
                                            .layer   = layers_deletions(s),
                                            .slot    = slot,
                                            .conn    = pool_handle(c),
                                            .id      = entropy_u64() >> 1 | 1,
                                            .done    = done,
                                            .request = *request,
                                            .result  = {.is_dry_run = request->is_dry_run},
                                            .made    = server_wall(s)};
    j->request.filter = str_copy(&text, request->filter);
    j->request.field  = request->field.n > 0 ? str_copy(&text, request->field) : STR("");
    if (request->targets)
        blob_keep(request->targets);
    vector_init(&j->visible);
    buf_init(&j->heads, 0);
    buf_init(&j->body, 0);
    add_known_heads(j);

    /* Deferred messages can be counted, and can leave the memory, only once they are on disk. */
    server_commit_deferred(s, STR(""));
    struct store_job *barrier = store_job_new(JOB_READ_AFTER);
    barrier->read             = mem_new(sizeof *barrier->read);
    barrier->read->kind       = READS_WORK;
    barrier->read->work       = &j->work;
    store_job_submit(s, barrier);
    return ERR_OK;
}
