#include "store/retention/store_ended.h"
#include "store/retention/store_expired.h"
#include "store/topics/store_latest.h"
#include "store/records/store_record_table.h"
#include "store/records/store_fallback.h"
#include "store/records/store_local_state.h"
#include "store/topics/store_retained.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "core/types/types_retained.h"
#include "base/trace.h"
#include "base/utf8.h"
#include "store/store_lagging_heads.h"
#include "store/store_marks.h"
#include "store/wal/store_room.h"
#include "store/retention/store_step.h"
#include "store/store_pack.h"
#include "store/store_erase_hooks.h"
#include "store/store_trail.h"

#include <string.h>
#include <sys/stat.h>

/* ---- batches ---- */

/* One row for all of it: seq is that of the last, there is no topic and no body. */
static enum err
append_gap(struct store *s, const struct batch *b)
{
    static const struct hash128 none;
    struct mark                 last = {b->stream, b->gap_last};
    struct entry                e    = {.lsn = s->lsn + 1, .mark = last, .lamport = batch_stamp(b)};
    sqlite3_stmt               *q    = s->sql[SQL_MESSAGE];
    sql_bind_u64(q, 1, e.lsn);
    sql_bind_u64(q, 3, last.seq);
    sql_bind_u64(q, 4, e.lamport);
    sqlite3_bind_null(q, 5);
    sql_bind_u64(q, 7, ROW_GAP);
    sql_bind_blob(q, 8, none.b, sizeof none.b);
    expired_bind_gap(q, 9, b->gap_expired);
    sqlite3_bind_null(q, 10);
    enum err err = sql_run(s->db, q);
    if (err != ERR_OK)
        return err;
    s->lsn   = e.lsn;
    e.gap_to = b->gap_last;
    segment_add(&s->segment, NULL, &e);
    record_coverage_add_missed(s, b->stream, b->first, b->gap_last);
    return ERR_OK;
}

static void
bind_headers(sqlite3_stmt *q, int at, const struct msg *m)
{
    struct trail_room room;
    const struct str  column = m->headers.n > 0 ? store_trail_pack(m->headers, &room) : m->headers;
    if (column.n == 0)
        sqlite3_bind_null(q, at);
    else if (column.p == m->headers.p)
        sql_bind_text(q, at, column);
    else
        CHECK(sqlite3_bind_blob(q, at, column.p, (int)column.n, SQLITE_TRANSIENT) == SQLITE_OK);
}

void
commit_bind_text(sqlite3_stmt *q, const struct msg *m, const struct topic *topic)
{
    sql_bind_blob(q, 8, m->digest.b, sizeof m->digest.b);
    if (topic)
        sql_bind_u64(q, 5, topic->id);
    else
        sqlite3_bind_null(q, 5);
    if (m->flags & MSG_DIGEST_ONLY) {
        if (!topic && m->flags & MSG_NAMED)
            sql_bind_text(q, 9, m->topic); /* the name of its tombstone */
        else
            sqlite3_bind_null(q, 9);
        sqlite3_bind_null(q, 10);
        return;
    }
    bind_headers(q, 9, m);
    sql_bind_blob(q, 10, m->body.p, m->body.n);
}

/* Rows that are counted, and wait to be inserted by one statement: that halves what SQLite takes
 * for each.  They are messages of one batch in a row, and have no flag of their own. */
struct waiting {
    const struct batch *batch;
    uint64_t            flags; /* of all of them */
    uint32_t            first, count;
    uint64_t            lsn; /* of the first */
    const struct topic *topic[SQL_MESSAGES_ROWS];
};

static uint64_t
text_flag_of(const struct msg *m)
{
    bool is_text =
        m->body.n > 0 && utf8_is_valid(m->body) && (m->headers.n == 0 || utf8_is_valid(m->headers));
    return is_text ? ROW_IS_TEXT : 0;
}

