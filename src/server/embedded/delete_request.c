/* delete_request.c - turns an administrator's request into a deletion, or counts what that deletion
 * would cover.
 *
 * The heads are taken when the request arrives.  But a retained or newest message can outlive all
 * knowledge of its stream, so the reader's thread first looks for such messages, page by page, and
 * adds their marks to the heads.  It also counts the retained messages that the deletion covers,
 * because their subscribers are not told.  Then the deletion is stored.  A dry run counts all
 * messages instead.
 *
 * Ids that belong to imports get further records, which are stored in the same commit (undo.h). */
#include "server/embedded/deleting.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/log/journal.h"
#include "core/topics/filter_cover.h"
#include "core/types/page.h"
#include "core/types/vector.h"
#include "front/delays.h"
#include "history/server/renames.h"
#include "history/server/statistics.h"
#include "front/users.h"
#include "io/entropy.h"
#include "history/series/ids.h"
#include "server/embedded/store_jobs.h"
#include "history/server/undo.h"
#include "history/server/statistician.h"

enum {
    PAGE_BYTES         = 1 << 20,
    QUESTION_BYTES_MAX = 128 << 10,
    RETIRED_HEADS_MAX  = DELETION_MARKS_MAX / 2, /* further ones count if messages are left here */
};

struct delete_job {
    struct background_work work;
    struct server         *server;
    struct delete_job    **slot;
    uint64_t               conn, id;
    delete_done           *done;
    struct delete_request  request;
    struct delete_result   result;
    struct wall            made;
    struct vector          visible;   /* with the heads that peers have announced */
    struct buf             heads;     /* an array of struct mark, which run_search() sorts */
    uint64_t               next_page; /* of the messages outside the log; 0 after the last */
    struct deletions      *counted, *earlier; /* the request's own deletion, and the broker's */
    struct buf             body;              /* of `record` */
    struct record          record;
    char                   key[DELETION_KEY_BYTES];
    struct census_cursor   census;
    struct undo            undo;
    uint8_t                texts[TOPIC_BYTES_MAX + FIELD_PATH_BYTES_MAX];
};

static struct conn *
conn_of(const struct delete_job *j)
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
    if (j->undo.body_count > 0) /* a preview of its first footprints is better than none */
        j->result.question = str_cut(buf_str(j->undo.body), 0, QUESTION_BYTES_MAX);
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
    blob_drop(j->counted);
    blob_drop(j->earlier);
    undo_fini(&j->undo);
    mem_free(j);
}

static void
finish_job(struct delete_job *j, enum err err)
{
    j->result.err = err;
    if (err == ERR_OK && j->request.is_dry_run && j->request.kind != DELETE_READINGS)
        write_question(j);
    if (conn_of(j))
        j->done(conn_of(j), &j->result);
    free_job(j);
}

void
delete_request_free_abandoned(struct deleting *x, bool frees_all)
{
    for (uint32_t i = 0; i < DELETE_JOBS_MAX; i++)
        if (x->jobs[i] &&
            (frees_all || (undo_is_asking(&x->jobs[i]->undo) && !conn_of(x->jobs[i]))))
            free_job(x->jobs[i]);
}

