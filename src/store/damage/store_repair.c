/* store_repair.c - COMMIT_REPAIR: the rows of a stored batch, written anew as a peer has them.
 *
 * What comes must be what was stored: its chain is the one that our own row of batches says,
 * or the next batch, or the stream's head; or it seals what our messages are.  Where it belongs the
 * rows of messages say, between its neighbours, or else our row.  What cannot be told is left
 * alone: core finds out when the damage is read once more. */
#include "store/records/store_record_table.h"

#include "base/trace.h"
#include "store/store_marks.h"
#include "store/topics/store_retained.h"
#include "store/store_pack.h"
#include "store/store_erase_hooks.h"

enum { SEARCH_MAX = 65536 }; /* rows of messages that are looked through */

#define COLUMNS                                                                                    \
    "SELECT first, last, lsn, flags, received_ms, prev, chain, lamport_first, wall_ms FROM "       \
    "batches "

static const char at_seq[] = COLUMNS "WHERE stream = ?1 AND first = ?2";
static const char below_seq[] =
    COLUMNS "WHERE stream = ?1 AND first < ?2 ORDER BY first DESC LIMIT 1";
static const char above_seq[] = COLUMNS "WHERE stream = ?1 AND first > ?2 ORDER BY first LIMIT 1";
static const char mine[]      = "SELECT lsn, seq FROM messages WHERE lsn >= ?1 AND lsn < ?2"
                                " AND stream = ?3 ORDER BY lsn";
static const char there[]     = "SELECT lsn, digest, stream, seq, lamport, wall_ms FROM messages"
                                " WHERE lsn >= ?1 AND lsn <= ?2";
static const char old_text[] =
    "SELECT topic, digest, " ROW_IS_BARE ", flags, t.name, unpacked(headers), body"
    " FROM messages m LEFT JOIN topics t ON t.id = topic WHERE m.lsn = ?1";
static const char put_numbers[] =
    "UPDATE messages SET stream = ?2, seq = ?3, lamport = ?4, wall_ms = ?6,"
    " flags = iif(body IS NULL, (flags | 1) & ~4, flags & (2 | 65536)), digest = ?8"
    " WHERE lsn = ?1";
static const char put_batch[] =
    "INSERT OR REPLACE INTO batches(stream, first, last, lsn, lamport_first, wall_ms,"
    " received_ms, flags, prev, chain, deps) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11)";
static const char put_message[] =
    "INSERT OR REPLACE INTO messages(lsn, stream, seq, lamport, topic, wall_ms, flags, digest,"
    " headers, body) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10)";
static const char no_stray[] = "DELETE FROM batches WHERE stream = ?1 AND first = ?2 AND lsn = ?3";
static const char put_origin[] = "UPDATE streams SET origin = ?2 WHERE stream = ?1";
static const char one_more[]   = "UPDATE topics SET count = count + 1 WHERE id = ?1";
/* Notes a bare row, so that the next start looks for it. */
static const char not_whole[] = "UPDATE meta SET value = min(value, ?1 - 1) WHERE name = 'whole'";
static const char no_index[]  = "UPDATE segments SET hash = NULL"
                                " WHERE lsn_first <= ?2 AND lsn_last >= ?1";

/* A row of batches as far as it can be read. */
struct row {
    bool           is_there;
    uint64_t       first, last, lsn, flags, stamp;
    struct wall    received, wall;
    struct hash128 prev, chain;
};

struct repair {
    struct store       *s;
    const struct batch *b;
    struct row          own, below, above;
    uint64_t            lsn;
    bool                moved; /* a message has another topic now than the index says */
};

static enum err
find_row(const struct repair *r, const char *text, struct row *row)
{
    sqlite3_stmt *q = NULL;
    enum err      e = sql_prepare(r->s->db, text, &q);
    *row            = (struct row){0};
    if (e != ERR_OK)
        return e;
    sql_bind_u64(q, 1, r->b->stream);
    sql_bind_u64(q, 2, text == above_seq ? batch_last(r->b) : r->b->first);
    while (sql_next(r->s->db, q, &e)) {
        *row = (struct row){.is_there = true,
                            .first    = sql_u64(q, 0),
                            .last     = sql_u64(q, 1),
                            .lsn      = sql_u64(q, 2),
                            .flags    = sql_u64(q, 3) & ROW_LATE,
                            .stamp    = sql_u64(q, 7),
                            .wall     = {sqlite3_column_int64(q, 8)},
                            .received = {sqlite3_column_int64(q, 4)}};
        if (!sql_hash(q, 5, &row->prev))
            row->prev = (struct hash128){0};
        if (!sql_hash(q, 6, &row->chain))
            row->chain = (struct hash128){0};
    }
    sqlite3_finalize(q);
    return e;
}