static enum err
insert_one(struct store *s, const struct waiting *w, uint32_t row)
{
    const struct batch *b = w->batch;
    const struct msg   *m = &b->msg[w->first + row];
    sqlite3_stmt       *q = s->sql[SQL_MESSAGE];
    sql_bind_u64(q, 1, w->lsn + row);
    sql_bind_u64(q, 3, b->first + w->first + row);
    sql_bind_u64(q, 4, b->lamport_first + w->first + row);
    sql_bind_u64(q, 7, w->flags | row_flags_of(m) | text_flag_of(m));
    commit_bind_text(q, m, w->topic[row]);
    return sql_run(s->db, q);
}

static enum err
insert_all(struct store *s, const struct waiting *w)
{
    const struct batch *b         = w->batch;
    sqlite3_stmt       *q         = s->sql[SQL_MESSAGES];
    int                 at        = 1;
    uint64_t            text_flag = ROW_IS_TEXT; /* the rows share their flags */
    for (uint32_t row = 0; row < w->count && text_flag; row++)
        text_flag = text_flag_of(&b->msg[w->first + row]);
    sql_bind_u64(q, at++, w->lsn);
    sql_bind_u64(q, at++, b->stream);
    sql_bind_u64(q, at++, b->first + w->first);
    sql_bind_u64(q, at++, b->lamport_first + w->first);
    sql_bind_u64(q, at++, (uint64_t)b->wall.ms);
    sql_bind_u64(q, at++, w->flags | text_flag);
    for (uint32_t row = 0; row < w->count; row++) {
        const struct msg *m = &b->msg[w->first + row];
        sql_bind_u64(q, at++, w->topic[row]->id);
        sql_bind_blob(q, at++, m->digest.b, sizeof m->digest.b);
        bind_headers(q, at++, m);
        sql_bind_blob(q, at++, m->body.p, m->body.n);
    }
    enum err e = sql_run(s->db, q);
    if (e == ERR_OK && (uint64_t)sqlite3_last_insert_rowid(s->db) != w->lsn + w->count - 1)
        return ERR_CORRUPT; /* the table has rows beyond the end of the log */
    return e;
}

static enum err
insert_waiting(struct store *s, struct waiting *w, bool are_alike)
{
    enum err e = ERR_OK;
    if (are_alike && w->count == SQL_MESSAGES_ROWS)
        e = insert_all(s, w);
    else
        for (uint32_t row = 0; row < w->count && e == ERR_OK; row++)
            e = insert_one(s, w, row);
    w->first += w->count;
    w->lsn += w->count;
    w->count = 0;
    return e;
}

/* Its row may wait unless another statement follows that is about the message.  `found` is the
 * message's topic; NULL: it did not exist when it was looked up. */
static enum err
append_message(struct store *s, struct waiting *w, uint32_t i, struct topic *found)
{
    const struct batch *b     = w->batch;
    const struct msg   *m     = &b->msg[i];
    struct mark         mark  = {b->stream, b->first + i};
    struct entry        e     = {.lsn = s->lsn + 1, .mark = mark, .lamport = b->lamport_first + i};
    struct topic       *topic = msg_has_topic(m) ? found : NULL;
    enum err            err   = ERR_OK;
    if (!topic && msg_has_topic(m))
        err = topics_of(s, m->topic, &topic);
    if (err != ERR_OK)
        return err;
    bool is_plain = topic && !(m->flags & MSG_REPLACED) && !topic->keeps_newest &&
                    !topic->is_internal && !(m->headers.n > 0 && headers_have_retain(m->headers));
    w->topic[w->count++] = topic;
    if (!is_plain || w->count == SQL_MESSAGES_ROWS || i + 1 == b->count)
        err = insert_waiting(s, w, is_plain);
    if (err != ERR_OK)
        return err;
    s->lsn = e.lsn;
    e.wall = b->wall;
    segment_add(&s->segment, topic, &e);
    if (!topic && !(m->flags & MSG_DELETED)) /* it may be a record */
        record_coverage_add_missed(s, mark.stream, mark.seq, mark.seq);
    if (!topic)
        return eraser_on_erased(s, m, &e);
    const struct located before = {topic->lsn, topic->mark};
    eraser_on_append(s, topic, b, i);
    topics_count(&s->topics, topic, &e);
    if (is_plain)
        return ERR_OK;
    if (m->flags & MSG_WAS_RETAINED)
        err = retained_msgs_on_expired(s, topic, i, &e);
    if (m->flags & MSG_REPLACED)
        return err == ERR_OK ? eraser_on_erased(s, m, &e) : err;
    if (topic->is_internal)
        return record_table_apply_msg(s, b, i, e.lsn);
    err = retained_msgs_put(s, topic, b, i, e.lsn);
    if (err != ERR_OK || !topic->keeps_newest)
        return err;
    return eraser_replace(s, topic, topic->lsn == e.lsn ? before : (struct located){e.lsn, mark});
}

