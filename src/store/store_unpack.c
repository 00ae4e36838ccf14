/* store_unpack.c - shows the batches of a pack as if each had a row of its own (store_pack.h).
 *
 * Ordinary rows, and packs that are damaged beyond correction, are passed on as they are, so that
 * the readers' own checks judge them.  The cache is keyed by a row's whole content and therefore
 * needs no invalidation.  Functions that return an int return an SQLite result code. */
#include "store/store_pack.h"

#include "base/big_endian.h"
#include "base/check.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/varint_buf.h"
#include "store/store_marks.h"

#include <string.h>

#define NAMES                                                                                      \
    "stream, first, last, lsn, lamport_first, wall_ms, received_ms, flags, prev, chain, deps"

enum { CACHED_MAX = 16, SKIPPED_MAX = 4, MARK_BYTES_MIN = 9 };
enum { COLUMN_CORRECTED = COLUMN_PACK, COLUMN_PACKED, COLUMN_ARGUMENTS, ARGUMENTS = 2 };
enum query { AT, BEHIND, SPLIT, EXACT, BOUNDS, DIGEST, DROP, QUERY_COUNT };

/* The star lets `hearsay verify` read older files, which lack the column `pack`. */
static const char downwards[] =
    "SELECT * FROM batches WHERE stream = ?1 AND first <= ?2 ORDER BY first DESC";

static const char *const text_of[QUERY_COUNT] = {
    [AT]     = downwards,
    [BEHIND] = downwards,
    [SPLIT]  = downwards,
    [EXACT]  = "SELECT * FROM batches WHERE stream = ?1 AND first = ?2",
    [BOUNDS] = "SELECT floor, head FROM streams WHERE stream = ?1",
    [DIGEST] = "SELECT lsn, digest FROM messages WHERE lsn >= ?1 ORDER BY lsn",
    [DROP]   = "DELETE FROM batches WHERE stream = ?1 AND first = ?2",
};

struct part {
    uint64_t   number[PACK_NUMBERS];
    uint32_t   messages;
    struct str deps;
};

struct pack {
    size_t         bytes;
    uint8_t        stored[IMAGE_BYTES_MAX], image[IMAGE_BYTES_MAX]; /* as read; as corrected */
    bool           is_valid, is_corrected, is_proved, was_tried;
    bool           is_sealed; /* the last attempt has proved the chains without the parity */
    struct hash128 tried;     /* the error of the parity at the last attempt to prove the chains */
    uint32_t       count;
    uint32_t       walked; /* the index behind the last result of unpack_batch_at(), or 0 */
    struct part    part[PACK_MESSAGES_MAX];
    struct hash128 chain[PACK_MESSAGES_MAX + 1]; /* part i lies between i and i + 1 */
};

struct unpacker {
    sqlite3      *db;
    sqlite3_stmt *sql[QUERY_COUNT];
    struct pack  *cached[CACHED_MAX];
    uint32_t      oldest;
    struct buf    scratch;
};

/* A part of a pack, or else the row on which a statement stands, or nothing. */
struct found {
    struct pack  *pack;
    uint32_t      index;
    sqlite3_stmt *row;
};

/* ---- decoding ---- */

static uint64_t
get_number(const uint8_t *image, size_t column)
{
    return be_get(image + 8 * column, 8);
}

static bool
fits_checksum(const struct pack *p)
{
    size_t end = p->bytes - PACK_SUM_BYTES;
    return hash64((struct str){p->image, end}) == be_get(p->image + end, PACK_SUM_BYTES);
}

static bool
correct_bit(struct pack *p)
{
    for (size_t bit = 0; bit < 8 * p->bytes; bit++) {
        p->image[bit / 8] ^= (uint8_t)(1 << bit % 8);
        if (fits_checksum(p))
            return true;
        p->image[bit / 8] = p->stored[bit / 8];
    }
    return false;
}