/* ---- is it what was stored? ---- */

static bool
is_known(const struct repair *r)
{
    const struct stream *st = streams_find(&r->s->streams, r->b->stream);
    if (!st || batch_last(r->b) > st->head)
        return false;
    if (r->own.is_there && hash128_eq(r->own.chain, r->b->chain))
        return true;
    /* A pack that has lost several messages has no inner chains, but still knows its batches. */
    static const struct hash128 unknown;
    if (r->own.is_there && r->above.is_there && hash128_eq(r->own.chain, unknown) &&
        hash128_eq(r->above.prev, unknown))
        return r->own.last == batch_last(r->b) && r->own.stamp == r->b->lamport_first &&
               r->own.wall.ms == r->b->wall.ms;
    if (r->above.is_there)
        return hash128_eq(r->above.prev, r->b->chain);
    return batch_last(r->b) == st->head && hash128_eq(st->chain, r->b->chain);
}

/* ---- where does it belong? ---- */

/* The lsn of its first message, by the rows of its messages in [low, high); 0: not there. */
static enum err
search(struct repair *r, uint64_t low, uint64_t high)
{
    sqlite3_stmt *q = NULL;
    enum err      e = sql_prepare(r->s->db, mine, &q);
    if (e != ERR_OK)
        return e;
    sql_bind_u64(q, 1, low);
    sql_bind_u64(q, 2, high - low < SEARCH_MAX ? high : low + SEARCH_MAX);
    sql_bind_u64(q, 3, r->b->stream);
    while (r->lsn == 0 && sql_next(r->s->db, q, &e)) {
        uint64_t lsn = sql_u64(q, 0), seq = sql_u64(q, 1), step = seq - r->b->first;
        if (seq >= r->b->first && seq <= batch_last(r->b) && lsn >= low + step &&
            lsn - step + r->b->count <= high)
            r->lsn = lsn - step;
    }
    sqlite3_finalize(q);
    return e;
}

/* Where our row says, when no row of messages that is there says otherwise. */
static enum err
believe_row(struct repair *r)
{
    sqlite3_stmt *q    = NULL;
    enum err      e    = sql_prepare(r->s->db, there, &q);
    bool          fits = true;
    if (e != ERR_OK)
        return e;
    sql_bind_u64(q, 1, r->own.lsn);
    sql_bind_u64(q, 2, r->own.lsn + r->b->count - 1);
    while (sql_next(r->s->db, q, &e)) {
        struct hash128 digest;
        uint64_t       i = sql_u64(q, 0) - r->own.lsn;
        fits &= sql_hash(q, 1, &digest) && hash128_eq(digest, r->b->msg[i].digest);
    }
    sqlite3_finalize(q);
    if (e == ERR_OK && fits)
        r->lsn = r->own.lsn;
    return e;
}

static bool
lies_between(const struct repair *r)
{
    uint64_t end = r->own.lsn + r->b->count;
    return r->own.is_there && r->own.lsn >= r->s->lsn_first && end <= r->s->lsn + 1 &&
           (!r->below.is_there || r->below.lsn < r->own.lsn) &&
           (!r->above.is_there || end <= r->above.lsn);
}

static enum err
find_place(struct repair *r)
{
    enum err e   = ERR_OK;
    uint64_t low = r->s->lsn_first, high = r->s->lsn + 1;
    if (r->own.is_there && r->own.lsn >= low && r->own.lsn + r->b->count <= high)
        e = search(r, r->own.lsn, r->own.lsn + r->b->count);
    if (e != ERR_OK || r->lsn != 0)
        return e;
    if (r->below.is_there && r->below.lsn >= low && r->below.lsn < high)
        low = r->below.lsn + 1;
    if (r->above.is_there && r->above.lsn > low && r->above.lsn < high)
        high = r->above.lsn;
    e = search(r, low, high);
    return e == ERR_OK && r->lsn == 0 && lies_between(r) ? believe_row(r) : e;
}

/* ---- or is all that it seals there? ---- */