void
commit_bind_batch(struct store *s, sqlite3_stmt *q, const struct batch *b)
{
    buf_reset(&s->scratch);
    marks_encode(&s->scratch, b->deps, b->deps_count);
    sql_bind_u64(q, 1, b->stream);
    sql_bind_u64(q, 2, b->first);
    sql_bind_u64(q, 3, batch_last(b));
    sql_bind_u64(q, 5, b->lamport_first);
    sql_bind_u64(q, 6, (uint64_t)b->wall.ms);
    sql_bind_blob(q, 9, b->prev.b, sizeof b->prev.b);
    sql_bind_blob(q, 10, b->chain.b, sizeof b->chain.b);
    sql_bind_blob(q, 11, buf_str(&s->scratch).p, buf_str(&s->scratch).n);
}

static enum err
append_batch(struct store *s, const struct commit *c, struct wall received)
{
    const struct batch *b  = c->batch;
    struct stream      *st = streams_find(&s->streams, b->stream);
    if (!st)
        st = streams_add(&s->streams, b->stream);
    if (st->head == 0 && b->first > 1)
        streams_recall(st, b);
    CHECK(b->first == st->head + 1); /* the store rule: core's promise */
    enum err e = pack_add(s, c, received);
    sql_bind_u64(s->sql[SQL_MESSAGE], 2, b->stream);
    sql_bind_u64(s->sql[SQL_MESSAGE], 6, (uint64_t)b->wall.ms);
    if (e == ERR_OK && batch_is_gap(b))
        e = append_gap(s, b);
    struct batch  *erased = eraser_apply_deletions(s, b);
    struct waiting rows   = {
          .batch = erased ? erased : b, .flags = c->late ? ROW_LATE : 0, .lsn = s->lsn + 1};
    for (uint32_t first = 0; first < b->count && e == ERR_OK; first += TOPICS_AT_ONCE) {
        struct topic *found[TOPICS_AT_ONCE];
        uint32_t      count = b->count - first < TOPICS_AT_ONCE ? b->count - first : TOPICS_AT_ONCE;
        topics_find_many(&s->topics, b->msg + first, count, found);
        for (uint32_t i = 0; i < count && e == ERR_OK; i++)
            e = append_message(s, &rows, first + i, found[i]);
    }
    mem_free(erased);
    if (e != ERR_OK)
        return e;
    streams_append(s, st, b, received);
    ages_add_pulled(&s->ages, s->lsn - batch_lsns(b) + 1, s->lsn, batch_is_gap(b) ? 0 : b->age_ms);
    return segment_close(s);
}

static enum err
append_gaps(struct store *s, const struct gap_list *gaps, struct wall received)
{
    enum err e = ERR_OK;
    for (uint32_t i = 0; i < gaps->count && e == ERR_OK; i++)
        e = append_batch(s, &(struct commit){.kind = COMMIT_BATCH, .batch = gaps->at[i]}, received);
    return e;
}

/* ---- the rest ---- */

static enum err
write_election(struct store *s, const struct commit *c)
{
    const struct token *t = &c->token;
    const struct {
        const char *name;
        uint64_t    value;
    } row[] = {
        {"epoch", c->epoch},          {"token_epoch", t->epoch}, {"token_family", t->addr.family},
        {"token_port", t->addr.port}, {"token_nonce", t->nonce},
    };
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        enum err e = sql_meta_put(s, row[i].name, row[i].value);
        if (e != ERR_OK)
            return e;
    }
    sqlite3_stmt *q = s->sql[SQL_META];
    sql_bind_text(q, 1, STR("token_ip"));
    sql_bind_blob(q, 2, t->addr.ip, sizeof t->addr.ip);
    return sql_run(s->db, q);
}

