/* erase_log.c - visits one range of the log: judges its rows, erases some, and repacks it. */
#include "store/erase/eraser.h"

#include "base/mem.h"
#include "store/retention/store_front.h"
#include "store/store_marks.h"
#include "store/topics/store_retained.h"
#include "store/store_trail.h"

enum {
    ROW_BYTES       = 56,      /* of a row without its texts */
    MOVED_BYTES_MAX = 3900,    /* rows with longer texts have pages of their own, and stay put */
    VISIT_BYTES_MAX = 1 << 20, /* a visit ends after it has erased so much */
    /* A range is repacked when this part of it is slack; or the smaller part, if no more slack is
     * to come.  So a range that empties slowly is rewritten only a few times. */
    SLACK_PARTS      = 3,
    SLACK_PARTS_LAST = 16,
};

/* The columns of SQL_RANGE. */
enum column { LSN, STREAM, SEQ, LAMPORT, TOPIC, WALL, FLAGS, HEADERS, BODY_BYTES };
enum { ROW_COLUMNS = 10 }; /* of the table `messages` */

struct due_row {
    uint64_t      lsn, lamport, bytes;
    struct mark   mark;
    struct topic *topic;
    uint8_t       reason; /* 0 for a rule, MSG_EXPIRED or MSG_DELETED; and MSG_WAS_RETAINED */
};

struct visit {
    struct store   *s;
    enum visit_kind kind;
    uint64_t        first, last;  /* lsns */
    struct front    batch;        /* the last one that was looked up */
    int64_t         due_ms;       /* of the rows that stay */
    uint64_t        bytes, slack; /* of the rows that repacking would move */
    uint32_t        rows, count;  /* that were read; that are due */
    struct due_row  due[RANGE_LSNS];
};

/* ---- judging ---- */

/* Sets *fits to whether the message matches its digest, so that no flipped bit erases it. */
static enum err
check_digest(struct store *s, const struct due_row *row, bool *fits)
{
    sqlite3_stmt  *q = s->sql[SQL_TEXT];
    enum err       e = ERR_OK;
    struct hash128 digest;
    *fits = false;
    sql_bind_u64(q, 1, row->lsn);
    while (sql_next(s->db, q, &e)) {
        struct trail_room room;
        struct str        topic = topics_name(row->topic), body = sql_bytes(q, 1);
        struct str        headers = store_trail_unpack(sql_bytes(q, 0), &room);
        *fits = sql_hash(q, 2, &digest) && hash128_eq(digest, marks_digest(topic, headers, body));
    }
    return e;
}

static enum err
judge_deletion(struct store *s, const struct topic *topic, struct entry *m, bool *is_due)
{
    const struct store_deletions *d = &s->eraser->deletions;
    sqlite3_stmt                 *q = s->sql[SQL_TEXT];
    enum err                      e = ERR_OK;
    sql_bind_u64(q, 1, m->lsn);
    if (topic->is_internal && sql_next(s->db, q, &e))
        m->body = sql_bytes(q, 1);
    *is_due = e == ERR_OK && d->covers(d->ctx, m);
    sqlite3_reset(q);
    return e;
}

static enum err
is_retained_msg(struct store *s, const struct topic *topic, struct mark mark, bool *is)
{
    struct entry retained;
    enum err     e = retained_msgs_find(s, topic, &retained);
    *is            = retained.mark.stream == mark.stream && retained.mark.seq == mark.seq;
    return e;
}

static bool
is_in_batch(const struct front *batch, const struct entry *m)
{
    uint64_t i = m->lsn - batch->lsn;
    return i < batch->lsns && !batch->is_gap && m->mark.stream == batch->stream &&
           m->mark.seq == batch->first + i && m->lamport == batch->stamp + 1 - batch->lsns + i;
}

