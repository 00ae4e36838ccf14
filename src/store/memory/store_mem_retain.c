#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "core/types/types_marks.h"
#include "core/types/types_retained.h"
#include "store/memory/store_mem_part.h"

#include <string.h>

enum { STEP_MESSAGES = 1024, MESSAGE_BYTES = 64 };

/* ---- topics ---- */

struct wanted_name {
    const struct store_mem *m;
    struct str              name;
};

static struct mem_topic *
topic_at(const struct store_mem *m, const void *number)
{
    return &m->topic[(uintptr_t)number - 1];
}

static bool
has_name(const void *number, const void *wanted)
{
    const struct wanted_name *w = wanted;
    return str_eq(topic_at(w->m, number)->name, w->name);
}

struct mem_topic *
mem_topic_of(struct store_mem *m, struct str name, struct batch *from)
{
    struct wanted_name w      = {m, name};
    void              *number = map_find(&m->topic_by_name, hash64(name), has_name, &w);
    if (number)
        return topic_at(m, number);
    if (m->topic_count == m->topic_cap) {
        m->topic_cap = m->topic_cap > 0 ? m->topic_cap * 2 : 16;
        m->topic     = mem_resize(m->topic, m->topic_cap * sizeof *m->topic);
    }
    blob_keep(from);
    m->topic[m->topic_count++] = (struct mem_topic){.name = name, .last = from};
    map_add(&m->topic_by_name, hash64(name), (void *)(uintptr_t)m->topic_count);
    return &m->topic[m->topic_count - 1];
}

/* (lamport, stream, seq) is the total order of messages. */
static bool
is_newer(uint64_t lamport, struct mark mark, const struct mem_topic *t)
{
    if (lamport != t->lamport)
        return lamport > t->lamport;
    if (mark.stream != t->newest.stream)
        return mark.stream > t->newest.stream;
    return mark.seq > t->newest.seq;
}

void
mem_topic_count(struct mem_topic *t, uint64_t lamport, struct mark mark)
{
    if (!is_newer(lamport, mark, t))
        return;
    t->lamport = lamport;
    t->newest  = mark;
}

/* One message of a batch, as a batch of its own, which outlives its stream. */
static struct batch *
alone(const struct batch *b, uint32_t i, struct str origin)
{
    const struct msg *m      = &b->msg[i];
    size_t            text_n = m->topic.n + m->headers.n + m->body.n + origin.n;
    struct batch     *one    = blob_new(sizeof *one + sizeof *m + text_n);
    struct msg       *msg    = (struct msg *)(void *)(one + 1);
    uint8_t          *text   = (uint8_t *)(msg + 1);

    *msg = (struct msg){.topic   = str_copy(&text, m->topic),
                        .headers = str_copy(&text, m->headers),
                        .body    = str_copy(&text, m->body),
                        .digest  = m->digest};
    *one = (struct batch){.stream        = b->stream,
                          .first         = b->first + i,
                          .count         = 1,
                          .lamport_first = b->lamport_first + i,
                          .wall          = b->wall,
                          .origin        = str_copy(&text, origin),
                          .msg           = msg};
    return one;
}

static bool
is_newer_batch(const struct batch *b, uint32_t i, const struct batch *than)
{
    struct mem_topic t = {0};
    if (than)
        mem_topic_count(&t, than->lamport_first, (struct mark){than->stream, than->first});
    return is_newer(b->lamport_first + i, (struct mark){b->stream, b->first + i}, &t);
}

void
mem_stand(struct store_mem *m, struct batch *b, uint32_t i, bool in_log)
{
    struct mem_topic        *t  = mem_topic_of(m, b->msg[i].topic, b);
    const struct mem_stream *st = mem_stream_find(m, b->stream);
    if (!headers_have_retain(b->msg[i].headers) || !is_newer_batch(b, i, t->stands))
        return;
    blob_drop(t->stands);
    t->stands_in_log = in_log;
    t->stands        = alone(b, i, b->origin.n > 0 || !st ? b->origin : st->state.origin);
}