static enum err
write_frozen(struct store *s, uint64_t stream)
{
    struct stream *st = streams_find(&s->streams, stream);
    if (st)
        st->is_frozen = true;
    sql_bind_u64(s->sql[SQL_FROZEN], 1, stream);
    return sql_run(s->db, s->sql[SQL_FROZEN]);
}

static enum err
write_supplied(struct store *s, const struct commit *c, struct wall received)
{
    struct batch       *erased = eraser_apply_deletions(s, c->batch);
    const struct batch *b      = erased ? erased : c->batch;
    enum err e = c->kind == COMMIT_LATEST ? latest_take(s, b) : repair_batch(s, b, received);
    mem_free(erased);
    return e;
}

static enum err
write_one(struct store *s, const struct commit *c, struct wall received)
{
    enum err e;
    switch (c->kind) {
    case COMMIT_BATCH:
        e = append_batch(s, c, received);
        return e == ERR_OK && c->notes ? local_state_write(s, c->notes) : e;
    case COMMIT_GAPS:
        return append_gaps(s, c->gaps, received);
    case COMMIT_ELECTION:
        return write_election(s, c);
    case COMMIT_MEMBERS:
        return peers_write(s, c->members);
    case COMMIT_FROZEN: /* its row may not be written yet */
        e = streams_write(s);
        return e == ERR_OK ? write_frozen(s, c->stream) : e;
    case COMMIT_PROBE:
        return sql_meta_put(s, "probe", ++s->probes);
    case COMMIT_WAIVED:
        return streams_waive(s, c->mark, received);
    case COMMIT_KNOWN:
        return peers_known(s, c->known);
    case COMMIT_ENDED:
        return ended_write(s, c->ended);
    case COMMIT_NOTES:
        return c->notes->fallback_room > 0 ? ERR_OK : local_state_write(s, c->notes);
    case COMMIT_RECORDS:
        e = streams_write(s); /* an origin may be asked for */
        return e == ERR_OK ? record_table_merge(s, c->records) : e;
    case COMMIT_LATEST:
    case COMMIT_REPAIR:
        e = streams_write(s);
        return e == ERR_OK ? write_supplied(s, c, received) : e;
    case COMMIT_WHOLE:
        return sql_meta_put(s, "whole", c->lsn);
    case COMMIT_CEILING:
        e = sql_meta_put(s, "ceiling", c->ceiling.stamp);
        return e == ERR_OK ? sql_meta_put(s, "ceiling_is_open", c->ceiling.is_open) : e;
    case COMMIT_LEFT_OUT:
        return latest_write_marks(s, STR("left_out"), c->left_out);
    case COMMIT_BACKFILL:
        return latest_write_marks(s, STR("backfill"), c->backfill);
    }
    return ERR_INVALID;
}

/* ---- transactions ---- */

enum err
commit_begin(struct store *s)
{
    enum err e = sql_run(s->db, s->sql[SQL_BEGIN]);
    if (e == ERR_OK)
        gather_begin(&s->gather);
    return e;
}

enum err
commit_end(struct store *s, enum err e)
{
    if (e == ERR_OK)
        e = room_hold(s);
    if (e == ERR_OK) {
        lagging_heads_publish(s);
        e = sql_run(s->db, s->sql[SQL_COMMIT]);
    }
    gather_end(&s->gather);
    if (e == ERR_OK)
        return ERR_OK;
    /* After some errors SQLite has rolled back by itself. */
    if (!sqlite3_get_autocommit(s->db)) {
        enum err undone = sql_run(s->db, s->sql[SQL_ROLLBACK]);
        CHECK(undone == ERR_OK || sqlite3_get_autocommit(s->db));
    }
    s->may_retry = e == ERR_CORRUPT && foreign_clear_obstacle(s);
    if (e == ERR_CORRUPT && !s->may_retry)
        s->disk.is_corrupt = true;
    s->is_refusing   = true;
    s->is_loaded     = false; /* memory holds what was undone */
    s->ages.is_dirty = true;
    return e == ERR_FULL ? ERR_FULL : ERR_IO;
}

