#include "store/memory/store_mem.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "core/types/types_marks.h"
#include "core/types/types_replaced.h"
#include "store/memory/store_mem_part.h"

#include <string.h>

/* ---- life ---- */

struct store_mem *
store_mem_new(void)
{
    struct store_mem *m = mem_new(sizeof *m);
    store_mem_scale(m, 1, RETIRED_MAX); /* time that it was off counts at once */
    return m;
}

static void
drop_stream(struct mem_stream *st)
{
    blob_drop(st->origin_of);
    blob_drop(st->head_owed);
    blob_drop(st->floor_owed);
}

void
store_mem_wipe(struct store_mem *m)
{
    for (uint32_t i = 0; i < m->count; i++)
        blob_drop(m->at[i].batch);
    for (uint32_t i = 0; i < m->stream_count; i++)
        drop_stream(&m->stream[i]);
    mem_topics_fini(m);
    mem_records_fini(m);
    blob_drop(m->members);
    blob_drop(m->left_out);
    blob_drop(m->backfill);
    mem_free(m->ended);
    mem_free(m->at);
    mem_free(m->stream);
    mem_free((void *)(uintptr_t)m->recovered.stream);
    uint64_t settles_ms  = m->ages.settles_ms;
    uint32_t retired_max = m->retired_max;
    *m                   = (struct store_mem){0};
    store_mem_scale(m, settles_ms, retired_max);
}

void
store_mem_free(struct store_mem *m)
{
    if (m)
        store_mem_wipe(m);
    mem_free(m);
}

static void *
duplicate(const void *p, size_t bytes)
{
    void *to = mem_new(bytes > 0 ? bytes : 1);
    if (bytes > 0)
        memcpy(to, p, bytes);
    return to;
}

static void
keep(void *blob)
{
    if (blob)
        blob_keep(blob);
}

struct store_mem *
store_mem_copy(const struct store_mem *m)
{
    struct store_mem *c = store_mem_new();
    c->at               = duplicate(m->at, m->count * sizeof *m->at);
    c->count = c->cap = m->count;
    c->stream         = duplicate(m->stream, m->stream_count * sizeof *m->stream);
    c->stream_count = c->stream_cap = m->stream_count;
    c->members                      = m->members;
    c->ended                        = duplicate(m->ended, m->ended_count * sizeof *m->ended);
    c->ended_count                  = m->ended_count;
    c->token                        = m->token;
    c->epoch                        = m->epoch;
    c->ceiling                      = m->ceiling;
    c->lsn                          = m->lsn;
    c->ages_row                     = m->ages_row;
    c->left_out                     = m->left_out;
    c->backfill                     = m->backfill;
    for (uint32_t i = 0; i < c->count; i++)
        blob_keep(c->at[i].batch);
    for (uint32_t i = 0; i < c->stream_count; i++) {
        keep(c->stream[i].origin_of);
        keep(c->stream[i].head_owed);
        keep(c->stream[i].floor_owed);
    }
    keep(c->members);
    keep(c->left_out);
    keep(c->backfill);
    mem_topics_copy(c, m);
    mem_records_copy(c, m);
    return c;
}

/* ---- streams ---- */

