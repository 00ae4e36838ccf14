/* whole_log.c - verifies the log by walking it in lsn order, as if each message were arriving now.
 *
 * The walk tracks how far it has come in each stream.  Each batch must continue its stream without
 * a hole and on the same hash chain, its dependencies must lie before it, and each of its messages
 * must match its digest.  At the end, each stream must have reached the head that its row names.
 *
 * After reporting a faulty batch, the walk treats it as correct, so that one fault is reported
 * once. */
#include "store/whole/whole_private.h"

#include "base/check.h"
#include "base/mem.h"
#include "core/types/types_expiry.h"
#include "core/types/types_record.h"
#include "store/store_marks.h"
#include "store/store_private.h"
#include "store/store_pack.h"
#include "store/store_trail.h"

#include <string.h>

/* How far the walk has come in a stream, and the head that the stream's row names. */
struct stream_progress {
    uint64_t       stream, seq, stamp, lsn;
    struct hash128 chain;
    uint64_t       waived; /* dependencies up to this seq count as met */
    uint64_t       head, head_stamp, head_lsn;
    struct hash128 head_chain;
    bool           is_retired, is_listed; /* is_listed: the stream has a row */
};

/* The batch that the walk is reading. */
struct current_batch {
    struct batch b; /* its messages hold only their digests */
    uint64_t     lsn, last;
    uint32_t     expected, faulty; /* messages in the batch; those reported as faulty */
    bool         is_gap, is_late, is_sealed;
};

/* A cache of names, by the low bits of their ids.  Id 0 has no name. */
enum { TOPICS_KNOWN = 16384 };
struct known_topic {
    uint64_t   id;
    struct buf name;
};

/* A row of the table `messages`. */
struct row {
    uint64_t       lsn, lamport, flags;
    struct mark    at;
    struct wall    wall;
    struct str     topic, headers, body;
    struct hash128 digest;
    bool           has_digest;
};

struct walk {
    struct check        *c;
    struct whole        *w;
    struct unpacker     *unpacker;
    sqlite3_stmt        *find_origin, *find_topic;
    struct trail_room    headers;
    struct known_topic   topic[TOPICS_KNOWN];
    struct map           streams;
    struct buf           scratch, origin;
    uint64_t             lsn_first, lsn;  /* first lsn of the log; lsn of the last row read */
    uint64_t             batches;         /* number of batches found */
    struct mark          lost, lost_last; /* a run of messages without a batch; stream 0: none */
    uint64_t             lost_lsn;
    struct msg          *msg;
    struct mark         *deps;
    struct current_batch current;
    bool                 predates_expiry;
};

#define ID "%016llx-%llu"
#define ID_ARG(stream, seq) (unsigned long long)(stream), (unsigned long long)(seq)
#define N(n) (unsigned long long)(n)

static uint64_t
hash_of(uint64_t stream)
{
    return hash64((struct str){(const uint8_t *)&stream, sizeof stream});
}

static bool
is_stream(const void *value, const void *key)
{
    return ((const struct stream_progress *)value)->stream == *(const uint64_t *)key;
}

static struct stream_progress *
find_stream(const struct walk *k, uint64_t stream)
{
    return map_find(&k->streams, hash_of(stream), is_stream, &stream);
}

static struct stream_progress *
add_stream(struct walk *k, uint64_t stream)
{
    struct stream_progress *l = find_stream(k, stream);
    if (l)
        return l;
    l         = mem_new(sizeof *l);
    l->stream = stream;
    map_add(&k->streams, hash_of(stream), l);
    return l;
}

/* ---- what the file says of streams ---- */

#define STREAM_COLUMNS                                                                             \
    "SELECT stream, head, head_chain, head_stamp, head_lsn, floor, floor_chain, floor_stamp, "     \
    "flags"

