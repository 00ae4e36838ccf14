#include "store/topics/store_topics.h"

#include "store/records/store_record_table.h"
#include "store/topics/store_retained.h"

#include "base/check.h"
#include "base/mem.h"
#include "store/topics/store_list.h"
#include "store/store_erase_hooks.h"

#include <string.h>

enum { CACHED_TOPICS = 4096 }; /* fewer stay in the processor's cache anyway */

static bool
has_name(const void *value, const void *key)
{
    const struct topic *t    = value;
    const struct str   *name = key;
    return t->name_bytes == name->n && memcmp(t->name, name->p, name->n) == 0;
}

struct topic *
topics_find(const struct topics *t, struct str name)
{
    return map_find(&t->by_name, hash64(name), has_name, &name);
}

void
topics_find_many(struct topics *t, const struct msg *m, uint32_t count, struct topic **found)
{
    uint64_t hash[TOPICS_AT_ONCE];
    bool     is_cached = t->count < CACHED_TOPICS;
    CHECK(count <= TOPICS_AT_ONCE);
    map_move_on(&t->by_name, count);
    for (uint32_t i = 0; i < count; i++)
        hash[i] = hash64(m[i].topic);
    for (uint32_t i = 0; i < count && !is_cached; i++)
        map_prefetch_slot(&t->by_name, hash[i]);
    for (uint32_t i = 0; i < count && !is_cached; i++)
        map_prefetch_value(&t->by_name, hash[i], sizeof(struct topic) + m[i].topic.n);
    for (uint32_t i = 0; i < count; i++)
        found[i] = map_find(&t->by_name, hash[i], has_name, &m[i].topic);
}

struct topic *
topics_add_at(struct topics *t, struct topic_free_id place, struct str name)
{
    CHECK(name.n <= UINT16_MAX);
    struct topic *topic = mem_new(sizeof *topic + name.n);
    topic->id           = place.id;
    topic->slot         = place.slot;
    topic->name_bytes   = (uint16_t)name.n;
    topic->is_internal  = str_eq(name, STR(RECORD_TOPIC));
    if (name.n > 0)
        memcpy(topic->name, name.p, name.n);
    t->at[place.id - 1] = topic;
    map_add(&t->by_name, hash64(name), topic);
    return topic;
}

struct topic *
topics_add(struct topics *t, struct str name)
{
    CHECK(t->count < UINT32_MAX);
    if (t->count == t->cap) {
        t->cap = t->cap > 0 ? t->cap * 2 : 64;
        t->at  = mem_resize(t->at, t->cap * sizeof(struct topic *));
    }
    return topics_add_at(t, (struct topic_free_id){.id = ++t->count}, name);
}

void
topics_fini(struct topics *t)
{
    for (uint32_t i = 0; i < t->count; i++) {
        mem_free(t->at[i] ? t->at[i]->watch : NULL);
        mem_free(t->at[i]);
    }
    mem_free(t->at);
    mem_free(t->free);
    mem_free(t->tally.range);
    map_fini(&t->by_name);
    *t = (struct topics){0};
}

enum err
topics_of(struct store *s, struct str name, struct topic **out)
{
    *out = topics_find(&s->topics, name);
    if (*out)
        return ERR_OK;
    survey_add_row(&s->survey, 2 * name.n); /* the index repeats the name */
    enum err e = topics_reuse_id(s, name, out);
    if (e != ERR_OK || *out)
        return e;
    *out            = topics_add(&s->topics, name);
    sqlite3_stmt *q = s->sql[SQL_TOPIC];
    eraser_on_topic(s, *out);
    sql_bind_u64(q, 1, (*out)->id);
    sql_bind_text(q, 2, name);
    return sql_run(s->db, q);
}

bool
topics_is_newer(const struct topic *t, const struct entry *e)
{
    if (e->lamport != t->lamport)
        return e->lamport > t->lamport;
    if (e->mark.stream != t->mark.stream)
        return e->mark.stream > t->mark.stream;
    return e->mark.seq > t->mark.seq;
}

void
topics_newest(struct topic *t, const struct entry *e)
{
    t->lsn     = e->lsn;
    t->lamport = e->lamport;
    t->mark    = e->mark;
}