static bool
decode_parts(struct pack *p)
{
    struct str  rest = str_cut((struct str){p->image, p->bytes}, IMAGE_PACK_AT + PACK_HASH_BYTES,
                               p->bytes - PACK_SUM_BYTES);
    struct part part = {0};
    uint32_t    room = PACK_MESSAGES_MAX, deps_count;
    for (size_t i = 0; i < PACK_NUMBERS; i++)
        part.number[i] = get_number(p->image, i);
    for (p->count = 0; rest.n > 0; room -= part.messages) {
        uint64_t head, lsns, stamps, ms, arrival_ms, bytes = 0;
        if (!varint_take(&rest, &head) || !varint_take(&rest, &lsns) ||
            !varint_take(&rest, &stamps) || !varint_take(&rest, &ms) ||
            !varint_take(&rest, &arrival_ms) || (head % 2 && !varint_take(&rest, &bytes)) ||
            bytes > rest.n || head / 2 == 0 || head / 2 > room)
            return false;
        part.number[COLUMN_FIRST] += part.messages;
        part.number[COLUMN_LSN] += part.messages + lsns;
        part.number[COLUMN_STAMP] += part.messages + stamps;
        part.number[COLUMN_WALL] += ms;
        part.number[COLUMN_RECEIVED] += arrival_ms;
        part.messages            = (uint32_t)(head / 2);
        part.number[COLUMN_LAST] = part.number[COLUMN_FIRST] + part.messages - 1;
        part.deps                = bytes > 0 ? str_cut(rest, 0, (size_t)bytes) : STR("\0");
        if (marks_decode(part.deps, NULL, &deps_count) != ERR_OK)
            return false;
        rest                = str_cut(rest, (size_t)bytes, rest.n);
        p->part[p->count++] = part;
    }
    return p->count > 0 && part.number[COLUMN_LAST] == get_number(p->image, COLUMN_LAST);
}

/* Returns NULL unless the statement's row is a readable pack. */
static struct pack *
load_pack(struct unpacker *u, sqlite3_stmt *q)
{
    uint8_t        image[IMAGE_BYTES_MAX], *out = image;
    struct hash128 ends[2];
    struct str blob = sqlite3_column_count(q) > COLUMN_PACK ? sql_bytes(q, COLUMN_PACK) : STR("");
    if (blob.n <= PACK_HASH_BYTES + PACK_SUM_BYTES || blob.n > PACK_BYTES_MAX ||
        !sql_hash(q, COLUMN_PREV, &ends[0]) || !sql_hash(q, COLUMN_CHAIN, &ends[1]))
        return NULL;
    for (int i = 0; i < PACK_NUMBERS; i++)
        out = be_put(out, sql_u64(q, i), 8);
    memcpy(out, ends, sizeof ends);
    memcpy(image + IMAGE_PACK_AT, blob.p, blob.n);
    size_t bytes = IMAGE_PACK_AT + blob.n;
    for (int i = 0; i < CACHED_MAX && u->cached[i]; i++)
        if (u->cached[i]->bytes == bytes && memcmp(u->cached[i]->stored, image, bytes) == 0)
            return u->cached[i]->is_valid ? u->cached[i] : NULL;

    if (!u->cached[u->oldest])
        u->cached[u->oldest] = mem_new(sizeof(struct pack));
    struct pack *p = u->cached[u->oldest];
    u->oldest      = (u->oldest + 1) % CACHED_MAX;
    memcpy(p->stored, image, bytes);
    memcpy(p->image, image, bytes);
    p->bytes        = bytes;
    p->is_proved    = false;
    p->was_tried    = false;
    p->walked       = 0;
    p->is_corrected = !fits_checksum(p);
    p->is_valid     = (!p->is_corrected || correct_bit(p)) && decode_parts(p);
    return p->is_valid ? p : NULL;
}

/* ---- the inner chains ---- */

static bool
has_failed(int rc)
{
    return rc != SQLITE_ROW && rc != SQLITE_DONE;
}

static void
xor_digest(struct hash128 *into, struct hash128 other)
{
    for (size_t i = 0; i < PACK_HASH_BYTES; i++)
        into->b[i] ^= other.b[i];
}

