/* store_wanted.c - which topics a reader wants, by their ids.
 *
 * Literal filters are few ids, looked up by name.  Patterns are asked once for each topic:
 * what they said is kept for the next pages of the same subscription, two bits a topic, and
 * who was not here for longest goes first.  All of it is forgotten when the id of a topic that is
 * gone becomes that of another one. */
#include "store/read/store_reader.h"

#include "base/blob.h"
#include "base/mem.h"

#include <string.h>

enum {
    VERDICTS_BYTES_MAX = 4 << 20, /* of all that are kept; the one in use may be larger */
    TOPICS_MIN         = 1024,
    BLOCK_TOPICS       = 32,
    KNOWN              = 1,
    WANTED             = 2,
};

/* ---- names ---- */

/* Borrowed until the statement is reset. */
static enum err
find_name(struct store_reader *r, uint64_t id, struct str *name)
{
    sqlite3_stmt *q = r->sql[READ_TOPIC];
    sql_bind_u64(q, 1, id);
    enum err e = read_first(r, q);
    if (e == ERR_OK)
        *name = sql_bytes(q, 0);
    r->work += WORK_LOOKUP;
    return e == ERR_NOTFOUND ? ERR_CORRUPT : e;
}

enum err
wanted_name(struct store_reader *r, struct page_maker *page, uint64_t id, struct str *name)
{
    struct name_known *n = &r->name[id % NAMES_CACHED];
    if (n->id != id) {
        struct str found;
        enum err   e = find_name(r, id, &found);
        if (e != ERR_OK)
            return e;
        *n = (struct name_known){id, page_text(page, found)};
        sqlite3_reset(r->sql[READ_TOPIC]);
    }
    *name = n->name;
    return ERR_OK;
}

/* ---- literal filters ---- */

static enum err
find_ids(struct store_reader *r, const struct read *read)
{
    sqlite3_stmt *q = r->sql[READ_TOPIC_ID];
    for (uint32_t i = 0; i < read->literal_count; i++) {
        sql_bind_text(q, 1, read->literal[i]);
        enum err e = read_first(r, q);
        if (e == ERR_NOTFOUND)
            continue; /* nothing of it was ever stored here */
        if (e != ERR_OK)
            return e;
        r->id[r->id_count++] = sql_u64(q, 0);
        sqlite3_reset(q);
    }
    return ERR_OK;
}

/* ---- patterns ---- */

static void
drop_verdicts(struct store_reader *r, struct verdicts *v)
{
    r->verdicts_bytes -= v->topics / 4;
    blob_drop(v->filters);
    mem_free(v->bits);
    *v = (struct verdicts){0};
}

static struct verdicts *
longest_unused(struct store_reader *r, const struct verdicts *but)
{
    struct verdicts *old = NULL;
    for (uint32_t i = 0; i < VERDICTS_MAX; i++) {
        struct verdicts *v = &r->verdicts[i];
        if (v != but && (!old || v->used < old->used))
            old = v;
    }
    return old;
}

/* Those of the filters, which stay alive as long as the verdicts do: no others can lie at
 * the same place. */
static struct verdicts *
verdicts_of(struct store_reader *r, const void *filters)
{
    struct verdicts *v = NULL;
    for (uint32_t i = 0; filters && i < VERDICTS_MAX && !v; i++)
        if (r->verdicts[i].filters == filters)
            v = &r->verdicts[i];
    if (!v) {
        v = longest_unused(r, NULL);
        drop_verdicts(r, v);
        v->filters = (void *)(uintptr_t)filters;
        if (filters)
            blob_keep(v->filters);
    }
    v->used = ++r->calls;
    return v;
}

static void
make_room(struct store_reader *r, struct verdicts *v, uint64_t id)
{
    uint32_t topics = v->topics > 0 ? v->topics : TOPICS_MIN;
    while (topics <= id)
        topics *= 2;
    v->bits = mem_resize(v->bits, topics / 4);
    memset(v->bits + v->topics / 4, 0, (topics - v->topics) / 4);
    r->verdicts_bytes += (topics - v->topics) / 4;
    v->topics = topics;
    for (uint32_t i = 1; i < VERDICTS_MAX && r->verdicts_bytes > VERDICTS_BYTES_MAX; i++)
        drop_verdicts(r, longest_unused(r, v));
}

