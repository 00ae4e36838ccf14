#include "store/store_survey.h"

#include "base/trace.h"
#include "store/store_private.h"

enum {
    STEP_ROWS  = 4096,
    STEP_PAGES = 256,
    ROW_BYTES  = 80, /* of a row beside its texts */
    EVERY_MS   = 3600000,
    /* Without a limit on the log, smaller side tables deserve no warning. */
    NOTABLE_BYTES = 64 << 20,
    /* From SQLite's file format: a longer row of a table with or without rowids overflows.  It then
     * keeps at least LOCAL_MIN bytes in its page. */
    TABLE_LOCAL_MAX = 4061,
    INDEX_LOCAL_MAX = 1002,
    LOCAL_MIN       = 489,
    OVERFLOW_BYTES  = STORE_PAGE_BYTES - 4,
};

/* Each query selects the key and the bytes of the rows after the key ?1. */
static const struct tree {
    enum side_kind kind;
    uint32_t       local_max;
    const char    *rows;
} trees[] = {
    {SIDE_NEWEST, TABLE_LOCAL_MAX,
     "SELECT topic, ifnull(length(headers), 0) + length(body) FROM kept"
     " WHERE topic > ?1 ORDER BY topic"},
    {SIDE_NEWEST, TABLE_LOCAL_MAX, "SELECT id, 0 FROM topics WHERE id > ?1 ORDER BY id"},
    {SIDE_NEWEST, INDEX_LOCAL_MAX, "SELECT name, 0 FROM topics WHERE name > ?1 ORDER BY name"},
    {SIDE_RETAINED, TABLE_LOCAL_MAX,
     "SELECT topic, length(name) + ifnull(length(headers), 0) + length(body) FROM standing"
     " WHERE topic > ?1 ORDER BY topic"},
    {SIDE_RETAINED, INDEX_LOCAL_MAX,
     "SELECT name, 0 FROM standing WHERE length(body) > 0 AND name > ?1 ORDER BY name"},
    {SIDE_RETAINED, TABLE_LOCAL_MAX, "SELECT id, 0 FROM tombstones WHERE id > ?1 ORDER BY id"},
    {SIDE_RETAINED, INDEX_LOCAL_MAX,
     "SELECT topic, 0 FROM tombstones WHERE topic > ?1 ORDER BY topic"},
    {SIDE_RECORDS, INDEX_LOCAL_MAX,
     "SELECT key, length(key) + length(body) FROM promises WHERE key > ?1 ORDER BY key"},
    {SIDE_RECORDS, INDEX_LOCAL_MAX,
     "SELECT key, length(key) + length(body) FROM notes WHERE key > ?1 ORDER BY key"},
};
enum { TREES = sizeof trees / sizeof trees[0] };

/* The walk does not fetch these pages, so it has to compute their number. */
static uint64_t
count_overflow_pages(uint64_t row_bytes, uint32_t local_max)
{
    if (row_bytes <= local_max)
        return 0;
    uint64_t rest = row_bytes - LOCAL_MIN;
    return rest / OVERFLOW_BYTES + (LOCAL_MIN + rest % OVERFLOW_BYTES > local_max);
}

/* Returns the number of pages that SQLite has fetched since the last call. */
static uint32_t
count_fetched_pages(sqlite3 *db)
{
    int hits = 0, misses = 0, unused;
    sqlite3_db_status(db, SQLITE_DBSTATUS_CACHE_HIT, &hits, &unused, 1);
    sqlite3_db_status(db, SQLITE_DBSTATUS_CACHE_MISS, &misses, &unused, 1);
    return (uint32_t)hits + (uint32_t)misses;
}