/* Each stream starts at its floor, where retention has left it. */
static bool
read_streams(struct walk *k)
{
    const char *text = STREAM_COLUMNS ", waived FROM heads";
    if (!whole_has_heads(k->w))
        text = k->w->schema > 1 ? STREAM_COLUMNS ", waived FROM streams"
                                : STREAM_COLUMNS ", 0 FROM streams";
    sqlite3_stmt *q  = NULL;
    int           rc = sqlite3_prepare_v2(k->w->db, text, -1, &q, NULL);
    while (rc == SQLITE_OK || rc == SQLITE_ROW) {
        rc = sqlite3_step(q);
        if (rc != SQLITE_ROW)
            break;
        struct stream_progress *l = add_stream(k, sql_u64(q, 0));
        l->is_listed              = true;
        l->head                   = sql_u64(q, 1);
        l->head_stamp             = sql_u64(q, 3);
        l->head_lsn               = sql_u64(q, 4);
        l->seq                    = sql_u64(q, 5);
        l->stamp                  = sql_u64(q, 7);
        l->is_retired             = sql_u64(q, 8) & STREAM_RETIRED;
        l->waived                 = sql_u64(q, 9);
        if (!sql_hash(q, 2, &l->head_chain) || (l->seq > 0 && !sql_hash(q, 6, &l->chain)))
            check_fault(k->c, "stream %016llx: a hash in its row is damaged", N(l->stream));
    }
    sqlite3_finalize(q);
    return rc == SQLITE_DONE;
}

/* Peers have retired these streams, so dependencies on them count as met. */
static void
read_ended(struct walk *k)
{
    sqlite3_stmt *q = NULL;
    if (sqlite3_prepare_v2(k->w->db, "SELECT stream, seq FROM ended", -1, &q, NULL) == SQLITE_OK)
        while (sqlite3_step(q) == SQLITE_ROW) {
            struct stream_progress *l = add_stream(k, sql_u64(q, 0));
            if (l->waived < sql_u64(q, 1))
                l->waived = sql_u64(q, 1);
        }
    sqlite3_finalize(q); /* older files have no such table */
}

/* ---- a batch ---- */

static void
report_lost(struct walk *k)
{
    if (k->lost.stream != 0)
        check_fault(k->c,
                    "messages " ID " to %llu, from lsn %llu on: the row of their batch is missing "
                    "or damaged",
                    ID_ARG(k->lost.stream, k->lost.seq), N(k->lost_last.seq), N(k->lost_lsn));
    k->lost.stream = 0;
}

/* Starts the batch whose first row is this message.  Returns false if there is no such batch. */
static bool
open_batch(struct walk *k, struct mark at, uint64_t lsn)
{
    struct current_batch *n = &k->current;
    struct unpacked_batch row;
    if (!unpack_batch_at(k->unpacker, at, &row) || row.number[COLUMN_LSN] != lsn)
        return false;
    struct batch b     = {.stream        = at.stream,
                          .first         = row.number[COLUMN_FIRST],
                          .prev          = row.prev,
                          .chain         = row.chain,
                          .lamport_first = row.number[COLUMN_STAMP],
                          .wall          = {(int64_t)row.number[COLUMN_WALL]},
                          .deps          = k->deps,
                          .msg           = k->msg};
    uint64_t     last  = row.number[COLUMN_LAST];
    uint64_t     flags = row.number[COLUMN_FLAGS];
    bool         gap   = flags & ROW_GAP;
    if (last < b.first ||
        (gap ? at.seq != last : at.seq != b.first || last - b.first >= BATCH_MESSAGES_MAX) ||
        marks_decode(row.deps, k->deps, &b.deps_count) != ERR_OK)
        return false;
    n->b         = b;
    n->lsn       = lsn;
    n->last      = last;
    n->expected  = gap ? 1 : (uint32_t)(last - b.first + 1);
    n->faulty    = 0;
    n->is_gap    = gap;
    n->is_late   = flags & ROW_LATE;
    n->is_sealed = row.is_sealed;
    k->batches++;
    if (row.is_corrected)
        check_fault(k->c,
                    "the row that holds batch " ID " has a flipped bit, which readers correct",
                    ID_ARG(b.stream, b.first));
    return true;
}

