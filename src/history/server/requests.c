/* requests.c - lists, exports and imports statistics for clients. */
#include "history/server/statistician_private.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/topics/filters.h"
#include "core/types/vector.h"
#include "front/access.h"
#include "front/own_publish.h"
#include "history/server/query_budget.h"
#include "history/server/statistics.h"
#include "front/take.h"
#include "server/access/rights.h"
#include "history/server/databases.h"
#include "history/store/export.h"

#include <stdio.h>

enum { MERGE_WAIT_MS = 5000 };

struct conn *
requests_find_client(struct server *s, uint64_t handle)
{
    struct conn *c = pool_find(&s->conns.pool, handle);
    return c && !conn_is_closing(c) && s->life != LIFE_CLOSED ? c : NULL;
}

/* ---- the list of series ---- */

struct list_job {
    struct statistics_job job;
    uint64_t              conn;
    struct series_lister *lister;
    struct readable       readable;
    struct str            filter, from; /* their texts follow the struct */
    enum err              err;
};

static bool
is_readable(const void *ctx, struct str topic)
{
    return readable_has(ctx, topic);
}

static bool
visit_series(void *ctx, struct str topic, struct str field, struct span days)
{
    struct series_lister *lister = ((struct list_job *)ctx)->lister;
    return lister->visit(lister, topic, field, days);
}

static void
run_list(struct statistics_job *job, struct statistics *st)
{
    struct list_job *j = (struct list_job *)job;
    j->err             = statistics_commit(st);
    if (j->err == ERR_OK)
        j->err = statistics_list(st, &(struct topic_choice){j->filter, is_readable, &j->readable},
                                 j->from, visit_series, j);
}

static void
on_listed(struct statistics_job *job, struct server *s)
{
    struct list_job *j = (struct list_job *)job;
    struct conn     *c = requests_find_client(s, j->conn);
    s->statistician->client_job_count--;
    j->lister->done(j->lister, c, j->err);
    if (c)
        conn_count_unsent(c);
    readable_drop(&j->readable);
    mem_free(j);
}

enum err
server_list_series(struct conn *c, struct str filter, struct str from, struct series_lister *lister)
{
    struct server *s = conn_server(c);
    if (s->statistician->client_job_count >= CLIENT_JOBS_MAX || s->life == LIFE_CLOSED ||
        server_is_output_full(s))
        return ERR_BUSY;
    struct list_job *j    = mem_new(sizeof *j + filter.n + from.n);
    uint8_t         *text = (uint8_t *)(j + 1);
    *j = (struct list_job){{.run = run_list, .done = on_listed}, pool_handle(c), .lister = lister};
    j->filter = str_copy(&text, filter);
    j->from   = str_copy(&text, from);
    if (!conn_may_read_all(c, filter))
        j->readable = rights_share_reading(c, &filter, 1);
    s->statistician->client_job_count++;
    statistician_submit_after_batches(s, &j->job);
    return ERR_OK;
}

/* ---- exports ---- */

/* A page fits into a seat of the budget for queries. */
struct export_job {
    struct statistics_job job;
    struct query_ticket   ticket;
    uint64_t              conn;
    export_done          *done;
    struct readable       readable;
    struct str            filter; /* its text follows the struct */
    struct export_page    page;
    enum err              err;
};

static void
start_export(struct query_ticket *t, struct conn *c)
{
    struct export_job *j = LIST_OF(t, struct export_job, ticket);
    if (conn_server(c)->life == LIFE_CLOSED) {
        t->drop(t);
        return;
    }
    if (!conn_may_read_all(c, j->filter))
        j->readable = rights_share_reading(c, &j->filter, 1);
    conn_server(c)->statistician->client_job_count++;
    statistician_submit_after_batches(conn_server(c), &j->job);
}

static void
free_export(struct query_ticket *t)
{
    struct export_job *j = LIST_OF(t, struct export_job, ticket);
    readable_drop(&j->readable);
    buf_fini(&j->page.blocks);
    buf_fini(&j->page.databases);
    buf_fini(&j->page.bookmark);
    query_ticket_leave(t);
    mem_free(j);
}

static void
run_export(struct statistics_job *job, struct statistics *st)
{
    struct export_job *j = (struct export_job *)job;
    j->err = statistics_export(st, &(struct topic_choice){j->filter, is_readable, &j->readable},
                               &j->page);
}

static void
on_exported(struct statistics_job *job, struct server *s)
{
    struct export_job *j = (struct export_job *)job;
    struct conn       *c = requests_find_client(s, j->conn);
    s->statistician->client_job_count--;
    if (c) {
        j->done(c, &(struct export_result){j->err, buf_str(&j->page.blocks),
                                           buf_str(&j->page.bookmark), j->page.bare});
        conn_count_unsent(c);
    }
    free_export(&j->ticket);
}

