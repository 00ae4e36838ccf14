/* importing.c - publishes a page of points, and answers when the statistics have committed them.
 *
 * Nothing is published while the statistics lag or cannot be written.  After any failure, the
 * client may send the page again, since its points then hide their earlier copies.  If the client
 * names its import, the page is recorded for an undo (import_records.h). */
#include "history/server/statistician_private.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/types/page.h"
#include "core/types/types_text.h"
#include "core/types/vector.h"
#include "front/own_publish.h"
#include "history/server/statistics.h"
#include "front/take.h"
#include "history/server/import_records.h"
#include "history/store/footprint.h"
#include "store/store.h"

enum { CATCH_UP_MS = 5000, POLL_MS = 3 };

/* An import goes through these in their order. */
enum import_phase { CATCHING_UP, PUBLISHING, COUNTING, COMMITTED };

struct points_import {
    struct statistics_job job;
    struct list           link; /* in `point_imports`, unless the job is under way */
    uint64_t              conn;
    import_done          *done;
    enum import_phase     phase;
    struct mono           deadline; /* for catching up */
    struct vector         needed;   /* the cursor that ends the phase */
    struct buf            bytes, ids;
    struct points_page    page;
    uint64_t              key[POINTS_PARTS_MAX];
    uint32_t              published_count; /* the announcement follows the parts */
    struct own_receipt    receipt;
    struct import_result  result;

    /* The rest is only for an import with an id. */
    bool                 is_last;
    struct buf           footprint[POINTS_PARTS_MAX];
    struct buf           forgotten; /* the keys of the records that are still to be removed */
    struct store_reader *log;
};

static bool
has_id(const struct points_import *i)
{
    return i->result.import.seq > 0;
}

static bool
has_replaced_rows(struct statistics *st, const struct mark *ids, uint32_t count,
                  struct str footprint)
{
    const struct deletion undo  = {.marks = ids, .mark_count = count, .footprint = footprint};
    struct undo_check     check = {0};
    if (footprint_name_bare_rows(footprint) && statistics_check_undo(st, &undo, &check) != ERR_OK)
        check.has_replaced = false; /* the undo checks it again */
    buf_fini(&check.found);
    return check.has_replaced;
}

/* A repeat of an interrupted import finds whole rows where its first run has replaced bare ones. */
static void
check_earlier_pages(struct points_import *i, struct statistics *st, const struct record_set *all)
{
    struct mark *ids       = mem_new((all->rows + 1) * sizeof *ids), import;
    struct buf   footprint = {0};
    uint32_t     count     = 0;
    for (const struct record *r = all->row; r < all->row + all->rows; r++) {
        if (!import_records_read_page(r, &import, &ids[count]) ||
            import.stream != i->result.import.stream)
            continue;
        count++;
        if (footprint_name_bare_rows(r->body))
            CHECK(buf_add(&footprint, r->body) == ERR_OK);
    }
    i->result.has_replaced =
        footprint.n > 0 &&
        has_replaced_rows(st, ids, deletion_sort_marks(ids, count, false), buf_str(&footprint));
    buf_fini(&footprint);
    mem_free(ids);
}

static enum err
begin_import(struct points_import *i, struct statistics *st)
{
    const struct located_list wanted = {.below = STR(IMPORT_RECORDS)};
    struct page              *page;
    if (store_read(i->log, &(struct read){.start = READ_PLACES, .want_ctx = &wanted}, &page) !=
        ERR_OK)
        return ERR_IO;
    i->result.import =
        import_records_choose_id(page->records, i->job.settings.deletions, i->result.import);
    check_earlier_pages(i, st, page->records);
    import_records_choose_forgotten(page->records, IMPORT_RECORDS_BYTES_MAX, &i->forgotten);
    page_drop(page);
    return ERR_OK;
}

/* A message and its record have to fit into the room that the queue promises for two. */
static enum err
find_footprint(struct points_import *i, struct statistics *st)
{
    enum err e = ERR_OK;
    for (uint32_t k = 0; k < i->page.count && e == ERR_OK; k++) {
        struct buf *footprint = &i->footprint[k];
        buf_reset(footprint);
        e = statistics_find_footprint(st, &i->page.part[k], footprint);
        if (footprint->n > FOOTPRINT_BYTES_MAX ||
            footprint->n + i->page.part[k].blocks.n > BATCH_BODY_BYTES_MAX) {
            buf_reset(footprint);
            buf_sayf(footprint, FOOTPRINT_TOO_LONG);
        }
    }
    return e;
}