/* Each row of messages says what the batch says: then it is the one, though no chain is left. */
static enum err
compare(struct repair *r, bool *same)
{
    sqlite3_stmt *q     = NULL;
    enum err      e     = sql_prepare(r->s->db, there, &q);
    uint32_t      count = 0;
    if (e != ERR_OK)
        return e;
    sql_bind_u64(q, 1, r->lsn);
    sql_bind_u64(q, 2, r->lsn + r->b->count - 1);
    while (sql_next(r->s->db, q, &e)) {
        struct hash128 digest;
        uint64_t       i = sql_u64(q, 0) - r->lsn;
        count += sql_hash(q, 1, &digest) && hash128_eq(digest, r->b->msg[i].digest) &&
                 sql_u64(q, 2) == r->b->stream && sql_u64(q, 3) == r->b->first + i &&
                 sql_u64(q, 4) == r->b->lamport_first + i &&
                 sqlite3_column_int64(q, 5) == r->b->wall.ms;
    }
    sqlite3_finalize(q);
    *same = count == r->b->count;
    return e;
}

/* ---- writing ---- */

static enum err
write_row(struct repair *r, struct wall received)
{
    struct store *s = r->s;
    sqlite3_stmt *q = NULL;
    enum err      e = sql_prepare(s->db, put_batch, &q);
    if (e != ERR_OK)
        return e;
    commit_bind_batch(s, q, r->b);
    sql_bind_u64(q, 4, r->lsn);
    sql_bind_u64(q, 7, (uint64_t)(r->own.is_there ? r->own.received.ms : received.ms));
    sql_bind_u64(q, 8, r->own.flags);
    e = sql_run(s->db, q);
    sqlite3_finalize(q);
    return e;
}

/* A row that was its own until a bit of its key was flipped. */
static enum err
drop_strays(struct repair *r)
{
    sqlite3_stmt *q = NULL;
    enum err      e = sql_prepare(r->s->db, no_stray, &q);
    for (unsigned i = 0; i < 2 * STORE_KEY_BITS && e == ERR_OK; i++) {
        uint64_t flip = UINT64_C(1) << i / 2;
        sql_bind_u64(q, 1, r->b->stream ^ (i % 2 ? flip : 0));
        sql_bind_u64(q, 2, r->b->first ^ (i % 2 ? 0 : flip));
        sql_bind_u64(q, 3, r->lsn);
        e = sql_run(r->s->db, q);
    }
    sqlite3_finalize(q);
    return e;
}

static enum err
write_origin(struct repair *r)
{
    sqlite3_stmt *q = NULL;
    enum err      e = r->b->origin.n > 0 ? sql_prepare(r->s->db, put_origin, &q) : ERR_OK;
    if (!q)
        return e;
    sql_bind_u64(q, 1, r->b->stream);
    sql_bind_text(q, 2, r->b->origin);
    e = sql_run(r->s->db, q);
    sqlite3_finalize(q);
    return e;
}

/* What the row has now. */
struct was {
    uint64_t topic;
    bool     is_bare;      /* it came so: the index and the counts say that it has no topic */
    bool     is_same;      /* it says as much as the message does without its text */
    bool     has_text;     /* intact, of a message that the peer has erased */
    bool     stays_erased; /* for good, or because the peer has no text either */
    uint64_t ruling_flags;
};

static enum err
look_at(struct repair *r, uint64_t lsn, const struct msg *m, struct was *was)
{
    struct hash128 digest;
    sqlite3_stmt  *q = NULL;
    enum err       e = sql_prepare(r->s->db, old_text, &q);
    *was             = (struct was){0};
    if (e != ERR_OK)
        return e;
    sql_bind_u64(q, 1, lsn);
    while (sql_next(r->s->db, q, &e)) {
        was->topic        = sql_u64(q, 0);
        was->is_bare      = sql_u64(q, 2) && was->topic == 0;
        was->is_same      = sql_hash(q, 1, &digest) && hash128_eq(digest, m->digest);
        was->stays_erased = sql_u64(q, 3) & ROW_REPLACED &&
                            sqlite3_column_type(q, 6) == SQLITE_NULL &&
                            (sql_u64(q, 3) & ROW_FINAL || m->flags & MSG_DIGEST_ONLY);
        was->ruling_flags = was->is_same ? sql_u64(q, 3) & ROW_RULING : 0;
        if (m->flags & MSG_REPLACED) /* a damaged text will not come back */
            was->has_text = hash128_eq(
                m->digest, marks_digest(sql_bytes(q, 4), sql_bytes(q, 5), sql_bytes(q, 6)));
    }
    sqlite3_finalize(q);
    return e;
}