/* Continues the walk through the current tree until *work, which is in rows, reaches STEP_ROWS. */
static enum err
walk_tree(struct store *s, uint32_t *work)
{
    struct survey     *v     = &s->survey;
    const struct tree *tree  = &trees[v->tree];
    sqlite3_stmt      *q     = NULL;
    sqlite3_value     *last  = NULL;
    uint64_t           pages = 0;
    enum err           e     = sql_prepare(s->db, tree->rows, &q);
    if (e == ERR_OK && v->last_key)
        e = sql_err(s->db, sqlite3_bind_value(q, 1, v->last_key));
    else if (e == ERR_OK && tree->local_max == TABLE_LOCAL_MAX)
        sql_bind_u64(q, 1, 0);
    else if (e == ERR_OK)
        sql_bind_text(q, 1, STR("")); /* sorts before all texts and blobs */
    for (bool is_first = true; e == ERR_OK && !last && sql_next(s->db, q, &e); is_first = false) {
        uint32_t fetched = count_fetched_pages(s->db);
        if (is_first) /* the search has fetched pages that an earlier step has counted */
            fetched = v->last_key ? 1 : 0;
        pages += fetched + count_overflow_pages(ROW_BYTES + sql_u64(q, 1), tree->local_max);
        *work += 1 + fetched * (STEP_ROWS / STEP_PAGES);
        if (*work < STEP_ROWS)
            continue;
        last = sqlite3_value_dup(sqlite3_column_value(q, 0));
        e    = last ? ERR_OK : ERR_IO;
    }
    sqlite3_finalize(q);
    if (e != ERR_OK && e != ERR_CORRUPT)
        return e;
    sqlite3_value_free(v->last_key);
    v->last_key = last;
    v->pages[tree->kind] += pages;
    v->tree += !last;
    return ERR_OK;
}

static double
mib_of_pages(uint64_t pages)
{
    return (double)pages * (double)STORE_PAGE_BYTES / (1 << 20);
}

/* The warning is repeated each time that the side tables have doubled. */
static void
warn_if_outgrown(struct store *s, uint64_t limit, uint64_t used)
{
    struct survey *v     = &s->survey;
    uint64_t       bytes = v->measured_bytes;
    if (bytes < v->warned_bytes / 2)
        v->warned_bytes = 0;
    bool is_outgrown = limit > 0 ? bytes > limit : bytes > NOTABLE_BYTES && bytes > used / 2;
    if (!is_outgrown || bytes < 2 * v->warned_bytes)
        return;
    v->warned_bytes = bytes;
    tracef(TRACE_WARN,
           "retention: rows that it cannot remove have outgrown the log, and come on top of its "
           "limit: %.1f MiB for %u topics and their newest messages, %.1f MiB for retained "
           "messages, %.1f MiB for sessions and other records. Set topic-retention to let silent "
           "topics go",
           mib_of_pages(v->pages[SIDE_NEWEST]), s->topics.count - s->topics.free_count,
           mib_of_pages(v->pages[SIDE_RETAINED]), mib_of_pages(v->pages[SIDE_RECORDS]));
}

/* Rows can also grow without an estimate, so removals from the log count a little, too. */
static bool
is_survey_due(const struct survey *v, uint64_t limit, uint64_t used, struct wall now)
{
    uint64_t doubtful = v->added_bytes + v->removed_bytes / 16;
    if (used <= (limit > 0 ? limit / 2 : NOTABLE_BYTES))
        return false;
    return !v->has_result || (uint64_t)now.ms - (uint64_t)v->began.ms >= EVERY_MS ||
           (limit > 0 && doubtful > limit / 32 && doubtful > v->measured_bytes / 16);
}

enum err
survey_step(struct store *s, uint64_t limit, uint64_t used, struct wall now)
{
    struct survey *v = &s->survey;
    enum err       e = ERR_OK;
    if (!v->is_running) {
        if (!is_survey_due(v, limit, used, now))
            return ERR_OK;
        v->is_running    = true;
        v->began         = now;
        v->added_before  = v->added_bytes;
        v->removed_bytes = 0;
        v->tree          = 0;
        for (int i = 0; i < SIDE_KINDS; i++)
            v->pages[i] = 0;
    }
    for (uint32_t work = 0; e == ERR_OK && v->tree < TREES && work < STEP_ROWS;)
        e = walk_tree(s, &work);
    if (v->tree < TREES)
        return e;
    v->is_running     = false;
    v->has_result     = true;
    v->measured_bytes = 0;
    v->added_bytes -= v->added_before;
    for (int i = 0; i < SIDE_KINDS; i++)
        v->measured_bytes += v->pages[i] * STORE_PAGE_BYTES;
    warn_if_outgrown(s, limit, used);
    return ERR_OK;
}

/* A row may leave half of its page unused. */
void
survey_add_row(struct survey *v, uint64_t text_bytes)
{
    uint64_t bytes = ROW_BYTES + text_bytes;
    v->added_bytes += bytes + (bytes < STORE_PAGE_BYTES ? bytes : STORE_PAGE_BYTES);
}

uint64_t
survey_log_bytes(const struct survey *v, uint64_t used)
{
    uint64_t side = v->measured_bytes + v->added_bytes;
    return v->has_result && used > side ? used - side : 0;
}

void
survey_fini(struct survey *v)
{
    sqlite3_value_free(v->last_key);
    *v = (struct survey){0};
}