/* Returns whether these digests lead to the stored chain. */
static bool
compute_chains(struct unpacker *u, struct pack *p, const struct msg *msg)
{
    struct mark deps[PACK_BYTES_MAX / MARK_BYTES_MIN];
    memcpy(p->chain[0].b, p->image + IMAGE_PREV_AT, PACK_HASH_BYTES);
    for (uint32_t i = 0; i < p->count; msg += p->part[i++].messages) {
        const uint64_t *number = p->part[i].number;
        struct batch    b      = {.stream        = number[COLUMN_STREAM],
                                  .first         = number[COLUMN_FIRST],
                                  .count         = p->part[i].messages,
                                  .prev          = p->chain[i],
                                  .lamport_first = number[COLUMN_STAMP],
                                  .wall          = {(int64_t)number[COLUMN_WALL]},
                                  .deps          = deps,
                                  .msg           = msg};
        enum err        e      = marks_decode(p->part[i].deps, deps, &b.deps_count);
        CHECK(e == ERR_OK);
        p->chain[i + 1] = marks_chain(&b, &u->scratch);
    }
    return memcmp(p->chain[p->count].b, p->image + IMAGE_CHAIN_AT, PACK_HASH_BYTES) == 0;
}

/* Leaves a digest zero if its row is missing or damaged.  Most rows follow the previous one. */
static int
read_digests(struct unpacker *u, const struct pack *p, struct msg *msg, uint32_t *count)
{
    sqlite3_stmt *q    = u->sql[DIGEST];
    uint64_t      next = 0;
    int           rc   = SQLITE_DONE;
    for (uint32_t i = 0; i < p->count && !has_failed(rc); i++)
        for (uint32_t k = 0; k < p->part[i].messages && !has_failed(rc); k++, ++*count) {
            uint64_t lsn  = p->part[i].number[COLUMN_LSN] + k;
            bool is_found = lsn == next && sqlite3_step(q) == SQLITE_ROW && sql_u64(q, 0) == lsn;
            if (!is_found) {
                sqlite3_reset(q);
                sql_bind_u64(q, 1, lsn);
                rc       = sqlite3_step(q);
                is_found = rc == SQLITE_ROW && sql_u64(q, 0) == lsn;
                rc       = (rc & 0xff) == SQLITE_CORRUPT ? SQLITE_DONE : rc;
            }
            next = is_found && sql_hash(q, 1, &msg[*count].digest) ? lsn + 1 : 0;
        }
    sqlite3_reset(q);
    return has_failed(rc) ? rc : SQLITE_OK;
}

static int
prove_chains(struct unpacker *u, struct pack *p)
{
    if (p->is_proved)
        return SQLITE_OK;
    struct msg     msg[PACK_MESSAGES_MAX] = {0};
    struct hash128 error;
    uint32_t       count = 0;
    int            rc    = read_digests(u, p, msg, &count);
    if (rc != SQLITE_OK)
        return rc;
    memcpy(error.b, p->image + IMAGE_PACK_AT, PACK_HASH_BYTES);
    for (uint32_t i = 0; i < count; i++)
        xor_digest(&error, msg[i].digest);
    if (p->was_tried && hash128_eq(p->tried, error))
        return SQLITE_OK; /* the same digests would fail again */
    p->was_tried = true;
    p->tried     = error;
    p->is_proved = compute_chains(u, p, msg);
    p->is_sealed = p->is_proved;
    for (uint32_t i = 0; i < count && !p->is_proved; i++) {
        xor_digest(&msg[i].digest, error);
        p->is_proved = compute_chains(u, p, msg);
        xor_digest(&msg[i].digest, error);
    }
    if (!p->is_proved) {
        memset(p->chain + 1, 0, p->count * sizeof *p->chain);
        memcpy(p->chain[p->count].b, p->image + IMAGE_CHAIN_AT, PACK_HASH_BYTES);
    }
    return SQLITE_OK;
}

/* ---- finding a batch ---- */

/* The rows of the stream end at `last`, below the message.  Looks for the next pack under all keys
 * that differ from its own in one bit. */
