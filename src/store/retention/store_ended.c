#include "store/retention/store_ended.h"

#include "base/hash.h"
#include "base/mem.h"

#include <inttypes.h>
#include <stdio.h>

/* Rows have a hash because a damaged row could end a stream that is still in use. */
static uint64_t
hash_of(const struct ended *e)
{
    char text[4 * 21 + 1];
    snprintf(text, sizeof text, "%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64, e->stream, e->head,
             e->stamp, e->quiet_ms);
    return hash64(str_of(text));
}

static enum err
count_rows(struct store *s, uint64_t *count)
{
    return sql_read_number(s->db, "SELECT count(*) FROM ended", count);
}

/* Deletes the rows of streams that this broker has since retired itself, or now holds up to their
 * end. */
static const char drop_old[] =
    "DELETE FROM ended WHERE EXISTS (SELECT 1 FROM streams s WHERE s.stream = ended.stream"
    " AND (s.flags & 2 <> 0 OR s.head >= ended.seq))";

enum err
ended_write(struct store *s, const struct ended_list *list)
{
    sqlite3_stmt *q = NULL;
    uint64_t      count;
    enum err      e = count_rows(s, &count);
    if (e == ERR_OK && count + list->count > RETIRED_MAX) {
        e = sql_exec(s->db, drop_old);
        if (e == ERR_OK)
            e = count_rows(s, &count);
    }
    if (e == ERR_OK)
        e = sql_prepare(s->db,
                        "INSERT OR REPLACE INTO ended(stream, seq, lamport, quiet_ms, hash)"
                        " VALUES (?1, ?2, ?3, ?4, ?5)",
                        &q);
    for (uint32_t i = 0; i < list->count && count < RETIRED_MAX && e == ERR_OK; i++, count++) {
        sql_bind_u64(q, 1, list->at[i].stream);
        sql_bind_u64(q, 2, list->at[i].head);
        sql_bind_u64(q, 3, list->at[i].stamp);
        sql_bind_u64(q, 4, list->at[i].quiet_ms);
        sql_bind_u64(q, 5, hash_of(&list->at[i]));
        e = sql_run(s->db, q);
    }
    sqlite3_finalize(q);
    return e;
}

enum err
ended_load(struct store *s)
{
    struct ended *ended = NULL;
    uint32_t      count = 0, cap = 0;
    sqlite3_stmt *q = NULL;
    enum err e = sql_prepare(s->db, "SELECT stream, seq, lamport, quiet_ms, hash FROM ended", &q);
    if (e == ERR_OK)
        while (sql_next(s->db, q, &e)) {
            struct ended one = {sql_u64(q, 0), sql_u64(q, 1), sql_u64(q, 2), sql_u64(q, 3)};
            if (hash_of(&one) != sql_u64(q, 4) || count == RETIRED_MAX)
                continue;
            if (count == cap) {
                cap   = cap * 2 + 16;
                ended = mem_resize(ended, cap * sizeof one);
            }
            ended[count++] = one;
        }
    sqlite3_finalize(q);
    s->recovered.ended       = ended;
    s->recovered.ended_count = count;
    return e;
}