/* While it was damaged an older one was the newest of its topic. */
static enum err
raise_newest(struct repair *r, struct topic *topic, const struct entry *e)
{
    bool is_same = topic->mark.stream == e->mark.stream && topic->mark.seq == e->mark.seq;
    if (!is_same && !topics_is_newer(topic, e))
        return ERR_OK;
    topics_newest(topic, e);
    return topics_write_newest(r->s, topic);
}

/* Of a message that came bare.  The row of its topic holds all up to some lsn, and a start counts
 * what lies above: both have to come to what is in memory. */
static enum err
count_fetched(struct store *s, struct topic *topic, const struct entry *entry)
{
    topics_count(&s->topics, topic, entry);
    if (entry->lsn <= tally_point_of(s, topic->id).lsn)
        return sql_exec_with(s->db, one_more, topic->id);
    tally_stay_below(s, entry->lsn);
    return ERR_OK;
}

static void
bind_numbers(const struct repair *r, sqlite3_stmt *q, const struct entry *entry)
{
    sql_bind_u64(q, 1, entry->lsn);
    sql_bind_u64(q, 2, entry->mark.stream);
    sql_bind_u64(q, 3, entry->mark.seq);
    sql_bind_u64(q, 4, entry->lamport);
    sql_bind_u64(q, 6, (uint64_t)r->b->wall.ms);
}

/* Mends the other columns of a row that keeps its text, or stays erased. */
static enum err
write_numbers(struct repair *r, const struct entry *entry, const struct msg *m)
{
    sqlite3_stmt *q = NULL;
    enum err      e = sql_prepare(r->s->db, put_numbers, &q);
    if (e != ERR_OK)
        return e;
    bind_numbers(r, q, entry);
    sql_bind_blob(q, 8, m->digest.b, sizeof m->digest.b);
    e = sql_run(r->s->db, q);
    sqlite3_finalize(q);
    return e;
}

static enum err
write_message(struct repair *r, sqlite3_stmt *q, uint32_t i)
{
    const struct msg  *m     = &r->b->msg[i];
    const struct entry entry = {.lsn     = r->lsn + i,
                                .mark    = {r->b->stream, r->b->first + i},
                                .lamport = r->b->lamport_first + i};
    struct topic      *topic = NULL;
    struct was         was;
    enum err           e = look_at(r, entry.lsn, m, &was);
    if (e == ERR_OK && (was.stays_erased || was.has_text))
        return write_numbers(r, &entry, m);
    if (e != ERR_OK || (m->flags == MSG_DIGEST_ONLY && was.is_same))
        return e; /* the peer has no more of it than we */
    if (msg_has_topic(m))
        e = topics_of(r->s, m->topic, &topic);
    else if (m->flags & MSG_DELETED && was.topic - 1 < r->s->topics.count &&
             r->s->topics.at[was.topic - 1])
        e = eraser_detach(r->s, r->s->topics.at[was.topic - 1],
                          (struct located){entry.lsn, entry.mark});
    if (e != ERR_OK)
        return e;
    r->moved |= !was.is_bare && was.topic != (topic ? topic->id : 0);
    bind_numbers(r, q, &entry);
    sql_bind_u64(q, 7, r->own.flags | row_flags_of(m) | was.ruling_flags);
    commit_bind_text(q, m, topic);
    e = sql_run(r->s->db, q);
    if (e == ERR_OK && m->flags == MSG_DIGEST_ONLY)
        e = sql_exec_with(r->s->db, not_whole, entry.lsn);
    if (e == ERR_OK)
        e = eraser_on_erased(r->s, m, &entry);
    eraser_review(r->s, entry.lsn);
    if (topic)
        eraser_on_supplied(r->s, topic, m);
    if (e == ERR_OK && topic && was.is_bare)
        e = count_fetched(r->s, topic, &entry);
    if (e != ERR_OK || !topic)
        return e;
    /* A record is applied once: not if it was readable before, or came with the rows of a peer. */
    const struct missed it = {entry.mark.stream, entry.mark.seq, entry.mark.seq};
    bool is_new = was.is_bare ? record_coverage_remove_missed(r->s, &it) : was.topic == 0;
    if (topic->is_internal)
        return is_new ? record_table_apply_msg(r->s, r->b, i, entry.lsn) : ERR_OK;
    e = raise_newest(r, topic, &entry);
    return e == ERR_OK && m->headers.n > 0 ? retained_msgs_put(r->s, topic, r->b, i, entry.lsn) : e;
}