enum err
server_export_readings(struct conn *c, struct str filter, struct span times, struct str bookmark,
                       export_done *done)
{
    struct server *s = conn_server(c);
    if (s->statistician->client_job_count >= CLIENT_JOBS_MAX || s->life == LIFE_CLOSED ||
        server_is_output_full(s))
        return ERR_BUSY;
    struct export_job *j    = mem_new(sizeof *j + filter.n);
    uint8_t           *text = (uint8_t *)(j + 1);
    j->job                  = (struct statistics_job){.run = run_export, .done = on_exported};
    j->conn                 = pool_handle(c);
    j->done                 = done;
    j->page.times           = times;
    j->filter               = str_copy(&text, filter);
    databases_list(c, &j->page.databases);
    CHECK(buf_add(&j->page.bookmark, bookmark) == ERR_OK);
    j->ticket = (struct query_ticket){.start = start_export, .drop = free_export};
    query_ticket_enter(&j->ticket, c);
    return ERR_OK;
}

/* ---- imports ---- */

struct import {
    struct merge     merge;
    uint64_t         conn;
    import_done     *done;
    struct own_watch announcement;
};

static void
end_import(struct server *s, struct import *i, enum err err)
{
    const struct page_result *rows = &i->merge.result;
    struct conn              *c    = requests_find_client(s, i->conn);
    s->statistician->client_job_count--;
    if (c)
        i->done(c, &(struct import_result){err, rows->row_count, rows->changed_count,
                                           .refused_count = rows->refused_count});
    merge_free(&i->merge);
}

enum err
requests_announce(struct server *s, struct span times, bool are_points)
{
    char body[4 * sizeof "18446744073709551615"];
    snprintf(body, sizeof body, "%llu %lld %lld%s", (unsigned long long)server_nonce(s),
             (long long)times.from + FAR_MS, (long long)times.until + FAR_MS,
             are_points ? " points" : "");
    return server_publish_own(
        s, &(struct publish_args){.topic = STR(STATISTICS_IMPORT_TOPIC), .body = str_of(body)});
}

static void
on_announced(struct server *s, struct own_watch *w, bool is_stored)
{
    struct import *i = LIST_OF(w, struct import, announcement);
    list_remove(&i->merge.link);
    end_import(s, i, is_stored ? ERR_OK : ERR_FULL);
}

void
requests_announce_unsent(struct server *s)
{
    struct statistician *x = s->statistician;
    if (!span_is_empty(x->unannounced) && server_has_others(s) && server_has_caught_up(s) &&
        requests_announce(s, x->unannounced, false) == ERR_OK)
        x->unannounced = SPAN_NONE;
}

void
requests_continue(struct server *s)
{
    importing_continue(s);
    LIST_EACH(node, &s->statistician->imports)
    {
        struct import *i = (struct import *)LIST_OF(node, struct merge, link);
        if (own_watch_is_running(&i->announcement) && s->life != LIFE_CLOSED)
            continue;
        const enum err e = s->life == LIFE_CLOSED
                               ? ERR_REFUSED
                               : requests_announce(s, i->merge.result.times, false);
        if (e == ERR_OK) {
            own_watch_begin(s, &i->announcement, own_receipt_of_last(s), on_announced);
            continue;
        }
        own_watch_cancel(&i->announcement);
        list_remove(node);
        end_import(s, i, e);
    }
}

/* The import is announced even if no row has changed, since an earlier attempt may have failed to
 * do that, and even without peers, since the broker may join a cluster later. */
static void
on_import_merged(struct merge *m, struct server *s)
{
    if (m->err != ERR_OK || span_is_empty(m->result.times)) {
        end_import(s, (struct import *)m, m->err);
        return;
    }
    list_push_back(&s->statistician->imports, &m->link);
    statistician_wake(s, 0);
}

/* The page may come from an export of this log, so it waits for all messages so far. */
enum err
server_import_rows(struct conn *c, struct str page, import_done *done)
{
    struct server *s = conn_server(c);
    if (s->statistician->client_job_count >= CLIENT_JOBS_MAX || s->life == LIFE_CLOSED)
        return ERR_BUSY;
    struct import *i           = mem_new(sizeof *i);
    i->conn                    = pool_handle(c);
    i->done                    = done;
    i->merge.deletions_version = MERGE_ANY_DELETIONS;
    i->merge.deadline          = mono_after(server_now(s), MERGE_WAIT_MS);
    i->merge.on_result         = on_import_merged;
    CHECK(buf_add(&i->merge.page, page) == ERR_OK);
    CHECK(vector_copy(&i->merge.needed, server_visible_vector(s)) == ERR_OK);
    s->statistician->client_job_count++;
    merge_begin(s, &i->merge);
    return ERR_OK;
}
