/* store_pack.c - writes the rows of `batches`, and collects small batches into packs. */
#include "store/store_pack.h"

#include "base/big_endian.h"
#include "base/hash.h"
#include "base/mem.h"
#include "store/store_marks.h"

#include <string.h>

enum {
    DRAFTS_MAX      = 32, /* streams whose batches are collected at the same time */
    DEPS_MAX        = 16, /* of a packed batch */
    ENTRY_BYTES_MAX = 7 * VARINT_BYTES_MAX + DEPS_MAX * (8 + VARINT_BYTES_MAX),
};

/* The batches of one stream whose rows are not written yet. */
struct draft {
    uint64_t            stream;
    uint32_t            count, messages;
    size_t              bytes; /* of the entries in the image */
    const struct batch *batch[PACK_MESSAGES_MAX];
    uint64_t            lsn[PACK_MESSAGES_MAX];
    struct wall         arrived[PACK_MESSAGES_MAX];
    uint8_t             image[IMAGE_BYTES_MAX];
};

struct packer {
    struct wall  arrived; /* of the batch that was added last */
    uint32_t     count;
    struct draft draft[DRAFTS_MAX];
};

static enum err
write_single(struct store *s, const struct batch *b, uint64_t lsn, struct wall arrived, bool late)
{
    sqlite3_stmt *q = s->sql[SQL_BATCH];
    commit_bind_batch(s, q, b);
    sql_bind_u64(q, 1 + COLUMN_LSN, lsn);
    sql_bind_u64(q, 1 + COLUMN_RECEIVED, (uint64_t)arrived.ms);
    sql_bind_u64(q, 1 + COLUMN_FLAGS, (late ? ROW_LATE : 0) | (batch_is_gap(b) ? ROW_GAP : 0));
    sqlite3_bind_null(q, 1 + COLUMN_PACK);
    return sql_run(s->db, q);
}

static enum err
write_pack(struct store *s, struct draft *d)
{
    static const uint8_t no_marks[] = {0};
    sqlite3_stmt        *q          = s->sql[SQL_BATCH];
    const struct batch  *first = d->batch[0], *last = d->batch[d->count - 1];
    const uint64_t       number[PACK_NUMBERS] = {
              [COLUMN_STREAM]   = d->stream,
              [COLUMN_FIRST]    = first->first,
              [COLUMN_LAST]     = batch_last(last),
              [COLUMN_LSN]      = d->lsn[0],
              [COLUMN_STAMP]    = first->lamport_first,
              [COLUMN_WALL]     = (uint64_t)first->wall.ms,
              [COLUMN_RECEIVED] = (uint64_t)d->arrived[0].ms,
    };
    uint8_t *out = d->image;
    for (int i = 0; i < PACK_NUMBERS; i++) {
        out = be_put(out, number[i], 8);
        sql_bind_u64(q, 1 + i, number[i]);
    }
    struct hash128 parity = {0};
    for (uint32_t i = 0; i < d->count; i++)
        for (uint32_t m = 0; m < d->batch[i]->count; m++)
            for (size_t k = 0; k < PACK_HASH_BYTES; k++)
                parity.b[k] ^= d->batch[i]->msg[m].digest.b[k];
    memcpy(d->image + IMAGE_PREV_AT, first->prev.b, PACK_HASH_BYTES);
    memcpy(d->image + IMAGE_CHAIN_AT, last->chain.b, PACK_HASH_BYTES);
    memcpy(d->image + IMAGE_PACK_AT, parity.b, PACK_HASH_BYTES);
    size_t end = IMAGE_PACK_AT + PACK_HASH_BYTES + d->bytes;
    be_put(d->image + end, hash64((struct str){d->image, end}), PACK_SUM_BYTES);
    streams_find(&s->streams, d->stream)->written_lsn = 0; /* no head is derived from a pack */
    sql_bind_blob(q, 1 + COLUMN_PREV, first->prev.b, PACK_HASH_BYTES);
    sql_bind_blob(q, 1 + COLUMN_CHAIN, last->chain.b, PACK_HASH_BYTES);
    sql_bind_blob(q, 1 + COLUMN_DEPS, no_marks, sizeof no_marks);
    sql_bind_blob(q, 1 + COLUMN_PACK, d->image + IMAGE_PACK_AT,
                  end + PACK_SUM_BYTES - IMAGE_PACK_AT);
    return sql_run(s->db, q);
}