/* Where it is, or would be. */
static uint32_t
place_of(const struct store_mem *m, uint64_t stream)
{
    uint32_t low = 0, high = m->stream_count;
    while (low < high) {
        uint32_t mid = low + (high - low) / 2;
        if (m->stream[mid].state.stream < stream)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

struct mem_stream *
mem_stream_find(const struct store_mem *m, uint64_t stream)
{
    uint32_t i = place_of(m, stream);
    return i < m->stream_count && m->stream[i].state.stream == stream ? &m->stream[i] : NULL;
}

const struct stream_state *
store_mem_state(const struct store_mem *m, uint64_t stream)
{
    const struct mem_stream *st = mem_stream_find(m, stream);
    return st ? &st->state : NULL;
}

/* Made on demand. */
static struct mem_stream *
stream_of(struct store_mem *m, uint64_t stream)
{
    struct mem_stream *st = mem_stream_find(m, stream);
    if (st)
        return st;
    if (m->stream_count == m->stream_cap) {
        m->stream_cap = m->stream_cap > 0 ? m->stream_cap * 2 : 16;
        m->stream     = mem_resize(m->stream, m->stream_cap * sizeof *m->stream);
    }
    uint32_t i = place_of(m, stream);
    memmove(&m->stream[i + 1], &m->stream[i], (m->stream_count - i) * sizeof *m->stream);
    m->stream[i] = (struct mem_stream){.state = {.stream = stream}};
    m->stream_count++;
    return &m->stream[i];
}

static uint64_t
highest_gap(const struct store_mem *m, uint64_t stream)
{
    for (uint32_t i = m->count; i-- > 0;)
        if (m->at[i].batch->stream == stream && batch_is_gap(m->at[i].batch))
            return batch_last(m->at[i].batch);
    return 0;
}

const struct recovered *
store_mem_recover(struct store_mem *m)
{
    struct recovered *r = &m->recovered;
    mem_free((void *)(uintptr_t)r->stream);
    struct stream_state *state = mem_new((m->stream_count + 1) * sizeof *state);
    *r                         = (struct recovered){
                                .stream       = state,
                                .stream_count = m->stream_count,
                                .member       = m->members ? m->members->at : NULL,
                                .member_count = m->members ? m->members->count : 0,
                                .ended        = m->ended,
                                .ended_count  = m->ended_count,
                                .token        = m->token,
                                .epoch        = m->epoch,
                                .ceiling      = m->ceiling,
                                .lsn          = m->lsn,
                                .lsn_first    = m->count > 0 ? m->at[0].lsn : m->lsn + 1,
                                .left_out     = m->left_out,
                                .backfill     = m->backfill,
    };
    for (uint32_t i = 0; i < m->count; i++)
        if (m->at[i].lsn > m->whole && batch_unreplaced_digest_count(m->at[i].batch) > 0)
            r->bare_from = m->whole + 1;
    for (uint32_t i = 0; i < m->stream_count; i++) {
        const struct mem_stream *st = &m->stream[i];
        state[i]                    = st->state;
        state[i].gap                = highest_gap(m, st->state.stream);
        state[i].came               = ages_guess(&m->ages_row, st->lsn, st->received);
        state[i].floor_owed         = st->floor_owed;
        state[i].owed = st->state.floor == st->state.head ? st->floor_owed : st->head_owed;
        if (state[i].stamp > r->stamp)
            r->stamp = state[i].stamp;
    }
    m->is_refusing = false;
    m->ages        = m->ages_row;
    ages_restart(&m->ages);
    ages_cut(&m->ages, m->lsn);
    return r;
}

/* ---- time ---- */

static struct wall
newest_of(const struct store_mem *m)
{
    struct wall at = {0};
    if (m->count > 0)
        return m->at[m->count - 1].received;
    if (m->ages.checkpoint_lsn > 0)
        return m->ages.checkpoint;
    for (uint32_t i = 0; i < m->stream_count; i++)
        if (m->stream[i].received.ms > at.ms)
            at = m->stream[i].received;
    return at;
}

void
store_mem_scale(struct store_mem *m, uint64_t settles_ms, uint32_t retired_max)
{
    m->ages.settles_ms = m->ages_row.settles_ms = settles_ms;
    m->retired_max                              = retired_max;
}

void
store_mem_scale_as(struct store_mem *m, const struct store_mem *other)
{
    store_mem_scale(m, other->ages.settles_ms, other->retired_max);
}

struct wall
store_mem_time(struct store_mem *m, const struct clocks *c)
{
    struct wall now = ages_now(&m->ages, c, m->lsn, newest_of(m));
    if (ages_tick(&m->ages, m->lsn))
        m->ages_row = m->ages;
    m->ages.is_dirty = false;
    return now;
}

/* ---- commits ---- */

/* `old`: the same batch before it was repaired, or NULL. */
static void
count_topics(struct store_mem *m, struct batch *b, uint64_t lsn, const struct batch *old)
{
    for (uint32_t i = 0; i < b->count; i++) {
        const struct missed it = {b->stream, b->first + i, b->first + i};
        if (b->msg[i].flags & MSG_DIGEST_ONLY) {
            if (!old)
                mem_records_miss(m, it.stream, it.first, it.last);
            continue;
        }
        bool is_new =
            !old || (old->msg[i].flags & MSG_DIGEST_ONLY && missed_remove(&m->missed, &it));
        if (!str_eq(b->msg[i].topic, STR(RECORD_TOPIC))) {
            mem_topic_count(mem_topic_of(m, b->msg[i].topic, b), b->lamport_first + i,
                            (struct mark){b->stream, b->first + i});
            mem_stand(m, b, i, true);
        } else if (is_new) {
            mem_record_take(m, b, i, lsn + i);
        }
    }
}

static void
append(struct store_mem *m, struct batch *b, bool late, struct wall received)
{
    struct mem_stream *st = stream_of(m, b->stream);
    if (st->state.head == 0 && b->first > 1) { /* see streams_recall() */
        st->state.head = st->state.floor = st->state.floor_stamp = b->first - 1;
        st->state.floor_chain                                    = b->prev;
        st->state.origin                                         = ORIGIN_UNKNOWN;
    }
    if (m->count == m->cap) {
        m->cap = m->cap > 0 ? m->cap * 2 : 64;
        m->at  = mem_resize(m->at, m->cap * sizeof *m->at);
    }
    blob_keep(b);
    m->at[m->count++] = (struct kept_batch){b, m->lsn + 1, received, late, false};
    m->lsn += batch_lsns(b);
    if (b->origin.n > 0) {
        blob_keep(b);
        blob_drop(st->origin_of);
        st->origin_of    = b;
        st->state.origin = b->origin;
    }
    if (batch_is_gap(b) && st->state.floor == st->state.head)
        mem_floor_jump(st, b);
    blob_drop(st->head_owed);
    st->head_owed     = batch_is_gap(b) ? marks_list(b->deps, b->deps_count) : NULL;
    st->state.head    = batch_last(b);
    st->state.chain   = b->chain;
    st->state.stamp   = batch_stamp(b);
    st->state.retired = false;
    st->received      = received;
    st->lsn           = m->lsn;
    if (batch_is_gap(b) && b->age_ms < INT64_MAX / 4)
        st->received.ms -= (int64_t)b->age_ms;
    ages_add_pulled(&m->ages, m->lsn - batch_lsns(b) + 1, m->lsn, batch_is_gap(b) ? 0 : b->age_ms);
    if (batch_is_gap(b))
        mem_records_miss(m, b->stream, b->first, b->gap_last);
    count_topics(m, b, m->lsn - batch_lsns(b) + 1, NULL);
}

/* The same digests, so the same chain: only what was lost of messages comes back. */
static void
repair(struct store_mem *m, struct batch *b)
{
    for (uint32_t i = 0; i < m->count; i++) {
        struct batch *old = m->at[i].batch;
        if (old->stream != b->stream || old->first != b->first ||
            !hash128_eq(old->chain, b->chain) || !batch_improves(b, old))
            continue;
        blob_keep(b);
        m->at[i].batch = b;
        m->at[i].is_hurt &= batch_unreplaced_digest_count(b) > 0;
        if (batch_unreplaced_digest_count(b) > 0 && m->at[i].lsn <= m->whole)
            m->whole = m->at[i].lsn - 1;
        count_topics(m, b, m->at[i].lsn, old); /* of what came back */
        blob_drop(old);
    }
}

/* What was recovered points to what was there before: nobody asks for it any more. */
static void
end_streams(struct store_mem *m, const struct ended_list *list)
{
    m->recovered.ended       = NULL;
    m->recovered.ended_count = 0;
    m->ended = mem_resize(m->ended, (m->ended_count + list->count) * sizeof *m->ended);
    for (uint32_t i = 0; i < list->count; i++) {
        uint32_t at = 0;
        while (at < m->ended_count && m->ended[at].stream != list->at[i].stream)
            at++;
        m->ended[at] = list->at[i];
        m->ended_count += at == m->ended_count;
    }
}

static void
apply(struct store_mem *m, const struct commit *c, struct wall received)
{
    struct mem_stream *st;
    switch (c->kind) {
    case COMMIT_BATCH:
        append(m, c->batch, c->late, received);
        return;
    case COMMIT_GAPS:
        for (uint32_t i = 0; i < c->gaps->count; i++)
            append(m, c->gaps->at[i], false, received);
        return;
    case COMMIT_ELECTION:
        m->token = c->token;
        m->epoch = c->epoch;
        return;
    case COMMIT_MEMBERS:
        blob_keep(c->members);
        /* What was recovered points into it. */
        m->recovered.member       = NULL;
        m->recovered.member_count = 0;
        blob_drop(m->members);
        m->members = c->members;
        return;
    case COMMIT_FROZEN:
        stream_of(m, c->stream)->state.frozen = true;
        return;
    case COMMIT_WAIVED:
        st = stream_of(m, c->mark.stream);
        if (c->mark.seq > st->state.waived)
            st->state.waived = c->mark.seq;
        if (st->state.head == 0)
            st->received = received;
        return;
    case COMMIT_LATEST:
        mem_keep(m, c->batch);
        return;
    case COMMIT_REPAIR:
        repair(m, c->batch);
        return;
    case COMMIT_ENDED:
        end_streams(m, c->ended);
        return;
    case COMMIT_RECORDS:
        mem_records_apply(m, c->records);
        return;
    case COMMIT_CEILING:
        m->ceiling = c->ceiling;
        return;
    case COMMIT_WHOLE:
        m->whole = c->lsn;
        return;
    case COMMIT_LEFT_OUT:
        blob_keep(c->left_out);
        m->recovered.left_out = NULL;
        blob_drop(m->left_out);
        m->left_out = c->left_out;
        return;
    case COMMIT_BACKFILL:
        blob_keep(c->backfill);
        m->recovered.backfill = NULL;
        blob_drop(m->backfill);
        m->backfill = c->backfill;
        return;
    case COMMIT_PROBE:
    case COMMIT_KNOWN: /* for a view that nobody looks at here */
    case COMMIT_NOTES: /* core has none */
        return;
    }
}

static enum err
next_outcome(struct store_mem *m)
{
    if (m->fail_count == 0)
        return ERR_OK;
    if (m->fail_in > 1) {
        m->fail_in--;
        return ERR_OK;
    }
    if (m->fail_count != UINT32_MAX)
        m->fail_count--;
    return m->fail_err;
}

static void
transact(struct store_mem *m, const struct commit *commit, uint32_t count, struct wall received,
         struct commit_result *result)
{
    enum err e     = next_outcome(m);
    m->is_refusing = e != ERR_OK;
    for (uint32_t i = 0; i < count; i++) {
        result[i] = (struct commit_result){.err = e, .lsn_first = m->lsn + 1};
        if (e == ERR_OK)
            apply(m, &commit[i], received);
    }
    if (e == ERR_OK && ages_checkpoint(&m->ages, received, m->lsn))
        m->ages_row = m->ages;
    m->ages.is_dirty &= e != ERR_OK;
}

void
store_mem_commit(struct store_mem *m, const struct commit *commit, uint32_t count,
                 struct wall received, struct commit_result *result)
{
    uint32_t i = 0;
    for (; i < count && m->is_refusing; i++) {
        result[i] = (struct commit_result){.err = ERR_FULL};
        if (commit[i].kind == COMMIT_PROBE)
            transact(m, &commit[i], 1, received, &result[i]);
    }
    if (i < count)
        transact(m, commit + i, count - i, received, result + i);
}

void
store_mem_fail(struct store_mem *m, uint32_t k, uint32_t count, enum err e)
{
    m->fail_in    = k;
    m->fail_count = count;
    m->fail_err   = e;
}