/* An older client names no import, and undoes it by the ids of its pages.  Once a page is counted,
 * only its record can tell that it has replaced bare rows.  So such a page is an import of its own.
 */
static enum err
name_if_over_bare_rows(struct points_import *i, struct statistics *st)
{
    bool has_bare_rows = false;
    if (find_footprint(i, st) != ERR_OK)
        return ERR_OK;
    for (uint32_t k = 0; k < i->page.count; k++)
        has_bare_rows |= footprint_name_bare_rows(buf_str(&i->footprint[k]));
    if (!has_bare_rows)
        return ERR_OK;
    i->result.import = (struct mark){hash64(buf_str(&i->bytes)) | 1, 1};
    i->is_last       = true;
    return begin_import(i, st);
}

static void
run_check(struct statistics_job *job, struct statistics *st)
{
    struct points_import *i = (struct points_import *)job;
    enum err              e = points_check_page(buf_str(&i->bytes), &i->page) ? ERR_OK : ERR_PROTO;
    if (e == ERR_OK && has_id(i))
        e = i->page.count == 0 && !i->is_last ? begin_import(i, st) : find_footprint(i, st);
    else if (e == ERR_OK)
        e = name_if_over_bare_rows(i, st);
    i->result.err = e;
    i->phase      = i->page.count > 0 || has_id(i) ? PUBLISHING : COMMITTED;
}

static void
run_commit(struct statistics_job *job, struct statistics *st)
{
    struct points_import *i = (struct points_import *)job;
    i->result.err           = statistics_commit(st);
    if (i->result.err != ERR_OK || !vector_covers(statistics_cursor(st), &i->needed))
        return;
    for (uint32_t k = 0; k < i->page.count; k++) {
        struct points_result r;
        char                 id[MARK_TEXT_BYTES];
        if (!statistics_find_points_result(st, i->key[k], &r)) {
            i->result.err = ERR_BUSY;
            return;
        }
        i->result.row_count += r.row_count;
        i->result.changed_count += r.changed_count;
        i->result.refused_count += r.refused_count;
        i->result.excluded_count += r.excluded_count;
        i->result.kept_from_ms = r.kept_from_ms;
        i->result.bare_count += r.bare_count;
        i->result.has_replaced |= has_replaced_rows(st, &r.id, 1, buf_str(&i->footprint[k]));
        (void)mark_text(r.id, id);
        buf_sayf(&i->ids, "%s\"%s\"", k > 0 ? "," : "", id);
    }
    i->result.ids = i->ids.n > 0 ? buf_str(&i->ids) : STR("");
    i->phase      = COMMITTED;
}

static void
enqueue_import(struct statistics_job *job, struct server *s)
{
    list_push_back(&s->statistician->point_imports, &((struct points_import *)job)->link);
    statistician_wake(s, 0);
}

static enum err
publish_part(struct server *s, struct points_import *i)
{
    const struct points_part *part    = &i->page.part[i->published_count];
    struct buf                headers = {0};
    buf_sayf(&headers,
             POINTS_TOPIC_HEADER "%.*s\n" POINTS_FROM_HEADER "%lld\n" POINTS_KEY_HEADER
                                 "%llx-%llu\n",
             STR_ARG(part->topic), (long long)part->times.from, (unsigned long long)server_nonce(s),
             (unsigned long long)own_receipt_of_last(s).last);
    i->key[i->published_count] = hash64(buf_str(&headers));
    enum err e = server_publish_own(s, &(struct publish_args){STR(POINTS_TOPIC), buf_str(&headers),
                                                              part->blocks, .keep = true,
                                                              .has_sequel = has_id(i)});
    buf_fini(&headers);
    if (e == ERR_OK && has_id(i) &&
        import_records_put_page(s, i->result.import, buf_str(&i->footprint[i->published_count])) !=
            ERR_OK)
        return ERR_FULL;
    return e;
}