static void
keep_message(struct store_mem *m, struct batch *b, uint32_t i)
{
    if (b->msg[i].flags & MSG_DIGEST_ONLY || str_eq(b->msg[i].topic, STR(RECORD_TOPIC)))
        return;
    mem_stand(m, b, i, false);
    struct mem_topic *t    = mem_topic_of(m, b->msg[i].topic, b);
    struct mark       mark = {b->stream, b->first + i};
    if (!is_newer(b->lamport_first + i, mark, t))
        return;
    mem_topic_count(t, b->lamport_first + i, mark);
    const struct mem_stream *st = b->origin.n == 0 ? mem_stream_find(m, b->stream) : NULL;
    blob_drop(t->kept);
    t->kept = alone(b, i, st ? st->state.origin : b->origin);
}

void
mem_keep(struct store_mem *m, struct batch *b)
{
    for (uint32_t i = 0; i < b->count; i++)
        keep_message(m, b, i);
}

void
mem_topics_fini(struct store_mem *m)
{
    for (uint32_t i = 0; i < m->topic_count; i++) {
        blob_drop(m->topic[i].last);
        blob_drop(m->topic[i].kept);
        blob_drop(m->topic[i].stands);
    }
    mem_free(m->topic);
    map_fini(&m->topic_by_name);
}

void
mem_topics_copy(struct store_mem *to, const struct store_mem *from)
{
    for (uint32_t i = 0; i < from->topic_count; i++) {
        const struct mem_topic *f = &from->topic[i];
        struct mem_topic       *t = mem_topic_of(to, f->name, f->last);
        t->lamport                = f->lamport;
        t->newest                 = f->newest;
        t->kept                   = f->kept;
        t->stands                 = f->stands;
        t->stands_in_log          = f->stands_in_log;
        if (t->kept)
            blob_keep(t->kept);
        if (t->stands)
            blob_keep(t->stands);
    }
}

bool
store_mem_newest(const struct store_mem *m, struct str topic, struct mark *mark, struct str *body)
{
    struct wanted_name w      = {m, topic};
    void              *number = map_find(&m->topic_by_name, hash64(topic), has_name, &w);
    if (!number)
        return false;
    const struct mem_topic *t = topic_at(m, number);
    *mark                     = t->newest;
    if (t->kept && t->kept->stream == mark->stream && t->kept->first == mark->seq) {
        *body = t->kept->msg[0].body;
        return true;
    }
    for (uint32_t i = m->count; i-- > 0;) {
        const struct batch *b = m->at[i].batch;
        if (b->stream != mark->stream || mark->seq < b->first || mark->seq > batch_last(b))
            continue;
        *body = b->msg[mark->seq - b->first].body;
        return true;
    }
    return false;
}

bool
store_mem_stands(const struct store_mem *m, struct str topic, struct mark *mark)
{
    struct wanted_name  w      = {m, topic};
    void               *number = map_find(&m->topic_by_name, hash64(topic), has_name, &w);
    const struct batch *b      = number ? topic_at(m, number)->stands : NULL;
    if (b)
        *mark = (struct mark){b->stream, b->first};
    return b;
}

/* ---- what a step takes ---- */

static size_t
bytes_of(const struct batch *b)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < b->count; i++)
        bytes += b->msg[i].body.n + MESSAGE_BYTES;
    return bytes;
}

/* A gap goes right before the messages that follow it. */
static int64_t
came_at(const struct store_mem *m, uint32_t i)
{
    uint32_t at   = i;
    int64_t  last = INT64_MIN;
    while (at < m->count && batch_is_gap(m->at[at].batch))
        at++;
    if (at < m->count)
        return ages_arrival(&m->ages, m->at[at].lsn, m->at[at].received).ms - (at > i);
    for (uint32_t k = 0; k < m->stream_count; k++) {
        int64_t moved = ages_adjusted(&m->ages, m->stream[k].lsn, m->stream[k].received).ms;
        last          = m->stream[k].lsn > 0 && moved > last ? moved : last;
    }
    return last - 1;
}

