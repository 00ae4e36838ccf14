/* store_record_table.c - updates the newest record of each key as messages are committed.
 *
 * An older release stores record messages in the log without updating the table.  So
 * meta.promises_lsn says how far the table reflects the log, and opening the file applies the
 * messages above that lsn.  Every transaction that writes a record also updates the lsn, because a
 * message must not be applied twice: the tombstone of a later deletion may be gone by then. */
#include "store/records/store_record_table.h"

#include "base/mem.h"
#include "base/trace.h"

enum record_table_sql { PUT, ENDED, DROP_BELOW, DROP_TOMBSTONES, RECORD_SQL_COUNT };

static const char *const text_of[RECORD_SQL_COUNT] = {
    /* A key that has ended stays ended; otherwise the newest record wins. */
    [PUT]   = "INSERT INTO promises(key, ended, lsn, stream, seq, lamport, wall_ms, origin, hash,"
              " body) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, coalesce(nullif(?8, ''),"
              " (SELECT origin FROM streams WHERE stream = ?4), ''), ?9, ?10)"
              " ON CONFLICT(key) DO UPDATE SET ended = ?2, lsn = ?3, stream = ?4, seq = ?5,"
              " lamport = ?6, wall_ms = ?7, origin = excluded.origin, hash = ?9, body = ?10"
              " WHERE (?2, ?6, ?4, ?5) >= (ended, lamport, stream, seq)",
    [ENDED] = "SELECT 1 FROM promises WHERE key = ?1 AND ended",
    /* '0' follows '/'. */
    [DROP_BELOW]      = "DELETE FROM promises WHERE key > ?1 || '/' AND key < ?1 || '0'",
    [DROP_TOMBSTONES] = "DELETE FROM promises WHERE length(body) = 0 AND ended = 0 AND lsn < ?1",
};

/* ---- rows ---- */

/* Sets *ended if a key above this one, such as "a" or "a/b" for "a/b/c", has ended. */
static enum err
has_ended_ancestor(struct store *s, struct str key, bool *ended)
{
    sqlite3_stmt *q = s->promises->sql[ENDED];
    enum err      e = ERR_OK;
    *ended          = false;
    for (size_t n = str_index(key, '/'); n < key.n && !*ended && e == ERR_OK;
         n        = n + 1 + str_index(str_cut(key, n + 1, key.n), '/')) {
        sql_bind_text(q, 1, str_cut(key, 0, n));
        while (sql_next(s->db, q, &e))
            *ended = true;
    }
    return e;
}

enum err
record_table_put(struct store *s, const struct record *r, uint64_t lsn)
{
    sqlite3_stmt *q     = s->promises->sql[PUT];
    bool          ended = false;
    enum err      e     = has_ended_ancestor(s, r->key, &ended);
    if (e != ERR_OK || ended)
        return e;
    sql_bind_text(q, 1, r->key);
    sql_bind_u64(q, 2, r->ended);
    sql_bind_u64(q, 3, lsn);
    sql_bind_u64(q, 4, r->mark.stream);
    sql_bind_u64(q, 5, r->mark.seq);
    sql_bind_u64(q, 6, r->lamport);
    sql_bind_u64(q, 7, (uint64_t)r->wall.ms);
    sql_bind_text(q, 8, r->origin);
    sql_bind_u64(q, 9, record_hash(r));
    sql_bind_blob(q, 10, r->body.p, r->body.n);
    survey_add_row(&s->survey, r->key.n + r->body.n);
    e = sql_run(s->db, q);
    if (e != ERR_OK || !r->ended)
        return e;
    sql_bind_text(s->promises->sql[DROP_BELOW], 1, r->key);
    return sql_run(s->db, s->promises->sql[DROP_BELOW]);
}

enum err
record_table_apply_msg(struct store *s, const struct batch *b, uint32_t i, uint64_t lsn)
{
    const struct msg    *m    = &b->msg[i];
    const struct stream *st   = streams_find(&s->streams, b->stream);
    struct record        r    = {.mark    = {b->stream, b->first + i},
                                 .lamport = b->lamport_first + i,
                                 .wall    = b->wall,
                                 .origin  = b->origin.n > 0 || !st ? b->origin : st->origin};
    enum record_kind     kind = record_of(m->headers, &r.key);
    if (kind == RECORD_NONE || (m->body.n > 0 && record_coverage_has(s, r.mark)))
        return ERR_OK;
    r.ended                  = kind == RECORD_ENDS;
    r.body                   = r.ended ? (struct str){0} : m->body;
    s->promises->has_changes = true;
    return record_table_put(s, &r, lsn);
}

