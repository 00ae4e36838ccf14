/* store_time.c - connects ages.h to the SQLite store: supplies the time of the last row at a start,
 * and saves the corrections in the row `ages` of the table `meta`. */
#include "store/store_private.h"

#include "base/trace.h"

/* Returns the arrival time of the last message in the log, or INT64_MIN if retention has removed
 * it. */
static struct wall
newest_row(struct store *s)
{
    static const char row[] = "SELECT b.received_ms FROM messages m JOIN batches b"
                              " ON b.stream = m.stream AND b.first <= m.seq AND b.last >= m.seq"
                              " WHERE m.lsn = ?1";
    sqlite3_stmt     *q     = NULL;
    struct wall       at    = {INT64_MIN};
    enum err          e     = sql_prepare(s->db, row, &q);
    if (e == ERR_OK) {
        sql_bind_u64(q, 1, s->lsn);
        while (sql_next(s->db, q, &e))
            at.ms = sqlite3_column_int64(q, 0);
    }
    sqlite3_finalize(q);
    return at;
}

static struct wall
newest_of(struct store *s)
{
    struct wall    at     = newest_row(s);
    size_t         cursor = 0;
    struct stream *st;
    if (at.ms != INT64_MIN)
        return at;
    if (s->ages.checkpoint_lsn > 0)
        return s->ages.checkpoint;
    while ((st = map_next(&s->streams.by_id, &cursor)))
        at = st->received.ms > at.ms ? st->received : at;
    return at.ms != INT64_MIN ? at : (struct wall){0};
}

struct wall
store_time(struct store *s, const struct clocks *c)
{
    struct ages *a = &s->ages;
    if (!s->is_loaded) /* the log's end is unknown, so a step of the clock is handled later */
        return a->has_begun ? (struct wall){(int64_t)c->boot_ms + a->ahead_ms} : c->wall;
    struct wall newest = a->has_begun ? (struct wall){0} : newest_of(s);
    struct wall now    = ages_now(a, c, s->lsn, newest);
    if (a->is_dirty)
        s->streams.due_ms = 0; /* the due time was computed before the correction */
    return now;
}

static enum err
write_row(struct store *s)
{
    char          text[AGES_TEXT_BYTES];
    sqlite3_stmt *q = s->sql[SQL_META];
    sql_bind_text(q, 1, STR("ages"));
    sql_bind_text(q, 2, (struct str){(const uint8_t *)text, ages_text(&s->ages, text)});
    enum err e       = sql_run(s->db, q);
    s->ages.is_dirty = e != ERR_OK;
    return e;
}

enum err
time_write(struct store *s, struct wall now)
{
    return ages_checkpoint(&s->ages, now, s->lsn) ? write_row(s) : ERR_OK;
}

bool
time_is_unsaved(const struct store *s)
{
    return s->ages.is_dirty && s->ages.has_begun && s->lsn > 0 && s->is_loaded && !s->is_refusing;
}

void
time_tend(struct store *s, bool ends)
{
    if (!s->ages.has_begun || !s->is_loaded || s->is_refusing)
        return;
    s->ages.is_dirty |= ends;
    if (ages_tick(&s->ages, s->lsn) && write_row(s) != ERR_OK)
        tracef(TRACE_WARN, "store: the time was not noted: it is tried again with the next commit");
}
