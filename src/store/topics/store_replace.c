/* store_replace.c - topics that keep the text of only their newest message (`keep = 1`).
 *
 * The row of an older message stays with its digest, so the hash chain of its stream can still be
 * verified, but its headers and body are freed.  Peers receive the digest with a flag that tells
 * them not to look for the text. */
#include "store/topics/store_latest.h"

#include "base/blob.h"

void
store_keep_newest(struct store *s, store_keeps *keeps, const void *ctx)
{
    struct topics *t = &s->topics;
    if (t->keeps == keeps && t->keeps_ctx == ctx)
        return;
    if (ctx)
        blob_keep((void *)(uintptr_t)ctx);
    blob_drop((void *)(uintptr_t)t->keeps_ctx);
    t->keeps     = keeps;
    t->keeps_ctx = ctx;
    for (uint32_t i = 0; i < t->count; i++) {
        struct topic *topic = t->at[i];
        if (!topic)
            continue;
        struct str name     = {topic->name, topic->name_bytes};
        topic->keeps_newest = keeps && !topic->is_internal && keeps(ctx, name);
    }
}

enum err
replace_older(struct store *s, const struct topic *topic, uint64_t newest_before, uint64_t lsn)
{
    uint64_t older = topic->lsn == lsn ? newest_before : lsn;
    if (!topic->keeps_newest || older == 0)
        return ERR_OK;
    sql_bind_u64(s->sql[SQL_REPLACE], 1, older);
    return sql_run(s->db, s->sql[SQL_REPLACE]);
}