static enum err
write_messages(struct repair *r)
{
    sqlite3_stmt *q = NULL;
    enum err      e = sql_prepare(r->s->db, put_message, &q);
    for (uint32_t i = 0; i < r->b->count && e == ERR_OK; i++)
        e = write_message(r, q, i);
    sqlite3_finalize(q);
    return e;
}

/* Rows are looked at one by one there from now on. */
static enum err
drop_index(struct repair *r)
{
    sqlite3_stmt *q = NULL;
    enum err      e = r->moved ? sql_prepare(r->s->db, no_index, &q) : ERR_OK;
    if (!q)
        return e;
    sql_bind_u64(q, 1, r->lsn);
    sql_bind_u64(q, 2, r->lsn + r->b->count - 1);
    e = sql_run(r->s->db, q);
    sqlite3_finalize(q);
    r->s->wants_reload = true; /* the index that is not written yet, and counts of topics */
    return e;
}

static enum err
mend(struct repair *r, struct wall received)
{
    enum err e = unpack_split(r->s, (struct mark){r->b->stream, r->b->first});
    if (e == ERR_OK)
        e = find_row(r, at_seq, &r->own);
    if (e == ERR_OK)
        e = find_row(r, below_seq, &r->below);
    if (e == ERR_OK)
        e = find_row(r, above_seq, &r->above);
    if (e != ERR_OK || !streams_find(&r->s->streams, r->b->stream))
        return e;
    if (r->above.first != batch_last(r->b) + 1) /* not the next one, or not even that */
        r->above.is_there = false;
    bool known = is_known(r);
    e          = find_place(r);
    if (e == ERR_OK && r->lsn != 0 && !known)
        e = compare(r, &known);
    if (!known)
        r->lsn = 0;
    if (e != ERR_OK || r->lsn == 0)
        return e;
    e = write_row(r, received);
    if (e == ERR_OK && !r->own.is_there)
        e = drop_strays(r);
    if (e == ERR_OK)
        e = write_origin(r);
    if (e == ERR_OK)
        e = write_messages(r);
    return e == ERR_OK ? drop_index(r) : e;
}

/* Retention has removed the batch, so only the copies of its retained messages are left. */
static enum err
mend_retained(struct store *s, const struct batch *b)
{
    static const char update[] = "UPDATE standing SET name = ?4, digest = ?5, headers = ?6,"
                                 " body = ?7 WHERE topic = ?1 AND stream = ?2 AND seq = ?3";
    sqlite3_stmt     *q        = NULL;
    enum err          e        = sql_prepare(s->db, update, &q);
    for (uint32_t i = 0; e == ERR_OK && i < b->count; i++) {
        const struct msg   *m     = &b->msg[i];
        const struct topic *topic = m->headers.n > 0 ? topics_find(&s->topics, m->topic) : NULL;
        if (!topic)
            continue;
        sql_bind_u64(q, 1, topic->id);
        sql_bind_u64(q, 2, b->stream);
        sql_bind_u64(q, 3, b->first + i);
        sql_bind_text(q, 4, m->topic);
        sql_bind_blob(q, 5, m->digest.b, sizeof m->digest.b);
        sql_bind_text(q, 6, m->headers);
        sql_bind_blob(q, 7, m->body.p, m->body.n);
        e = sql_run(s->db, q);
    }
    sqlite3_finalize(q);
    return e;
}

/* A file that cannot even be mended must not take the commits along that come with this. */
enum err
repair_batch(struct store *s, const struct batch *b, struct wall received)
{
    struct repair r = {.s = s, .b = b};
    enum err      e = sql_exec(s->db, "SAVEPOINT repair");
    if (e != ERR_OK)
        return e;
    const struct stream *st         = streams_find(&s->streams, b->stream);
    bool                 is_removed = st && st->floor >= batch_last(b);
    e                               = is_removed ? mend_retained(s, b) : mend(&r, received);
    if (e == ERR_CORRUPT) {
        s->disk.is_corrupt = s->wants_reload = true;
        e                                    = sql_exec(s->db, "ROLLBACK TO repair");
    }
    if (e == ERR_OK)
        e = sql_exec(s->db, "RELEASE repair");
    if (e == ERR_OK && r.lsn == 0 && !is_removed)
        tracef(TRACE_WARN, "store: %016llx-%llu cannot be mended by what a peer has of it",
               (unsigned long long)b->stream, (unsigned long long)b->first);
    return e;
}