static void
check_deps(struct walk *k)
{
    const struct current_batch *n = &k->current;
    for (uint32_t i = 0; i < n->b.deps_count && !n->is_gap && !n->is_late; i++) {
        const struct mark      *dep = &n->b.deps[i];
        struct stream_progress *l   = find_stream(k, dep->stream);
        if (!l || l->is_retired || l->seq >= dep->seq || l->waived >= dep->seq)
            continue; /* met, or on a stream that is retired or forgotten */
        check_fault(k->c,
                    "message " ID " at lsn %llu lies before message " ID ", on which it depends",
                    ID_ARG(n->b.stream, n->b.first), N(n->lsn), ID_ARG(dep->stream, dep->seq));
        l->waived = dep->seq;
    }
}

static void
read_origin(struct walk *k)
{
    sqlite3_stmt *q = k->find_origin;
    buf_reset(&k->origin);
    sqlite3_reset(q);
    sql_bind_u64(q, 1, k->current.b.stream);
    if (sqlite3_step(q) == SQLITE_ROW)
        CHECK(buf_add(&k->origin, sql_bytes(q, 0)) == ERR_OK);
    sqlite3_reset(q);
    k->current.b.origin = str_cut(buf_str(&k->origin), 0, UINT8_MAX);
}

/* Checks the batch's hash chain.  If a message was already reported, that explains a mismatch. */
static void
check_seal(struct walk *k)
{
    struct current_batch *n = &k->current;
    struct batch          b = n->b;
    if (b.first == 1) {
        read_origin(k);
        b.origin = n->b.origin;
    }
    bool sealed = hash128_eq(marks_chain(&b, &k->scratch), b.chain);
    if (!sealed && n->faulty == 0)
        check_fault(k->c, "batch " ID " to %llu at lsn %llu: its row is damaged",
                    ID_ARG(b.stream, b.first), N(n->last), N(n->lsn));
}

/* Checks that the batch continues its stream where the previous batch ended. */
static void
check_continuity(struct walk *k)
{
    const struct current_batch *n      = &k->current;
    struct stream_progress     *l      = find_stream(k, n->b.stream);
    bool                        is_new = !l; /* a gap may outlive the row of its stream */
    if (is_new)
        l = add_stream(k, n->b.stream);
    if (n->is_gap && n->last <= l->seq)
        return; /* the gap is at or below the floor, so it counts as removed */
    if (!is_new && n->b.first != l->seq + 1)
        check_fault(k->c, "stream %016llx: messages %llu to %llu are missing before lsn %llu",
                    N(l->stream), N(l->seq + 1), N(n->b.first - 1), N(n->lsn));
    else if (!is_new && !n->is_gap && !hash128_eq(l->chain, n->b.prev))
        check_fault(k->c, "batch " ID " to %llu at lsn %llu does not follow the one before it",
                    ID_ARG(n->b.stream, n->b.first), N(n->last), N(n->lsn));
    else if (!is_new && n->b.lamport_first <= l->stamp)
        check_fault(k->c, "batch " ID " to %llu at lsn %llu: its Lamport time does not rise",
                    ID_ARG(n->b.stream, n->b.first), N(n->last), N(n->lsn));
    l->seq   = n->last;
    l->chain = n->b.chain;
    l->stamp = n->b.lamport_first + n->expected - 1;
    l->lsn   = n->lsn + n->expected - 1;
}

static void
close_batch(struct walk *k)
{
    struct current_batch *n = &k->current;
    if (n->expected == 0)
        return;
    if (n->b.count < n->expected)
        check_fault(k->c, "messages " ID " to %llu, from lsn %llu on, are missing",
                    ID_ARG(n->b.stream, n->b.first + n->b.count), N(n->last),
                    N(n->lsn + n->b.count));
    else if (!n->is_gap && !n->is_sealed)
        check_seal(k);
    check_deps(k);
    check_continuity(k);
    n->expected = 0;
}

