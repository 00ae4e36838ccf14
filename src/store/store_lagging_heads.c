#include "store/store_lagging_heads.h"

#include "base/check.h"
#include "base/mem.h"
#include "store/store_pack.h"

#include <string.h>

enum { LAGGING_MAX = 16 }; /* one stream for each broker of a cluster */

struct lagging_head {
    uint64_t       stream, seq, stamp, lsn;
    struct hash128 chain;
};

struct lagging_heads {
    pthread_mutex_t     lock;
    uint32_t            count;
    struct lagging_head at[LAGGING_MAX];
};

struct lagging_heads *
lagging_heads_new(void)
{
    struct lagging_heads *all = mem_new(sizeof *all);
    CHECK(pthread_mutex_init(&all->lock, NULL) == 0);
    return all;
}

void
lagging_heads_free(struct lagging_heads *all)
{
    pthread_mutex_destroy(&all->lock);
    mem_free(all);
}

/* ---- on the store's thread ---- */

/* A WAL that is fully copied begins anew with this commit.  On a scarce disk, it may be emptied at
 * any time. */
static bool
may_all_lag(const struct store *s)
{
    if (s->streams.dirty_count > LAGGING_MAX || s->wal_pages == s->wal_copied || s->disk.is_scarce)
        return false;
    for (uint32_t i = 0; i < s->streams.dirty_count; i++)
        if (s->streams.dirty[i]->written_lsn <= s->topics.lsn)
            return false;
    return true;
}

/* The rows usually share a page, so if one has to be written, the others cost nothing more. */
enum err
lagging_heads_write_if_needed(struct store *s)
{
    enum err e = pack_flush(s); /* first, because a pack resets written_lsn */
    return e != ERR_OK || may_all_lag(s) ? e : streams_write(s);
}

void
lagging_heads_publish(struct store *s)
{
    struct lagging_heads *all = s->lagging_heads;
    pthread_mutex_lock(&all->lock);
    all->count = s->streams.dirty_count < LAGGING_MAX ? s->streams.dirty_count : LAGGING_MAX;
    for (uint32_t i = 0; i < all->count; i++) {
        const struct stream *st = s->streams.dirty[i];
        all->at[i] = (struct lagging_head){st->stream, st->head, st->stamp, st->lsn, st->chain};
    }
    pthread_mutex_unlock(&all->lock);
}

/* ---- on a reader's thread ---- */

/* Returns a zeroed head if the stream's row does not lag. */
static struct lagging_head
find_head(struct lagging_heads *all, uint64_t stream)
{
    struct lagging_head found = {0};
    pthread_mutex_lock(&all->lock);
    for (uint32_t i = 0; i < all->count; i++)
        if (all->at[i].stream == stream)
            found = all->at[i];
    pthread_mutex_unlock(&all->lock);
    return found;
}

/* head_in_memory(stream, column, last lsn of the snapshot) returns NULL if memory has no head of
 * the stream that the snapshot includes. */
static void
on_head_in_memory(sqlite3_context *call, int count, sqlite3_value **argument)
{
    (void)count;
    struct lagging_head head =
        find_head(sqlite3_user_data(call), (uint64_t)sqlite3_value_int64(argument[0]));
    const char *column = (const char *)sqlite3_value_text(argument[1]);
    if (head.lsn == 0 || head.lsn > (uint64_t)sqlite3_value_int64(argument[2]) || !column)
        sqlite3_result_null(call);
    else if (strcmp(column, "head") == 0)
        sqlite3_result_int64(call, (sqlite3_int64)head.seq);
    else if (strcmp(column, "head_stamp") == 0)
        sqlite3_result_int64(call, (sqlite3_int64)head.stamp);
    else if (strcmp(column, "head_lsn") == 0)
        sqlite3_result_int64(call, (sqlite3_int64)head.lsn);
    else
        sqlite3_result_blob(call, head.chain.b, sizeof head.chain.b, SQLITE_TRANSIENT);
}

int
lagging_heads_register(struct lagging_heads *all, sqlite3 *db)
{
    return sqlite3_create_function(db, "head_in_memory", 3, SQLITE_UTF8 | SQLITE_DIRECTONLY, all,
                                   on_head_in_memory, NULL, NULL);
}