static int
find_stray(struct unpacker *u, struct mark at, uint64_t last, struct found *f)
{
    sqlite3_stmt *q = u->sql[BOUNDS];
    sql_bind_u64(q, 1, at.stream);
    int rc = sqlite3_step(q);
    if (rc == SQLITE_ROW && last < sql_u64(q, 0))
        last = sql_u64(q, 0);
    bool is_missing = rc == SQLITE_ROW && last < at.seq && last < sql_u64(q, 1);
    sqlite3_reset(q);
    q = u->sql[EXACT];
    for (unsigned i = 0; i < 2 * 64 && is_missing && !has_failed(rc); i++) {
        uint64_t flip = UINT64_C(1) << i / 2;
        sql_bind_u64(q, 1, at.stream ^ (i % 2 ? flip : 0));
        sql_bind_u64(q, 2, (last + 1) ^ (i % 2 ? 0 : flip));
        rc             = sqlite3_step(q);
        struct pack *p = rc == SQLITE_ROW ? load_pack(u, q) : NULL;
        sqlite3_reset(q);
        if (p && get_number(p->image, COLUMN_STREAM) == at.stream &&
            get_number(p->image, COLUMN_FIRST) == last + 1) {
            f->pack = p;
            return rc;
        }
    }
    if (f->pack) /* the search may have pushed it out of the cache */
        f->pack = load_pack(u, f->row);
    return rc;
}

/* The caller resets `q` when it no longer needs the result. */
static int
find_batch(struct unpacker *u, sqlite3_stmt *q, struct mark at, struct found *f)
{
    int      rc   = SQLITE_DONE;
    uint64_t last = 0;
    *f            = (struct found){0};
    sqlite3_reset(q);
    sql_bind_u64(q, 1, at.stream);
    sql_bind_u64(q, 2, at.seq);
    for (int i = 0; i < SKIPPED_MAX && !f->row && (rc = sqlite3_step(q)) == SQLITE_ROW; i++) {
        struct pack *p = load_pack(u, q);
        if (p && (get_number(p->image, COLUMN_STREAM) != at.stream ||
                  get_number(p->image, COLUMN_FIRST) != sql_u64(q, COLUMN_FIRST)))
            continue; /* a flipped key has brought the pack here */
        *f   = (struct found){.pack = p, .row = q};
        last = p ? get_number(p->image, COLUMN_LAST) : sql_u64(q, COLUMN_LAST);
    }
    if (!has_failed(rc) && last < at.seq)
        rc = find_stray(u, at, last, f);
    while (f->pack && f->index + 1 < f->pack->count &&
           f->pack->part[f->index].number[COLUMN_LAST] < at.seq)
        f->index++;
    return has_failed(rc) ? rc : SQLITE_OK;
}

static int
prepare_queries(struct unpacker *u)
{
    int rc = SQLITE_OK;
    for (int i = 0; i < QUERY_COUNT && rc == SQLITE_OK; i++)
        if (!u->sql[i])
            rc = sqlite3_prepare_v3(u->db, text_of[i], -1, SQLITE_PREPARE_PERSISTENT, &u->sql[i],
                                    NULL);
    return rc;
}

enum err
unpack_split(struct store *s, struct mark at)
{
    struct unpacker *u  = s->unpacker;
    struct found     f  = {0};
    int              rc = prepare_queries(u);
    if (rc == SQLITE_OK)
        rc = find_batch(u, u->sql[SPLIT], at, &f);
    sqlite3_reset(u->sql[SPLIT]);
    struct pack *p = f.pack;
    if (rc == SQLITE_OK && p)
        rc = prove_chains(u, p);
    if (rc != SQLITE_OK || !p)
        return sql_failed(s->db, rc, "read a pack of batches");
    sql_bind_u64(u->sql[DROP], 1, get_number(p->stored, COLUMN_STREAM));
    sql_bind_u64(u->sql[DROP], 2, get_number(p->stored, COLUMN_FIRST));
    enum err      e = sql_run(s->db, u->sql[DROP]);
    sqlite3_stmt *q = s->sql[SQL_BATCH];
    for (uint32_t i = 0; i < p->count && e == ERR_OK; i++) {
        for (int k = 0; k < PACK_NUMBERS; k++)
            sql_bind_u64(q, 1 + k, p->part[i].number[k]);
        sql_bind_blob(q, 1 + COLUMN_PREV, p->chain[i].b, PACK_HASH_BYTES);
        sql_bind_blob(q, 1 + COLUMN_CHAIN, p->chain[i + 1].b, PACK_HASH_BYTES);
        sql_bind_blob(q, 1 + COLUMN_DEPS, p->part[i].deps.p, p->part[i].deps.n);
        sqlite3_bind_null(q, 1 + COLUMN_PACK);
        e = sql_run(s->db, q);
    }
    return e;
}

