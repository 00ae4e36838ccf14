#include "store/store_expired.h"

#include "base/varint.h"
#include "core/types_expiry.h"

#include <stdio.h>

enum { NAME_BYTES = sizeof "expired " + 16 };

static struct str
name_of(uint64_t stream, char name[NAME_BYTES])
{
    snprintf(name, NAME_BYTES, "expired %016llx", (unsigned long long)stream);
    return str_of(name);
}

enum err
expired_find(sqlite3 *db, struct mark floor, uint64_t *before)
{
    char          name[NAME_BYTES];
    sqlite3_stmt *q = NULL;
    enum err      e = sql_prepare(db, "SELECT value FROM meta WHERE name = ?1", &q);
    *before         = floor.seq;
    if (e != ERR_OK)
        return e;
    sql_bind_text(q, 1, name_of(floor.stream, name));
    while (sql_next(db, q, &e)) {
        struct str text = sql_bytes(q, 0);
        uint64_t   from, last;
        size_t     n = varint_get(text, &from);
        if (n > 0 && varint_get(str_cut(text, n, text.n), &last) > 0 && last == floor.seq &&
            from < last)
            *before = from;
    }
    sqlite3_finalize(q);
    return e;
}

static enum err
write_run(struct store *s, struct mark floor, uint64_t before)
{
    char          name[NAME_BYTES];
    uint8_t       text[2 * VARINT_BYTES_MAX];
    sqlite3_stmt *q = s->sql[SQL_META];
    size_t        n = varint_put(text, before);
    n += varint_put(text + n, floor.seq);
    sql_bind_text(q, 1, name_of(floor.stream, name));
    sql_bind_blob(q, 2, text, n);
    return sql_run(s->db, q);
}

static bool
is_record(const struct store *s, uint64_t topic)
{
    return topic > 0 && topic <= s->topics.count && s->topics.at[topic - 1] &&
           s->topics.at[topic - 1]->is_internal;
}

/* From the newest message that goes backwards; mostly that one is the end already. */
enum err
expired_note(struct store *s, const struct stream *st, uint64_t floor, uint64_t lsn_next,
             struct wall now)
{
    sqlite3_stmt *q    = s->sql[SQL_FRONT_BACKWARDS];
    uint64_t      next = floor, before = floor, earlier = st->floor;
    enum err      e = ERR_OK;
    sql_bind_u64(q, 1, lsn_next);
    sql_bind_u64(q, 2, st->stream);
    for (; next > st->floor && sql_next(s->db, q, &e) && sql_u64(q, 0) == next; next--) {
        const struct entry m = {.wall = {sqlite3_column_int64(q, 2)}, .headers = sql_bytes(q, 3)};
        if (is_record(s, sql_u64(q, 1)))
            continue;
        if (!entry_is_expired(&m, now))
            break;
        before = next - 1;
    }
    sqlite3_reset(q);
    if (e == ERR_OK && next == st->floor) /* the run before may go on */
        e = expired_find(s->db, (struct mark){st->stream, st->floor}, &earlier);
    if (earlier < st->floor)
        before = earlier;
    return e == ERR_OK && before < floor ? write_run(s, (struct mark){st->stream, floor}, before)
                                         : e;
}

enum err
expired_forget(struct store *s, uint64_t stream)
{
    char name[NAME_BYTES];
    sql_bind_text(s->sql[SQL_META_DROP], 1, name_of(stream, name));
    return sql_run(s->db, s->sql[SQL_META_DROP]);
}
