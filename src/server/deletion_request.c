/* deletion_request.c - see deletion_request.h. */
#include "server/deletion_request.h"

#include "base/blob.h"
#include "front/users.h"
#include "server/server_private.h"

uint32_t
deletion_merge_ids(const struct delete_request *r, const struct deletions *set,
                   struct mark ids[MERGED_IDS_MAX])
{
    uint32_t count = r->id_count;
    memcpy(ids, r->ids, count * sizeof *ids);
    for (uint32_t i = 0; set && i < set->count; i++) {
        const struct deletion *old = &set->at[i];
        if (old->filter.n > 0 || old->mark_count > MERGED_IDS_MAX - count)
            continue;
        memcpy(ids + count, old->marks, old->mark_count * sizeof *ids);
        count += old->mark_count;
    }
    return deletion_sort_marks(ids, count, false);
}

bool
deletion_fits(const struct deletions *set, const struct record *r)
{
    struct buf replaced;
    buf_init(&replaced, 0);
    struct deletions *grown = deletions_add(set, r, 1, &replaced);
    bool              fits  = !set || grown->count <= set->count ||
                (grown->count <= DELETIONS_MAX && blob_bytes(grown) <= DELETIONS_BYTES_MAX);
    blob_drop(grown);
    buf_fini(&replaced);
    return fits;
}

void
deletion_log(const struct conn *c, const struct record *r)
{
    struct str user = conn_caller_name(c);
    tracef(TRACE_INFO, "%.*s deletes messages with the record %.*s", STR_ARG(user),
           STR_ARG(r->key));
}
