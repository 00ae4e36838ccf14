#include "history/server/undo.h"

#include "base/blob.h"
#include "base/mem.h"
#include "codec/json.h"
#include "front/inquiry.h"
#include "front/releases.h"
#include "front/take.h"
#include "server/server_private.h"
#include "history/server/import_records.h"

enum {
    /* A question has to be answered within INQUIRY_DELETION_MS, and a message with points has about
     * 16,000 readings. */
    QUESTION_IDS   = 64,
    QUESTION_BYTES = 32 << 10,
    RECORD_IDS     = 4096,
    RECORD_BYTES   = 256 << 10,
};

/* Some messages, and their footprint. */
struct pages {
    struct buf ids, footprint; /* the first is an array of struct mark */
};

/* A question goes through these in their order, and may skip some. */
enum round {
    ROUND_HERE,    /* are there points among ids that have no record? */
    ROUND_FINDING, /* the brokers may add to the footprint */
    ROUND_LAST,
};

struct undo {
    struct delete_job *job;
    struct buf         body[FURTHER_RECORDS_MAX]; /* of the job's further records */
    struct buf known_ids; /* a struct mark for each of the request's ids that a record has */

    struct record_set *records;
    uint32_t           next_row;
    bool              *is_chosen; /* for each row */
    enum round         round;
    struct pages       asked, checked;
};

static void
add_id(struct buf *ids, struct mark id)
{
    CHECK(buf_add(ids, (struct str){(const uint8_t *)&id, sizeof id}) == ERR_OK);
}

static uint32_t
count_ids(const struct buf *ids)
{
    return (uint32_t)(ids->n / sizeof(struct mark));
}

static void
clear_pages(struct pages *p)
{
    buf_fini(&p->ids);
    buf_fini(&p->footprint);
    *p = (struct pages){0};
}

static void
write_body(struct pages *p, struct buf *body)
{
    char            key[DELETION_KEY_BYTES];
    struct deletion d = {.kind      = DELETE_UNDO,
                         .before    = DELETION_ANY_TIME,
                         .filter    = STR(""),
                         .marks     = (const void *)p->ids.p,
                         .footprint = p->footprint.n > 0 ? buf_str(&p->footprint) : STR("")};
    d.mark_count      = deletion_sort_marks((void *)p->ids.p, count_ids(&p->ids), false);
    p->ids.n          = d.mark_count * sizeof *d.marks;
    (void)deletion_record(&d, key, body);
}

/* ---- asking the brokers ---- */

static inquiry_done on_answers;

static void
ask_brokers(struct undo *u)
{
    struct conn *c    = pool_find(&u->job->server->conns.pool, u->job->conn);
    struct buf   text = {0};
    write_body(&u->asked, &text);
    const struct inquiry q = {.kind  = INQUIRY_UNDO,
                              .flags = u->round == ROUND_HERE ? 0 : INQUIRY_ALL,
                              .text  = buf_str(&text)};
    if (!c || server_inquire(c, &q, on_answers) != ERR_OK)
        delete_job_finish(u->job, ERR_BUSY);
    buf_fini(&text);
}

/* Keeps the checked pages for the caller if they fill a record, or are the last.  Then asks about
 * the next pages that have a record. */
static void
continue_undo(struct undo *u)
{
    struct mark import, id;
    clear_pages(&u->asked);
    for (; u->next_row < u->records->rows && count_ids(&u->asked.ids) < QUESTION_IDS &&
           u->asked.footprint.n < QUESTION_BYTES;
         u->next_row++) {
        const struct record *r = &u->records->row[u->next_row];
        if (u->is_chosen[u->next_row] && import_records_read_page(r, &import, &id) &&
            !deletions_undo(server_deletions(u->job->server), id)) {
            add_id(&u->asked.ids, id);
            CHECK(buf_add(&u->asked.footprint, r->body) == ERR_OK);
        }
    }
    if (u->checked.ids.n > 0 && (u->asked.ids.n == 0 || count_ids(&u->checked.ids) >= RECORD_IDS ||
                                 u->checked.footprint.n >= RECORD_BYTES)) {
        if (u->job->further_count == FURTHER_RECORDS_MAX) {
            delete_job_finish(u->job, ERR_LIMIT);
            return;
        }
        write_body(&u->checked, &u->body[u->job->further_count++]);
        clear_pages(&u->checked);
    }
    u->round = ROUND_FINDING;
    if (u->asked.ids.n > 0) {
        ask_brokers(u);
    } else if (delete_job_conn(u->job)) {
        u->job->result.is_undo = u->job->further_count > 0;
        CHECK(u->known_ids.n == 0 || buf_add(&u->job->heads, buf_str(&u->known_ids)) == ERR_OK);
        delete_job_continue(u->job);
    } else {
        delete_job_finish(u->job, ERR_OK);
    }
}

/* The sum of the answers to an INQUIRY_UNDO. */
struct answers {
    uint64_t   needed_count, rebuilt_count; /* of readings; both are the most at one broker */
    bool       has_replaced, has_unlocated, has_problem; /* the last is only about this broker */
    struct buf found;
};

static uint64_t
read_count(const struct json_members *answer, struct str key)
{
    uint64_t count = 0;
    return json_member(answer, key) && json_u64(json_member(answer, key), &count) ? count : 0;
}