/* ---- a message ---- */

enum column { LSN, STREAM, SEQ, LAMPORT, WALL, FLAGS, DIGEST, TOPIC, HEADERS, BODY };
#define COLUMNS "lsn, stream, seq, lamport, wall_ms, flags, digest, topic, headers, body"

/* The name is empty if the topic's row is missing or cannot be read. */
static struct str
find_topic(struct walk *k, uint64_t id)
{
    struct known_topic *known = &k->topic[id % TOPICS_KNOWN];
    if (known->id != id) {
        known->id = id;
        buf_reset(&known->name);
        sql_bind_u64(k->find_topic, 1, id);
        if (sqlite3_step(k->find_topic) == SQLITE_ROW)
            CHECK(buf_add(&known->name,
                          str_cut(sql_bytes(k->find_topic, 0), 0, TOPIC_BYTES_MAX + 1)) == ERR_OK);
        sqlite3_reset(k->find_topic);
    }
    return buf_str(&known->name);
}

static void
decode_row(struct walk *k, sqlite3_stmt *q, struct row *m)
{
    m->lsn        = sql_u64(q, LSN);
    m->at         = (struct mark){sql_u64(q, STREAM), sql_u64(q, SEQ)};
    m->lamport    = sql_u64(q, LAMPORT);
    m->wall.ms    = sqlite3_column_int64(q, WALL);
    m->flags      = sql_u64(q, FLAGS);
    m->has_digest = sql_hash(q, DIGEST, &m->digest);
    m->topic      = find_topic(k, sql_u64(q, TOPIC));
    m->body       = sql_bytes(q, BODY);
    m->headers    = store_trail_unpack(sql_bytes(q, HEADERS), &k->headers);
}

static void
count_expiry(struct walk *k, const struct row *m)
{
    struct wall expires = entry_expires(&(struct entry){.headers = m->headers, .wall = m->wall});
    k->c->found->expiring += expires.ms != INT64_MAX;
    k->c->found->expired += expires.ms <= k->c->watch->now.ms;
}

static void
count_message(struct walk *k, const struct row *m)
{
    struct whole_report *f = k->c->found;
    if (m->flags & ROW_GAP)
        f->gaps++;
    else if (m->flags & (ROW_DIGEST_ONLY | ROW_REPLACED))
        f->removed++;
    else if (!str_eq(m->topic, STR(RECORD_TOPIC))) {
        f->messages++;
        f->last = m->wall;
        if (f->messages == 1)
            f->first = f->last;
        if (k->predates_expiry)
            count_expiry(k, m);
    }
}

static void
check_message(struct walk *k, const struct row *m)
{
    struct current_batch *n   = &k->current;
    uint32_t              i   = n->b.count++;
    uint64_t              seq = n->is_gap ? n->last : n->b.first + i;
    k->msg[i].digest          = m->digest;
    if (m->at.stream != n->b.stream || m->at.seq != seq || m->lamport != n->b.lamport_first + i ||
        (!n->is_gap && m->wall.ms != n->b.wall.ms) || n->is_gap != !!(m->flags & ROW_GAP)) {
        check_fault(k->c, "message " ID " at lsn %llu: its row and that of its batch disagree",
                    ID_ARG(m->at.stream, m->at.seq), N(m->lsn));
        n->faulty++; /* so that check_seal() does not report it again */
    } else if (!n->is_gap && !(m->flags & (ROW_DIGEST_ONLY | ROW_REPLACED)) &&
               !(m->has_digest &&
                 hash128_eq(m->digest, marks_digest(m->topic, m->headers, m->body)))) {
        check_fault(k->c, "message " ID " at lsn %llu: its topic, headers or body are damaged",
                    ID_ARG(m->at.stream, m->at.seq), N(m->lsn));
        n->faulty++;
    }
}

