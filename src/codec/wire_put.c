/* wire_put.c - struct frame -> payload, one function for each kind of wire.def. */
#include "base/big_endian.h"
#include "base/varint.h"
#include "codec/wire_part.h"

#include <string.h>

/* Room for exactly `bytes`, already counted in; NULL after an error. */
static uint8_t *
room(struct wire_out *o, size_t bytes)
{
    uint8_t *at;
    if (o->err != ERR_OK)
        return NULL;
    o->err = buf_room(o->buf, bytes, &at);
    if (o->err != ERR_OK)
        return NULL;
    buf_grew(o->buf, bytes);
    return at;
}

static uint8_t *
copy(uint8_t *at, struct str s)
{
    if (s.n > 0)
        memcpy(at, s.p, s.n);
    return at + s.n;
}

static void
put(struct wire_out *o, uint64_t v, unsigned bytes)
{
    uint8_t *at = room(o, bytes);
    if (at)
        be_put(at, v, bytes);
}

static void
put_bytes(struct wire_out *o, struct str s)
{
    uint8_t *at = room(o, s.n);
    if (at)
        copy(at, s);
}

/* A text with its length in front. */
static void
put_text(struct wire_out *o, struct str s, unsigned length_bytes, size_t max)
{
    if (s.n > max)
        o->err = ERR_INVALID;
    put(o, s.n, length_bytes);
    put_bytes(o, s);
}

static void
put_varint(struct wire_out *o, uint64_t v)
{
    uint8_t *at = room(o, varint_bytes(v));
    if (at)
        varint_put(at, v);
}

static void
put_addr(struct wire_out *o, const struct addr *a)
{
    put(o, a->family, 1);
    if (a->family == 0)
        return;
    put_bytes(o, (struct str){a->ip, a->family == 4 ? 4 : 16});
    put(o, a->port, 2);
}

static void
put_token(struct wire_out *o, const struct token *t)
{
    put(o, t->epoch, 8);
    put_addr(o, &t->addr);
    put(o, t->nonce, 8);
}

static void
put_hash(struct wire_out *o, const struct hash128 *h)
{
    put_bytes(o, (struct str){h->b, sizeof h->b});
}

static void
put_marks_up_to(struct wire_out *o, const struct mark *mark, uint32_t count, uint32_t most)
{
    if (count > most)
        o->err = ERR_INVALID;
    put_varint(o, count);
    for (uint32_t i = 0; i < count && o->err == ERR_OK; i++) {
        put(o, mark[i].stream, 8);
        put_varint(o, mark[i].seq);
    }
}

static void
put_marks(struct wire_out *o, const struct mark *mark, uint32_t count)
{
    put_marks_up_to(o, mark, count, STREAMS_MAX);
}

static size_t
msg_bytes(const struct msg *m, struct str body)
{
    if (m->flags & MSG_DIGEST_ONLY)
        return 1 + sizeof m->digest.b + (m->flags & MSG_NAMED ? 2 + m->topic.n : 0);
    return 1 + 4 + 2 + m->topic.n + 4 + m->headers.n + body.n;
}

/* From the topic's length on these are the very bytes that the digest is made of. */
static void
put_msg(struct wire_out *o, const struct msg *m)
{
    if (m->topic.n > TOPIC_BYTES_MAX || m->headers.n > HEADERS_BYTES_MAX ||
        m->body.n > BODY_BYTES_MAX)
        o->err = ERR_INVALID;
    bool       is_left = o->leaves_body && m->body.n > BATCH_BODY_BYTES_MAX;
    struct str body    = is_left ? (struct str){0} : m->body;
    uint8_t   *at      = room(o, msg_bytes(m, body));
    if (!at)
        return;
    *at++ = m->flags;
    if (m->flags & MSG_DIGEST_ONLY) {
        memcpy(at, m->digest.b, sizeof m->digest.b);
        if (m->flags & MSG_NAMED)
            copy(be_put(at + sizeof m->digest.b, m->topic.n, 2), m->topic);
        return;
    }
    at = be_put(at, m->body.n, 4);
    at = copy(be_put(at, m->topic.n, 2), m->topic);
    at = copy(be_put(at, m->headers.n, 4), m->headers);
    copy(at, body);
}

void
wire_put_hello(struct wire_out *o, const struct frame *f)
{
    const struct frame_hello *h = &f->hello;
    put_bytes(o, WIRE_MAGIC);
    put(o, h->version_min, 1);
    put(o, h->version_max, 1);
    put_text(o, h->cluster, 1, CLUSTER_BYTES_MAX);
    put_addr(o, &h->addr);
    put_text(o, h->host, 1, HOST_BYTES_MAX);
    put(o, h->nonce, 8);
    put(o, h->capabilities, 4);
}

