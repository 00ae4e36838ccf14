/* deletion_request.c - see deletion_request.h. */
#include "server/deletion_request.h"

#include "base/blob.h"
#include "base/mem.h"
#include "front/users.h"
#include "io/entropy.h"
#include "server/server_private.h"

uint32_t
deletion_merge_ids(const struct delete_request *r, const struct deletions *set,
                   struct mark ids[MERGED_IDS_MAX])
{
    uint32_t count = r->id_count;
    memcpy(ids, r->ids, count * sizeof *ids);
    for (uint32_t i = 0; set && i < set->count; i++) {
        const struct deletion *old = &set->at[i];
        if (old->filter.n > 0 || old->kind != r->kind || old->mark_count > MERGED_IDS_MAX - count)
            continue;
        memcpy(ids + count, old->marks, old->mark_count * sizeof *ids);
        count += old->mark_count;
    }
    return deletion_sort_marks(ids, count, false);
}

bool
deletion_take_target(struct deletion *d, const struct delete_request *r, uint32_t index)
{
    if (index >= (r->targets ? r->targets->count : 1))
        return false;
    const struct delete_target  own = {r->filter, r->field, r->since, r->before};
    const struct delete_target *t   = r->targets ? &r->targets->at[index] : &own;

    d->filter = t->filter;
    d->field  = t->field;
    d->since  = t->since;
    d->before = t->before;
    return true;
}

bool
deletion_rows_add(struct deletion_rows *rows, const struct server *s, struct deletion d)
{
    struct buf body = {0};
    if (rows->count > 0)
        d.id = entropy_u64() >> 1 | 1;
    struct record row = deletion_record(&d, arena_take(&rows->texts, DELETION_KEY_BYTES), &body);
    row.body          = arena_copy(&rows->texts, row.body);
    row.origin        = server_origin(s);
    buf_fini(&body);
    if ((rows->count & (rows->count - 1)) == 0)
        rows->at = mem_resize(rows->at, (2 * rows->count + 1) * sizeof row);
    rows->at[rows->count++] = row;
    rows->bytes += deletion_bytes(&d);
    return rows->bytes <= READING_REMOVALS_BYTES_MAX;
}

void
deletion_rows_fini(struct deletion_rows *rows)
{
    mem_free(rows->at);
    arena_fini(&rows->texts);
}

bool
deletion_fits(const struct deletions *set, const struct record *rows, uint32_t count)
{
    struct buf replaced;
    if (!set || (set->count + count <= DELETIONS_MAX && blob_bytes(set) < DELETIONS_BYTES_MAX))
        return true;
    buf_init(&replaced, 0);
    struct deletions *grown = deletions_add(set, rows, count, &replaced);
    bool              fits  = grown->count <= set->count;
    blob_drop(grown);
    buf_fini(&replaced);
    return fits;
}

bool
deletion_make_retirement(const struct server *s, uint32_t kept, char key[DELETION_KEY_BYTES],
                         struct buf *body, struct record *out)
{
    const struct deletions *set = server_deletions(s);
    if (!set || (set->count <= kept && blob_bytes(set) <= DELETIONS_KEPT_BYTES))
        return false;
    struct mark    *marks = mem_new(set->count * sizeof *marks);
    struct deletion d     = {.id     = entropy_u64() >> 1 | 1,
                             .made   = server_wall(s),
                             .before = DELETION_ANY_TIME,
                             .filter = STR(DELETION_RETIREMENT),
                             .marks  = marks};
    /* Each retirement makes the brokers read their logs, so it leaves room for many deletions. */
    d.mark_count =
        deletions_choose_retired(set, kept / 8 * 7, (size_t)DELETIONS_KEPT_BYTES / 8 * 7, marks);
    *out        = deletion_record(&d, key, body);
    out->origin = server_origin(s);
    tracef(TRACE_INFO,
           "the %u oldest deletions are retired, since all brokers have erased their messages",
           d.mark_count);
    mem_free(marks);
    return true;
}

void
deletion_log(const struct conn *c, const struct record *r)
{
    struct str user = conn_caller_name(c);
    tracef(TRACE_INFO, "%.*s deletes messages with the record %.*s", STR_ARG(user),
           STR_ARG(r->key));
}
