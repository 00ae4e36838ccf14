/* erase_copies.c - removes expired and deleted messages from the tables `kept` and `standing`. */
#include "store/erase/eraser.h"

#include "base/mem.h"
#include "store/store_tombstones.h"

/* The columns of SQL_COPIES. */
enum column { TOPIC, STREAM, SEQ, LAMPORT, WALL, HEADERS, BODY_BYTES, RETAINED_LSN };
enum { COPIES_MAX = 2 * RANGE_TOPICS };

struct copy {
    struct topic *topic;
    struct entry  message;
    uint64_t      bytes;
    bool          is_retained; /* the row is in `standing` */
};

static enum err
drop_kept(struct store *s, const struct topic *topic)
{
    sql_bind_u64(s->sql[SQL_KEPT_DROP], 1, topic->id);
    return sql_run(s->db, s->sql[SQL_KEPT_DROP]);
}

/* Leaves the topic without a newest message, if that is the message `mark`. */
static enum err
erase_newest(struct store *s, struct topic *topic, struct mark mark)
{
    if (topic->mark.stream != mark.stream || topic->mark.seq != mark.seq)
        return ERR_OK;
    topics_newest(topic, &(struct entry){0});
    topics_review(s, topic);
    enum err e = drop_kept(s, topic);
    return e == ERR_OK ? topics_write_newest(s, topic) : e;
}

enum err
eraser_detach(struct store *s, struct topic *topic, struct located deleted)
{
    enum err e = topics_uncount(s, topic, deleted.lsn);
    return e == ERR_OK ? erase_newest(s, topic, deleted.mark) : e;
}

/* Reads the current row into *c, and returns true if it is to be removed now. */
static bool
judge_copy(struct store *s, sqlite3_stmt *q, enum visit_kind kind, struct copy *c)
{
    struct eraser *x  = s->eraser;
    uint64_t       id = sql_u64(q, TOPIC);
    c->topic          = id > 0 && id <= s->topics.count ? s->topics.at[id - 1] : NULL;
    if (!c->topic)
        return false;
    bool is_erased = sqlite3_column_type(q, BODY_BYTES) == SQLITE_NULL;
    c->is_retained = sqlite3_column_type(q, RETAINED_LSN) != SQLITE_NULL;
    c->bytes       = sql_u64(q, BODY_BYTES);
    c->message = (struct entry){.lsn  = c->is_retained ? sql_u64(q, RETAINED_LSN) : c->topic->lsn,
                                .mark = {sql_u64(q, STREAM), sql_u64(q, SEQ)},
                                .lamport = sql_u64(q, LAMPORT),
                                .wall    = {sqlite3_column_int64(q, WALL)},
                                .topic   = topics_name(c->topic),
                                .headers = sql_bytes(q, HEADERS)};
    if (kind == VISIT_DELETION)
        return c->topic->may_be_deleted && x->deletions.covers(x->deletions.ctx, &c->message);
    int64_t due_ms = erase_expiry_due(s, &c->message, erase_copy_since(s, c->topic, &c->message));
    if (due_ms <= x->now.ms || (is_erased && !c->is_retained))
        return true;
    agenda_note(&x->copies, id / RANGE_TOPICS, due_ms);
    return false;
}

static enum err
remove_copy(struct store *s, const struct copy *c)
{
    s->eraser->cost += COST_ERASE + c->bytes / STORE_PAGE_BYTES * COST_PAGE;
    if (c->is_retained)
        return tombstones_put(s, tombstone_key(c->message.topic), &c->message);
    enum err e = drop_kept(s, c->topic);
    return e == ERR_OK ? erase_newest(s, c->topic, c->message.mark) : e;
}

enum err
erase_visit_copies(struct store *s, uint64_t range, enum visit_kind kind, bool *is_done)
{
    struct eraser *x     = s->eraser;
    sqlite3_stmt  *q     = s->sql[SQL_COPIES];
    struct copy   *due   = mem_new(COPIES_MAX * sizeof *due);
    uint32_t       count = 0, done = 0;
    enum err       e       = ERR_OK;
    int            changes = sqlite3_total_changes(s->db);
    sql_bind_u64(q, 1, range * RANGE_TOPICS);
    sql_bind_u64(q, 2, (range + 1) * RANGE_TOPICS - 1);
    for (x->cost += COST_MOVE; count < COPIES_MAX && sql_next(s->db, q, &e); x->cost++)
        count += judge_copy(s, q, kind, &due[count]);
    sqlite3_reset(q);
    /* Each visit removes at least one row, so that a damaged row cannot block the others. */
    while (e == ERR_OK && done < count &&
           (x->cost < x->budget || sqlite3_total_changes(s->db) == changes))
        e = remove_copy(s, &due[done++]);
    *is_done = done == count;
    mem_free(due);
    return e;
}