static uint32_t
get_verdict(const struct verdicts *v, uint64_t id)
{
    return id < v->topics ? (uint32_t)v->bits[id / 4] >> id % 4 * 2 & 3 : 0;
}

/* Only a topic that exists gets a verdict, so a damaged id takes no memory. */
static void
ask_filters(struct store_reader *r, const struct read *read, uint64_t id, struct str name)
{
    struct verdicts *v       = r->in_use;
    uint32_t         verdict = KNOWN | (read->want(read->want_ctx, name) ? WANTED : 0);
    if (id >= v->topics)
        make_room(r, v, id);
    v->bits[id / 4] = (uint8_t)(v->bits[id / 4] | verdict << id % 4 * 2);
}

/* A read that needs a second topic of a block of ids will probably need all of them, and stepping
 * through the block takes a third of the time of searching for each.  After an error, judge() meets
 * that error itself if it concerns the topic. */
static void
judge_block(struct store_reader *r, const struct read *read, uint64_t id)
{
    sqlite3_stmt *q     = r->sql[READ_TOPICS];
    uint64_t      first = id - id % BLOCK_TOPICS, last = first + BLOCK_TOPICS - 1;
    uint32_t      known = 0;
    for (id = first; id <= last; id++)
        known += get_verdict(r->in_use, id) & KNOWN;
    if (known != 1)
        return;
    sql_bind_u64(q, 1, first);
    sql_bind_u64(q, 2, last);
    while (sqlite3_step(q) == SQLITE_ROW) {
        id = sql_u64(q, 0);
        if (id >= first && id <= last && !(get_verdict(r->in_use, id) & KNOWN))
            ask_filters(r, read, id, sql_bytes(q, 1));
    }
    sqlite3_reset(q);
    r->work += WORK_LOOKUP; /* no more than the search, so that a call gets past one segment */
}

static enum err
judge(struct store_reader *r, const struct read *read, uint64_t id, bool *wanted)
{
    if (!(get_verdict(r->in_use, id) & KNOWN))
        judge_block(r, read, id);
    if (!(get_verdict(r->in_use, id) & KNOWN)) {
        struct str name;
        enum err   e = find_name(r, id, &name);
        if (e != ERR_OK)
            return e;
        ask_filters(r, read, id, name);
        sqlite3_reset(r->sql[READ_TOPIC]);
    }
    *wanted = get_verdict(r->in_use, id) & WANTED;
    return ERR_OK;
}

static enum err
forget_renamed(struct store_reader *r)
{
    sqlite3_stmt *q       = r->sql[READ_RENAMED];
    enum err      e       = read_first(r, q);
    uint64_t      renamed = e == ERR_OK ? sql_u64(q, 0) : 0;
    sqlite3_reset(q);
    if (e != ERR_OK && e != ERR_NOTFOUND)
        return e;
    if (renamed != r->renamed)
        wanted_forget(r);
    r->renamed = renamed;
    return ERR_OK;
}

/* ---- a call ---- */

enum err
wanted_begin(struct store_reader *r, const struct read *read)
{
    memset(r->name, 0, sizeof r->name);
    r->in_use   = NULL;
    r->id_count = 0;
    if (read->literal)
        return find_ids(r, read);
    enum err e = read->want ? forget_renamed(r) : ERR_OK;
    if (e != ERR_OK)
        return e;
    if (read->want)
        r->in_use = verdicts_of(r, read->want_ctx);
    return ERR_OK;
}

enum err
wanted_topic(struct store_reader *r, const struct read *read, uint64_t id, bool *wanted)
{
    if (id == 0 || id >= UINT32_MAX / 2)
        return ERR_CORRUPT;
    *wanted = !read->want;
    for (uint32_t i = 0; read->literal && i < r->id_count && !*wanted; i++)
        *wanted = r->id[i] == id;
    return r->in_use ? judge(r, read, id, wanted) : ERR_OK;
}

void
wanted_forget(struct store_reader *r)
{
    for (uint32_t i = 0; i < VERDICTS_MAX; i++)
        drop_verdicts(r, &r->verdicts[i]);
}