enum err
record_table_drop_tombstones(struct store *s, uint64_t lsn_first)
{
    sqlite3_stmt *q = s->promises->sql[DROP_TOMBSTONES];
    sql_bind_u64(q, 1, lsn_first);
    return sql_run(s->db, q);
}

/* ---- queries ---- */

bool
record_table_read_row(sqlite3_stmt *q, struct record *r)
{
    *r = (struct record){.key     = sql_bytes(q, 0),
                         .ended   = sql_u64(q, 1),
                         .mark    = {sql_u64(q, 2), sql_u64(q, 3)},
                         .lamport = sql_u64(q, 4),
                         .wall    = {sqlite3_column_int64(q, 5)},
                         .origin  = sql_bytes(q, 6),
                         .body    = sql_bytes(q, 7)};
    return record_hash(r) == sql_u64(q, 8);
}

enum err
store_promises_each(struct store *s, struct str prefix, store_record_visitor *visit, void *ctx)
{
    sqlite3_stmt *q = NULL;
    enum err      e = sql_prepare(s->db, RECORD_TABLE_BY_PREFIX, &q);
    if (e != ERR_OK)
        return e;
    sql_bind_text(q, 1, prefix);
    while (sql_next(s->db, q, &e)) {
        struct record r;
        if (record_table_read_row(q, &r))
            visit(ctx, &r);
        else
            tracef(TRACE_WARN, "store: the record %.*s is damaged. Check the disk", STR_ARG(r.key));
    }
    sqlite3_finalize(q);
    return e;
}

enum err
store_promises_audit(struct store *s, struct str prefix, store_record_auditor *visit, void *ctx)
{
    static const char from_key[] =
        "SELECT " RECORD_TABLE_COLUMNS " FROM promises WHERE key >= ?1 ORDER BY key";
    sqlite3_stmt *q = NULL;
    enum err      e = sql_prepare(s->db, from_key, &q);
    if (e != ERR_OK)
        return e;
    sql_bind_text(q, 1, prefix);
    while (sql_next(s->db, q, &e)) {
        struct record r;
        bool          is_damaged = !record_table_read_row(q, &r);
        if (!is_damaged && !str_starts(r.key, prefix))
            break;
        visit(ctx, &r, is_damaged);
    }
    sqlite3_finalize(q);
    return e;
}

/* ---- what an older release wrote ---- */

enum err
record_table_save_progress(struct store *s)
{
    enum err e               = record_coverage_write(s);
    s->promises->has_changes = false;
    if (e != ERR_OK || s->promises->is_behind)
        return e;
    return sql_meta_put(s, "promises_lsn", s->lsn);
}

enum err
record_table_save_if_changed(struct store *s)
{
    return s->promises->has_changes ? record_table_save_progress(s) : ERR_OK;
}

static const char find[] =
    "SELECT m.lsn, m.stream, m.seq, m.lamport, m.wall_ms, s.origin, m.headers, m.body"
    " FROM messages m JOIN streams s ON s.stream = m.stream WHERE m.lsn > ?1 AND m.topic = ?2";

/* An older release treated the topic of records like any other, and kept its newest message. */
static const char drop_kept[] = "DELETE FROM kept WHERE topic = ?1";

static enum err
scan_log(struct store *s, uint32_t topic)
{
    sqlite3_stmt *q    = NULL;
    enum err      e    = sql_prepare(s->db, find, &q);
    enum err      took = ERR_OK;
    if (e != ERR_OK)
        return e;
    sql_bind_u64(q, 1, s->promises->from);
    sql_bind_u64(q, 2, topic);
    while (took == ERR_OK && sql_next(s->db, q, &e)) {
        const struct msg   m = {.headers = sql_bytes(q, 6), .body = sql_bytes(q, 7)};
        const struct batch b = {.stream        = sql_u64(q, 1),
                                .first         = sql_u64(q, 2),
                                .lamport_first = sql_u64(q, 3),
                                .wall          = {sqlite3_column_int64(q, 4)},
                                .origin        = sql_bytes(q, 5),
                                .count         = 1,
                                .msg           = &m};
        took                 = record_table_apply_msg(s, &b, 0, sql_u64(q, 0));
    }
    sqlite3_finalize(q);
    return e == ERR_OK ? took : e;
}

