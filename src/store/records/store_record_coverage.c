/* store_record_coverage.c - tracks which messages the record table reflects, and merges rows from
 * peers.
 *
 * The table normally reflects exactly the messages in the log.  The exceptions are a set of ranges
 * (core/types/types_missed.h), which is kept in memory and in the SQL table `promised`.
 * core/types/types_compare.h has the rules for merging. */
#include "store/records/store_record_table.h"

#include "base/check.h"
#include "base/mem.h"
#include "base/trace.h"

#include <string.h>

static void
mark_stream_dirty(struct record_table *p, uint64_t stream)
{
    p->has_changes = true;
    if (p->dirty_count > 0 && p->dirty[p->dirty_count - 1] == stream)
        return;
    if (p->dirty_count == p->dirty_cap) {
        p->dirty_cap = p->dirty_cap * 2 + 16;
        p->dirty     = mem_resize(p->dirty, p->dirty_cap * sizeof *p->dirty);
    }
    p->dirty[p->dirty_count++] = stream;
}

void
record_coverage_add_missed(struct store *s, uint64_t stream, uint64_t first, uint64_t last)
{
    if (missed_add(&s->promises->missed, stream, first, last))
        mark_stream_dirty(s->promises, stream);
}

bool
record_coverage_remove_missed(struct store *s, const struct missed *m)
{
    if (!missed_remove(&s->promises->missed, m))
        return false;
    mark_stream_dirty(s->promises, m->stream);
    return true;
}

bool
record_coverage_has(const struct store *s, struct mark m)
{
    return missed_is_from_peer(&s->promises->missed, m);
}

static uint64_t
head_of(const struct store *s, uint64_t stream)
{
    const struct stream *st = streams_find(&s->streams, stream);
    return st ? st->head : 0;
}

/* ---- on disk ---- */

enum err
record_coverage_load(struct store *s)
{
    struct record_table *p = s->promises;
    sqlite3_stmt        *q = NULL;
    enum err             e =
        sql_prepare(s->db, "SELECT stream, first, last FROM promised ORDER BY stream, first", &q);
    p->missed.count = p->dirty_count = 0;
    if (e == ERR_OK)
        while (sql_next(s->db, q, &e)) {
            struct missed row = {sql_u64(q, 0), sql_u64(q, 1), sql_u64(q, 2)};
            missed_append(&p->missed, &row);
        }
    sqlite3_finalize(q);
    return e;
}

static enum err
write_rows(struct store *s, sqlite3_stmt *drop, sqlite3_stmt *put, uint64_t stream)
{
    const struct missed_set *all = &s->promises->missed;
    sql_bind_u64(drop, 1, stream);
    enum err e = sql_run(s->db, drop);
    for (uint32_t i = missed_first_index(all, stream);
         e == ERR_OK && i < all->count && all->at[i].stream == stream; i++) {
        sql_bind_u64(put, 1, stream);
        sql_bind_u64(put, 2, all->at[i].first);
        sql_bind_u64(put, 3, all->at[i].last);
        e = sql_run(s->db, put);
    }
    return e;
}

enum err
record_coverage_write(struct store *s)
{
    struct record_table *p    = s->promises;
    sqlite3_stmt        *drop = NULL, *put = NULL;
    if (p->dirty_count == 0)
        return ERR_OK;
    enum err e = sql_prepare(s->db, "DELETE FROM promised WHERE stream = ?1", &drop);
    if (e == ERR_OK)
        e = sql_prepare(s->db, "INSERT INTO promised(stream, first, last) VALUES (?1, ?2, ?3)",
                        &put);
    for (uint32_t i = 0; i < p->dirty_count && e == ERR_OK; i++)
        e = write_rows(s, drop, put, p->dirty[i]);
    sqlite3_finalize(drop);
    sqlite3_finalize(put);
    p->dirty_count = 0; /* after a rollback, the store reloads all of this */
    return e;
}

/* ---- rows of a peer ---- */

static void
adopt_coverage(struct store *s, const struct record_set *set)
{
    for (uint32_t i = 0; i < set->seens; i++) {
        struct mark m = set->seen[i];
        /* Beyond the limit of ranges, further streams count as not seen. */
        if (s->promises->missed.count < MISSED_RANGES_MAX &&
            missed_adopt_peer_rows(&s->promises->missed, m, head_of(s, m.stream)))
            mark_stream_dirty(s->promises, m.stream);
    }
    for (uint32_t i = 0; i < set->runs; i++)
        record_coverage_remove_missed(s, &set->run[i]);
}

static const char rows_of[] =
    "SELECT " RECORD_TABLE_COLUMNS " FROM promises WHERE key > ?1 AND (?2 = '' OR key <= ?2)"
    " AND length(body) > 0";

/* Appends the keys of the rows to delete to s->scratch, each after a length byte.  Damaged rows are
 * deleted, too, and set *has_damage: their true key is unknown, so the caller has to accept all of
 * the peer's rows in the span. */
static enum err
find_deleted(struct store *s, const struct record_set *set, const struct record_span *span,
             bool *has_damage)
{
    sqlite3_stmt *q = NULL;
    enum err      e = sql_prepare(s->db, rows_of, &q);
    if (e != ERR_OK)
        return e;
    sql_bind_text(q, 1, span->after);
    sql_bind_text(q, 2, span->upto);
    while (sql_next(s->db, q, &e)) {
        struct record own;
        bool          is_damaged = !record_table_read_row(q, &own) || own.key.n > UINT8_MAX;
        uint8_t       n          = (uint8_t)own.key.n;
        *has_damage |= is_damaged;
        if (is_damaged || record_set_deletes(set, &own))
            CHECK(buf_add(&s->scratch, (struct str){&n, 1}) == ERR_OK &&
                  buf_add(&s->scratch, str_cut(own.key, 0, n)) == ERR_OK);
    }
    sqlite3_finalize(q);
    return e;
}

static enum err
drop_found(struct store *s)
{
    sqlite3_stmt *q    = NULL;
    struct str    keys = buf_str(&s->scratch);
    enum err      e    = sql_prepare(s->db, "DELETE FROM promises WHERE key = ?1", &q);
    while (e == ERR_OK && keys.n > 0) {
        size_t n = (size_t)keys.p[0] + 1;
        sql_bind_text(q, 1, str_cut(keys, 1, n));
        e    = sql_run(s->db, q);
        keys = str_cut(keys, n, keys.n);
    }
    sqlite3_finalize(q);
    return e;
}

/* The end of a session that this broker has seen and forgotten must not come back from a peer. */
static bool
is_lasting_end(const struct record *r)
{
    return r->ended && !str_starts(r->key, STR(SESSION_KEY_LEVEL "/"));
}

enum err
record_table_merge(struct store *s, const struct record_set *set)
{
    enum err e = ERR_OK;
    for (uint32_t i = 0; i < set->spans && e == ERR_OK; i++) {
        bool has_damage = false;
        buf_reset(&s->scratch);
        e = find_deleted(s, set, &set->span[i], &has_damage);
        if (e == ERR_OK)
            e = drop_found(s);
        for (uint32_t k = 0; k < set->rows && e == ERR_OK; k++)
            if (record_span_has(&set->span[i], set->row[k].key) &&
                (has_damage || is_lasting_end(&set->row[k]) ||
                 !missed_is_reflected(&s->promises->missed, set->row[k].mark,
                                      head_of(s, set->row[k].mark.stream))))
                e = record_table_put(s, &set->row[k], s->lsn);
    }
    if (e == ERR_OK && (set->ends || (set->after.n == 0 && set->upto.n == 0)))
        adopt_coverage(s, set);
    return e;
}