void
delete_request_on_stored(struct server *s, uint64_t id, enum err err)
{
    for (uint32_t i = 0; i < DELETE_JOBS_MAX; i++) {
        struct delete_job *j = s->embedded->deleting.jobs[i];
        if (j && j->id == id)
            finish_job(j, err == ERR_OK ? ERR_OK : ERR_FULL);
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
    j->result.retained += j->census.table == CENSUS_RETAINED && bytes > e->headers.n;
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
    if (!deletion_fits(server_deletions(j->server), &j->record)) {
        finish_job(j, ERR_LIMIT);
        return;
    }
    struct record rows[1 + UNDO_RECORDS_MAX] = {j->record};
    char          key[UNDO_RECORDS_MAX][DELETION_KEY_BYTES];
    for (uint32_t i = 0; i < j->undo.body_count; i++) {
        rows[1 + i]             = j->record;
        rows[1 + i].mark.stream = entropy_u64() >> 1 | 1;
        rows[1 + i].key         = deletion_key(rows[1 + i].mark.stream, key[i]);
        rows[1 + i].body        = buf_str(&j->undo.body[i]);
    }
    deletion_log(conn_of(j), &j->record);
    deleting_store_rows(j->server, rows, 1 + j->undo.body_count);
}

static void
on_counted(struct background_work *w)
{
    struct delete_job *j = (struct delete_job *)w;
    if (j->result.err == ERR_OK && !j->census.is_done && conn_of(j))
        server_start_background_read(j->server, w);
    else if (j->request.is_dry_run || !conn_of(j))
        finish_job(j, j->result.err == ERR_OK ? ERR_OK : ERR_IO);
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
store_removals(struct delete_job *j, const struct record *rows, uint32_t count)
{
    const struct str user = conn_caller_name(conn_of(j));
    if (count == 0 || !deletion_removals_fit(server_deletions(j->server), rows, count)) {
        finish_job(j, ERR_LIMIT);
    } else if (j->request.is_dry_run) {
        for (uint32_t i = 0; i < count; i++)
            buf_sayf(&j->body, "%.*s%c", STR_ARG(rows[i].body), '\0');
        j->result.question = buf_str(&j->body);
        finish_job(j, ERR_OK);
    } else {
        tracef(TRACE_INFO, "%.*s removes readings with the record %.*s", STR_ARG(user),
               STR_ARG(rows->key));
        deleting_store_rows(j->server, rows, count);
    }
}

/* Each name that the series has had gets a removal of its own, and one commit stores them all.  A
 * preview ignores the heads, so a dry run sends only one. */
static void
make_removals(struct delete_job *j, struct deletion d)
{
    const struct delete_request *r                      = &j->request;
    struct series_part           part[REMOVALS_AT_ONCE] = {
                  {{r->filter, r->field}, {r->since.ms, r->before.ms}}};
    struct record rows[REMOVALS_AT_ONCE];
    struct buf    body[REMOVALS_AT_ONCE] = {0};
    char          key[REMOVALS_AT_ONCE][DELETION_KEY_BYTES];
    uint32_t      count = renames_find_parts(server_renames(j->server), part, REMOVALS_AT_ONCE);
    d.mark_count        = r->is_dry_run ? 1 : d.mark_count;
    for (uint32_t i = 0; i < count; i++) {
        d.id           = i == 0 ? j->id : entropy_u64() >> 1 | 1;
        d.filter       = part[i].name.topic;
        d.field        = part[i].name.field;
        d.since.ms     = part[i].times.from;
        d.before.ms    = part[i].times.until;
        rows[i]        = deletion_record(&d, key[i], &body[i]);
        rows[i].origin = server_origin(j->server);
    }
    store_removals(j, rows, count);
    for (uint32_t i = 0; i < count; i++)
        buf_fini(&body[i]);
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
        finish_job(j, ERR_NOTFOUND);
        return;
    }
    if (r->filter.n == 0) {
        d.filter     = STR("");
        d.marks      = ids;
        d.mark_count = deletion_merge_ids(r, server_deletions(j->server), ids);
    }
    if (d.mark_count == 0 || d.mark_count > DELETION_MARKS_MAX) { /* 0: the broker is empty */
        finish_job(j, d.mark_count == 0 ? ERR_OK : ERR_LIMIT);
        return;
    }
    if (r->kind == DELETE_READINGS) {
        make_removals(j, d);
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

static void
add_head(struct delete_job *j, struct mark m)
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
        add_head(j, j->visible.at[i]);
    const struct ids *seen = statistician_seen(j->server); /* readings outlive their streams */
    for (size_t i = 0; i < seen->count; i++)
        add_head(j, (struct mark){seen->at[i].stream, seen->at[i].last});
    for (uint32_t at = 0, n = 0;
         n < RETIRED_HEADS_MAX && (retired = pool_next(&journal->retired, &at)); n++)
        add_head(j, (struct mark){retired->id, retired->head});
    for (size_t at = 0; (m = server_next_delayed(j->server, &at));)
        if (!vector_has(&j->visible, m->id))
            add_head(j, m->id);
    /* To replace an older deletion, the new one needs the streams that were forgotten since. */
    for (uint32_t i = 0; set && j->request.filter.n > 0 && i < set->count; i++) {
        const struct deletion *old = &set->at[i];
        if (old->filter.n == 0 || old->kind != j->request.kind ||
            old->mark_count > RETIRED_HEADS_MAX || !filter_covers(j->request.filter, old->filter))
            continue;
        for (uint32_t k = 0; k < old->mark_count; k++)
            if (!vector_has(&j->visible, old->marks[k]))
                add_head(j, old->marks[k]);
    }
    /* Statistics may have outlived the whole log, and a deletion needs at least one head. */
    if (j->heads.n == 0 && server_statistics_report(j->server).state)
        add_head(j, (struct mark){j->id, 1});
}

static void
on_undo_checked(struct undo *u, enum err err)
{
    struct delete_job *j = LIST_OF(u, struct delete_job, undo);
    if (err != ERR_OK || !conn_of(j)) {
        finish_job(j, err);
        return;
    }
    j->result.is_undo = u->body_count > 0;
    CHECK(u->known_ids.n == 0 || buf_add(&j->heads, buf_str(&u->known_ids)) == ERR_OK);
    sort_heads(j);
    make_deletion(j);
}

struct undo *
delete_request_find_undo(struct conn *c)
{
    struct delete_job **j = c->server->embedded->deleting.jobs;
    while (!*j || (*j)->conn != pool_handle(c) || !undo_is_asking(&(*j)->undo))
        j++;
    return &(*j)->undo;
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
        add_head(j, page->entry[i].mark);
    sort_heads(j);
    j->next_page = page->lsn_next;
    page_drop(page);
}

static void
on_searched(struct background_work *w)
{
    struct delete_job *j = (struct delete_job *)w;
    if (j->result.err != ERR_OK || !conn_of(j))
        finish_job(j, ERR_IO);
    else if (j->next_page != 0)
        server_start_background_read(j->server, w);
    else if (j->request.id_count > 0 && j->request.kind == DELETE_EVERYTHING)
        undo_begin(&j->undo);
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
    while (*slot)
        if (++slot == s->embedded->deleting.jobs + DELETE_JOBS_MAX)
            return ERR_BUSY;
    struct delete_job *j = *slot = mem_new(sizeof *j);
    uint8_t           *text      = j->texts;

    *j                = (struct delete_job){.work    = {run_search, on_searched},
                                            .server  = s,
                                            .slot    = slot,
                                            .conn    = pool_handle(c),
                                            .id      = entropy_u64() >> 1 | 1,
                                            .done    = done,
                                            .request = *request,
                                            .result  = {.is_dry_run = request->is_dry_run},
                                            .made    = server_wall(s)};
    j->request.filter = str_copy(&text, request->filter);
    j->request.field  = request->field.n > 0 ? str_copy(&text, request->field) : STR("");
    j->undo           = (struct undo){s, j->conn, &j->request, .done = on_undo_checked};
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