/* ---- walking through a log ---- */

/* Finds a batch that begins at the mark, behind the one that the walk has last taken from a pack.
 */
static bool
continue_pack(struct unpacker *u, struct mark at, struct found *f)
{
    for (int i = 0; i < CACHED_MAX; i++) {
        struct pack *p = u->cached[(u->oldest + CACHED_MAX - 1 - (uint32_t)i) % CACHED_MAX];
        if (p && p->walked > 0 && p->walked < p->count &&
            p->part[p->walked].number[COLUMN_FIRST] == at.seq &&
            p->part[p->walked].number[COLUMN_STREAM] == at.stream) {
            *f = (struct found){.pack = p, .index = p->walked};
            return true;
        }
    }
    return false;
}

bool
unpack_batch_at(struct unpacker *u, struct mark at, struct unpacked_batch *out)
{
    struct found f;
    if (!continue_pack(u, at, &f) &&
        (prepare_queries(u) != SQLITE_OK || find_batch(u, u->sql[AT], at, &f) != SQLITE_OK))
        return false;
    struct pack *p = f.pack;
    if (p && prove_chains(u, p) == SQLITE_OK) {
        memcpy(out->number, p->part[f.index].number, sizeof out->number);
        out->prev         = p->chain[f.index];
        out->chain        = p->chain[f.index + 1];
        out->deps         = p->part[f.index].deps;
        out->is_corrected = p->is_corrected;
        out->is_sealed    = p->is_sealed;
        p->walked         = f.index + 1;
        return true;
    }
    if (p || !f.row)
        return false;
    for (int i = 0; i < PACK_NUMBERS; i++)
        out->number[i] = sql_u64(f.row, i);
    out->deps         = sql_bytes(f.row, COLUMN_DEPS);
    out->is_corrected = false;
    out->is_sealed    = false;
    return sql_hash(f.row, COLUMN_PREV, &out->prev) && sql_hash(f.row, COLUMN_CHAIN, &out->chain);
}

void
unpack_end_walk(struct unpacker *u)
{
    for (int i = 0; i < QUERY_COUNT; i++) {
        sqlite3_finalize(u->sql[i]);
        u->sql[i] = NULL;
    }
}

/* ---- the table-valued functions ----
 *
 * Cursors share their statement and the cache.  A query may therefore call only one function, and
 * only once. */

struct function {
    sqlite3_vtab     base;
    struct unpacker *u;
    enum query       query;
};

struct call {
    sqlite3_vtab_cursor base;
    struct function    *function;
    struct found        found;
};

static int
connect_function(sqlite3 *db, void *u, int argc, const char *const *argv, sqlite3_vtab **out,
                 char **problem)
{
    (void)argc;
    (void)problem;
    int rc = sqlite3_declare_vtab(db, "CREATE TABLE x(" NAMES
                                      ", corrected, packed, of_stream HIDDEN, of_seq HIDDEN)");
    if (rc != SQLITE_OK)
        return rc;
    struct function *f = mem_new(sizeof *f);
    f->u               = u;
    f->query           = strcmp(argv[0], "batch_at") == 0 ? AT : BEHIND;
    *out               = &f->base;
    return SQLITE_OK;
}

/* sqlite3_close() calls this before it checks for statements that are not finalized. */
static int
disconnect_function(sqlite3_vtab *table)
{
    struct function *f = (void *)table;
    unpack_end_walk(f->u);
    mem_free(f);
    return SQLITE_OK;
}

static int
plan_call(sqlite3_vtab *table, sqlite3_index_info *plan)
{
    int given = 0;
    (void)table;
    for (int i = 0; i < plan->nConstraint; i++)
        if (plan->aConstraint[i].iColumn >= COLUMN_ARGUMENTS && plan->aConstraint[i].usable &&
            plan->aConstraint[i].op == SQLITE_INDEX_CONSTRAINT_EQ) {
            plan->aConstraintUsage[i].argvIndex =
                1 + plan->aConstraint[i].iColumn - COLUMN_ARGUMENTS;
            plan->aConstraintUsage[i].omit = 1;
            given++;
        }
    plan->estimatedCost = 1;
    plan->estimatedRows = 1;
    return given == ARGUMENTS ? SQLITE_OK : SQLITE_CONSTRAINT;
}