static void
check_row(struct walk *k, const struct row *m)
{
    uint64_t              lsn = m->lsn;
    struct mark           at  = m->at;
    struct current_batch *n   = &k->current;
    if (n->expected > 0 && (n->b.count == n->expected || lsn >= n->lsn + n->expected))
        close_batch(k);
    count_message(k, m);
    if (n->expected == 0 && !open_batch(k, at, lsn)) {
        if (k->lost.stream != at.stream || k->lost_last.seq + 1 != at.seq) {
            report_lost(k);
            k->lost     = at;
            k->lost_lsn = lsn;
        }
        k->lost_last = at;
        k->lsn       = lsn;
        return;
    }
    report_lost(k);
    /* If some rows of a batch are missing, the remaining rows still have their proper lsns. */
    while (n->lsn + n->b.count < lsn) {
        check_fault(k->c, "message " ID " at lsn %llu is missing",
                    ID_ARG(n->b.stream, n->b.first + n->b.count), N(n->lsn + n->b.count));
        k->msg[n->b.count++].digest = (struct hash128){0};
        n->faulty++;
    }
    check_message(k, m);
    k->lsn = lsn;
}

/* ---- the whole log ---- */

static void
check_ends(struct walk *k)
{
    const struct stream_progress *l;
    for (size_t at = 0; (l = map_next(&k->streams, &at));) {
        k->c->found->streams += l->is_listed && !l->is_retired && l->head > 0;
        if (!l->is_listed || l->is_retired || l->lsn == 0)
            continue;
        if (l->seq != l->head || !hash128_eq(l->chain, l->head_chain) ||
            l->stamp != l->head_stamp || l->lsn != l->head_lsn)
            check_fault(k->c, "stream %016llx ends at message %llu, but its row says %llu",
                        N(l->stream), N(l->seq), N(l->head));
    }
}

/* Reports the batches that the walk did not meet, because their messages are missing. */
static void
check_strays(struct walk *k)
{
    sqlite3_stmt *q     = NULL;
    int64_t       count = whole_query_int(k->w, "SELECT count(*) FROM batches");
    if ((uint64_t)count == k->batches ||
        sqlite3_prepare_v2(
            k->w->db,
            "SELECT stream, first, last, lsn FROM batches b WHERE NOT EXISTS"
            " (SELECT 1 FROM messages m WHERE m.lsn = b.lsn AND m.stream = b.stream)",
            -1, &q, NULL) != SQLITE_OK)
        return;
    while (sqlite3_step(q) == SQLITE_ROW)
        check_fault(k->c, "the row of batch " ID " to %llu says lsn %llu, where it has no messages",
                    ID_ARG(sql_u64(q, 0), sql_u64(q, 1)), N(sql_u64(q, 2)), N(sql_u64(q, 3)));
    sqlite3_finalize(q);
}

/* Checks the rows from the lsn `from` on.  Returns CORRUPT at the first row that cannot be read. */
static enum err
read_rows(struct walk *k, uint64_t from, uint64_t last, struct buf *problem)
{
    enum { PROGRESS_ROWS = 256 };
    static const char rows[] = "SELECT " COLUMNS " FROM messages WHERE lsn >= ?1 ORDER BY lsn";
    const struct whole_observer *watch = k->c->watch;
    sqlite3_stmt                *q     = NULL;
    uint64_t                     all   = last - k->lsn_first + 1;
    int                          rc    = sqlite3_prepare_v2(k->w->db, rows, -1, &q, NULL);
    if (rc == SQLITE_OK)
        sql_bind_u64(q, 1, from);
    while (rc == SQLITE_OK || rc == SQLITE_ROW) {
        rc = sqlite3_step(q);
        if (rc != SQLITE_ROW)
            break;
        struct row m = {0};
        decode_row(k, q, &m);
        check_row(k, &m);
        if (m.lsn % PROGRESS_ROWS == 0 || m.body.n > STORE_PAGE_BYTES)
            watch->progress(watch->ctx, k->lsn - k->lsn_first, all);
    }
    enum err e = rc == SQLITE_DONE ? ERR_OK : whole_failed(k->w, problem);
    sqlite3_finalize(q);
    return e;
}