/* An older release did not track missed ranges.  So its gaps count as missed, and so do the
 * messages that retention has removed since, which may have included gaps. */
static const char find_gaps[] = "SELECT stream, first, last FROM batches WHERE flags & 4 <> 0"
                                " AND lsn > ?1";

static enum err
scan_for_gaps(struct store *s)
{
    sqlite3_stmt *q  = NULL;
    enum err      e  = sql_prepare(s->db, find_gaps, &q);
    size_t        at = 0;
    if (e != ERR_OK)
        return e;
    sql_bind_u64(q, 1, s->promises->from);
    while (sql_next(s->db, q, &e))
        record_coverage_add_missed(s, sql_u64(q, 0), sql_u64(q, 1), sql_u64(q, 2));
    sqlite3_finalize(q);
    bool took = s->lsn_first > s->promises->from + 1;
    for (struct stream *st; took && (st = map_next(&s->streams.by_id, &at));)
        if (st->floor > 0)
            record_coverage_add_missed(s, st->stream, 1, st->floor);
    return e;
}

static enum err
catch_up(struct store *s)
{
    const struct topic *topic = topics_find(&s->topics, STR(RECORD_TOPIC));
    enum err            e     = scan_for_gaps(s);
    if (e != ERR_OK || (!topic && !s->promises->has_changes)) {
        s->promises->is_behind = e != ERR_OK;
        return e;
    }
    e = commit_begin(s);
    if (e == ERR_OK && topic)
        e = scan_log(s, topic->id);
    if (e == ERR_OK && topic)
        e = sql_exec_with(s->db, drop_kept, topic->id);
    s->promises->is_behind = false;
    if (e == ERR_OK)
        e = record_table_save_if_changed(s);
    e                      = commit_end(s, e);
    s->promises->is_behind = e != ERR_OK;
    /* None of core's commits has failed, so the store need not refuse commits if it can reload. */
    if (e != ERR_OK && load_state(s) == ERR_OK)
        s->is_refusing = false;
    return e;
}

enum err
record_table_open(struct store *s)
{
    sqlite3_stmt *q = NULL;
    record_table_close(s);
    s->promises = mem_new(sizeof *s->promises);
    enum err e  = sql_prepare(s->db, "SELECT value FROM meta WHERE name = 'promises_lsn'", &q);
    if (e == ERR_OK)
        while (sql_next(s->db, q, &e))
            s->promises->from = sql_u64(q, 0);
    sqlite3_finalize(q);
    for (int i = 0; i < RECORD_SQL_COUNT && e == ERR_OK; i++)
        e = sql_prepare(s->db, text_of[i], &s->promises->sql[i]);
    if (e == ERR_OK)
        e = record_coverage_load(s);
    s->promises->is_behind = s->promises->from < s->lsn;
    if (e != ERR_OK || !s->promises->is_behind)
        return e;
    e = catch_up(s);
    return e == ERR_CORRUPT ? e : ERR_OK; /* after other errors, record_table_tick() retries */
}

void
record_table_tick(struct store *s)
{
    if (!s->promises->is_behind || !s->is_loaded || s->is_refusing)
        return;
    enum err e = catch_up(s);
    if (e != ERR_OK)
        tracef(TRACE_WARN, "store: records from before the upgrade were not listed: %s",
               err_text(e));
}

void
record_table_close(struct store *s)
{
    for (int i = 0; s->promises && i < RECORD_SQL_COUNT; i++)
        sqlite3_finalize(s->promises->sql[i]);
    if (s->promises) {
        mem_free(s->promises->dirty);
        missed_fini(&s->promises->missed);
    }
    mem_free(s->promises);
    s->promises = NULL;
}