/* Somebody may remove or replace the file under us.  SQLite would go on writing to what
 * is open, and all that is acknowledged from then on would be gone with the process. */
static bool
is_in_place(const struct store *s)
{
    struct stat st;
    return stat(s->path, &st) == 0 && st.st_dev == s->device && st.st_ino == s->inode;
}

/* The others are small, and an election or a vector has to go on while the disk is full. */
static bool
wants_room(const struct commit *commit, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (commit[i].batch || commit[i].gaps || commit[i].records ||
            commit[i].kind == COMMIT_PROBE)
            return true;
    return false;
}

static uint64_t
batch_row_bytes(const struct batch *b)
{
    enum { ROW_BYTES = 200 };
    uint32_t rows  = 1 + (batch_is_gap(b) ? 1 : b->count);
    uint64_t bytes = (uint64_t)rows * ROW_BYTES + b->deps_count * sizeof *b->deps;
    for (uint32_t i = 0; i < b->count; i++)
        bytes += b->msg[i].headers.n + b->msg[i].body.n;
    return bytes;
}

static uint64_t
bytes_of(const struct commit *commit, uint32_t count)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct gap_list *gaps = commit[i].gaps;
        if (commit[i].batch)
            bytes += batch_row_bytes(commit[i].batch);
        if (commit[i].records)
            bytes += blob_bytes(commit[i].records);
        for (uint32_t k = 0; gaps && k < gaps->count; k++)
            bytes += batch_row_bytes(gaps->at[k]);
    }
    return bytes;
}

static uint64_t
longest_text(const struct commit *commit, uint32_t count)
{
    uint64_t most = 0;
    for (uint32_t i = 0; i < count; i++)
        for (uint32_t k = 0; commit[i].batch && k < commit[i].batch->count; k++)
            if (commit[i].batch->msg[k].body.n > most)
                most = commit[i].batch->msg[k].body.n;
    return most;
}

/* A deletion makes room, so its rows are written for as long as the disk takes them. */
static bool
may_use_reserve(const struct commit *commit, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (wants_room(&commit[i], 1) && !(commit[i].records && commit[i].records->uses_reserve))
            return false;
    return true;
}

/* What a WAL that was copied takes of the disk counts when it is needed. */
static bool
has_room_for(struct store *s, const struct commit *commit, uint32_t count)
{
    uint64_t bytes = bytes_of(commit, count);
    store_look(s);
    if (!s->disk.has_reserve || !room_takes(s, bytes)) {
        tend_cut_wal(s);
        store_look(s);
    }
    room_for_group(s, bytes);
    bool takes = room_takes(s, bytes);
    if (!takes && s->disk.has_room)
        room_refused(s, bytes, longest_text(commit, count));
    return s->disk.has_reserve && takes;
}

/* What goes with a group: nothing, or a step of retention. */
struct rider {
    const struct retention *policy;
    struct retained        *retained;
    bool                    went;
};

/* COMMIT, with the step behind all that the group wrote. */
static enum err
commit_with(struct store *s, struct rider *r, struct wall now)
{
    struct step *step = NULL;
    enum err     e    = retain_within(s, r->policy, now, &step);
    e                 = commit_end(s, e);
    r->retained       = retain_told(step, e);
    r->went           = e == ERR_OK;
    return e;
}

static enum err
transact(struct store *s, const struct commit *commit, uint32_t count, struct wall received,
         struct commit_result *result, struct rider *rider)
{
    bool grows = wants_room(commit, count);
    if (grows && !is_in_place(s)) {
        if (!s->is_refusing)
            tracef(
                TRACE_ERROR,
                "store: %s was removed or replaced while in use: nothing is stored any more; put "
                "it back, or start the broker again",
                s->path);
        s->is_refusing = true;
        return ERR_FULL;
    }
    if (grows && !has_room_for(s, commit, count) && !may_use_reserve(commit, count)) {
        s->is_refusing = true; /* store_room.c has said why */
        return ERR_FULL;
    }
    if (s->lsn == 0)
        s->began = received;
    uint64_t before = s->lsn;
    enum err e      = commit_begin(s);