static int
open_call(sqlite3_vtab *table, sqlite3_vtab_cursor **out)
{
    struct call *c = mem_new(sizeof *c);
    c->function    = (void *)table;
    *out           = &c->base;
    return SQLITE_OK;
}

static int
close_call(sqlite3_vtab_cursor *cursor)
{
    struct call *c = (void *)cursor;
    sqlite3_reset(c->function->u->sql[c->function->query]);
    mem_free(c);
    return SQLITE_OK;
}

static int
run_call(sqlite3_vtab_cursor *cursor, int plan, const char *name, int argc, sqlite3_value **argv)
{
    struct call     *c = (void *)cursor;
    struct unpacker *u = c->function->u;
    struct found    *f = &c->found;
    (void)plan;
    (void)name;
    CHECK(argc == ARGUMENTS);
    struct mark at = {(uint64_t)sqlite3_value_int64(argv[0]),
                      (uint64_t)sqlite3_value_int64(argv[1])};
    int         rc = prepare_queries(u);
    if (rc == SQLITE_OK)
        rc = find_batch(u, u->sql[c->function->query], at, f);
    if (c->function->query == BEHIND && (!f->pack || ++f->index == f->pack->count))
        *f = (struct found){0};
    return rc;
}

static int
end_call(sqlite3_vtab_cursor *cursor)
{
    struct call *c = (void *)cursor;
    c->found       = (struct found){0};
    return SQLITE_OK;
}

static int
has_call_ended(sqlite3_vtab_cursor *cursor)
{
    const struct call *c = (void *)cursor;
    return !c->found.pack && !c->found.row;
}

static int
get_column(sqlite3_vtab_cursor *cursor, sqlite3_context *out, int column)
{
    const struct call *c  = (void *)cursor;
    struct pack       *p  = c->found.pack;
    uint32_t           i  = c->found.index;
    int                rc = SQLITE_OK;
    if (column == COLUMN_PACKED) {
        sqlite3_result_int(out, p != NULL);
    } else if (column >= COLUMN_CORRECTED) {
        sqlite3_result_int(out, p && p->is_corrected);
    } else if (!p) {
        sqlite3_result_value(out, sqlite3_column_value(c->found.row, column));
    } else if (column < PACK_NUMBERS) {
        sqlite3_result_int64(out, (int64_t)p->part[i].number[column]);
    } else if (column == COLUMN_DEPS) {
        sqlite3_result_blob(out, p->part[i].deps.p, (int)p->part[i].deps.n, SQLITE_TRANSIENT);
    } else {
        rc = prove_chains(c->function->u, p);
        sqlite3_result_blob(out, p->chain[i + (column == COLUMN_CHAIN)].b, PACK_HASH_BYTES,
                            SQLITE_TRANSIENT);
    }
    return rc;
}

static int
get_rowid(sqlite3_vtab_cursor *cursor, sqlite3_int64 *rowid)
{
    (void)cursor;
    *rowid = 1;
    return SQLITE_OK;
}

static void
free_unpacker(void *unpacker)
{
    struct unpacker *u = unpacker;
    for (int i = 0; i < CACHED_MAX; i++)
        mem_free(u->cached[i]);
    buf_fini(&u->scratch);
    mem_free(u);
}

struct unpacker *
unpack_register(sqlite3 *db)
{
    static const sqlite3_module module = {
        .xConnect    = connect_function,
        .xDisconnect = disconnect_function,
        .xBestIndex  = plan_call,
        .xOpen       = open_call,
        .xClose      = close_call,
        .xFilter     = run_call,
        .xNext       = end_call,
        .xEof        = has_call_ended,
        .xColumn     = get_column,
        .xRowid      = get_rowid,
    };
    struct unpacker *u = mem_new(sizeof *u);
    u->db              = db;
    buf_init(&u->scratch, 0);
    if (sqlite3_create_module_v2(db, "batch_at", &module, u, free_unpacker) != SQLITE_OK)
        return NULL;
    return sqlite3_create_module(db, "batch_behind", &module, u) == SQLITE_OK ? u : NULL;
}
