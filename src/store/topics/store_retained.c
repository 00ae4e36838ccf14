/* store_retained.c - updates the retained message of each topic as messages are committed.
 *
 * An older release stores messages without updating the table.  So meta.standing_lsn says how far
 * the table reflects the log, and the store scans the messages above that lsn: the newest million
 * when it opens the file, and the others in steps between commits.  The range that remains to be
 * scanned is (s->standing_from, s->standing_upto]. */
#include "store/topics/store_retained.h"

#include "base/check.h"
#include "base/trace.h"
#include "core/types/types_expiry.h"
#include "core/types/types_retained.h"
#include "store/store_erase_hooks.h"
#include "store/store_tombstones.h"

enum { AT_ONCE = 1000000, AT_A_TIME = 50000 }; /* lsns scanned at the start, and in each step */

#define COLUMNS                                                                                    \
    "INSERT INTO standing(topic, name, lsn, stream, seq, lamport, wall_ms, origin, digest,"        \
    " headers, body) "
#define IF_NEWER                                                                                   \
    " ON CONFLICT(topic) DO UPDATE SET lsn = excluded.lsn, stream = excluded.stream,"              \
    " name = excluded.name,"                                                                       \
    " seq = excluded.seq, lamport = excluded.lamport, wall_ms = excluded.wall_ms,"                 \
    " origin = excluded.origin, digest = excluded.digest, headers = excluded.headers,"             \
    " body = excluded.body WHERE (excluded.lamport, excluded.stream, excluded.seq)"                \
    " >= (standing.lamport, standing.stream, standing.seq)"

const char retained_msgs_put_sql[] =
    COLUMNS "VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, coalesce(nullif(?8, ''),"
            " (SELECT origin FROM streams WHERE stream = ?4), ''), ?9, ?10, ?11)" IF_NEWER;
static const char find[] = COLUMNS
    "SELECT m.topic, t.name, m.lsn, m.stream, m.seq, m.lamport, m.wall_ms, s.origin, m.digest,"
    " unpacked(m.headers), m.body"
    " FROM messages m JOIN topics t ON t.id = m.topic"
    " JOIN streams s ON s.stream = m.stream WHERE m.lsn > ?1 AND m.lsn <= ?2"
    " AND instr(char(10) || unpacked(m.headers),"
    " char(10) || 'retain: 1' || char(10)) > 0"
    " AND NOT is_hidden(t.name, m.stream, m.seq, m.lamport)" IF_NEWER;

enum err
retained_msgs_find(struct store *s, const struct topic *topic, struct entry *found)
{
    sqlite3_stmt *q = s->sql[SQL_STANDS];
    enum err      e = ERR_OK;
    *found          = (struct entry){0};
    sql_bind_u64(q, 1, topic->id);
    while (sql_next(s->db, q, &e))
        *found = (struct entry){.body.n  = sql_u64(q, 0) > 0,
                                .lsn     = sql_u64(q, 3),
                                .mark    = {sql_u64(q, 1), sql_u64(q, 2)},
                                .lamport = sql_u64(q, 4)};
    return e;
}

enum err
retained_msgs_drop(struct store *s, struct topic *topic, const struct entry *found)
{
    s->standing -= found->body.n > 0;
    topics_review(s, topic);
    if (topic->has_rule)
        eraser_review(s, found->lsn);
    sql_bind_u64(s->sql[SQL_STANDING_DROP], 1, topic->id);
    return sql_run(s->db, s->sql[SQL_STANDING_DROP]);
}

/* Marks the row at `lsn`.  The commit's result tells core, which has the batch in memory. */
static enum err
record_ruling(struct store *s, uint32_t index, uint64_t lsn, enum ruling ruling)
{
    struct commit_result *result = s->result;
    if (!result->has_rulings)
        result->rulings = (struct rulings){0};
    result->has_rulings = true;
    result->rulings.bits[index / 4] |= (uint8_t)(ruling << index % 4 * 2);
    sql_bind_u64(s->sql[SQL_RULING], 1, lsn);
    sql_bind_u64(s->sql[SQL_RULING], 2, (uint64_t)ruling << ROW_RULING_SHIFT);
    return sql_run(s->db, s->sql[SQL_RULING]);
}