void
wire_put_refuse(struct wire_out *o, const struct frame *f)
{
    put(o, f->refuse.reason, 1);
    put_text(o, f->refuse.text, 2, WIRE_REFUSE_BYTES_MAX);
}

void
wire_put_members(struct wire_out *o, const struct frame *f)
{
    const struct frame_members *m = &f->members;
    if (m->member_count > WIRE_MEMBERS_COUNT_MAX || m->row_count > WIRE_MEMBERS_COUNT_MAX)
        o->err = ERR_INVALID;
    put(o, m->member_count, 1);
    for (uint32_t i = 0; i < m->member_count && o->err == ERR_OK; i++) {
        put_addr(o, &m->member[i].addr);
        put_text(o, m->member[i].host, 1, HOST_BYTES_MAX);
        put(o, m->member[i].version, 8);
        put(o, m->member[i].nonce, 8);
        put(o, m->member[i].flags, 1);
    }
    put(o, m->row_count, 1);
    for (uint32_t i = 0; i < m->row_count && o->err == ERR_OK; i++) {
        put(o, m->row[i].member, 1);
        put(o, m->row[i].able, 1);
        put(o, m->row[i].nonce, 8);
        put(o, m->row[i].count, 8);
        put(o, m->row[i].heard, 4);
    }
}

/* Few have one: each is told by its place in the list. */
static void
put_head_gaps(struct wire_out *o, const struct frame_heads *h, uint32_t count)
{
    if (count == 0)
        return;
    put_varint(o, count);
    for (uint32_t i = 0; i < h->count && o->err == ERR_OK; i++)
        if (h->head[i].gap > 0) {
            put_varint(o, i);
            put_varint(o, h->head[i].gap);
        }
}

void
wire_put_heads(struct wire_out *o, const struct frame *f)
{
    const struct frame_heads *h    = &f->heads;
    uint32_t                  gaps = 0, deferred = 0;
    if (h->count > STREAMS_MAX)
        o->err = ERR_INVALID;
    for (uint32_t i = 0; i < h->count; i++) {
        gaps += h->head[i].gap > 0;
        deferred += h->head[i].deferred > 0;
    }
    put(o,
        h->flags | (gaps > 0 ? HEADS_GAPS : 0) | (h->hold_off.stream > 0 ? HEADS_HOLD_OFF : 0) |
            (deferred > 0 ? HEADS_DEFERRED : 0),
        1);
    put_token(o, &h->token);
    put_varint(o, h->count);
    for (uint32_t i = 0; i < h->count && o->err == ERR_OK; i++) {
        put(o, h->head[i].stream, 8);
        put_varint(o, h->head[i].head);
        put_varint(o, h->head[i].floor);
    }
    put_head_gaps(o, h, gaps);
    if (h->hold_off.stream > 0) {
        put(o, h->hold_off.stream, 8);
        put_varint(o, h->hold_off.seq);
    }
    for (uint32_t i = 0; deferred > 0 && i < h->count; i++)
        put_varint(o, h->head[i].deferred);
}

void
wire_put_push(struct wire_out *o, const struct frame *f)
{
    const struct batch *b = f->push.batch;
    if (b->count == 0 || b->count > BATCH_MESSAGES_MAX)
        o->err = ERR_INVALID;
    put(o, f->push.flags, 1);
    put(o, b->stream, 8);
    put(o, b->first, 8);
    put(o, b->count, 4);
    put_hash(o, &b->prev);
    put_hash(o, &b->chain);
    put(o, b->lamport_first, 8);
    put(o, (uint64_t)b->wall.ms, 8);
    put_text(o, b->origin, 1, WIRE_ORIGIN_BYTES_MAX);
    put_marks(o, b->deps, b->deps_count);
    for (uint32_t i = 0; i < b->count && o->err == ERR_OK; i++)
        put_msg(o, &b->msg[i]);
}

void
wire_put_pull(struct wire_out *o, const struct frame *f)
{
    put_marks(o, f->pull.have.at, f->pull.have.count);
    put(o, f->pull.credit, 8);
}

void
wire_put_credit(struct wire_out *o, const struct frame *f)
{
    put(o, f->credit.bytes, 8);
}

void
wire_put_clocks(struct wire_out *o, const struct frame *f)
{
    put(o, (uint64_t)f->clocks.wall.ms, 8);
    put(o, f->clocks.stamp, 8);
}

void
wire_put_health(struct wire_out *o, const struct frame *f)
{
    put(o, f->health.sync_ms, 4);
    put(o, f->health.is_slow, 1);
    put(o, f->health.keeps_stalling, 1);
    put(o, f->health.lags, 1);
}

