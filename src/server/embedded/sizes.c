/* sizes.c - sums the stored bytes by topic, for front/topic_sizes.h. */
#include "front/topic_sizes.h"

#include "base/map.h"
#include "base/mem.h"
#include "server/embedded/store_jobs.h"
#include "store/store_estimate.h"

#include <stdlib.h>

enum {
    ROW_BYTES        = 56,       /* of a stored message besides its headers and body */
    MEMORY_BYTES_MAX = 16 << 20, /* then further names count only for the totals */
};

struct summing {
    struct background_work work; /* first, so that the callbacks find the struct */
    struct server         *server;
    uint64_t               conn;
    struct sizes_ask       ask;
    uint8_t                prefix[TOPIC_BYTES_MAX];
    struct size_estimate   estimate;
    struct census_cursor   cursor;
    enum err               err;
    struct map             by_name;
    struct topic_size    **row;
    uint32_t               count, cap;
    size_t                 memory_bytes;
    struct topic_sizes     sizes;
};

/* ---- on the reader's thread ---- */

static struct str
name_group(const struct sizes_ask *ask, struct str topic, uint8_t name[TOPIC_BYTES_MAX + 1])
{
    uint32_t levels = 0;
    for (size_t i = ask->prefix.n; i < topic.n && i < TOPIC_BYTES_MAX; i++) {
        if (topic.p[i] != '/' || ++levels < ask->levels)
            continue;
        uint8_t *end = name;
        str_copy(&end, str_cut(topic, 0, i + 1));
        *end = '#';
        return (struct str){name, i + 2};
    }
    return topic;
}

static bool
has_name(const void *row, const void *name)
{
    return str_eq(((const struct topic_size *)row)->name, *(const struct str *)name);
}

static struct topic_size *
find_or_add_row(struct summing *job, struct str name)
{
    struct topic_size *row = map_find(&job->by_name, hash64(name), has_name, &name);
    if (row || job->memory_bytes > MEMORY_BYTES_MAX)
        return row;
    if (job->count == job->cap) {
        job->cap = 2 * job->cap + 16;
        job->row = mem_resize(job->row, job->cap * sizeof(struct topic_size *));
    }
    row           = mem_new(sizeof *row + name.n);
    uint8_t *text = (uint8_t *)(row + 1);
    row->name     = str_copy(&text, name);
    job->memory_bytes += sizeof *row + name.n + 4 * sizeof(struct map_slot);
    job->row[job->count++] = row;
    map_add(&job->by_name, hash64(name), row);
    return row;
}

static void
add_to_sums(struct summing *job, struct str topic, uint64_t messages, uint64_t bytes)
{
    uint8_t name[TOPIC_BYTES_MAX + 1];
    if (!str_starts(topic, job->ask.prefix))
        return;
    struct topic_size *row = find_or_add_row(job, name_group(&job->ask, topic, name));
    job->sizes.messages += messages;
    job->sizes.bytes += bytes;
    job->sizes.is_complete &= row != NULL;
    if (!row)
        return;
    row->messages += messages;
    row->bytes += bytes;
}

static void
add_message(void *ctx, const struct entry *e, uint64_t bytes, bool is_copy)
{
    add_to_sums(ctx, e->topic, !is_copy, ROW_BYTES + bytes);
}

static void
add_estimate(void *ctx, struct str topic, uint64_t messages, uint64_t bytes)
{
    add_to_sums(ctx, topic, messages, messages * ROW_BYTES + bytes);
}

static int
compare_sizes(const void *a, const void *b)
{
    const struct topic_size *x = *(struct topic_size *const *)a,
                            *y = *(struct topic_size *const *)b;
    return x->bytes > y->bytes ? -1 : x->bytes < y->bytes;
}

static void
run_summing(struct background_work *w)
{
    struct summing      *job    = (struct summing *)w;
    struct store_reader *reader = server_store_reader(job->server);
    if (job->ask.may_estimate && !job->estimate.is_done) {
        job->err               = store_estimate(reader, &job->estimate, add_estimate, job);
        job->sizes.is_estimate = job->estimate.lsn_end > 0;
        job->cursor.row        = job->estimate.lsn_end;
        return;
    }
    job->err = store_census(reader, &job->cursor, add_message, job);
    if (job->cursor.is_done && job->count > 0)
        qsort(job->row, job->count, sizeof(struct topic_size *), compare_sizes);
}

/* ---- on the loop's thread ---- */

static void
on_summed(struct background_work *w)
{
    struct summing *job       = (struct summing *)w;
    struct server  *s         = job->server;
    struct conn    *c         = pool_find(&s->conns.pool, job->conn);
    bool            is_wanted = s->life != LIFE_CLOSED && c && !conn_is_closing(c);
    if (is_wanted && job->err == ERR_OK && !job->cursor.is_done) {
        server_start_background_read(s, w);
        return;
    }
    s->embedded->is_summing = false;
    job->sizes.row          = job->row;
    job->sizes.count        = job->count < job->ask.limit ? job->count : job->ask.limit;
    if (is_wanted) {
        job->ask.answer(c, job->err == ERR_OK ? &job->sizes : NULL);
        conn_count_unsent(c);
    }
    for (uint32_t i = 0; i < job->count; i++)
        mem_free(job->row[i]);
    mem_free(job->row);
    map_fini(&job->by_name);
    store_estimate_fini(&job->estimate);
    mem_free(job);
}

enum err
server_topic_sizes(struct conn *c, const struct sizes_ask *ask)
{
    struct server *s = c->server;
    if (!s->embedded->store)
        return ERR_NOTFOUND;
    if (s->embedded->is_summing)
        return ERR_BUSY;
    struct summing *job  = mem_new(sizeof *job);
    uint8_t        *text = job->prefix;
    *job                 = (struct summing){.work              = {run_summing, on_summed},
                                            .server            = s,
                                            .conn              = pool_handle(c),
                                            .ask               = *ask,
                                            .estimate.run_rows = ESTIMATE_RUN_ROWS,
                                            .sizes.is_complete = true};
    job->ask.prefix      = str_copy(&text, ask->prefix);
    map_init(&job->by_name);
    s->embedded->is_summing = true;
    server_start_background_read(s, &job->work);
    return ERR_OK;
}
