/* queries.c - reads from the store: the list of topics and the newest message of a topic for
 * clients, and pages of history for core.
 *
 * The first two run on the store's thread, between groups of commits. History is read on the
 * reader's thread. */
#include "server/embedded/store_jobs.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "core/log/batch.h"
#include "core/log/journal.h"
#include "core/topics/filters.h"
#include "core/types/page.h"
#include "core/types/types_expiry.h"
#include "core/types/types_record.h"
#include "front/access.h"

#include <string.h>

enum {
    TOPICS_JOBS_MAX  = 8, /* each job briefly holds one part of the list in memory */
    LATEST_JOBS_MAX  = 1024,
    LATEST_GROUP_MAX = 64, /* lookups between two groups of commits; the others are queued again */
    LATEST_BYTES_MAX = 16 << 20, /* bytes of bodies that these lookups may return */
    /* The limits for one piece of a scan. */
    SCANNED_SLOTS_MAX = 8192,
    SCANNED_BYTES_MAX = 256 << 10,
};

/* ---- the list of topics ---- */

/* The buffer of names may be reallocated while it grows, so a row stores only the length of its
 * name until the list is complete. */
struct topic_found {
    size_t   name_bytes;
    uint64_t count, newest_lsn;
};

static void
add_topic(void *ctx, struct str name, uint64_t count, uint64_t newest_lsn)
{
    struct topics_job *j = ctx;
    struct topic_found f = {name.n, count, newest_lsn};
    CHECK(buf_add(&j->names, name) == ERR_OK);
    CHECK(buf_add(&j->found, (struct str){(const uint8_t *)&f, sizeof f}) == ERR_OK);
}

void
run_topics(struct server *s, struct topics_job *j)
{
    store_topics(s->embedded->store, add_topic, j);
}

void
on_topics_done(struct server *s, struct topics_job *j)
{
    struct conn              *c        = pool_find(&s->conns.pool, j->conn);
    const struct topic_found *found    = (const void *)(j->found.p + j->found.start);
    struct topic_list         list     = {.count = (uint32_t)(j->found.n / sizeof *found)};
    struct topic_row         *row      = mem_new((list.count + 1) * sizeof *row);
    struct str                names    = buf_str(&j->names);
    uint32_t                  readable = 0;
    for (uint32_t i = 0; i < list.count; i++) {
        struct str name = str_cut(names, 0, found[i].name_bytes);
        names           = str_cut(names, found[i].name_bytes, names.n);
        if (c && !topic_is_internal(name) && conn_may_read(c, name))
            row[readable++] = (struct topic_row){name, found[i].count, found[i].newest_lsn};
    }
    list.at    = row;
    list.count = readable;
    s->embedded->topics_waiting--;
    if (c && !conn_is_closing(c)) {
        c->front->topics(c, j->ref, &list);
        conn_count_unsent(c);
    }
    mem_free(row);
    buf_fini(&j->names);
    buf_fini(&j->found);
}

enum err
server_topics(struct conn *c, uint64_t ref)
{
    struct server *s = c->server;
    if (s->embedded->disk_watch.gives_way)
        return ERR_UNAVAILABLE;
    if (s->embedded->topics_waiting >= TOPICS_JOBS_MAX || server_is_output_full(s))
        return ERR_BUSY;
    struct store_job *j = store_job_new(JOB_TOPICS);
    j->topics.conn      = pool_handle(c);
    j->topics.ref       = ref;
    buf_init(&j->topics.names, 0);
    buf_init(&j->topics.found, 0);
    s->embedded->topics_waiting++;
    store_job_submit(s, j);
    return ERR_OK;
}

/* ---- newest messages ---- */

/* The lookups run after the commits that were queued with them, because they would otherwise split
 * those commits into smaller groups. Every message that they find is on disk by then. */
void
run_latest(struct server *s, void *const *job, uint32_t count)
{
    size_t   bytes = 0;
    uint32_t asked = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct store_job  *of = job[i];
        struct latest_job *j  = &of->latest;
        if (of->kind != JOB_LATEST)
            continue;
        j->err = ERR_BUSY;
        if (asked++ < LATEST_GROUP_MAX && bytes < LATEST_BYTES_MAX)
            j->err = store_latest(s->embedded->store, buf_str(&j->topic), &j->page);
        if (j->err == ERR_OK)
            bytes += j->page->entry->body.n;
    }
}

/* Replaces *newest, which may be zeroed, if the topic has a newer deferred message, and returns
 * true then.  Jobs finish in their order, so a message that is no longer deferred now was in the
 * store at the time of the lookup. */
static bool
find_newer_deferred(const struct journal *journal, struct str topic, struct entry *newest)
{
    bool is_found = false;
    for (uint64_t lsn = journal->durable_lsn + 1; lsn <= journal->lsn;) {
        const struct tail_item *item = tail_at(&journal->tail, lsn);
        const struct batch     *b    = item->batch;
        for (uint32_t i = 0; i < b->count; i++, lsn++) {
            uint64_t lamport = b->lamport_first + i;
            if (!str_eq(b->msg[i].topic, topic) || lamport < newest->lamport ||
                (lamport == newest->lamport && b->stream < newest->mark.stream))
                continue;
            is_found = true;
            *newest  = (struct entry){.lsn     = lsn,
                                      .mark    = {b->stream, b->first + i},
                                      .lamport = lamport,
                                      .wall    = b->wall,
                                      .origin  = journal_find(journal, b->stream)->origin,
                                      .topic   = b->msg[i].topic,
                                      .headers = b->msg[i].headers,
                                      .body    = b->msg[i].body,
                                      .blob    = item->batch};
        }
    }
    return is_found;
}

