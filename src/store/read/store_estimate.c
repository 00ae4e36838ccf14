/* store_estimate.c - samples the log, and then visits the topics; see store_estimate.h. */
#include "store/store_estimate.h"

#include "base/mem.h"
#include "store/read/store_reader.h"

enum { WORK_STEP = 16384 };

struct topic_sample {
    uint32_t rows, messages; /* an erased row is no message */
    uint64_t bytes;
    uint64_t counted; /* the rows below lsn_end, according to the table */
};

#define BYTES "length(m.body) + ifnull(length(CAST(m.headers AS BLOB)), 0)"

/* The counts fit lsn_end only in the transaction that has read it. */
static enum err
read_counts(struct store_reader *r, struct size_estimate *at)
{
    sqlite3_stmt *q = NULL;
    enum err      e = sql_prepare(r->db, "SELECT id, max(count - removed, 0) FROM topics", &q);
    at->sample      = mem_new((size_t)(at->topic_count + 1) * sizeof *at->sample);
    while (e == ERR_OK && sql_next(r->db, q, &e))
        if (sql_u64(q, 0) <= at->topic_count)
            at->sample[sql_u64(q, 0)].counted = sql_u64(q, 1);
    sqlite3_finalize(q);
    return e;
}

static enum err
measure_log(struct store_reader *r, struct size_estimate *at)
{
    static const char text[] =
        "SELECT (SELECT min(lsn) FROM messages),"
        " (SELECT value FROM meta WHERE name = 'topics_lsn'), (SELECT count(*) FROM topics)";
    sqlite3_stmt *q = NULL;
    enum err      e = sql_prepare(r->db, text, &q);
    if (e == ERR_OK && sql_next(r->db, q, &e)) {
        at->lsn_first   = sql_u64(q, 0);
        at->rows        = sql_u64(q, 1) > at->lsn_first ? sql_u64(q, 1) - at->lsn_first + 1 : 0;
        at->topic_count = sql_u64(q, 2);
        at->is_done     = at->lsn_first == 0 || at->rows <= (uint64_t)ESTIMATE_RUNS * at->run_rows;
        at->lsn_end     = at->is_done ? 0 : at->lsn_first + at->rows;
    }
    sqlite3_finalize(q);
    return e == ERR_OK && !at->is_done ? read_counts(r, at) : e;
}

static enum err
sample_runs(struct store_reader *r, struct size_estimate *at)
{
    static const char text[] = "SELECT m.topic, " BYTES ", m.flags & 32 FROM messages m"
                               " WHERE m.lsn >= ?1 AND m.lsn < ?1 + ?2";
    sqlite3_stmt     *q      = NULL;
    enum err          e      = sql_prepare(r->db, text, &q);
    for (; e == ERR_OK && at->run < ESTIMATE_RUNS && r->work < WORK_STEP; at->run++) {
        sql_bind_u64(q, 1, at->lsn_first + at->rows * at->run / ESTIMATE_RUNS);
        sql_bind_u64(q, 2, at->run_rows);
        while (sql_next(r->db, q, &e)) {
            uint64_t             id = sql_u64(q, 0);
            struct topic_sample *s  = &at->sample[id <= at->topic_count ? id : 0];
            s->rows++;
            s->messages += sqlite3_column_type(q, 1) != SQLITE_NULL;
            s->bytes += sql_u64(q, 1);
            at->has_deletions |= sql_u64(q, 2) != 0;
        }
        sqlite3_reset(q);
        r->work += at->run_rows + WORK_LOOKUP;
    }
    sqlite3_finalize(q);
    return e;
}

/* The table goes on counting deleted rows, which have lost their topic. */
static double
count_rows(const struct size_estimate *at, const struct topic_sample *s)
{
    double counted = (double)s->counted;
    double scaled  = (double)s->rows * (double)at->rows / ((double)ESTIMATE_RUNS * at->run_rows);
    return at->has_deletions && s->rows > 0 && scaled < counted ? scaled : counted;
}

static enum err
visit_topics(struct store_reader *r, struct size_estimate *at, store_estimate_visitor *visit,
             void *ctx)
{
    static const char text[] = "SELECT t.id, t.name, " BYTES " FROM topics t"
                               " LEFT JOIN messages m ON m.lsn = t.lsn AND m.topic = t.id"
                               " WHERE t.id > ?1 AND t.id <= ?2 ORDER BY t.id";
    sqlite3_stmt     *q      = NULL;
    enum err          e      = sql_prepare(r->db, text, &q);
    if (e != ERR_OK)
        return e;
    sql_bind_u64(q, 1, at->topic_id);
    sql_bind_u64(q, 2, at->topic_count);
    while (r->work < WORK_STEP && sql_next(r->db, q, &e)) {
        if (sql_u64(q, 0) <= at->topic_id || sql_u64(q, 0) > at->topic_count)
            continue; /* a damaged key */
        at->topic_id             = sql_u64(q, 0);
        struct topic_sample s    = at->sample[at->topic_id];
        double              rows = count_rows(at, &s);
        if (s.rows == 0)
            s = (struct topic_sample){.rows     = 1,
                                      .messages = sqlite3_column_type(q, 2) != SQLITE_NULL,
                                      .bytes    = sql_u64(q, 2)};
        if (s.messages > 0 && rows > 0)
            visit(ctx, sql_bytes(q, 1), (uint64_t)(rows * s.messages / s.rows + 0.5),
                  (uint64_t)(rows * (double)s.bytes / s.rows));
        r->work += WORK_LOOKUP;
    }
    at->is_done = r->work < WORK_STEP;
    sqlite3_finalize(q);
    return e;
}

enum err
store_estimate(struct store_reader *r, struct size_estimate *at, store_estimate_visitor *visit,
               void *ctx)
{
    enum err e = read_begin(r);
    if (e == ERR_OK && !at->sample)
        e = measure_log(r, at);
    else if (e == ERR_OK && at->run < ESTIMATE_RUNS)
        e = sample_runs(r, at);
    else if (e == ERR_OK)
        e = visit_topics(r, at, visit, ctx);
    return read_end(r, e);
}

void
store_estimate_fini(struct size_estimate *at)
{
    mem_free(at->sample);
    at->sample = NULL;
}
