/* applied.c - remembers which deletions the file has applied, even if the log is lost.
 *
 * A bare row has no ids, so a deletion removes it whole.  That is right only once.  If a botched
 * import is deleted and the correct file is imported, the same deletion would now erase that, too.
 * A deletion may leave the log and return, because broker.db can be rebuilt or restored alone.
 *
 * So statistics_deletions has the ids of the log's present deletions, and the complement ~id, which
 * is negative, of each earlier one.  Those include deletions that were replaced or retired, since
 * an older broker.db, or a peer that was away, still has them. */
#include "history/store/keeper.h"

#include "core/topics/deletions.h"

/* Rows for four times as many deletions as a log can have.  Beyond that, arbitrary ones go. */
enum { REMEMBERED_MAX = 262144 };

static bool
has_row(struct statistics *st, int64_t id)
{
    return keeper_number(st, BIND(st, DELETION_GET, id), 0) != 0;
}

enum deletion_past
applied_find(struct statistics *st, const struct deletion *d)
{
    if (has_row(st, (int64_t)d->id))
        return DELETION_IN_FORCE;
    bool is_from_backup = st->is_log_older && d->made.ms <= st->state.counted_ms;
    return is_from_backup || has_row(st, ~(int64_t)d->id) ? DELETION_RETURNED : DELETION_NEW;
}

/* A set of thousands changes one deletion at a time, so only the rows that differ are written. */
void
applied_note(struct statistics *st, const struct deletions *set)
{
    struct map absent = {0}; /* from the file, by id */
    struct buf gone   = {0};
    if (set)
        keeper_change(st, BIND(st, DELETIONS_FORGET, -(int64_t)set->version, REMEMBERED_MAX));
    for (uint32_t i = 0; set && i < set->count; i++)
        map_add(&absent, set->at[i].id, (void *)(uintptr_t)&set->at[i]);
    for (sqlite3_stmt *q = st->sql[DELETIONS_PRESENT]; keeper_next(st, q);) {
        int64_t id = sqlite3_column_int64(q, 0);
        if (map_get(&absent, (uint64_t)id))
            map_remove(&absent, (uint64_t)id, map_get(&absent, (uint64_t)id));
        else
            CHECK(buf_add(&gone, (struct str){(const uint8_t *)&id, sizeof id}) == ERR_OK);
    }
    for (size_t i = 0; i < gone.n / sizeof(int64_t); i++)
        keeper_change(st, BIND(st, DELETION_RETIRE, ((const int64_t *)(void *)gone.p)[i]));
    size_t at = 0;
    for (const struct deletion *d; (d = map_next(&absent, &at));)
        keeper_change(st, BIND(st, DELETION_ADD, (int64_t)d->id));
    map_fini(&absent);
    buf_fini(&gone);
}

void
applied_inherit(struct statistics *st, struct statistics *old)
{
    int64_t last_id = INT64_MIN;
    old->error      = ERR_OK;
    sqlite3_stmt *q = old->sql[DELETIONS_ALL];
    while (keeper_next(old, q) && sqlite3_column_int64(q, 0) > last_id) {
        last_id = sqlite3_column_int64(q, 0);
        keeper_change(st, BIND(st, DELETION_ADD, last_id < 0 ? last_id : ~last_id));
    }
    sqlite3_reset(q);
}