static bool
is_old(const struct store_mem *m, uint32_t i, const struct retention *policy, struct wall now)
{
    return policy->age_ms > 0 && policy->age_ms < INT64_MAX / 2 && now.ms > 0 &&
           came_at(m, i) < now.ms - (int64_t)policy->age_ms;
}

static void
keep_newest(struct store_mem *m, const struct batch *b)
{
    for (uint32_t i = 0; i < b->count; i++) {
        struct mark mark = {b->stream, b->first + i};
        if (b->msg[i].flags & MSG_DIGEST_ONLY || str_eq(b->msg[i].topic, STR(RECORD_TOPIC)))
            continue;
        struct mem_topic *t = mem_topic_of(m, b->msg[i].topic, NULL);
        if (t->newest.stream != mark.stream || t->newest.seq != mark.seq)
            continue;
        blob_drop(t->kept);
        t->kept = alone(b, i, mem_stream_find(m, b->stream)->state.origin);
    }
}

void
mem_floor_jump(struct mem_stream *st, const struct batch *b)
{
    st->state.floor       = batch_last(b);
    st->state.floor_chain = b->chain;
    st->state.floor_stamp = batch_stamp(b);
    blob_drop(st->floor_owed);
    st->floor_owed = batch_is_gap(b) ? marks_list(b->deps, b->deps_count) : NULL;
}

/* What is owed above a floor and lies below another one is gone for everybody. */
static void
settle_owed(const struct store_mem *m, struct mem_stream *st)
{
    struct mark_list *owed = st->floor_owed;
    uint32_t          n    = 0;
    if (!owed)
        return;
    struct mark_list *rest = marks_list(owed->at, owed->count);
    for (uint32_t i = 0; i < owed->count; i++) {
        const struct mem_stream *of = mem_stream_find(m, owed->at[i].stream);
        if (!of || of->state.floor < owed->at[i].seq)
            rest->at[n++] = owed->at[i];
    }
    st->floor_owed = n > 0 ? marks_list(rest->at, n) : NULL;
    blob_drop(rest);
    blob_drop(owed);
}

static uint32_t
take_front(struct store_mem *m, const struct retention *policy, struct wall now, uint64_t below,
           bool *more)
{
    size_t   bytes = 0;
    uint32_t n = 0, messages = 0;
    for (uint32_t i = 0; i < m->count; i++)
        bytes += bytes_of(m->at[i].batch);
    for (; n < m->count; n++) {
        const struct kept_batch *k        = &m->at[n];
        bool                     too_much = policy->bytes > 0 && bytes > policy->bytes;
        if (k->lsn >= below && !too_much && !is_old(m, n, policy, now))
            break;
        if (n > 0 && messages + batch_lsns(k->batch) > STEP_MESSAGES) {
            *more = true;
            break;
        }
        messages += batch_lsns(k->batch);
        bytes -= bytes_of(k->batch);
        keep_newest(m, k->batch);
        struct mem_stream *st = mem_stream_find(m, k->batch->stream);
        if (batch_last(k->batch) > st->state.floor)
            mem_floor_jump(st, k->batch);
    }
    if (n == 0)
        return 0;
    for (uint32_t i = 0; i < n; i++)
        blob_drop(m->at[i].batch);
    m->count -= n;
    memmove(m->at, m->at + n, m->count * sizeof *m->at);
    mem_records_retain(m, m->count > 0 ? m->at[0].lsn : m->lsn + 1);
    return n;
}

/* ---- streams that go ---- */

static bool
is_quiet(const struct store_mem *m, const struct mem_stream *st, uint64_t ms, struct wall now)
{
    return now.ms - ages_adjusted(&m->ages, st->lsn, st->received).ms > (int64_t)ms;
}

