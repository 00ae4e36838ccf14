/* store_records_read.c - reads records on the reader's thread, either for a comparison with a peer
 * (core/types/types_compare.h) or by key prefix. */
#include "store/read/store_reader.h"

#include "base/mem.h"
#include "base/trace.h"
#include "store/records/store_record_table.h"

#include <stdlib.h>

static const char rows[] =
    "SELECT " RECORD_TABLE_COLUMNS
    " FROM promises WHERE key > ?1 AND (length(body) > 0 OR ended) ORDER BY key";
/* Computes missed_upto() for each stream.  The streams in the log come first, so the limit drops
 * the others. */
static const char seen[] =
    "SELECT s.stream, ifnull((SELECT min(first) - 1 FROM promised"
    " WHERE stream = s.stream AND first > 0), max(s.head, ifnull((SELECT last FROM promised"
    " WHERE stream = s.stream AND first = 0), 0))) FROM heads s"
    " UNION ALL SELECT stream, last FROM promised WHERE first = 0"
    " AND stream NOT IN (SELECT stream FROM streams) LIMIT ?1";
/* Selects the messages between each missed range and the next one, or the stream's head. */
static const char runs[] =
    "SELECT p.stream, p.last + 1, ifnull((SELECT min(first) - 1 FROM promised"
    " WHERE stream = p.stream AND first > p.first), s.head) AS upto"
    " FROM promised p JOIN heads s ON s.stream = p.stream"
    " WHERE p.first > 0 AND upto > p.last ORDER BY p.stream, p.first LIMIT ?1";

struct cursor {
    struct store_reader *r;
    sqlite3_stmt        *q;
    /* Fail on a damaged row: if it were left out, the peer would delete its own copy. */
    bool     is_strict;
    enum err err;
};

static enum err
prepare_once(struct store_reader *r, const char *text, sqlite3_stmt **q)
{
    return *q ? ERR_OK : sql_prepare(r->db, text, q);
}

static bool
next_row(void *ctx, struct record *r)
{
    struct cursor *c = ctx;
    if (c->err != ERR_OK || !sql_next(c->r->db, c->q, &c->err))
        return false;
    if (record_table_read_row(c->q, r) || !c->is_strict)
        return true;
    tracef(TRACE_WARN, "store: the record %.*s is damaged. Check the disk", STR_ARG(r->key));
    c->err = ERR_NOTFOUND;
    return false;
}

static int
by_stream(const void *a, const void *b)
{
    const struct mark *x = a, *y = b;
    return x->stream < y->stream ? -1 : x->stream > y->stream;
}

static enum err
read_seen(struct store_reader *r, struct record_set *set, struct mark mark[RECORD_MARKS_MAX])
{
    enum err      e = prepare_once(r, seen, &r->record_seen);
    sqlite3_stmt *q = r->record_seen;
    if (e != ERR_OK)
        return e;
    sql_bind_u64(q, 1, RECORD_MARKS_MAX);
    while (sql_next(r->db, q, &e)) {
        mark[set->seens] = (struct mark){sql_u64(q, 0), sql_u64(q, 1)};
        set->seens += mark[set->seens].seq > 0;
    }
    qsort(mark, set->seens, sizeof *mark, by_stream);
    set->seen = mark;
    return e;
}

static enum err
read_runs(struct store_reader *r, struct record_set *set, struct arena *arena)
{
    struct missed *run = arena_take(arena, RECORD_RUNS_MAX * sizeof *run);
    enum err       e   = prepare_once(r, runs, &r->record_runs);
    sqlite3_stmt  *q   = r->record_runs;
    if (e != ERR_OK)
        return e;
    sql_bind_u64(q, 1, RECORD_RUNS_MAX);
    while (sql_next(r->db, q, &e))
        run[set->runs++] = (struct missed){sql_u64(q, 0), sql_u64(q, 1), sql_u64(q, 2)};
    set->run = run;
    return e;
}

static enum err
build_answer(struct cursor *c, const struct record_set *ask, struct record_set **out)
{
    /* Most answers have few marks, and the arena would clear half a megabyte for them. */
    struct mark *marks = mem_resize(NULL, RECORD_MARKS_MAX * sizeof *marks);
    struct arena arena;
    arena_init(&arena);
    struct record_set set        = record_set_answer(ask, next_row, c, &arena);
    bool              needs_seen = set.spans > 0 || ask->after.n == 0;
    if (c->err == ERR_OK && needs_seen)
        c->err = read_seen(c->r, &set, marks);
    if (c->err == ERR_OK && needs_seen)
        c->err = read_runs(c->r, &set, &arena);
    *out = record_set_copy(&set);
    arena_fini(&arena);
    mem_free(marks);
    return c->err;
}

enum err
records_read(struct store_reader *r, const struct read *read, struct record_set **out)
{
    const struct record_set *about = read->want_ctx;
    enum err                 e     = prepare_once(r, rows, &r->record_rows);
    if (e != ERR_OK)
        return e;
    struct cursor c = {.r = r, .q = r->record_rows, .is_strict = read->start == READ_RECORDS};
    sql_bind_text(c.q, 1, about->after);
    if (read->start == READ_SUMS)
        *out = record_set_ask(about->after, next_row, &c);
    else
        c.err = build_answer(&c, about, out);
    sqlite3_reset(c.q);
    return c.err;
}

struct row_list {
    struct record *at;
    uint32_t       count, cap;
    struct arena   texts;
};

static enum err
add_below(struct store_reader *r, struct str prefix, bool wants_ends, struct row_list *all)
{
    enum err      e = prepare_once(r, RECORD_TABLE_BY_PREFIX, &r->below);
    sqlite3_stmt *q = r->below;
    if (e != ERR_OK)
        return e;
    sql_bind_text(q, 1, prefix);
    sql_bind_u64(q, 2, wants_ends);
    while (sql_next(r->db, q, &e)) {
        struct record it;
        if (!record_table_read_row(q, &it))
            continue;
        if (all->count == all->cap) {
            all->cap = all->cap > 0 ? 2 * all->cap : 16;
            all->at  = mem_resize(all->at, all->cap * sizeof *all->at);
        }
        it.key                = arena_copy(&all->texts, it.key);
        it.origin             = arena_copy(&all->texts, it.origin);
        it.body               = arena_copy(&all->texts, it.body);
        all->at[all->count++] = it;
    }
    sqlite3_reset(q);
    return e;
}

enum err
records_below(struct store_reader *r, const struct located_list *list, struct record_set **out)
{
    struct str      prefixes = list->below;
    struct row_list all      = {0};
    enum err        e        = ERR_OK;
    arena_init(&all.texts);
    while (prefixes.n > 0 && e == ERR_OK) {
        e = add_below(r, str_take_until(&prefixes, '\n'), list->wants_ends, &all);
    }
    *out = record_set_copy(&(struct record_set){.row = all.at, .rows = all.count});
    mem_free(all.at);
    arena_fini(&all.texts);
    return e;
}