/* The import's own record comes first, then the parts, and last their announcement. */
static enum err
publish_next(struct server *s, struct points_import *i)
{
    struct span times = SPAN_NONE;
    if (own_receipt_count(i->receipt) == 0 && has_id(i))
        return import_records_put_head(s, i->result.import, i->is_last);
    if (i->forgotten.n > 0) {
        const struct str keys = buf_str(&i->forgotten);
        const size_t     end  = str_index(keys, '\n');
        const enum err   e    = import_records_remove(s, str_cut(keys, 0, end));
        buf_consume(&i->forgotten, e == ERR_OK ? end + 1 : 0);
        return e;
    }
    for (uint32_t k = 0; i->published_count == i->page.count && k < i->page.count; k++)
        times = span_hull(times, i->page.part[k].times);
    const enum err e = i->published_count < i->page.count ? publish_part(s, i)
                       : i->page.count > 0                ? requests_announce(s, times, true)
                                                          : ERR_OK;
    i->published_count += e == ERR_OK;
    return e;
}

/* Returns MORE until all messages are stored. */
static enum err
continue_publishing(struct server *s, struct points_import *i)
{
    while (i->published_count <= i->page.count) {
        if (own_receipt_count(i->receipt) == 0)
            i->receipt = own_receipt_open(s);
        const enum err e = publish_next(s, i);
        if (e != ERR_OK)
            return e == ERR_BUSY ? ERR_MORE : e;
        own_receipt_extend(s, &i->receipt);
    }
    if (own_receipt_is_pending(s, i->receipt))
        return ERR_MORE;
    i->phase = COUNTING;
    CHECK(vector_copy(&i->needed, server_vector(s)) == ERR_OK);
    return own_receipt_has_loss(s, i->receipt) ? ERR_FULL : ERR_OK;
}

/* Returns MORE until the import has ended. */
static enum err
continue_import(struct server *s, struct points_import *i)
{
    const struct statistician *x = s->statistician;
    if (i->result.err != ERR_OK || i->phase == COMMITTED)
        return i->result.err;
    enum err e = !statistician_is_on(s) ? ERR_BUSY : !x->has_room ? ERR_FULL : x->status.failure;
    if (e == ERR_OK && i->phase == PUBLISHING)
        e = continue_publishing(s, i);
    if (e != ERR_OK)
        return e;
    if (!vector_covers(&x->cursor, &i->needed) ||
        (i->phase == CATCHING_UP && has_id(i) && x->status.is_repairing)) {
        statistician_hurry(s, &i->needed);
        return i->phase == CATCHING_UP && mono_reached(server_now(s), i->deadline) ? ERR_BUSY
                                                                                   : ERR_MORE;
    }
    list_remove(&i->link);
    i->job = (struct statistics_job){.run  = i->phase == CATCHING_UP ? run_check : run_commit,
                                     .done = enqueue_import};
    statistician_submit(s, &i->job);
    return ERR_MORE;
}

void
importing_continue(struct server *s)
{
    LIST_EACH(node, &s->statistician->point_imports)
    {
        struct points_import *i = LIST_OF(node, struct points_import, link);
        struct conn          *c = requests_find_client(s, i->conn);
        enum err              e = c ? continue_import(s, i) : ERR_REFUSED;
        if (e == ERR_MORE) {
            statistician_wake(s, POLL_MS);
            continue;
        }
        list_remove(node);
        s->statistician->client_job_count--;
        i->result.err = e;
        if (c)
            i->done(c, &i->result);
        vector_fini(&i->needed);
        buf_fini(&i->bytes);
        buf_fini(&i->ids);
        buf_fini(&i->forgotten);
        for (uint32_t k = 0; k < POINTS_PARTS_MAX; k++)
            buf_fini(&i->footprint[k]);
        mem_free(i);
    }
}

enum err
server_import_points(struct conn *c, struct str page, struct mark import, bool is_last,
                     import_done *done)
{
    struct server *s = conn_server(c);
    if (s->statistician->client_job_count >= CLIENT_JOBS_MAX || s->life == LIFE_CLOSED)
        return ERR_BUSY;
    struct points_import *i = mem_new(sizeof *i);
    i->conn                 = pool_handle(c);
    i->done                 = done;
    i->deadline             = mono_after(server_now(s), CATCH_UP_MS);
    i->result               = (struct import_result){
                      .ids = STR(""), .keeps_texts = s->config->readings > 0, .import = import};
    i->is_last = is_last;
    i->log     = s->statistician->log;
    CHECK(buf_add(&i->bytes, page) == ERR_OK);
    CHECK(vector_copy(&i->needed, server_vector(s)) == ERR_OK);
    s->statistician->client_job_count++;
    enqueue_import(&i->job, s);
    return ERR_OK;
}