/* After a damaged page, the walk searches for the next row that can be read. */
static enum err
read_log(struct walk *k, struct buf *problem)
{
    enum { STEPS = 1000 }; /* lsns tried one by one, enough for a page; then the strides grow */
    uint64_t last = (uint64_t)whole_query_int(k->w, "SELECT max(lsn) FROM messages");
    k->lsn_first  = (uint64_t)whole_query_int(k->w, "SELECT min(lsn) FROM messages");
    k->lsn        = k->lsn_first - 1;
    enum err e    = read_rows(k, k->lsn_first, last, problem);
    while (e == ERR_CORRUPT && k->lsn < last) {
        uint64_t before = k->lsn, from = before + 1;
        for (uint64_t i = 1; e == ERR_CORRUPT && k->lsn == before && from <= last; i++) {
            from += i > STEPS ? i : 1;
            buf_reset(problem);
            e = read_rows(k, from, last, problem);
        }
        check_fault(k->c,
                    "messages from lsn %llu on cannot be read: their page of the file is "
                    "damaged",
                    N(before + 1));
        if (k->lsn == before)
            break;
    }
    close_batch(k);
    report_lost(k);
    if (e == ERR_CORRUPT) { /* already reported as a fault */
        buf_reset(problem);
        e = ERR_OK;
    }
    return e;
}

static bool
prepare_walk(struct walk *k)
{
    static const char origin[] = "SELECT origin FROM streams WHERE stream = ?1";
    static const char topic[]  = "SELECT name FROM topics WHERE id = ?1";
    k->unpacker                = unpack_register(k->w->db);
    return k->unpacker &&
           sqlite3_prepare_v2(k->w->db, topic, -1, &k->find_topic, NULL) == SQLITE_OK &&
           sqlite3_prepare_v2(k->w->db, origin, -1, &k->find_origin, NULL) == SQLITE_OK &&
           read_streams(k);
}

enum err
check_log(struct check *c, struct whole *w, struct buf *problem)
{
    struct walk *k = mem_new(sizeof *k);
    k->c           = c;
    k->w           = w;
    k->msg         = mem_new(BATCH_MESSAGES_MAX * sizeof *k->msg);
    k->deps        = mem_new(STREAMS_MAX * sizeof *k->deps);
    /* Every broker that knows expiry adds the table of retained messages when it opens a file. */
    k->predates_expiry =
        whole_query_int(w, "SELECT count(*) FROM sqlite_master WHERE name = 'standing'") == 0;
    map_init(&k->streams);
    buf_init(&k->scratch, 0);
    buf_init(&k->origin, 0);
    enum err e = prepare_walk(k) ? ERR_OK : whole_failed(w, problem);
    if (e == ERR_OK) {
        read_ended(k);
        e = read_log(k, problem);
    }
    if (e == ERR_OK) {
        check_strays(k);
        check_ends(k);
    }
    if (k->unpacker)
        unpack_end_walk(k->unpacker);
    for (size_t i = 0; i < TOPICS_KNOWN; i++)
        buf_fini(&k->topic[i].name);
    sqlite3_finalize(k->find_topic);
    sqlite3_finalize(k->find_origin);
    void *l;
    for (size_t at = 0; (l = map_next(&k->streams, &at));)
        mem_free(l);
    map_fini(&k->streams);
    buf_fini(&k->scratch);
    buf_fini(&k->origin);
    mem_free(k->msg);
    mem_free(k->deps);
    mem_free(k);
    return e;
}
