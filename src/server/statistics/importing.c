/* importing.c - publishes a page of points, and answers when the statistics have committed them.
 *
 * Nothing is published while the statistics lag or cannot be written.  After any failure, the
 * client may send the page again, since its points then hide their earlier copies. */
#include "server/statistics/statistician_private.h"

#include "base/mem.h"
#include "core/types/types_text.h"
#include "core/types/vector.h"
#include "front/statistics.h"
#include "front/take.h"
#include "store/statistics/points.h"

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
    uint32_t              published_count;           /* the announcement follows the parts */
    uint64_t              first_number, last_number; /* among the broker's own publishes */
    struct import_result  result;
};

static void
run_check(struct statistics_job *job, struct statistics *st)
{
    struct points_import *i = (struct points_import *)job;
    (void)st;
    i->result.err = points_check_page(buf_str(&i->bytes), &i->page) ? ERR_OK : ERR_PROTO;
    i->phase      = i->page.count > 0 ? PUBLISHING : COMMITTED;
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
        i->result.bare_count += r.bare_count;
        (void)mark_text(r.id, id);
        buf_sayf(&i->ids, "%s\"%s\"", k > 0 ? "," : "", id);
    }
    i->result.ids = buf_str(&i->ids);
    i->phase      = COMMITTED;
}

static void
enqueue_import(struct statistics_job *job, struct server *s)
{
    list_push_back(&s->statistician->point_imports, &((struct points_import *)job)->link);
    statistician_wake(s, 0);
}

static enum err
publish_next(struct server *s, struct points_import *i)
{
    if (i->published_count == i->page.count) {
        struct span times = SPAN_NONE;
        for (uint32_t k = 0; k < i->page.count; k++)
            times = span_hull(times, i->page.part[k].times);
        return requests_announce(s, times, true);
    }
    const struct points_part *part    = &i->page.part[i->published_count];
    struct buf                headers = {0};
    buf_sayf(&headers,
             POINTS_TOPIC_HEADER "%.*s\n" POINTS_FROM_HEADER "%lld\n" POINTS_KEY_HEADER
                                 "%llx-%llu\n",
             STR_ARG(part->topic), (long long)part->times.from, (unsigned long long)server_nonce(s),
             (unsigned long long)server_own_publishes(s).taken);
    i->key[i->published_count] = hash64(buf_str(&headers));
    enum err e = server_publish_own(s, &(struct publish_args){STR(POINTS_TOPIC), buf_str(&headers),
                                                              part->blocks, .keep = true});
    buf_fini(&headers);
    return e;
}

/* Returns MORE until all messages are stored. */
static enum err
continue_publishing(struct server *s, struct points_import *i)
{
    for (; i->published_count <= i->page.count; i->published_count++) {
        enum err e = publish_next(s, i);
        if (e != ERR_OK)
            return e == ERR_BUSY ? ERR_MORE : e;
        i->last_number = server_own_publishes(s).taken;
        if (i->published_count == 0)
            i->first_number = i->last_number;
    }
    if (server_own_publishes(s).answered < i->last_number)
        return ERR_MORE;
    i->phase = COUNTING;
    CHECK(vector_copy(&i->needed, server_vector(s)) == ERR_OK);
    return server_own_publishes(s).lost >= i->first_number ? ERR_FULL : ERR_OK;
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
    if (!vector_covers(&x->cursor, &i->needed)) {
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
        mem_free(i);
    }
}

enum err
server_import_points(struct conn *c, struct str page, import_done *done)
{
    struct server *s = conn_server(c);
    if (s->statistician->client_job_count >= CLIENT_JOBS_MAX || s->life == LIFE_CLOSED)
        return ERR_BUSY;
    struct points_import *i = mem_new(sizeof *i);
    i->conn                 = pool_handle(c);
    i->done                 = done;
    i->deadline             = mono_after(server_now(s), CATCH_UP_MS);
    i->result = (struct import_result){.ids = STR(""), .keeps_texts = s->config->readings > 0};
    CHECK(buf_add(&i->bytes, page) == ERR_OK);
    CHECK(vector_copy(&i->needed, server_vector(s)) == ERR_OK);
    s->statistician->client_job_count++;
    enqueue_import(&i->job, s);
    return ERR_OK;
}