    s->gather.may_postpone_sync = s->postpones_syncs;
    for (uint32_t i = 0; i < count && e == ERR_OK; i++) {
        uint64_t supplied_count = s->supplied_count;
        s->result               = &result[i];
        s->arrived              = (struct wall){received.ms - commit[i].waited_ms};
        result[i].has_rulings   = false;
        result[i].lsn_first     = s->lsn + 1;
        e                       = write_one(s, &commit[i], received);
        result[i].is_supplied   = s->supplied_count != supplied_count;
    }
    s->result = NULL;
    if (e == ERR_OK)
        e = lagging_heads_write_if_needed(s);
    if (e == ERR_OK)
        e = tend_within_commit(s, s->lsn - before);
    if (e == ERR_OK)
        e = record_table_save_if_changed(s);
    if (e == ERR_OK)
        e = time_write(s, received);
    if (e == ERR_OK && rider && !s->wants_reload && !s->disk.is_scarce)
        return commit_with(s, rider, received);
    return commit_end(s, e);
}

static enum err
probe(struct store *s, const struct commit *commit, struct wall received,
      struct commit_result *result)
{
    enum err e = s->is_loaded ? ERR_OK : load_state(s);
    if (e == ERR_OK)
        e = transact(s, commit, 1, received, result, NULL);
    s->is_refusing = e != ERR_OK;
    return e;
}

/* Nothing of core's was refused, so nothing that follows builds on it. */
static bool
are_unknown_to_core(const struct commit *commit, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (commit[i].kind != COMMIT_NOTES &&
            !(commit[i].id == 0 && commit[i].kind == COMMIT_PROBE) &&
            !(commit[i].id == 0 && commit[i].records && commit[i].records->uses_reserve))
            return false;
    return true;
}

static void
commit_all(struct store *s, const struct commit *commit, uint32_t count, struct wall received,
           struct commit_result *result, struct rider *rider)
{
    uint32_t i = 0;
    store_after_commit(s);
    for (uint32_t k = 0; k < count; k++)
        if (commit[k].kind == COMMIT_NOTES && commit[k].notes->fallback_room > 0)
            fallback_write(s, commit[k].notes);
    for (; i < count && s->is_refusing; i++) {
        result[i] = (struct commit_result){.err = ERR_FULL};
        if (commit[i].kind == COMMIT_PROBE)
            result[i].err = probe(s, &commit[i], received, &result[i]);
        if (commit[i].records && commit[i].records->uses_reserve) { /* it builds on no batch */
            result[i].err  = probe(s, &commit[i], received, &result[i]);
            s->is_refusing = true;
        }
    }
    if (i == count)
        return;
    bool     is_harmless = are_unknown_to_core(commit + i, count - i);
    enum err e           = transact(s, commit + i, count - i, received, result + i, rider);
    while (e == ERR_IO && s->may_retry && load_state(s) == ERR_OK) {
        s->is_refusing = false;
        e              = transact(s, commit + i, count - i, received, result + i, NULL);
    }
    for (; i < count; i++)
        result[i].err = e;
    s->commits++;
    if (s->wants_reload)
        s->is_loaded = s->wants_reload = false;
    if (e == ERR_OK && s->is_loaded)
        s->wal_is_untended = true;
    else if (!s->is_loaded && load_state(s) != ERR_OK) {
        load_forget(s); /* the probe tries again */
        s->is_refusing = true;
    } else if (e != ERR_OK && is_harmless) {
        s->is_refusing = false;
    }
}

void
store_commit(struct store *s, const struct commit *commit, uint32_t count, struct wall received,
             struct commit_result *result)
{
    commit_all(s, commit, count, received, result, NULL);
}

bool
store_commit_retain(struct store *s, const struct commit *commit, uint32_t count, struct wall now,
                    struct commit_result *result, const struct retention *policy,
                    struct retained **out)
{
    struct rider rider = {.policy = policy};
    commit_all(s, commit, count, now, result, &rider);
    *out = rider.retained;
    return rider.went;
}

void
store_write_probe(struct store *s, struct wall now)
{
    struct commit_result result;
    if (!s->is_refusing && s->disk.has_room)
        store_commit(s, &(struct commit){.kind = COMMIT_PROBE}, 1, now, &result);
}
