/* store_crowding.c - estimates the share of each database from a sample of the log's rows, so that
 * commits need not count it. */
#include "store/retention/store_crowding.h"

#include "base/trace.h"
#include "core/types/types_points.h"

enum { SAMPLED_ROWS = 128, ROW_BYTES = 60, CHECK_MS = 60000, WARNING_MS = 86400000 };

/* Returns "$influx/DATABASE", or an empty text for any other topic. */
static struct str
find_database(const struct store *s, uint64_t id)
{
    const struct topic *t    = id > 0 && id <= s->topics.count ? s->topics.at[id - 1] : NULL;
    const struct str    name = t ? topics_name(t) : STR(""), prefix = STR(INFLUX_TOPIC_PREFIX);
    if (!str_starts(name, prefix))
        return STR("");
    return str_cut(name, 0, prefix.n + str_index(str_cut(name, prefix.n, name.n), '/'));
}

void
crowding_check(struct store *s, struct wall now)
{
    struct str     database[SAMPLED_ROWS];
    uint64_t       bytes[SAMPLED_ROWS] = {0};
    uint32_t       count               = 0;
    const uint64_t rows                = s->lsn + 1 - s->lsn_first;
    sqlite3_stmt  *q                   = s->sql[SQL_FRONT_ROWS];
    enum err       e                   = ERR_OK;
    if (rows == 0 || (now.ms < s->crowding_at.ms && now.ms + WARNING_MS >= s->crowding_at.ms))
        return;
    s->crowding_at.ms = now.ms + CHECK_MS;
    for (uint64_t i = 0; i < SAMPLED_ROWS && e == ERR_OK; i++) {
        /* Even distances could meet the same writer each time. */
        uint64_t lsn = s->lsn_first + hash64((struct str){(const uint8_t *)&i, sizeof i}) % rows;
        sql_bind_u64(q, 1, lsn);
        sql_bind_u64(q, 2, lsn);
        if (sql_next(s->db, q, &e)) {
            uint32_t at     = 0;
            database[count] = find_database(s, sql_u64(q, 3));
            while (!str_eq(database[at], database[count]))
                at++;
            count += at == count;
            bytes[at] += ROW_BYTES + sql_u64(q, 4) + sql_u64(q, 5);
        }
        sqlite3_reset(q);
    }
    for (uint32_t i = 0; i < count; i++) {
        if (database[i].n == 0 || bytes[i] / SAMPLED_ROWS * rows < store_log_bytes(s) / 3)
            continue;
        s->crowding_at.ms = now.ms + WARNING_MS;
        tracef(TRACE_WARN,
               "retention: the points of one database take much of retention-bytes, so the "
               "messages of all topics leave the log early. With the option readings, [topic "
               "\"%.*s/#\"] messages = no keeps new points only in the statistics",
               STR_ARG(database[i]));
    }
}
