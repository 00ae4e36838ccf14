/* retained_msgs.c - reads pages of retained messages, limited to the topics that the client may
 * read.
 *
 * The reader's thread skips the topics that the client may not read. Such topics therefore
 * influence neither the size of a page nor the name at which the next page begins, both of which
 * HTTP clients can see. */
#include "server/embedded/store_jobs.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "core/topics/filter.h"
#include "core/topics/filters.h"
#include "core/topics/side_record.h"
#include "core/types/page.h"
#include "front/access.h"
#include "front/read_ahead.h"
#include "server/access/rights.h"
#include "server/embedded/retained_merge.h"

/* Sets `from` to the lowest name after `topic` that one of the filters might match. */
static enum names_next
skip_to_readable(const struct filters *readable, struct str topic, struct buf *from)
{
    enum names_next then = NAMES_END;
    struct buf      candidate;
    buf_init(&candidate, 0);
    for (uint32_t i = 0; i < readable->count; i++) {
        buf_reset(&candidate);
        if (filter_next(&readable->at[i], topic, &candidate) != NAMES_FROM ||
            (then == NAMES_FROM && str_compare(buf_str(&candidate), buf_str(from)) >= 0))
            continue;
        buf_reset(from);
        CHECK(buf_add(from, buf_str(&candidate)) == ERR_OK);
        then = NAMES_FROM;
    }
    buf_fini(&candidate);
    return then;
}

static enum names_next
want_topic(const void *ctx, struct str topic, struct buf *from)
{
    const struct retained_msg_job *job    = ctx;
    struct str                     filter = buf_str(&job->filter);
    enum names_next                then   = filter_next(&filter, topic, from);
    if (then != NAMES_WANTED || readable_has(&job->readable, topic))
        return then;
    /* The allowed filters do not say where the readable states of alarms or side records lie. */
    bool may_precede_state = job->readable.alarms && topic.p[0] <= '$';
    if (!may_precede_state && !topic_is_side_record(topic) &&
        !readable_is_denied(&job->readable, topic))
        return skip_to_readable(job->readable.allowed, topic, from);
    buf_reset(from);
    buf_sayf(from, "%.*s ", STR_ARG(topic)); /* the lowest name after this one */
    return NAMES_FROM;
}

/* Reading ahead ends after it has examined this many topics, because other clients wait. */
enum { AHEAD_NAMES_MAX = 32768 };

struct ahead_scan {
    struct str filter;
    uint32_t  *name_count;
};

static enum names_next
want_topic_ahead(const void *ctx, struct str topic, struct buf *from)
{
    const struct ahead_scan *scan = ctx;
    ++*scan->name_count;
    return filter_next(&scan->filter, topic, from);
}

/* Returns a page with all messages of the filter, or NULL if they do not fit or are damaged. */
static struct page *
read_whole_filter(struct server *s, const struct ahead_scan *scan,
                  const struct retained_table *memory, size_t bytes_max)
{
    const struct standing_read read = {
        .from = STR(""), .want = want_topic_ahead, .ctx = scan, .bytes_max = bytes_max};
    struct retained_snapshot matching = {
        .table.at = mem_new((memory->count + 1) * sizeof(struct retained_item *))};
    struct page *page = NULL;
    struct buf   next = {0};
    for (uint32_t i = 0; i < memory->count; i++)
        if (filter_match(scan->filter, memory->at[i]->entry.topic))
            matching.table.at[matching.table.count++] = memory->at[i];
    if (store_standing(s->embedded->reader, &read, &page, &next) == ERR_OK)
        page = retained_merge(page, &matching, &read, &next);
    if (page && (next.n > 0 || page->damage_count > 0)) {
        page_drop(page);
        page = NULL;
    }
    mem_free(matching.table.at);
    buf_fini(&next);
    return page;
}

static void
read_filters_ahead(struct server *s, const struct retained_msg_job *job, size_t used_bytes)
{
    struct read_ahead *ahead      = job->ahead;
    uint32_t           name_count = 0;
    struct str         rest       = buf_str(&ahead->filters);
    if (job->ahead_snapshot.is_cut || job->ahead_snapshot.needs_commit)
        return;
    while (rest.n > 0 && used_bytes < job->bytes_max && name_count < AHEAD_NAMES_MAX) {
        const struct ahead_scan scan = {str_take_until(&rest, '\0'), &name_count};
        struct page            *page =
            read_whole_filter(s, &scan, &job->ahead_snapshot.table, job->bytes_max - used_bytes);
        if (!page)
            return;
        if (page->count > 0) {
            used_bytes += blob_bytes(page);
            ahead->page[ahead->read_count] = page;
        } else {
            page_drop(page);
        }
        ahead->read_count++;
    }
}

void
run_retained_msgs(struct server *s, struct read_job *j)
{
    struct standing_read read = {.from         = buf_str(&j->retained_msgs.from),
                                 .want         = want_topic,
                                 .ctx          = &j->retained_msgs,
                                 .bytes_max    = j->retained_msgs.bytes_max,
                                 .wants_empty  = j->retained_msgs.scope >= STANDING_CLEARED,
                                 .wants_erased = j->retained_msgs.scope == STANDING_ERASED};
    j->err = store_standing(s->embedded->reader, &read, &j->page, &j->retained_msgs.next);
    if (j->err != ERR_OK)
        j->page = NULL;
    else
        j->page =
            retained_merge(j->page, &j->retained_msgs.snapshot, &read, &j->retained_msgs.next);
    if (j->page && j->retained_msgs.ahead && j->retained_msgs.next.n == 0)
        read_filters_ahead(s, &j->retained_msgs, blob_bytes(j->page));
}

