#include "store/retention/store_expired.h"

#include "base/varint.h"
#include "core/types/types_expiry.h"
#include "store/store_trail.h"

#include <stdio.h>

#define GAP_HEADER "expired: "

enum { NAME_BYTES = sizeof "expired " + 16 };

static struct str
name_of(uint64_t stream, char name[NAME_BYTES])
{
    snprintf(name, NAME_BYTES, "expired %016llx", (unsigned long long)stream);
    return str_of(name);
}

enum err
expired_find(sqlite3 *db, struct mark floor, uint64_t *count)
{
    char          name[NAME_BYTES];
    sqlite3_stmt *q = NULL;
    *count          = 0;
    if (floor.seq == 0)
        return ERR_OK;
    enum err e = sql_prepare(db, "SELECT value FROM meta WHERE name = ?1", &q);
    if (e != ERR_OK)
        return e;
    sql_bind_text(q, 1, name_of(floor.stream, name));
    while (sql_next(db, q, &e)) {
        struct str text = sql_bytes(q, 0);
        uint64_t   from, last;
        size_t     n = varint_get(text, &from);
        if (n > 0 && varint_get(str_cut(text, n, text.n), &last) > 0 && last == floor.seq &&
            from < last)
            *count = last - from;
    }
    sqlite3_finalize(q);
    return e;
}

enum err
expired_write(struct store *s, const struct stream_floor *f)
{
    char          name[NAME_BYTES];
    uint8_t       text[2 * VARINT_BYTES_MAX];
    sqlite3_stmt *q = s->sql[SQL_META];
    size_t        n = varint_put(text, f->floor - f->expired);
    n += varint_put(text + n, f->floor);
    sql_bind_text(q, 1, name_of(f->stream, name));
    sql_bind_blob(q, 2, text, n);
    return sql_run(s->db, q);
}

static bool
is_record(const struct store *s, uint64_t topic)
{
    return topic > 0 && topic <= s->topics.count && s->topics.at[topic - 1] &&
           s->topics.at[topic - 1]->is_internal;
}

void
expired_bind_gap(sqlite3_stmt *q, int at, uint64_t count)
{
    char text[sizeof GAP_HEADER + 21];
    snprintf(text, sizeof text, GAP_HEADER "%llu\n", (unsigned long long)count);
    if (count > 0)
        sqlite3_bind_text(q, at, text, -1, SQLITE_TRANSIENT);
    else
        sqlite3_bind_null(q, at);
}

uint64_t
expired_in_gap(struct str headers)
{
    const struct str name = STR(GAP_HEADER);
    uint64_t         count;
    if (headers.n <= name.n || !str_starts(headers, name))
        return 0;
    return str_to_u64(str_cut(headers, name.n, headers.n - 1), &count) ? count : 0;
}

/* Walks backwards from the newest message that is being removed.  Usually that message has not
 * expired, and the walk ends at once. */
enum err
expired_count(struct store *s, const struct stream *st, uint64_t lsn_next, struct wall now,
              struct stream_floor *to)
{
    sqlite3_stmt *q    = s->sql[SQL_FRONT_BACKWARDS];
    uint64_t      next = to->floor;
    enum err      e    = ERR_OK;
    sql_bind_u64(q, 1, lsn_next);
    sql_bind_u64(q, 2, st->stream);
    while (next > st->floor && sql_next(s->db, q, &e) && sql_u64(q, 0) == next) {
        const struct entry m = {.wall    = {sqlite3_column_int64(q, 2)},
                                .headers = store_trail_skip(sql_bytes(q, 3))};
        if (is_record(s, sql_u64(q, 1))) {
            next--;
            continue;
        }
        uint64_t count = sql_u64(q, 4) & ROW_GAP
                             ? expired_in_gap(m.headers)
                             : (sql_u64(q, 4) & ROW_FINAL || entry_is_expired(&m, now));
        if (count == 0 || count > next - st->floor)
            break;
        next -= count;
        to->expired = to->floor - next;
    }
    sqlite3_reset(q);
    if (next == st->floor && st->floor_expired > 0) /* the run continues the previous step's run */
        to->expired = to->floor - next + st->floor_expired;
    return e;
}

enum err
expired_forget(struct store *s, uint64_t stream)
{
    char name[NAME_BYTES];
    sql_bind_text(s->sql[SQL_META_DROP], 1, name_of(stream, name));
    return sql_run(s->db, s->sql[SQL_META_DROP]);
}
