/* store_census.c - visits all stored messages without reading their bodies. */
#include "store/read/store_reader.h"

#include "store/store_erase.h"
#include "store/store_trail.h"

enum { CENSUS_ROWS = 16384 }; /* in one call */

#define COLUMNS                                                                                    \
    "SELECT m.rowid, m.stream, m.seq, m.lamport, m.wall_ms, t.name, m.headers, length(m.body),"    \
    " CASE t.name WHEN '" RECORD_TOPIC "' THEN m.body END, "
#define REST " m LEFT JOIN topics t ON t.id = m.topic WHERE m.rowid >= ?1 ORDER BY m.rowid"
enum column { ROW, STREAM, SEQ, LAMPORT, WALL, TOPIC, HEADERS, BODY_BYTES, BODY, IS_COPY };

static const char *const query_of_table[] = {
    COLUMNS "0 FROM messages" REST,
    COLUMNS "0 FROM kept" REST,
    COLUMNS "EXISTS (SELECT 1 FROM messages WHERE lsn = m.lsn AND flags & 1 = 0) OR EXISTS"
            " (SELECT 1 FROM kept WHERE topic = m.topic AND stream = m.stream AND seq = m.seq)"
            " FROM standing" REST,
};
enum { TABLE_COUNT = sizeof query_of_table / sizeof *query_of_table };

static enum err
visit_table(struct store_reader *r, struct census_cursor *at, store_census_visitor *visit,
            void *ctx)
{
    sqlite3_stmt *q = NULL;
    enum err      e = sql_prepare(r->db, query_of_table[at->table], &q);
    if (e != ERR_OK)
        return e;
    sql_bind_u64(q, 1, at->row);
    for (; r->work < CENSUS_ROWS && sql_next(r->db, q, &e); r->work++) {
        const struct entry m = {.mark    = {sql_u64(q, STREAM), sql_u64(q, SEQ)},
                                .lamport = sql_u64(q, LAMPORT),
                                .wall    = {sqlite3_column_int64(q, WALL)},
                                .topic   = sql_bytes(q, TOPIC),
                                .headers = store_trail_skip(sql_bytes(q, HEADERS)),
                                .body    = sql_bytes(q, BODY)};
        at->row              = sql_u64(q, ROW) + 1;
        if (m.topic.n > 0 && sqlite3_column_type(q, BODY_BYTES) != SQLITE_NULL)
            visit(ctx, &m, sql_bytes(q, HEADERS).n + sql_u64(q, BODY_BYTES), sql_u64(q, IS_COPY));
    }
    sqlite3_finalize(q);
    if (e == ERR_OK && r->work < CENSUS_ROWS)
        *at = (struct census_cursor){.table = at->table + 1};
    return e;
}

enum err
store_census(struct store_reader *r, struct census_cursor *at, store_census_visitor *visit,
             void *ctx)
{
    enum err e = read_begin(r);
    while (e == ERR_OK && at->table < TABLE_COUNT && r->work < CENSUS_ROWS)
        e = visit_table(r, at, visit, ctx);
    at->is_done = at->table >= TABLE_COUNT;
    return read_end(r, e);
}
