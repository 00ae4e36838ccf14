/* store_topic_reuse.c - frees the ids of topics that have no message left, and reuses them.
 *
 * A request may have a topic of its own for the reply, such as reply/17, which is never used again.
 * Such topics must not pile up.  Retention normally keeps the newest message of a topic, but if
 * that message has expired, the topic ends with it.  Topic ids must have no holes, so the row stays
 * under a placeholder name until a new topic takes the id:
 *
 *     7  reply/17            its newest message has expired, and retention removes the last one
 *     7  $hearsay/gone/7     the id is free, and the topic is no longer in memory
 *     7  reply/90210         a new topic has taken the id
 *
 * The index may still list the id for the old topic, but only at lsns before all messages of the
 * new topic. */
#include "store/store_private.h"

#include "base/hash.h"
#include "base/mem.h"
#include "core/types/types_expiry.h"
#include "store/store_erase_hooks.h"
#include "store/store_trail.h"

enum { MS_PER_S = 1000 };

enum err
topics_end_if_expired(struct store *s, const struct topic *topic, uint64_t lsn, int64_t age_ms,
                      bool *ends)
{
    sqlite3_stmt *q = s->sql[SQL_HEADERS];
    uint32_t      seconds;
    enum err      e = ERR_OK;
    *ends           = false;
    sql_bind_u64(q, 1, lsn);
    while (sql_next(s->db, q, &e))
        *ends = (sql_u64(q, 1) & ROW_REPLACED && sql_u64(q, 1) & ROW_EXPIRED) ||
                (expiry_find(store_trail_skip(sql_bytes(q, 0)), &seconds) &&
                 seconds <= (uint64_t)age_ms / MS_PER_S);
    if (e != ERR_OK || !*ends)
        return e;
    q = s->sql[SQL_KEPT_DROP]; /* `kept` may hold an older message */
    sql_bind_u64(q, 1, topic->id);
    e = sql_run(s->db, q);
    return e == ERR_OK ? topics_write_newest(s, &(struct topic){.id = topic->id}) : e;
}

static void
add_free_id(struct topics *t, struct topic_free_id free_id)
{
    if (t->free_count == t->free_cap) {
        t->free_cap = t->free_cap > 0 ? t->free_cap * 2 : 64;
        t->free     = mem_resize(t->free, t->free_cap * sizeof *t->free);
    }
    t->free[t->free_count++] = free_id;
}

static enum err
has_retained_row(struct store *s, const struct topic *topic, bool *has)
{
    sqlite3_stmt *q = s->sql[SQL_STANDS];
    enum err      e = ERR_OK;
    *has            = false;
    sql_bind_u64(q, 1, topic->id);
    while (sql_next(s->db, q, &e))
        *has = true;
    return e;
}

bool
topics_is_empty(const struct topic *topic)
{
    return !topic->is_internal && topic->count > 0 && topic->count == topic->removed &&
           topic->mark.seq == 0;
}

enum err
topics_free_if_empty(struct store *s, struct topic *topic, bool *is_gone)
{
    struct topics *t    = &s->topics;
    struct str     name = {topic->name, topic->name_bytes};
    bool           has_retained;
    *is_gone = false;
    if (!topics_is_empty(topic))
        return ERR_OK;
    enum err e = has_retained_row(s, topic, &has_retained);
    if (e != ERR_OK || has_retained)
        return e;
    sql_bind_u64(s->sql[SQL_TOPIC_GONE], 1, topic->id);
    e = sql_run(s->db, s->sql[SQL_TOPIC_GONE]);
    if (e != ERR_OK)
        return e;
    *is_gone = true;
    t->unlisted -= topic->is_unlisted;
    add_free_id(t, (struct topic_free_id){topic->id, topic->slot});
    map_remove(&t->by_name, hash64(name), topic);
    t->at[topic->id - 1] = NULL;
    mem_free(topic->watch);
    mem_free(topic);
    return ERR_OK;
}

void
topics_load_free_id(struct topics *t)
{
    struct topic *none = topics_add(t, STR(TOPIC_GONE));
    add_free_id(t, (struct topic_free_id){.id = none->id});
    map_remove(&t->by_name, hash64(STR(TOPIC_GONE)), none);
    t->at[none->id - 1] = NULL;
    mem_free(none);
}

enum err
topics_reuse_id(struct store *s, struct str name, struct topic **out)
{
    struct topics *t = &s->topics;
    sqlite3_stmt  *q = s->sql[SQL_TOPIC_NAME];
    if (t->free_count == 0)
        return ERR_OK;
    *out = topics_add_at(t, t->free[--t->free_count], name);
    eraser_on_topic(s, *out);
    sql_bind_u64(q, 1, (*out)->id);
    sql_bind_text(q, 2, name);
    enum err e = sql_run(s->db, q);
    return e == ERR_OK ? sql_meta_put(s, "topics_renamed", ++t->renamed) : e;
}