void
wire_put_ages(struct wire_out *o, const struct frame *f)
{
    if (f->ages.count > ANCHORS_MAX)
        o->err = ERR_INVALID;
    put_varint(o, f->ages.count);
    for (uint32_t i = 0; i < f->ages.count && o->err == ERR_OK; i++) {
        const struct anchor *a = &f->ages.at[i];
        put(o, a->mark.stream, 8);
        put_varint(o, a->mark.seq);
        put_varint(o, a->stamp);
        put_varint(o, (uint64_t)a->age_ms);
        put(o, a->is_bound, 1);
        put(o, (uint64_t)a->wall.ms, 8);
    }
}

void
wire_put_gap(struct wire_out *o, const struct frame *f)
{
    const struct frame_gap *g = &f->gap;
    put(o, g->stream, 8);
    put(o, g->from, 8);
    put(o, g->to, 8);
    put_hash(o, &g->chain);
    put(o, g->stamp, 8);
    put(o, (uint64_t)g->came.ms, 8);
    put_text(o, g->origin, 1, WIRE_ORIGIN_BYTES_MAX);
    put_marks(o, g->deps, g->deps_count);
    if (g->expired > 0)
        put(o, g->expired, 8);
}

void
wire_put_latest(struct wire_out *o, const struct frame *f)
{
    const struct frame_latest *l = &f->latest;
    put(o, l->mark.stream, 8);
    put(o, l->mark.seq, 8);
    put(o, l->lamport, 8);
    put(o, (uint64_t)l->wall.ms, 8);
    put_msg(o, &l->msg);
}

void
wire_put_ping(struct wire_out *o, const struct frame *f)
{
    put(o, f->ping.id, 8);
    put(o, f->ping.reply, 1);
    put_token(o, &f->ping.token);
}

void
wire_put_election(struct wire_out *o, const struct frame *f)
{
    put(o, f->election.stamp, 8);
    put_token(o, &f->election.token);
}

void
wire_put_away(struct wire_out *o, const struct frame *f)
{
    (void)o, (void)f;
}

void
wire_put_forget(struct wire_out *o, const struct frame *f)
{
    put_addr(o, &f->forget.addr);
    put(o, f->forget.version, 8);
    put(o, f->forget.nonce, 8);
}

void
wire_put_live(struct wire_out *o, const struct frame *f)
{
    const struct batch *b = f->live.batch;
    if (b->count == 0 || b->count > BATCH_MESSAGES_MAX)
        o->err = ERR_INVALID;
    put(o, f->live.flags, 1);
    put(o, b->count, 3);
    put(o, b->lamport_first, 8);
    put(o, (uint64_t)b->wall.ms, 8);
    put_text(o, b->origin, 1, WIRE_ORIGIN_BYTES_MAX);
    if (f->live.flags & LIVE_ORDERED) {
        put_marks_up_to(o, b->deps, b->deps_count, LIVE_DEPS_MAX);
        for (uint32_t i = 0; i < b->count; i++)
            put(o, b->msg[i].is_follower, 1);
    }
    for (uint32_t i = 0; i < b->count && o->err == ERR_OK; i++)
        put_msg(o, &b->msg[i]);
}

void
wire_put_part(struct wire_out *o, const struct frame *f)
{
    const struct frame_part *p = &f->part;
    if (p->bytes.n > SLICE_BYTES_MAX)
        o->err = ERR_INVALID;
    put(o, p->flags, 1);
    put(o, p->kind, 1);
    put_varint(o, p->total);
    put_varint(o, p->at);
    put(o, p->bytes.n, 2);
    put_bytes(o, p->bytes);
}

void
wire_put_retired(struct wire_out *o, const struct frame *f)
{
    const struct frame_retired *r = &f->retired;
    if (r->count > RETIRED_SLICE_MAX)
        o->err = ERR_INVALID;
    put(o, r->quiet_ms, 8);
    put_varint(o, r->count);
    for (uint32_t i = 0; i < r->count && o->err == ERR_OK; i++) {
        put(o, r->at[i].id, 8);
        put_varint(o, r->at[i].head);
        put_varint(o, r->at[i].stamp);
    }
}

static void
put_key(struct wire_out *o, struct str key)
{
    put_text(o, key, 1, RECORD_KEY_BYTES_MAX);
}

void
wire_put_sums(struct wire_out *o, const struct frame *f)
{
    const struct record_set *r = &f->records;
    if (r->sums == 0 || r->sums > RECORD_SUMS_MAX)
        o->err = ERR_INVALID;
    put_key(o, r->after);
    put(o, r->sums, 1);
    for (uint32_t i = 0; i < r->sums && o->err == ERR_OK; i++) {
        put_key(o, r->sum[i].upto);
        put(o, r->sum[i].sum, 8);
    }
}