/* A broker that cannot be reached fetches its rows later, like one without readings. */
static void
add_answer(struct answers *v, const struct inquired_broker *b)
{
    struct str          rows = buf_str(&b->answer.rows);
    struct inquiry_row  row;
    struct json_members answer;
    const char         *why;
    if (!inquiry_get_row(&rows, &row) || json_parse(row.object, &answer, &why) != ERR_OK) {
        v->has_problem |= b->is_self && b->problem;
        return;
    }
    const struct json_value *found = json_member(&answer, STR("found"));
    const uint64_t           count = read_count(&answer, STR("readings"));
    const uint64_t           bare  = read_count(&answer, STR("bare"));
    v->needed_count                = bare > v->needed_count ? bare : v->needed_count;
    v->rebuilt_count = bare == 0 && count > v->rebuilt_count ? count : v->rebuilt_count;
    v->has_replaced |= read_count(&answer, STR("replaced")) > 0;
    v->has_unlocated |= read_count(&answer, STR("unlocated")) > 0;
    v->has_problem |= b->is_self && !found;
    /* Brokers with the same readings find the same footprint. */
    if (found && found->kind == JSON_KIND_STRING && found->raw.n > v->found.n) {
        buf_reset(&v->found);
        CHECK(buf_add(&v->found, found->raw) == ERR_OK);
    }
}

/* Without a footprint, no id belongs to an import.  Such a deletion must work whatever the state of
 * the statistics, and it spares the bare rows of points even if they turn up later. */
static enum err
judge_answers(const struct undo *u, const struct answers *v)
{
    if (u->asked.footprint.n == 0 && !v->has_replaced)
        return ERR_OK;
    if (server_find_older_member(u->job->server, deletion_first_release(DELETE_UNDO)))
        return ERR_STALE;
    if (v->has_replaced)
        return ERR_INVALID;
    if (v->rebuilt_count < v->needed_count)
        return ERR_MORE;
    return v->has_problem ? ERR_BUSY : ERR_OK;
}

static struct undo *
find_undo(struct conn *c)
{
    struct delete_job **j = c->server->embedded->deleting.jobs;
    while (!*j || (*j)->conn != pool_handle(c) || !(*j)->check || !undo_is_asking(*j))
        j++;
    return (*j)->check;
}

static void
on_answers(struct conn *c, const struct inquiry *q, const struct inquired_broker *broker,
           uint32_t count)
{
    struct undo   *u = find_undo(c);
    struct answers v = {0};
    (void)q;
    for (uint32_t i = 0; i < count; i++)
        add_answer(&v, &broker[i]);
    const bool asks_again =
        (u->round != ROUND_LAST && v.found.n > 0) || (u->round == ROUND_HERE && v.has_unlocated);
    if (asks_again && u->round == ROUND_FINDING)
        CHECK(buf_add(&u->asked.footprint, buf_str(&v.found)) == ERR_OK);
    buf_fini(&v.found);
    if (asks_again && !v.has_replaced) {
        u->round++;
        ask_brokers(u);
        return;
    }
    const enum err e = judge_answers(u, &v);
    if (e != ERR_OK) {
        delete_job_finish(u->job, e);
        return;
    }
    if (u->asked.footprint.n > 0)
        CHECK(buf_add(&u->checked.ids, buf_str(&u->asked.ids)) == ERR_OK &&
              buf_add(&u->checked.footprint, buf_str(&u->asked.footprint)) == ERR_OK);
    continue_undo(u);
}

/* ---- the records ---- */

static bool
are_equal(struct mark a, struct mark b)
{
    return a.stream == b.stream && a.seq == b.seq;
}

/* Returns false if no record has the id. */
static bool
choose_pages(struct undo *u, struct mark wanted)
{
    bool        is_import = false, is_page = false;
    struct mark import, id;
    for (uint32_t i = 0; i < u->records->rows; i++) {
        const struct record *r = &u->records->row[i];
        is_import |= import_records_read_head(r, &import) && are_equal(import, wanted);
        if (import_records_read_page(r, &import, &id) &&
            (is_import ? are_equal(import, wanted) : are_equal(id, wanted)))
            u->is_chosen[i] = is_page = true;
    }
    return is_import || is_page;
}

static void
on_records(void *ctx, const struct record_set *records)
{
    struct undo *u = ctx;
    if (!records) {
        delete_job_finish(u->job, ERR_IO);
        return;
    }
    u->records   = record_set_copy(records);
    u->is_chosen = mem_new((records->rows + 1) * sizeof *u->is_chosen);

    const struct delete_request *request = &u->job->request;
    for (const struct mark *id = request->ids; id < request->ids + request->id_count; id++)
        if (choose_pages(u, *id))
            add_id(&u->known_ids, *id);
        else if (!deletions_undo(server_deletions(u->job->server), *id))
            add_id(&u->asked.ids, *id);
    if (u->asked.ids.n > 0)
        ask_brokers(u);
    else
        continue_undo(u);
}

void
undo_begin(struct delete_job *j)
{
    struct undo *u  = mem_new(sizeof *u);
    u->job          = j;
    j->check        = u;
    j->further_body = u->body;
    server_read_records(j->server, STR(IMPORT_RECORDS), on_records, u);
}

bool
undo_is_asking(const struct delete_job *j)
{
    return ((const struct undo *)j->check)->asked.ids.n > 0;
}

void
undo_free(struct delete_job *j)
{
    struct undo *u = j->check;
    for (uint32_t i = 0; i < j->further_count; i++)
        buf_fini(&u->body[i]);
    buf_fini(&u->known_ids);
    blob_drop(u->records);
    clear_pages(&u->asked);
    clear_pages(&u->checked);
    mem_free(u->is_chosen);
    mem_free(u);
}
