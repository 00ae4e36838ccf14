#include "store/topics/store_tally.h"

#include "base/mem.h"
#include "store/store_marks.h"
#include "store/store_private.h"

#include <stdio.h>
#include <string.h>

#define RANGE_NAME "topics_range/"

enum {
    ROWS_FEW         = 2 * RANGE_TOPICS,
    TOPICS_FEW       = 16384,        /* with more topics, even checking each one takes too long */
    STEP_WORK        = RANGE_TOPICS, /* in rows: a quarter of a millisecond */
    RANGE_WORK       = 16,           /* cost of a changed range's pages and its row in meta */
    LOOK_WORK        = 2,            /* cost of checking whether a range has changed */
    MESSAGES_PER_ROW = 4,            /* a large commit writes one more row per this many messages */
    TALLIES_TO_FREE  = 2,
};

struct tally_point
tally_point_of(const struct store *s, uint32_t id)
{
    const struct tally *w      = &s->topics.tally;
    uint32_t            number = (id - 1) / RANGE_TOPICS;
    struct tally_point point = number < w->range_count ? w->range[number] : (struct tally_point){0};
    if (point.lsn < s->topics.lsn)
        point.lsn = s->topics.lsn;
    return point;
}

static uint32_t
count_ranges(const struct topics *t)
{
    return t->count / RANGE_TOPICS + (t->count % RANGE_TOPICS > 0);
}

static void
keep_range(struct topics *t, uint32_t number, struct tally_point point)
{
    struct tally *w = &t->tally;
    if (number >= w->range_count) {
        uint32_t count = count_ranges(t);
        w->range       = mem_resize(w->range, count * sizeof *w->range);
        memset(w->range + w->range_count, 0, (count - w->range_count) * sizeof *w->range);
        w->range_count = count;
    }
    w->range[number] = point;
}

/* Skips damaged rows: wrong counts for some topics are better than a broker that cannot start. */
enum err
tally_load(struct store *s)
{
    static const char all[] = "SELECT CAST(substr(name, length('" RANGE_NAME "') + 1) AS INTEGER),"
                              " value FROM meta WHERE name GLOB '" RANGE_NAME "*'";
    sqlite3_stmt     *q     = NULL;
    enum err          e     = sql_prepare(s->db, all, &q);
    while (q && sql_next(s->db, q, &e)) {
        struct str         blob   = sql_bytes(q, 1);
        uint64_t           number = sql_u64(q, 0);
        struct tally_point point  = {0};
        size_t             n      = varint_get(blob, &point.lsn);
        s->topics.tally.has_rows  = true;
        if (n > 0 && varint_get(str_cut(blob, n, blob.n), &point.front) > 0 &&
            number < count_ranges(&s->topics) && point.lsn <= s->lsn &&
            point.front <= point.lsn + 1)
            keep_range(&s->topics, (uint32_t)number, point);
    }
    sqlite3_finalize(q);
    return e;
}

enum err
tally_forget(struct store *s)
{
    bool has_rows = s->topics.tally.has_rows;
    mem_free(s->topics.tally.range);
    s->topics.tally = (struct tally){0};
    return has_rows ? sql_exec(s->db, "DELETE FROM meta WHERE name GLOB '" RANGE_NAME "*'")
                    : ERR_OK;
}

bool
tally_begin(struct store *s)
{
    struct topics *t     = &s->topics;
    uint32_t       dirty = 0;
    if (t->tally.is_running)
        return true;
    for (uint32_t i = 0; i < t->count && i < TOPICS_FEW; i++)
        dirty += t->at[i] && t->at[i]->is_dirty;
    if (dirty <= ROWS_FEW && t->count <= TOPICS_FEW)
        return false;
    t->tally.is_running = true;
    t->tally.next       = 0;
    t->tally.end        = count_ranges(t);
    t->tally.began      = (struct tally_point){s->lsn, s->lsn_first};
    t->has_ended        = false; /* write_topic() sets it again for each empty topic */
    return true;
}

void
tally_stay_below(struct store *s, uint64_t lsn)
{
    if (s->topics.tally.began.lsn >= lsn)
        s->topics.tally.began.lsn = lsn - 1;
}

/* The id of an empty topic is not free while a row of removals names it.  One tally writes the
 * topic's last removal, and the end of the next one deletes those rows; so the topic stays dirty
 * until the tally after that frees it. */
static enum err
write_topic(struct store *s, struct topic *topic)
{
    bool is_empty = topics_is_empty(topic), is_gone = false;
    topic->empty_tallies =
        is_empty && topic->removed == topic->removed_row ? topic->empty_tallies + 1 : 0;
    if (topic->empty_tallies < TALLIES_TO_FREE) {
        enum err e      = topics_write_row(s, topic);
        topic->is_dirty = is_empty;
        s->topics.has_ended |= is_empty;
        return e;
    }
    topic->empty_tallies = 0;
    enum err e           = topics_free_if_empty(s, topic, &is_gone);
    return e != ERR_OK || is_gone ? e : topics_write_row(s, topic);
}

static enum err
write_range(struct store *s, uint32_t number, uint64_t *work)
{
    struct topics *t    = &s->topics;
    uint32_t       rows = 0;
    enum err       e    = ERR_OK;
    for (uint32_t i = number * RANGE_TOPICS;
         i < t->count && i / RANGE_TOPICS == number && e == ERR_OK; i++)
        if (t->at[i] && t->at[i]->is_dirty) {
            rows++;
            e = write_topic(s, t->at[i]);
        }
    *work += LOOK_WORK + (rows > 0 ? RANGE_WORK + rows : 0);
    if (e != ERR_OK || rows == 0)
        return e;
    char    name[sizeof RANGE_NAME "4294967295"];
    uint8_t value[2 * VARINT_BYTES_MAX];
    size_t  n = varint_put(value, s->lsn);
    n += varint_put(value + n, s->lsn_first);
    snprintf(name, sizeof name, RANGE_NAME "%u", number);
    t->tally.has_rows = true;
    keep_range(t, number, (struct tally_point){s->lsn, s->lsn_first});
    sql_bind_text(s->sql[SQL_META], 1, str_of(name));
    sql_bind_blob(s->sql[SQL_META], 2, value, n);
    return sql_run(s->db, s->sql[SQL_META]);
}

enum err
tally_step(struct store *s, uint64_t messages)
{
    struct tally *w = &s->topics.tally;
    enum err      e = ERR_OK;
    if (!w->is_running || messages == 0)
        return ERR_OK;
    for (uint64_t work = 0;
         e == ERR_OK && w->next < w->end && work < STEP_WORK + messages / MESSAGES_PER_ROW;)
        e = write_range(s, w->next++, &work);
    if (e != ERR_OK || w->next < w->end)
        return e;
    w->is_running = false;
    return topics_mark_written(s, w->began);
}