void
wire_put_records(struct wire_out *o, const struct frame *f)
{
    const struct record_set *r = &f->records;
    if (r->spans > RECORD_SUMS_MAX || r->rows > RECORD_ROWS_MAX || r->runs > RECORD_RUNS_MAX)
        o->err = ERR_INVALID;
    put_key(o, r->after);
    put_key(o, r->upto);
    put(o, r->spans, 1);
    for (uint32_t i = 0; i < r->spans && o->err == ERR_OK; i++) {
        put_key(o, r->span[i].after);
        put_key(o, r->span[i].upto);
    }
    put(o, r->rows, 2);
    for (uint32_t i = 0; i < r->rows && o->err == ERR_OK; i++) {
        const struct record *row = &r->row[i];
        put_key(o, row->key);
        put(o, row->mark.stream, 8);
        put_varint(o, row->mark.seq);
        put_varint(o, row->lamport);
        put(o, (uint64_t)row->wall.ms, 8);
        put_text(o, row->origin, 1, WIRE_ORIGIN_BYTES_MAX);
        put_varint(o, row->body.n);
        put_bytes(o, row->body);
    }
    put_marks_up_to(o, r->seen, r->seens, RECORD_MARKS_MAX);
    if (r->flags != 0 || r->runs > 0)
        put(o, r->flags, 1);
    if (r->runs > 0)
        put(o, r->runs, 2);
    for (uint32_t i = 0; i < r->runs && o->err == ERR_OK; i++) {
        put(o, r->run[i].stream, 8);
        put_varint(o, r->run[i].first);
        put_varint(o, r->run[i].last);
    }
}

static void
put_route(struct wire_out *o, const struct frame_route *r)
{
    put_addr(o, &r->to);
    put_addr(o, &r->from);
    put(o, r->hops, 1);
}

void
wire_put_take(struct wire_out *o, const struct frame *f)
{
    const struct frame_take *t = &f->take;
    put_route(o, &t->route);
    put(o, t->id, 8);
    put(o, t->key, 8);
    put(o, t->stamp, 8);
    if (t->user.key == 0) {
        put(o, t->flags, 1);
        return;
    }
    put(o, t->flags | (t->user.is_admin ? TAKE_USER | TAKE_ADMIN : TAKE_USER), 1);
    put(o, t->user.key, 8);
}

/* Of a message that is not known: stream 0, and nothing more. */
static void
put_mark(struct wire_out *o, struct mark m)
{
    put(o, m.stream, 8);
    if (m.stream != 0)
        put_varint(o, m.seq);
}

static void
put_handover(struct wire_out *o, const struct handover *h)
{
    if (h->sent_count > HANDOVER_SENT_MAX || h->body.n > HANDOVER_BODY_BYTES_MAX)
        o->err = ERR_INVALID;
    put(o, h->kind, 1);
    put(o, h->stamp, 8);
    put_mark(o, h->after);
    put_marks(o, h->seen, h->seen_count);
    put(o, h->seen_stamp, 8);
    put_varint(o, h->sent_count);
    for (uint32_t i = 0; i < h->sent_count && o->err == ERR_OK; i++)
        put_mark(o, h->sent[i].mark);
    put(o, h->body.n, 4);
    put_bytes(o, h->body);
}

void
wire_put_give(struct wire_out *o, const struct frame *f)
{
    put_route(o, &f->give.route);
    put(o, f->give.id, 8);
    put_handover(o, &f->give.what);
}

void
wire_put_spare(struct wire_out *o, const struct frame *f)
{
    put(o, f->spare.flags, 1);
    put(o, f->spare.key, 8);
    put(o, f->spare.serial, 8);
    put(o, f->spare.bytes, 8);
    put_handover(o, &f->spare.what);
}

void
wire_put_place(struct wire_out *o, const struct frame *f)
{
    put_text(o, f->place.origin, 1, WIRE_ORIGIN_BYTES_MAX);
    put(o, f->place.stamp, 8);
    put_marks(o, f->place.seen, f->place.count);
    if (f->place.nonce == 0 && f->place.after.stream == 0)
        return;
    put(o, f->place.nonce, 8);
    put_mark(o, f->place.after);
}

void
wire_put_group(struct wire_out *o, const struct frame *f)
{
    if (f->group.text.n > GROUP_FRAME_BYTES_MAX)
        o->err = ERR_INVALID;
    put_route(o, &f->group.route);
    put(o, f->group.text.n, 4);
    put_bytes(o, f->group.text);
}