/* A row that disagrees with its batch stays until it is repaired. */
static enum err
judge_by_rules(struct visit *v, const struct entry *m, struct due_row *row, bool *is_due)
{
    struct store *s = v->s;
    enum err      e = ERR_OK;
    if (!row->topic->has_rule && erase_expiry_due(s, m, m->wall) == AGENDA_NEVER)
        return ERR_OK;
    if (!is_in_batch(&v->batch, m)) {
        e = front_batch_of(s, m->mark, &v->batch);
        s->eraser->cost += COST_MOVE;
    }
    if (e != ERR_OK || !is_in_batch(&v->batch, m)) {
        v->batch.lsns = 0;
        return e == ERR_CORRUPT ? ERR_OK : e;
    }
    if (v->kind == VISIT_UNSEEN && m->lsn <= s->eraser->unseen_lsn)
        erase_rank(s, row->topic, m);
    int64_t now_ms       = s->eraser->now.ms;
    int64_t expiry_ms    = erase_expiry_due(s, m, (struct wall){v->batch.since});
    int64_t due_ms       = erase_rule_due(s, row->topic, m, (struct wall){v->batch.since});
    bool    is_protected = false;
    if (str_eq(m->topic, STR(POINTS_TOPIC)))
        due_ms = expiry_ms = erase_points_due(s, m);
    if (due_ms <= now_ms && row->reason & MSG_WAS_RETAINED)
        e = is_retained_msg(s, row->topic, m->mark, &is_protected);
    if (is_protected)
        due_ms = AGENDA_WAITING;
    if (expiry_ms < due_ms)
        due_ms = expiry_ms;
    if (due_ms <= now_ms && erase_is_held(s, row->topic, m->lsn)) {
        int64_t end_ms = erase_retention_due(row->topic, (struct wall){v->batch.since});
        due_ms         = erase_postpone(s, m->lsn, end_ms < expiry_ms ? end_ms : expiry_ms);
    }
    row->reason = expiry_ms <= now_ms ? row->reason | MSG_EXPIRED : 0;
    *is_due     = due_ms <= now_ms;
    if (!*is_due && due_ms < v->due_ms)
        v->due_ms = due_ms;
    return e;
}

static enum err
judge_row(struct visit *v, sqlite3_stmt *q)
{
    uint64_t      id = sql_u64(q, TOPIC), flags = sql_u64(q, FLAGS);
    struct topic *topic   = id > 0 && id <= v->s->topics.count ? v->s->topics.at[id - 1] : NULL;
    struct str    headers = store_trail_skip(sql_bytes(q, HEADERS));
    uint64_t      bytes   = sql_bytes(q, HEADERS).n + sql_u64(q, BODY_BYTES);
    v->bytes += bytes <= MOVED_BYTES_MAX ? ROW_BYTES + bytes : 0;
    v->slack += (flags >> ROW_SLACK_SHIFT & UINT8_MAX) * ROW_SLACK_UNIT;
    if (!topic || (v->kind == VISIT_DELETION ? !topic->may_be_deleted
                                             : topic->is_internal || flags & ROW_DIGEST_ONLY))
        return ERR_OK;
    struct entry    m      = {.lsn     = sql_u64(q, LSN),
                              .mark    = {sql_u64(q, STREAM), sql_u64(q, SEQ)},
                              .lamport = sql_u64(q, LAMPORT),
                              .wall    = {sqlite3_column_int64(q, WALL)},
                              .topic   = topics_name(topic),
                              .headers = headers};
    struct due_row *row    = &v->due[v->count];
    bool            is_due = false;
    enum err        e;
    *row = (struct due_row){m.lsn, m.lamport, bytes, m.mark, topic, 0};
    if (flags & ROW_DIGEST_ONLY ? flags & ROW_WAS_RETAINED : headers_have_retain(headers))
        row->reason = MSG_WAS_RETAINED;
    if (v->kind == VISIT_DELETION) {
        row->reason |= MSG_DELETED;
        e = judge_deletion(v->s, topic, &m, &is_due);
    } else {
        e = judge_by_rules(v, &m, row, &is_due);
    }
    v->count += is_due;
    return e;
}

/* ---- erasing ---- */

static enum err
write_erased(struct store *s, uint64_t lsn, const struct msg *m)
{
    sqlite3_stmt *q = s->sql[SQL_ERASE];
    sql_bind_u64(q, 1, lsn);
    sql_bind_u64(q, 2, row_flags_of(m));
    if (m->flags & MSG_DELETED && m->topic.n > 0)
        sql_bind_text(q, 3, m->topic);
    else
        sqlite3_bind_null(q, 3);
    return sql_run(s->db, q);
}

enum err
eraser_replace(struct store *s, const struct topic *topic, struct located older)
{
    if (erase_is_held(s, topic, older.lsn)) /* a round erases it later */
        return ERR_OK;
    bool     is_protected;
    enum err e = is_retained_msg(s, topic, older.mark, &is_protected);
    if (e != ERR_OK || is_protected || (topic->spares_old && erase_is_spared(s, older.lsn)))
        return e;
    return write_erased(s, older.lsn, &(struct msg){.flags = MSG_ERASED});
}