/* A new broker copies the cluster's history, and has to show it as the other brokers do. */
static bool
needs_clearing(const struct store *s, const struct entry *old, const struct entry *winner)
{
    bool is_history = old->wall.ms < s->began.ms && winner->wall.ms < s->began.ms;
    return old->body.n > 0 && !entry_is_expired(old, s->arrived) && !is_history;
}

/* Records RULING_CLEARS or RULING_REPEATS if `e` wins, and the topic's present value bears it out.
 */
static enum err
try_ruling(struct store *s, const struct topic *topic, uint32_t index, const struct entry *e,
           enum ruling ruling)
{
    sqlite3_stmt *q = s->sql[SQL_STANDING_TEXT];
    struct entry  old;
    bool          holds = false;
    enum err      err   = retained_msgs_find(s, topic, &old);
    if (err != ERR_OK ||
        !topics_is_newer(&(struct topic){.lamport = old.lamport, .mark = old.mark}, e))
        return err;
    sql_bind_u64(q, 1, topic->id);
    while (sql_next(s->db, q, &err)) {
        old.wall.ms = sqlite3_column_int64(q, 0);
        old.headers = sql_bytes(q, 1);
        holds =
            ruling == RULING_CLEARS ? needs_clearing(s, &old, e) : str_eq(sql_bytes(q, 2), e->body);
    }
    return err == ERR_OK && holds ? record_ruling(s, index, e->lsn, ruling) : err;
}

enum err
retained_msgs_on_expired(struct store *s, const struct topic *topic, uint32_t index,
                         const struct entry *e)
{
    return try_ruling(s, topic, index, e, RULING_CLEARS);
}

enum err
retained_msgs_put(struct store *s, const struct topic *topic, const struct batch *b, uint32_t i,
                  uint64_t lsn)
{
    const struct msg    *m      = &b->msg[i];
    const struct stream *st     = streams_find(&s->streams, b->stream);
    struct str           origin = b->origin.n > 0 || !st ? b->origin : st->origin;
    if (!headers_have_retain(m->headers))
        return ERR_OK;
    const struct entry it = {.lsn     = lsn,
                             .mark    = {b->stream, b->first + i},
                             .lamport = b->lamport_first + i,
                             .wall    = b->wall,
                             .topic   = m->topic,
                             .headers = m->headers,
                             .body    = m->body};
    struct entry       old;
    bool               is_hidden = false;
    enum err           e         = retained_msgs_find(s, topic, &old);
    if (e == ERR_OK && old.mark.seq == 0) /* a row is always newer than its topic's tombstone */
        e = tombstones_hide(s, &it, &is_hidden);
    if (is_hidden)
        return e == ERR_OK && lsn > 0 ? record_ruling(s, i, lsn, RULING_OUTRANKED) : e;
    if (e == ERR_OK && lsn > 0 && s->arrived.ms - it.wall.ms >= LIFETIME_MS_MIN &&
        entry_is_expired(&it, s->arrived))
        e = retained_msgs_on_expired(s, topic, i, &it);
    else if (e == ERR_OK && lsn > 0 && old.lamport == it.lamport)
        e = try_ruling(s, topic, i, &it, RULING_REPEATS);
    if (old.body.n == 0)
        survey_add_row(&s->survey, 2 * m->topic.n + m->headers.n + m->body.n);
    if (topic->has_rule)
        eraser_review(s, old.lsn);
    bool is_known = old.mark.stream == it.mark.stream && old.mark.seq == it.mark.seq;
    if (is_known && lsn == 0 && old.lsn <= s->lsn)
        lsn = old.lsn; /* subscriptions tell by it whether they have had the message */
    sqlite3_stmt *q = s->sql[SQL_STANDING];
    sql_bind_u64(q, 1, topic->id);
    sql_bind_text(q, 2, m->topic);
    sql_bind_u64(q, 3, lsn);
    sql_bind_u64(q, 4, b->stream);
    sql_bind_u64(q, 5, b->first + i);
    sql_bind_u64(q, 6, b->lamport_first + i);
    sql_bind_u64(q, 7, (uint64_t)b->wall.ms);
    sql_bind_text(q, 8, origin);
    sql_bind_blob(q, 9, m->digest.b, sizeof m->digest.b);
    sql_bind_text(q, 10, m->headers);
    sql_bind_blob(q, 11, m->body.p, m->body.n);
    if (e == ERR_OK)
        e = sql_run(s->db, q);
    if (e != ERR_OK)
        return e;
    if (sqlite3_changes(s->db) == 0) /* after a repair, the winner may lie later in the log */
        return old.lsn < lsn ? record_ruling(s, i, lsn, RULING_OUTRANKED) : ERR_OK;
    s->standing += (m->body.n > 0 ? 1 : 0) - (old.body.n > 0 ? UINT64_C(1) : 0);
    /* A clearing counts even without a value here, which a session may have from another broker. */
    s->supplied_count += lsn == 0 && !is_known;
    return ERR_OK;
}

