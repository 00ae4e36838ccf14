/* http_clear.c - DELETE /retained/{filter}: clears the retained messages below a filter.
 *
 * The broker does what a client could do by hand: it reads the retained messages page by page, and
 * publishes an empty one to each topic.  So the caller needs only the right to publish, subscribers
 * see the change, and the history stays.  The next page is read when all publishes are answered. */
#include "front/http/http_removal.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/types/types_expiry.h"
#include "front/access.h"
#include "front/deletions.h"
#include "front/render.h"

enum { PAGE_BYTES = 64 << 10 };

struct http_clearing {
    struct buf          filter, from;
    struct page        *page;       /* one reference, or NULL */
    uint32_t            next;       /* index of the page's next entry */
    uint32_t            unanswered; /* publishes */
    uint64_t            count;
    bool                is_dry_run, is_reading;
    struct http_problem problem; /* the first failure; status 0: none */
};

static void
free_job(struct http_conn *h)
{
    struct http_clearing *job = h->call_state;
    blob_drop(job->page);
    buf_fini(&job->filter);
    buf_fini(&job->from);
    mem_free(job);
}

static const struct http_problem unreadable = {503, "unreadable",
                                               "the retained messages cannot be read now, so some "
                                               "may be left: try again, or use another broker"};

/* Returns false if the log is busy; resume() follows then. */
static bool
clear_page(struct conn *c, struct http_clearing *job)
{
    struct wall now = server_wall(conn_server(c));
    for (; job->page && job->next < job->page->count && job->problem.status == 0; job->next++) {
        const struct entry       *e    = &job->page->entry[job->next];
        const struct publish_args args = {
            .topic = e->topic, .headers = STR(RETAIN_HEADER), .body = STR("")};
        if (!conn_may_publish(c, e->topic) || entry_is_expired(e, now) ||
            server_is_deleted(conn_server(c), e))
            continue;
        enum err err = job->is_dry_run ? ERR_OK : server_publish(c, &args, HTTP_REF_CALL);
        if (err == ERR_BUSY)
            return false;
        if (err != ERR_OK)
            job->problem = http_publish_problem(c, err);
        job->unanswered += err == ERR_OK && !job->is_dry_run;
        job->count++;
    }
    return true;
}

static void
continue_job(struct conn *c, struct http_conn *h)
{
    struct http_clearing *job = h->call_state;
    if (job->is_reading || !clear_page(c, job) || job->unanswered > 0)
        return;
    if (job->problem.status == 0 && (!job->page || job->from.n > 0)) {
        job->is_reading = true;
        if (server_standing(c, buf_str(&job->filter), buf_str(&job->from), PAGE_BYTES,
                            STANDING_EARLY, 0) == ERR_OK)
            return;
        job->problem = unreadable;
    }
    const struct http_problem problem = job->problem;
    buf_reset(&h->text);
    buf_sayf(&h->text, "{\"retained\":%llu}\n", (unsigned long long)job->count);
    conn_set_clearing(c, false);
    if (problem.status != 0)
        http_reply_problem_with(c, h, &problem, NULL);
    else
        http_reply_json(c, h, buf_str(&h->text));
}

static void
on_page(struct conn *c, struct http_conn *h, enum err err, const struct page *page, struct str next)
{
    struct http_clearing *job = h->call_state;
    job->is_reading           = false;
    conn_again(c);
    if (err != ERR_OK) {
        job->problem = unreadable;
        return;
    }
    blob_drop(job->page);
    job->page = (struct page *)(uintptr_t)page;
    job->next = 0;
    blob_keep(job->page);
    buf_reset(&job->from);
    render(&job->from, next);
}

static void
on_stored(struct conn *c, struct http_conn *h, const struct outcome *o)
{
    struct http_clearing *job = h->call_state;
    if (o->err != ERR_OK && job->problem.status == 0)
        job->problem = http_publish_problem(c, o->err);
    if (--job->unanswered == 0)
        conn_again(c);
}

static const struct solo_call clear_call = {.answer   = on_stored,
                                            .standing = on_page,
                                            .resume   = continue_job,
                                            .ousted   = http_call_abort,
                                            .close    = free_job};

enum err
http_clear(struct conn *c, struct http_conn *h, const struct http_ask *ask)
{
    struct http_removal r;
    struct http_problem p = http_removal_read(ask, &http_clear_params, &r);
    if (p.status == 0 && !conn_may_publish_some(c, r.filter))
        p = http_denied(c, HTTP_NEEDS_PUBLISH);
    if (p.status != 0) {
        http_reply_problem_with(c, h, &p, NULL);
        return ERR_OK;
    }
    h->call                   = &clear_call;
    struct http_clearing *job = h->call_state = mem_new(sizeof *job);
    job->is_dry_run                           = r.is_dry_run;
    buf_init(&job->filter, 0);
    buf_init(&job->from, 0);
    render(&job->filter, r.filter);
    conn_set_clearing(c, true);
    continue_job(c, h);
    return ERR_OK;
}