static enum err
erase_row(struct visit *v, const struct due_row *row)
{
    struct store *s = v->s;
    struct msg    m = {.topic = topics_name(row->topic), .flags = MSG_ERASED | row->reason};
    uint8_t       name[TOMBSTONE_NAME_BYTES];
    bool          fits = true;
    enum err      e;
    s->eraser->cost += COST_ERASE + row->bytes / STORE_PAGE_BYTES * COST_PAGE;
    if (row->reason & MSG_DELETED) {
        m.flags = row->reason & MSG_WAS_RETAINED;
        m       = msg_deleted(&m, name);
        s->eraser->pass.progress.erased++;
        e = eraser_detach(s, row->topic, (struct located){row->lsn, row->mark});
    } else {
        e = check_digest(s, row, &fits);
    }
    if (e != ERR_OK || !fits)
        return e;
    v->bytes -= row->bytes <= MOVED_BYTES_MAX ? row->bytes : 0;
    v->slack += row->bytes <= MOVED_BYTES_MAX ? row->bytes : MOVED_BYTES_MAX;
    e                     = write_erased(s, row->lsn, &m);
    const struct entry at = {.lsn = row->lsn, .mark = row->mark, .lamport = row->lamport};
    return e == ERR_OK ? eraser_on_erased(s, &m, &at) : e;
}

/* ---- repacking ---- */

static sqlite3_stmt *
bind_range(const struct visit *v, enum statement which)
{
    sqlite3_stmt *q = v->s->sql[which];
    sql_bind_u64(q, 1, v->first);
    sql_bind_u64(q, 2, v->last);
    if (which != SQL_RANGE)
        sql_bind_u64(q, 3, MOVED_BYTES_MAX);
    return q;
}

static enum err
insert_row(struct store *s, sqlite3_value *const *value)
{
    sqlite3_stmt *q = s->sql[SQL_MESSAGE];
    for (int i = 0; i < ROW_COLUMNS; i++)
        if (!value[i] || sqlite3_bind_value(q, i + 1, value[i]) != SQLITE_OK)
            return sql_failed(NULL, SQLITE_NOMEM, "repack");
    return sql_run(s->db, q);
}

static enum err
repack_range(const struct visit *v)
{
    struct store   *s     = v->s;
    sqlite3_stmt   *q     = bind_range(v, SQL_RANGE_ROWS);
    sqlite3_value **value = mem_new(sizeof(sqlite3_value *) * RANGE_LSNS * ROW_COLUMNS);
    size_t          rows  = 0;
    enum err        e     = ERR_OK;
    for (; rows < RANGE_LSNS && sql_next(s->db, q, &e); rows++)
        for (int i = 0; i < ROW_COLUMNS; i++)
            value[rows * ROW_COLUMNS + (size_t)i] = sqlite3_value_dup(sqlite3_column_value(q, i));
    sqlite3_reset(q);
    if (e == ERR_OK)
        e = sql_run(s->db, bind_range(v, SQL_RANGE_DROP));
    if (e == ERR_OK && (size_t)sqlite3_changes(s->db) != rows)
        e = ERR_CORRUPT;
    for (size_t i = 0; i < rows && e == ERR_OK; i++)
        e = insert_row(s, value + i * ROW_COLUMNS);
    for (size_t i = 0; i < rows * ROW_COLUMNS; i++)
        sqlite3_value_free(value[i]);
    mem_free(value);
    s->eraser->cost += rows * COST_MOVE + v->bytes / STORE_PAGE_BYTES * COST_PAGE;
    return e;
}

static bool
is_worth_repacking(const struct visit *v)
{
    bool     is_last = v->due_ms == AGENDA_NEVER && v->last < v->s->lsn;
    uint64_t parts   = is_last ? SLACK_PARTS_LAST : SLACK_PARTS;
    return v->rows == v->last + 1 - v->first && v->slack >= STORE_PAGE_BYTES &&
           v->slack * parts >= v->bytes + v->slack;
}

enum err
erase_visit_log(struct store *s, uint64_t range, enum visit_kind kind, bool *is_done)
{
    struct visit *v     = mem_new(sizeof *v);
    uint64_t      first = range * RANGE_LSNS, last = first + RANGE_LSNS - 1, bytes = 0;
    uint32_t      done = 0;
    enum err      e    = ERR_OK;
    v->s               = s;
    v->kind            = kind;
    v->first           = first > s->lsn_first ? first : s->lsn_first;
    v->last            = last < s->lsn ? last : s->lsn;
    v->due_ms          = AGENDA_NEVER;
    sqlite3_stmt *q    = bind_range(v, SQL_RANGE);
    for (; e == ERR_OK && v->rows < RANGE_LSNS && sql_next(s->db, q, &e); v->rows++)
        e = judge_row(v, q);
    sqlite3_reset(q);
    s->eraser->cost += v->rows + COST_MOVE;
    for (; e == ERR_OK && done < v->count && bytes < VISIT_BYTES_MAX; done++) {
        uint64_t slack = v->slack;
        e              = erase_row(v, &v->due[done]);
        bytes += v->slack > slack ? v->due[done].bytes : 0; /* a damaged row must not block */
    }
    *is_done = done == v->count;
    agenda_note(&s->eraser->log, range, v->due_ms);
    if (e == ERR_OK && *is_done && is_worth_repacking(v))
        e = repack_range(v);
    mem_free(v);
    return e;
}