/* ---- what an older release wrote ---- */

/* Scans the highest `count` lsns of the remaining range.  Call it inside a transaction. */
static enum err
scan_log(struct store *s, uint64_t count)
{
    sqlite3_stmt *q    = NULL;
    uint64_t      left = s->standing_upto - s->standing_from;
    uint64_t      from = s->standing_upto - (count < left ? count : left);
    enum err      e    = sql_prepare(s->db, find, &q);
    if (e == ERR_OK) {
        sql_bind_u64(q, 1, from);
        sql_bind_u64(q, 2, s->standing_upto);
        e = sql_run(s->db, q);
    }
    sqlite3_finalize(q);
    if (e == ERR_OK)
        e = sql_prepare(s->db, RETAINED_MSGS_COUNT_SQL, &q);
    if (e != ERR_OK)
        return e;
    while (sql_next(s->db, q, &e))
        s->standing = sql_u64(q, 0);
    sqlite3_finalize(q);
    s->standing_upto = from;
    return e;
}

static enum err
scan_in_transaction(struct store *s, uint64_t count)
{
    enum err e = commit_begin(s);
    if (e == ERR_OK)
        e = scan_log(s, count);
    e = commit_end(s, e);
    /* None of core's commits has failed, so the store need not refuse commits if it can reload. */
    if (e != ERR_OK && load_state(s) == ERR_OK)
        s->is_refusing = false;
    return e;
}

enum err
retained_msgs_open(struct store *s)
{
    sqlite3_stmt *q  = NULL;
    enum err      e  = sql_prepare(s->db, "SELECT value FROM meta WHERE name = 'standing_lsn'", &q);
    s->standing_from = s->lsn_first - 1;
    s->standing_upto = s->lsn;
    if (e == ERR_OK)
        while (sql_next(s->db, q, &e))
            if (sql_u64(q, 0) > s->standing_from)
                s->standing_from = sql_u64(q, 0);
    sqlite3_finalize(q);
    if (s->standing_from > s->lsn)
        s->standing_from = s->lsn;
    if (e == ERR_OK && s->standing_from < s->lsn)
        e = scan_in_transaction(s, AT_ONCE);
    return e == ERR_CORRUPT ? e : ERR_OK; /* after other errors, retained_msgs_tick() retries */
}

void
retained_msgs_tick(struct store *s)
{
    if (s->standing_upto == s->standing_from || !s->is_loaded || s->is_refusing)
        return;
    enum err e = scan_in_transaction(s, AT_A_TIME);
    if (e != ERR_OK)
        tracef(TRACE_WARN, "store: retained messages from before the upgrade were not listed: %s",
               err_text(e));
}

enum err
retained_msgs_save_progress(struct store *s)
{
    return s->standing_upto == s->standing_from ? sql_meta_put(s, "standing_lsn", s->lsn) : ERR_OK;
}
