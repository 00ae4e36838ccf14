/* store_local_state.c - writes and loads the table `notes` (store_local_state.h).  It also has the
 * searches of the log that run at a start or a stop. */
#include "store/records/store_local_state.h"

#include "base/trace.h"
#include "store/records/store_fallback.h"

static const uint8_t statement_of[LOCAL_STATE_KIND_COUNT] = {
    [LOCAL_STATE_PUT]      = SQL_NOTE_PUT,
    [LOCAL_STATE_DROP]     = SQL_NOTE_DROP,
    [LOCAL_STATE_DROP_ALL] = SQL_NOTES_DROP,
};

uint64_t
local_state_hash(struct str key, struct str body)
{
    return hash64(key) * 31 + hash64(body);
}

static enum err
write_entry(struct store *s, sqlite3_stmt *q, const struct local_state *n)
{
    sql_bind_blob(q, 1, n->key.p, n->key.n);
    if (n->kind == LOCAL_STATE_PUT) {
        sql_bind_blob(q, 2, n->body.p, n->body.n);
        sql_bind_u64(q, 3, local_state_hash(n->key, n->body));
    } else if (n->kind == LOCAL_STATE_DROP_ALL) {
        /* The range ends at the key with 1 instead of its final 0. */
        buf_reset(&s->scratch);
        CHECK(buf_add(&s->scratch, str_cut(n->key, 0, n->key.n - 1)) == ERR_OK);
        CHECK(buf_add(&s->scratch, STR("\1")) == ERR_OK);
        sql_bind_blob(q, 2, buf_str(&s->scratch).p, s->scratch.n);
    }
    return sql_run(s->db, q);
}

enum err
local_state_write(struct store *s, const struct local_state_list *list)
{
    struct str         rest = {list->at, list->bytes};
    struct local_state n;
    enum err           e = ERR_OK;
    while (e == ERR_OK && local_state_next(&rest, &n))
        e = write_entry(s, s->sql[statement_of[n.kind]], &n);
    return e;
}

enum err
store_notes(struct store *s, store_note_visitor *visit, void *ctx)
{
    sqlite3_stmt *q       = NULL;
    uint64_t      damaged = 0;
    enum err      e = sql_prepare(s->db, "SELECT key, body, hash FROM notes ORDER BY key", &q);
    if (e == ERR_OK)
        while (sql_next(s->db, q, &e)) {
            struct str key = sql_bytes(q, 0), body = sql_bytes(q, 1);
            if (sql_u64(q, 2) == local_state_hash(key, body))
                visit(ctx, key, body);
            else
                damaged++;
        }
    sqlite3_finalize(q);
    if (damaged > 0)
        tracef(TRACE_WARN,
               "store: %llu notes on MQTT sessions are damaged and count as lost. Check the disk; "
               "clients whose sessions are lost have to subscribe again",
               (unsigned long long)damaged);
    if (!fallback_read(s->dir, visit, ctx))
        tracef(TRACE_WARN,
               "store: cannot read all of %s/fallback, so MQTT sessions that ended while the disk "
               "was full may return. If the next start says so again, remove the file",
               s->dir);
    return e;
}

static const char with_text[] =
    "SELECT m.lsn, m.lamport, t.name, unpacked(m.headers), m.body"
    " FROM messages m"
    " JOIN streams s ON s.stream = m.stream LEFT JOIN topics t ON t.id = m.topic"
    " WHERE m.lsn >= ?1 AND instr(m.headers, ?2) > 0 AND s.origin = ?3"
    " ORDER BY m.lsn";

enum err
store_find_headers(struct store *s, const struct header_search *search, store_header_visitor *visit,
                   void *ctx)
{
    sqlite3_stmt *q = NULL;
    enum err      e = sql_prepare(s->db, with_text, &q);
    if (e == ERR_OK) {
        sql_bind_u64(q, 1, search->lsn);
        sql_bind_text(q, 2, search->text);
        sql_bind_text(q, 3, search->origin);
        while (sql_next(s->db, q, &e)) {
            const struct msg m = {
                .topic = sql_bytes(q, 2), .headers = sql_bytes(q, 3), .body = sql_bytes(q, 4)};
            visit(ctx, sql_u64(q, 0), &m, sql_u64(q, 1));
        }
    }
    sqlite3_finalize(q);
    return e;
}

static const char after_mark[] =
    "SELECT count(*) FROM (SELECT 1 FROM messages m CROSS JOIN topics t ON t.id = m.topic"
    " WHERE m.lsn >= coalesce((SELECT lsn FROM batches WHERE stream = ?1 AND first <= ?2 + 1"
    "  ORDER BY first DESC LIMIT 1), (SELECT lsn FROM batches WHERE stream = ?1 ORDER BY first))"
    " AND m.stream = ?1 AND m.seq > ?2 AND m.flags & 8 = 0"
    " AND t.name NOT GLOB '$hearsay/*' AND t.name NOT GLOB '$SYS/*' LIMIT ?3)";

uint64_t
store_count_after(struct store *s, struct mark after, uint64_t most)
{
    sqlite3_stmt *q     = NULL;
    enum err      e     = sql_prepare(s->db, after_mark, &q);
    uint64_t      count = 0;
    if (e == ERR_OK) {
        sql_bind_u64(q, 1, after.stream);
        sql_bind_u64(q, 2, after.seq);
        sql_bind_u64(q, 3, most);
        count = sql_next(s->db, q, &e) ? sql_u64(q, 0) : 0;
    }
    sqlite3_finalize(q);
    return count;
}