bool
on_latest_done(struct server *s, struct store_job *of)
{
    struct latest_job *j     = &of->latest;
    struct conn       *c     = pool_find(&s->conns.pool, j->conn);
    bool               wants = c && !conn_is_closing(c);
    if (j->err == ERR_BUSY && wants && s->life != LIFE_CLOSED) {
        store_job_submit(s, of);
        return false;
    }
    struct entry newest = j->err == ERR_OK ? *j->page->entry : (struct entry){0};
    if (wants && j->is_early && (j->err == ERR_OK || j->err == ERR_NOTFOUND) &&
        find_newer_deferred(broker_journal(s->embedded->broker), buf_str(&j->topic), &newest))
        j->err = ERR_OK;
    if (j->err == ERR_OK &&
        (entry_is_expired(&newest, server_wall(s)) || server_is_deleted(s, &newest) ||
         (wants && !conn_may_read(c, buf_str(&j->topic)))))
        j->err = ERR_NOTFOUND;
    if (j->err == ERR_OK && server_is_output_full(s))
        j->err = ERR_BUSY;
    s->embedded->latest_waiting--;
    if (wants) {
        c->front->latest(c, j->ref, j->err, j->err == ERR_OK ? &newest : NULL);
        conn_count_unsent(c);
    }
    page_drop(j->page);
    buf_fini(&j->topic);
    return true;
}

enum err
embedded_latest(struct conn *c, struct str topic, bool is_early, uint64_t ref)
{
    struct server *s = c->server;
    if (s->embedded->disk_watch.gives_way)
        return ERR_UNAVAILABLE;
    if (s->embedded->latest_waiting >= LATEST_JOBS_MAX || server_is_output_full(s))
        return ERR_BUSY;
    if (!is_early)
        server_commit_deferred(s, topic);
    struct store_job *j = store_job_new(JOB_LATEST);
    j->latest.conn      = pool_handle(c);
    j->latest.ref       = ref;
    j->latest.is_early  = is_early;
    buf_init(&j->latest.topic, TOPIC_BYTES_MAX);
    CHECK(buf_add(&j->latest.topic, topic) == ERR_OK);
    s->embedded->latest_waiting++;
    store_job_submit(s, j);
    return ERR_OK;
}

void
run_newest(struct server *s, struct newest_scan *scan)
{
    size_t bytes = 0;
    scan->count  = 0;
    scan->err    = ERR_MORE;
    for (uint32_t end = scan->slot + SCANNED_SLOTS_MAX;
         scan->slot < end && scan->count < NEWEST_PIECE_MAX && bytes < SCANNED_BYTES_MAX;
         scan->slot++) {
        struct str name;
        enum err   e = store_topic_at(s->embedded->store, scan->slot, &name);
        if (e != ERR_OK) {
            scan->err = e == ERR_NOTFOUND ? ERR_OK : e;
            return;
        }
        if (name.n == 0 || !filters_match(scan->filters, name))
            continue;
        e = store_latest(s->embedded->store, name, &scan->page[scan->count]);
        if (e == ERR_OK) {
            bytes += scan->page[scan->count++]->entry->body.n;
        } else if (e != ERR_NOTFOUND && e != ERR_CORRUPT) {
            scan->err = e;
            return;
        }
    }
}

void
server_scan_newest(struct server *s, struct newest_scan *scan)
{
    for (uint32_t i = 0; scan->slot == 0 && i < scan->filters->count; i++)
        server_commit_deferred(s, scan->filters->at[i]);
    struct store_job *j = store_job_new(JOB_NEWEST);
    j->newest           = scan;
    store_job_submit(s, j);
}

/* ---- history ---- */

void
server_read(struct server *s, uint64_t reader, const struct read *read)
{
    struct read_job *j     = mem_new(sizeof *j);
    size_t           bytes = read->have.count * sizeof(struct mark);
    j->reader              = reader;
    j->read                = *read;
    j->read.have.cap       = read->have.count;
    j->read.have.at        = bytes > 0 ? mem_new(bytes) : NULL;
    if (bytes > 0)
        memcpy(j->read.have.at, read->have.at, bytes);
    if (read->want_ctx)
        blob_keep((void *)(uintptr_t)read->want_ctx);
    s->counters.reads++;
    CHECK(worker_give(s->read_worker, j) == ERR_OK);
}

void
run_read(struct server *s, struct read_job *j)
{
    j->err = store_read(s->embedded->reader, &j->read, &j->page);
    if (j->err != ERR_OK)
        j->page = NULL;
}

void
on_read_done(struct server *s, struct read_job *j)
{
    struct fact fact = {.kind = FACT_PAGE, .page = {j->reader, j->page}};
    if (j->err == ERR_CORRUPT) /* the store has logged the error already */
        server_on_broken_file(s);
    if (s->life == LIFE_CLOSED)
        page_drop(j->page);
    else
        server_step(s, &fact);
    mem_free(j->read.have.at);
    blob_drop((void *)(uintptr_t)j->read.want_ctx);
}