void
topics_set_listed(struct topics *t, struct topic *topic, bool is_listed)
{
    t->unlisted -= topic->is_unlisted;
    t->unlisted += !is_listed;
    topic->is_unlisted = !is_listed;
}

void
topics_count(struct topics *t, struct topic *topic, const struct entry *e)
{
    topics_set_listed(t, topic, true);
    topic->count++;
    if (!topic->is_internal && topics_is_newer(topic, e))
        topics_newest(topic, e);
    topic->is_dirty = true;
}

enum err
topics_uncount(struct store *s, struct topic *topic, uint64_t lsn)
{
    topic->is_dirty = true;
    if (lsn > tally_point_of(s, topic->id).lsn) { /* the row does not count it, nor will a start */
        topic->count -= topic->count > 0;
        return ERR_OK;
    }
    topic->removed++;
    topic->removed_row++;
    sql_bind_u64(s->sql[SQL_TOPIC_REMOVED], 1, topic->id);
    return sql_run(s->db, s->sql[SQL_TOPIC_REMOVED]);
}

void
topics_review(struct store *s, struct topic *topic)
{
    if (topic->is_internal || topic->count != topic->removed || topic->mark.seq > 0)
        return;
    if (topic->count == 0) /* which would stand for a topic that is just being made */
        topic->count = topic->removed = topic->removed_row = 1;
    topic->is_dirty = s->topics.has_ended = true;
}

enum err
topics_write_newest(struct store *s, const struct topic *t)
{
    sqlite3_stmt *q = s->sql[SQL_TOPIC_NEWEST];
    sql_bind_u64(q, 1, t->id);
    sql_bind_u64(q, 2, t->lsn);
    sql_bind_u64(q, 3, t->lamport);
    sql_bind_u64(q, 4, t->mark.stream);
    sql_bind_u64(q, 5, t->mark.seq);
    return sql_run(s->db, q);
}

/* A row for each topic that was written to: where they are many that is work for more messages
 * than LEAST.  A start counts what came since, a million in a tenth of a second. */
bool
topics_are_due(const struct store *s, uint64_t least)
{
    enum { MESSAGES_PER_TOPIC = 16, MOST = 2000000 };
    uint64_t wanted = (uint64_t)(s->topics.count - s->topics.free_count) * MESSAGES_PER_TOPIC;
    wanted          = wanted < MOST ? wanted : MOST;
    return s->lsn - s->topics.lsn >= (wanted > least ? wanted : least);
}

enum err
topics_write_row(struct store *s, struct topic *t)
{
    sqlite3_stmt *q = s->sql[SQL_TOPIC_COUNTS];
    sql_bind_u64(q, 1, t->id);
    sql_bind_u64(q, 2, t->count);
    sql_bind_u64(q, 3, t->lsn);
    sql_bind_u64(q, 4, t->lamport);
    sql_bind_u64(q, 5, t->mark.stream);
    sql_bind_u64(q, 6, t->mark.seq);
    sql_bind_u64(q, 7, t->removed);
    t->removed_row = t->removed;
    t->is_dirty    = false; /* a rollback loads all anew */
    return sql_run(s->db, q);
}

enum err
topics_mark_written(struct store *s, struct tally_point upto)
{
    enum err e = streams_write(s); /* no row of streams may lag from below topics_lsn */
    if (e == ERR_OK)
        e = sql_meta_put(s, "topics_lsn", upto.lsn);
    if (e == ERR_OK)
        e = retained_msgs_save_progress(s);
    if (e == ERR_OK)
        e = record_table_save_progress(s);
    if (e == ERR_OK)
        e = eraser_save(s);
    if (e == ERR_OK && s->topics.removals > 0) {
        sql_bind_u64(s->sql[SQL_REMOVALS_DROP], 1, upto.front);
        e = sql_run(s->db, s->sql[SQL_REMOVALS_DROP]);
        if (e == ERR_OK)
            s->topics.removals -= (uint32_t)sqlite3_changes(s->db);
    }
    if (e != ERR_OK)
        return e;
    s->topics.lsn   = upto.lsn;
    s->tends_waited = 0;
    return ERR_OK;
}

