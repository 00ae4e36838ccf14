#include "server/server_store.h"

#include "base/check.h"
#include "base/mem.h"
#include "core/filter.h"
#include "core/page.h"
#include "front/access.h"

void
run_standing(struct server *s, struct read_job *j)
{
    struct str           filter = buf_str(&j->standing.filter);
    struct standing_read read   = {.from      = buf_str(&j->standing.from),
                                   .want      = filter_next,
                                   .ctx       = &filter,
                                   .bytes_max = j->standing.bytes_max};
    j->err                      = store_standing(s->reader, &read, &j->page, &j->standing.next);
    if (j->err != ERR_OK)
        j->page = NULL;
}

/* Nobody else has seen the page yet: what the client may not read is taken out of it. */
static void
leave_out(const struct conn *c, const struct standing_job *of, struct page *page)
{
    struct entry *entry = page ? (struct entry *)(uintptr_t)page->entry : NULL;
    uint32_t      count = 0;
    if (!page || conn_may_read_all(c, buf_str(&of->filter)))
        return;
    for (uint32_t i = 0; i < page->count; i++)
        if (conn_may_read(c, entry[i].topic))
            entry[count++] = entry[i];
    page->count = count;
}

void
on_standing_done(struct server *s, struct read_job *j)
{
    struct standing_job *of = &j->standing;
    struct conn         *c  = pool_find(&s->conns, of->conn);
    s->standing_waiting--;
    if (j->err == ERR_CORRUPT)
        server_on_broken_file(s);
    if (c && !conn_is_closing(c)) {
        leave_out(c, of, j->page);
        c->front->standing(c, of->ref, j->err, j->page, buf_str(&of->next));
        conn_count_unsent(c);
    }
    page_drop(j->page);
    buf_fini(&of->filter);
    buf_fini(&of->from);
    buf_fini(&of->next);
}

enum err
embedded_standing(struct conn *c, struct str filter, struct str from, size_t bytes, uint64_t ref)
{
    struct server *s = c->server;
    if (s->standing_waiting >= STANDING_JOBS_MAX || s->unsent > UNSENT_BYTES_MAX)
        return ERR_BUSY;
    struct read_job *j    = mem_new(sizeof *j);
    j->kind               = READS_STANDING;
    j->standing.conn      = pool_handle(c);
    j->standing.ref       = ref;
    j->standing.bytes_max = bytes;
    buf_init(&j->standing.filter, 0);
    buf_init(&j->standing.from, 0);
    buf_init(&j->standing.next, 0);
    CHECK(buf_add(&j->standing.filter, filter) == ERR_OK);
    CHECK(buf_add(&j->standing.from, from) == ERR_OK);
    s->standing_waiting++;
    s->counters.reads++;
    CHECK(worker_give(s->read_worker, j) == ERR_OK);
    return ERR_OK;
}
