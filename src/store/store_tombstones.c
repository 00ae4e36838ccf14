#include "store/store_tombstones.h"

#include "base/big_endian.h"
#include "store/topics/store_retained.h"

#include <string.h>

static uint64_t
hash_row(struct hash128 key, const struct entry *e)
{
    uint8_t text[sizeof key.b + 3 * sizeof(uint64_t)];
    memcpy(text, key.b, sizeof key.b);
    be_put(be_put(be_put(text + sizeof key.b, e->mark.stream, 8), e->mark.seq, 8), e->lamport, 8);
    return hash64((struct str){text, sizeof text});
}

bool
tombstones_read_row(sqlite3_stmt *q, struct hash128 *key, struct entry *e)
{
    *e = (struct entry){.mark = {sql_u64(q, 2), sql_u64(q, 3)}, .lamport = sql_u64(q, 4)};
    return sql_hash(q, 1, key) && hash_row(*key, e) == sql_u64(q, 5);
}

static bool
is_newer(const struct entry *a, const struct entry *b)
{
    return topics_is_newer(&(struct topic){.lamport = b->lamport, .mark = b->mark}, a);
}

static enum err
check_key(struct store *s, struct hash128 key, const struct entry *e, bool *is_hidden)
{
    sqlite3_stmt  *q   = s->sql[SQL_TOMBSTONE];
    enum err       err = ERR_OK;
    struct hash128 stored;
    struct entry   tombstone;
    *is_hidden = false;
    sql_bind_blob(q, 1, key.b, sizeof key.b);
    while (sql_next(s->db, q, &err))
        *is_hidden = tombstones_read_row(q, &stored, &tombstone) && !is_newer(e, &tombstone);
    return err;
}

enum err
tombstones_hide(struct store *s, const struct entry *e, bool *is_hidden)
{
    return check_key(s, tombstone_key(e->topic), e, is_hidden);
}

static void
on_is_hidden(sqlite3_context *call, int count, sqlite3_value **value)
{
    struct entry e = {.topic.p     = sqlite3_value_blob(value[0]),
                      .mark.stream = (uint64_t)sqlite3_value_int64(value[1]),
                      .mark.seq    = (uint64_t)sqlite3_value_int64(value[2]),
                      .lamport     = (uint64_t)sqlite3_value_int64(value[3])};
    bool         is_hidden;
    (void)count;
    e.topic.n = e.topic.p ? (size_t)sqlite3_value_bytes(value[0]) : 0;
    if (tombstones_hide(sqlite3_user_data(call), &e, &is_hidden) == ERR_OK)
        sqlite3_result_int(call, is_hidden);
    else
        sqlite3_result_error_code(call, SQLITE_IOERR);
}

enum err
tombstones_register(struct store *s)
{
    int rc = sqlite3_create_function(s->db, "is_hidden", 4, SQLITE_UTF8 | SQLITE_DIRECTONLY, s,
                                     on_is_hidden, NULL, NULL);
    return sql_failed(s->db, rc, "open");
}

static bool
has_key(const void *topic, const void *key)
{
    return hash128_eq(tombstone_key(topics_name(topic)), *(const struct hash128 *)key);
}

enum err
tombstones_put(struct store *s, struct hash128 key, const struct entry *e)
{
    struct topic *topic    = map_find(&s->topics.by_name, be_get(key.b, 8), has_key, &key);
    struct entry  retained = {0};
    bool          is_known = false;
    enum err      err      = topic ? retained_msgs_find(s, topic, &retained) : ERR_OK;
    if (err != ERR_OK || is_newer(&retained, e))
        return err;
    s->supplied_count += e->lsn == 0 && retained.body.n > 0;
    if (retained.mark.seq > 0)
        err = retained_msgs_drop(s, topic, &retained);
    if (err == ERR_OK)
        err = check_key(s, key, e, &is_known);
    if (err != ERR_OK || is_known)
        return err;
    survey_add_row(&s->survey, 2 * sizeof key.b);
    sqlite3_stmt *q = s->sql[SQL_TOMBSTONE_PUT];
    sql_bind_blob(q, 1, key.b, sizeof key.b);
    sql_bind_u64(q, 2, e->mark.stream);
    sql_bind_u64(q, 3, e->mark.seq);
    sql_bind_u64(q, 4, e->lamport);
    sql_bind_u64(q, 5, hash_row(key, e));
    sql_bind_u64(q, 6, e->lsn > 0);
    err = sql_run(s->db, q);
    sql_bind_u64(s->sql[SQL_TOMBSTONES_TRIM], 1, TOMBSTONES_KEPT);
    return err == ERR_OK ? sql_run(s->db, s->sql[SQL_TOMBSTONES_TRIM]) : err;
}