static void
submit_job(struct server *s, const struct retained_msg_job *job)
{
    struct read_job *j = mem_new(sizeof *j);
    j->kind            = READS_RETAINED_MSGS;
    j->retained_msgs   = *job;
    s->counters.reads++;
    const struct retained_query query = {
        buf_str(&job->filter), buf_str(&job->from), job->readable, job->bytes_max, NULL, NULL};
    if (job->scope >= STANDING_EARLY)
        j->retained_msgs.snapshot = retained_snapshot_take(server_broker(s), &query);
    if (job->ahead)
        j->retained_msgs.ahead_snapshot = retained_snapshot_take(
            server_broker(s), &(struct retained_query){.matches   = job->ahead->may_match,
                                                       .ctx       = job->ahead->ctx,
                                                       .bytes_max = job->bytes_max});
    bool needs_commit = job->scope == STANDING_ON_DISK || j->retained_msgs.snapshot.needs_commit;
    if (!needs_commit || server_commit_deferred(s, query.filter) != ERR_OK) {
        CHECK(worker_give(s->read_worker, j) == ERR_OK);
        return;
    }
    struct store_job *barrier = store_job_new(JOB_READ_AFTER);
    barrier->read             = j;
    store_job_submit(s, barrier);
}

static void
set_rights(struct retained_msg_job *job, const struct conn *c, struct str filter)
{
    readable_drop(&job->readable);
    job->readable       = c->is_clearing || conn_may_read_all(c, filter)
                              ? (struct readable){0}
                              : rights_share_reading(c, &filter, 1);
    job->rights_version = rights_reading_version(c, &filter, 1);
}

/* The store examines a limited number of topics in one call, and may stop at any of them. If the
 * client must not learn that topic's name, the next page is set to begin right after the last topic
 * of this page, by appending a space, the lowest character that a topic can have. An empty page has
 * no last topic, so the search continues instead, queued behind the reads of other clients. */
void
on_retained_msgs_done(struct server *s, struct read_job *j)
{
    struct retained_msg_job *of        = &j->retained_msgs;
    struct conn             *c         = pool_find(&s->conns.pool, of->conn);
    bool                     is_asked  = c && !conn_is_closing(c) && s->life != LIFE_CLOSED;
    struct str               next      = buf_str(&of->next);
    bool                     is_hidden = is_asked && next.n > 0 && !conn_may_read(c, next);
    retained_table_fini(&of->snapshot.table);
    retained_table_fini(&of->ahead_snapshot.table);
    read_ahead_drop(of->ahead);
    of->ahead          = NULL; /* a job that is submitted again reads nothing ahead */
    of->ahead_snapshot = (struct retained_snapshot){0};
    if (j->err == ERR_CORRUPT)
        server_on_broken_file(s);
    if (j->err == ERR_OK && j->page->damage_count > 0 && s->life != LIFE_CLOSED) {
        blob_keep(j->page); /* core begins the repair, and drops this reference */
        server_step(s, &(struct fact){.kind = FACT_PAGE, .page = {0, j->page}});
    }
    const struct str filter = buf_str(&of->filter);
    if (is_asked && of->rights_version != rights_reading_version(c, &filter, 1)) {
        set_rights(of, c, filter);
        page_drop(j->page);
        submit_job(s, of);
        return;
    }
    if (j->err == ERR_OK && is_hidden && j->page->count == 0) {
        buf_reset(&of->from);
        CHECK(buf_add(&of->from, next) == ERR_OK);
        page_drop(j->page);
        submit_job(s, of);
        return;
    }
    if (j->err == ERR_OK && is_hidden) {
        buf_reset(&of->next);
        buf_sayf(&of->next, "%.*s ", STR_ARG(j->page->entry[j->page->count - 1].topic));
    }
    if (is_asked) {
        c->front->standing(c, of->ref, j->err, j->page, buf_str(&of->next));
        conn_count_unsent(c);
    }
    read_turns_on_end(s, of->scope, j->page ? blob_bytes(j->page) : 0);
    page_drop(j->page);
    readable_drop(&of->readable);
    buf_fini(&of->filter);
    buf_fini(&of->from);
    buf_fini(&of->next);
}

static enum err
start_job(struct conn *c, struct str filter, struct str from, struct retained_msg_job job)
{
    struct server *s = c->server;
    read_turns_on_start(s, job.scope);
    job.conn = pool_handle(c);
    if (job.ahead)
        blob_keep(job.ahead);
    set_rights(&job, c, filter);
    buf_init(&job.filter, 0);
    buf_init(&job.from, 0);
    buf_init(&job.next, 0);
    CHECK(buf_add(&job.filter, filter) == ERR_OK);
    CHECK(buf_add(&job.from, from) == ERR_OK);
    submit_job(s, &job);
    return ERR_OK;
}

enum err
embedded_start_standing(struct conn *c, struct str filter, struct str from, size_t bytes,
                        enum standing_scope scope, uint64_t ref)
{
    const struct retained_msg_job job = {.ref = ref, .bytes_max = bytes, .scope = scope};
    return start_job(c, filter, from, job);
}

enum err
server_standing_ahead(struct conn *c, struct str filter, size_t bytes, struct read_ahead *ahead,
                      uint64_t ref)
{
    struct server                *s   = c->server;
    const struct retained_msg_job job = {.ref       = ref,
                                         .bytes_max = read_turns_page_bytes(c, bytes),
                                         .scope     = STANDING_EARLY,
                                         .ahead     = ahead};
    /* may_match() is valid only now, so a read that has to wait for its turn reads nothing ahead.
     */
    if (!server_broker(s) || server_is_output_full(s) || !read_turns_are_free(s, job.scope))
        return server_standing(c, filter, STR(""), bytes, job.scope, ref);
    return start_job(c, filter, STR(""), job);
}