enum err
topics_write(struct store *s)
{
    for (uint32_t i = 0; i < s->topics.count; i++) {
        struct topic *t       = s->topics.at[i];
        bool          is_gone = false;
        if (!t || !t->is_dirty)
            continue;
        enum err e = topics_free_if_empty(s, t, &is_gone);
        if (e == ERR_OK && !is_gone)
            e = topics_write_row(s, t);
        if (e != ERR_OK)
            return e;
    }
    s->topics.has_ended = false;
    enum err e          = tally_forget(s);
    return e == ERR_OK ? topics_mark_written(s, (struct tally_point){s->lsn, INT64_MAX}) : e;
}

enum err
topics_snapshot(struct store *s)
{
    enum err e = commit_begin(s);
    if (e == ERR_OK)
        e = topics_write(s);
    e = commit_end(s, e);
    /* No commit of core's failed: unless the disk is out of reach, none will be refused. */
    if (e != ERR_OK && load_state(s) == ERR_OK)
        s->is_refusing = false;
    return e;
}

static uint64_t
messages_left(const struct topic *t)
{
    return t->count > t->removed ? t->count - t->removed : 0;
}

/* ---- the list, whole or in parts ---- */

uint64_t
store_queue_part(struct store *s, const struct topics_part *part)
{
    uint64_t number                          = s->parts.queued;
    s->parts.part[number % TOPICS_PARTS_MAX] = *part;
    s->parts.queued                          = number + 1;
    return number;
}

void
store_cancel_part(struct store *s)
{
    s->parts.queued--;
}

const struct topics_part *
store_part(const struct store *s, uint64_t number)
{
    return &s->parts.part[number % TOPICS_PARTS_MAX];
}

/* The list has no place for the topic of records.  NULL: nothing is there any more. */
static const struct topic *
topic_at(const struct store *s, const struct topic *hidden, uint32_t place)
{
    return s->topics.at[hidden && place >= hidden->id - 1 ? place + 1 : place];
}

static void
visit_part(struct store *s, struct topics_part *part, store_topic_visitor *visit, void *ctx)
{
    const struct topic *hidden = topics_find(&s->topics, STR(RECORD_TOPIC));
    const uint8_t      *text   = (const uint8_t *)part->text;
    struct str          prefix = {text, part->prefix_bytes};
    struct str          name   = {text + part->prefix_bytes, part->after_bytes};
    const struct topic *after  = name.n > 0 ? topics_find(&s->topics, name) : NULL;
    size_t              bytes  = 0;
    part->places               = s->topics.count - (hidden ? 1 : 0);
    part->total                = part->places - s->topics.free_count - s->topics.unlisted;
    part->err                  = name.n > 0 && (!after || after == hidden) ? ERR_NOTFOUND : ERR_OK;
    if (part->err != ERR_OK)
        return;
    uint32_t at = after ? after->id - (hidden && after->id > hidden->id) : part->at;
    for (uint32_t looked = 0; at < part->places && looked < TOPICS_PART_LOOK; at++, looked++) {
        const struct topic *t = topic_at(s, hidden, at);
        name                  = t ? (struct str){t->name, t->name_bytes} : STR("");
        if (!t || t->is_unlisted || !str_starts(name, prefix))
            continue;
        if (part->limit == 0 || bytes > TOPICS_PART_BYTES)
            break;
        part->limit--;
        bytes += name.n + TOPICS_ROW_BYTES;
        visit(ctx, name, messages_left(t), t->lsn);
    }
    part->at = at < part->places ? at : part->places;
}

void
store_topics(struct store *s, store_topic_visitor *visit, void *ctx)
{
    if (s->parts.taken < s->parts.queued) {
        visit_part(s, &s->parts.part[s->parts.taken++ % TOPICS_PARTS_MAX], visit, ctx);
        return;
    }
    for (uint32_t i = 0; i < s->topics.count; i++) {
        const struct topic *t = s->topics.at[i];
        if (t && !t->is_internal && !t->is_unlisted)
            visit(ctx, (struct str){t->name, t->name_bytes}, messages_left(t), t->lsn);
    }
}