/* Of those that retired the one whose newest came first, where there are too many; or NULL. */
static const struct mem_stream *
one_too_many(const struct store_mem *m)
{
    const struct mem_stream *oldest = NULL;
    uint32_t                 n      = 0;
    for (uint32_t i = 0; i < m->stream_count; i++) {
        const struct mem_stream *st = &m->stream[i];
        n += st->state.retired;
        if (st->state.retired && (!oldest || st->lsn < oldest->lsn))
            oldest = st;
    }
    return n >= (m->retired_max > 0 ? m->retired_max : RETIRED_MAX) ? oldest : NULL;
}

static void
retire(struct store_mem *m, const struct retention *policy, struct wall now, uint64_t *retired,
       struct retained *r, uint64_t *forgotten)
{
    const struct mem_stream *oldest = one_too_many(m);
    uint64_t                 most   = oldest ? oldest->state.stream : 0;
    uint32_t                 n      = 0;
    for (uint32_t i = 0; i < m->stream_count && policy->retire_ms > 0; i++) {
        struct mem_stream *st      = &m->stream[i];
        bool               expired = st->state.head > 0 && st->state.floor == st->state.head;
        bool               unseen  = st->state.head == 0 && !st->state.frozen;
        bool               quiet   = is_quiet(m, st, policy->retire_ms, now);
        if (st->state.stream == most || (unseen && quiet)) {
            forgotten[r->forgotten_count++] = st->state.stream;
            blob_drop(st->origin_of);
            blob_drop(st->head_owed);
            blob_drop(st->floor_owed);
            continue;
        }
        if (expired && quiet && !st->state.retired && !oldest) {
            retired[r->retired_count++] = st->state.stream;
            st->state.retired           = true;
        }
        m->stream[n++] = *st;
    }
    if (policy->retire_ms > 0)
        m->stream_count = n;
}

/* ---- the step ---- */

static struct retained *
take_step(struct store_mem *m, const struct retention *policy, struct wall now, uint64_t below)
{
    uint32_t             all       = m->stream_count + 1;
    struct retained     *r         = blob_new(sizeof *r + all * (sizeof(struct stream_floor) + 16));
    struct stream_floor *floor     = (struct stream_floor *)(void *)(r + 1);
    uint64_t            *retired   = (uint64_t *)(void *)(floor + all);
    uint64_t            *forgotten = retired + all;
    uint64_t            *before    = mem_new(all * sizeof *before);
    *r = (struct retained){.floor = floor, .retired = retired, .forgotten = forgotten};
    for (uint32_t i = 0; i < m->stream_count; i++)
        before[i] = m->stream[i].state.floor;
    take_front(m, policy, now, below, &r->more);
    for (uint32_t i = 0; i < m->stream_count; i++) {
        struct mem_stream *st = &m->stream[i];
        settle_owed(m, st);
        if (st->state.floor == before[i])
            continue;
        floor[r->count++] = (struct stream_floor){.stream = st->state.stream,
                                                  .floor  = st->state.floor,
                                                  .chain  = st->state.floor_chain,
                                                  .stamp  = st->state.floor_stamp,
                                                  .owed   = st->floor_owed};
        if (st->floor_owed)
            blob_keep(st->floor_owed);
    }
    retire(m, policy, now, retired, r, forgotten);
    mem_free(before);
    r->lsn_first = m->count > 0 ? m->at[0].lsn : m->lsn + 1;
    return r;
}

enum err
store_mem_retain(struct store_mem *m, const struct retention *policy, struct wall now,
                 struct retained **out)
{
    *out = take_step(m, policy, now, 0);
    return ERR_OK;
}

struct retained *
store_mem_take(struct store_mem *m, uint64_t below)
{
    return take_step(m, &(struct retention){0}, (struct wall){0}, below);
}