static enum err
write_draft(struct store *s, struct draft *d)
{
    enum err e = ERR_OK;
    if (d->count >= PACK_BATCHES_MIN)
        e = write_pack(s, d);
    else
        for (uint32_t i = 0; i < d->count && e == ERR_OK; i++)
            e = write_single(s, d->batch[i], d->lsn[i], d->arrived[i], false);
    d->count = d->messages = 0;
    d->bytes               = 0;
    return e;
}

/* Returns false if the batch does not fit.  An empty draft takes every packable batch. */
static bool
append_entry(struct store *s, struct draft *d, const struct batch *b)
{
    const struct batch *before = d->count > 0 ? d->batch[d->count - 1] : NULL;
    uint64_t            lsn    = s->lsn + 1;
    uint8_t             entry[ENTRY_BYTES_MAX];
    size_t              n = varint_put(entry, 2 * b->count + (b->deps_count > 0));
    n += varint_put(entry + n, before ? lsn - d->lsn[d->count - 1] - before->count : 0);
    n += varint_put(entry + n, before ? b->lamport_first - batch_stamp(before) - 1 : 0);
    n += varint_put(entry + n, before ? (uint64_t)b->wall.ms - (uint64_t)before->wall.ms : 0);
    n += varint_put(entry + n,
                    before ? (uint64_t)(s->packer->arrived.ms - d->arrived[d->count - 1].ms) : 0);
    if (b->deps_count > 0) {
        buf_reset(&s->scratch);
        marks_encode(&s->scratch, b->deps, b->deps_count);
        struct str deps = buf_str(&s->scratch);
        n += varint_put(entry + n, deps.n);
        memcpy(entry + n, deps.p, deps.n);
        n += deps.n;
    }
    if (d->messages + b->count > PACK_MESSAGES_MAX ||
        PACK_HASH_BYTES + d->bytes + n + PACK_SUM_BYTES > PACK_BYTES_MAX ||
        (before && !hash128_eq(before->chain, b->prev)))
        return false;
    memcpy(d->image + IMAGE_PACK_AT + PACK_HASH_BYTES + d->bytes, entry, n);
    d->bytes += n;
    d->messages += b->count;
    d->arrived[d->count] = s->packer->arrived;
    d->batch[d->count]   = b;
    d->lsn[d->count++]   = lsn;
    return true;
}

/* Returns NULL if all drafts belong to other streams. */
static struct draft *
claim_draft(struct packer *p, uint64_t stream)
{
    for (uint32_t i = 0; i < p->count; i++)
        if (p->draft[i].stream == stream)
            return &p->draft[i];
    if (p->count == DRAFTS_MAX)
        return NULL;
    p->draft[p->count].stream = stream;
    return &p->draft[p->count++];
}

/* A deferred batch has arrived before its commit.  A read by time searches the log by halves, so
 * the result is not before the previous arrival, nor before the time that the messages show. */
static struct wall
find_arrival(const struct commit *c, struct wall previous, struct wall now)
{
    int64_t ms = now.ms - c->waited_ms;
    if (ms < previous.ms)
        ms = previous.ms;
    if (ms < c->batch->wall.ms)
        ms = c->batch->wall.ms;
    return ms < now.ms ? (struct wall){ms} : now;
}

enum err
pack_add(struct store *s, const struct commit *c, struct wall received)
{
    const struct batch *b = c->batch;
    if (!s->packer)
        s->packer = mem_new(sizeof *s->packer);
    s->packer->arrived = find_arrival(c, s->packer->arrived, received);

    struct draft *d           = claim_draft(s->packer, b->stream);
    bool          is_packable = d && !c->late && !batch_is_gap(b) && b->first > 1 &&
                       b->count <= PACK_MESSAGES_MAX / PACK_BATCHES_MIN &&
                       b->deps_count <= DEPS_MAX;
    if (is_packable && append_entry(s, d, b))
        return ERR_OK;
    enum err e = d ? write_draft(s, d) : ERR_OK;
    if (e != ERR_OK || (is_packable && append_entry(s, d, b)))
        return e;
    return write_single(s, b, s->lsn + 1, s->packer->arrived, c->late);
}

enum err
pack_flush(struct store *s)
{
    enum err e = ERR_OK;
    while (e == ERR_OK && s->packer && s->packer->count > 0)
        e = write_draft(s, &s->packer->draft[--s->packer->count]);
    return e;
}
