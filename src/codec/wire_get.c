/* wire_get.c - payload -> struct frame, one function for each kind of wire.def.
 *
 * Every byte is hostile.  Nothing is allocated for a count before the payload is
 * known to be long enough to hold so many. */
#include "codec/wire_part.h"

#include "base/big_endian.h"
#include "base/blob.h"
#include "base/mem.h"
#include "base/size.h"
#include "base/utf8.h"

#include <string.h>

static void
fail(struct wire_in *in, const char *problem)
{
    if (!in->problem)
        in->problem = problem;
    in->p = in->end;
}

static void
expect(struct wire_in *in, bool holds, const char *problem)
{
    if (!holds)
        fail(in, problem);
}

static size_t
left(const struct wire_in *in)
{
    return (size_t)(in->end - in->p);
}

static struct str
get_bytes(struct wire_in *in, size_t n)
{
    if (left(in) < n) {
        fail(in, "payload too short");
        return (struct str){0};
    }
    in->p += n;
    return (struct str){in->p - n, n};
}

static uint64_t
get(struct wire_in *in, unsigned bytes)
{
    struct str s = get_bytes(in, bytes);
    return be_get(s.p, s.n);
}

static bool
get_bool(struct wire_in *in)
{
    uint64_t v = get(in, 1);
    expect(in, v <= 1, "neither 0 nor 1");
    return v == 1;
}

static uint8_t
get_flags(struct wire_in *in, unsigned known)
{
    uint64_t v = get(in, 1);
    expect(in, (v & ~(uint64_t)known) == 0, "unknown flag");
    return (uint8_t)v;
}

/* LEB128 in the shortest form, up to 2^63-1. */
static uint64_t
get_varint(struct wire_in *in)
{
    uint64_t v = 0;
    for (unsigned i = 0; i < WIRE_VARINT_MAX; i++) {
        uint64_t byte = get(in, 1);
        v |= (byte & 0x7f) << (7 * i);
        if (byte & 0x80)
            continue;
        expect(in, i == 0 || byte > 0, "varint not in its shortest form");
        return in->problem ? 0 : v;
    }
    fail(in, "varint too long");
    return 0;
}

static uint64_t
get_stream(struct wire_in *in)
{
    uint64_t v = get(in, 8);
    expect(in, v > 0 && v <= INT64_MAX, "stream out of range");
    return v;
}

static uint64_t
get_seq(struct wire_in *in)
{
    uint64_t v = get(in, 8);
    expect(in, v > 0 && v <= INT64_MAX, "seq out of range");
    return v;
}

static uint64_t
get_stamp(struct wire_in *in)
{
    uint64_t v = get(in, 8);
    expect(in, v <= STAMP_MAX, "stamp out of range");
    return v;
}

static struct wall
get_wall(struct wire_in *in)
{
    return (struct wall){(int64_t)get(in, 8)};
}

static struct hash128
get_hash(struct wire_in *in)
{
    struct hash128 h = {{0}};
    struct str     s = get_bytes(in, sizeof h.b);
    if (s.n > 0)
        memcpy(h.b, s.p, s.n);
    return h;
}

/* A text for people: it ends up in traces and in JSON. */
static struct str
get_text(struct wire_in *in, unsigned length_bytes, size_t max)
{
    size_t n = (size_t)get(in, length_bytes);
    expect(in, n <= max, "text too long");
    struct str s = get_bytes(in, n);
    expect(in, utf8_is_valid(s), "text is not UTF-8");
    for (size_t i = 0; i < s.n; i++)
        expect(in, s.p[i] >= 0x20 && s.p[i] != 0x7f, "control character in a text");
    return s;
}

static struct addr
get_addr(struct wire_in *in)
{
    struct addr a = {.family = (uint8_t)get(in, 1)};
    expect(in, a.family == 4 || a.family == 6, "unknown address family");
    struct str ip = get_bytes(in, a.family == 4 ? 4 : 16);
    if (ip.n > 0)
        memcpy(a.ip, ip.p, ip.n);
    a.port = (uint16_t)get(in, 2);
    expect(in, a.port > 0, "port 0");
    return a;
}

static struct token
get_token(struct wire_in *in)
{
    struct token t = {.epoch = get(in, 8)};
    if (t.epoch == 0 && left(in) > 0 && in->p[0] == 0)
        in->p++; /* no coordinator known: no address */
    else
        t.addr = get_addr(in);
    t.nonce = get(in, 8);
    return t;
}

/* How many entries follow, each of at least `bytes` bytes. */
static uint32_t
get_count_up_to(struct wire_in *in, size_t bytes, uint32_t most)
{
    uint64_t count = get_varint(in);
    expect(in, count <= most, "too many streams");
    expect(in, count <= left(in) / bytes, "payload too short");
    return in->problem ? 0 : (uint32_t)count;
}

static uint32_t
get_count(struct wire_in *in, size_t bytes)
{
    return get_count_up_to(in, bytes, STREAMS_MAX);
}

/* Into s->mark; the count. */
static uint32_t
get_marks_up_to(struct wire_in *in, uint32_t most)
{
    struct wire_scratch *s     = in->s;
    uint32_t             count = get_count_up_to(in, 8 + 1, most);
    if (count > s->mark_cap) {
        s->mark     = mem_resize(s->mark, count * sizeof *s->mark);
        s->mark_cap = count;
    }
    for (uint32_t i = 0; i < count && !in->problem; i++) {
        s->mark[i].stream = get_stream(in);
        s->mark[i].seq    = get_varint(in);
        expect(in, s->mark[i].seq > 0, "seq out of range");
        expect(in, i == 0 || s->mark[i - 1].stream < s->mark[i].stream, "streams not sorted");
    }
    return in->problem ? 0 : count;
}

static uint32_t
get_marks(struct wire_in *in)
{
    return get_marks_up_to(in, STREAMS_MAX);
}

bool
headers_are_text(struct str headers)
{
    for (size_t i = 0; i < headers.n; i++) {
        uint8_t c = headers.p[i];
        if ((c < 0x20 && c != '\n' && c != '\t') || c == 0x7f)
            return false;
    }
    return utf8_is_valid(headers);
}

/* Topic, headers and body are slices of the payload. */
static void
get_msg(struct wire_in *in, struct msg *m)
{
    m->flags = get_flags(in, WIRE_MSG_FLAGS);
    expect(in, m->flags != MSG_REPLACED, "a message that is replaced, and there");
    expect(in, m->flags == 0 || msg_flags_are_valid(m->flags), "contradictory flags of a message");
    if (m->flags & MSG_DIGEST_ONLY) {
        m->digest = get_hash(in);
        if (m->flags & MSG_NAMED)
            m->topic = get_text(in, 2, TOPIC_BYTES_MAX);
        return;
    }
    size_t body = (size_t)get(in, 4);
    expect(in, body <= BODY_BYTES_MAX, "body too long");
    size_t topic = (size_t)get(in, 2);
    expect(in, topic > 0 && topic <= TOPIC_BYTES_MAX, "topic empty or too long");
    m->topic       = get_bytes(in, topic);
    size_t headers = (size_t)get(in, 4);
    expect(in, headers <= HEADERS_BYTES_MAX, "headers too long");
    m->headers = get_bytes(in, headers);
    m->body    = get_bytes(in, body);
    expect(in, headers_are_text(m->headers), "headers are not UTF-8, or hold a control character");
}

void
wire_get_hello(struct wire_in *in, struct frame *f)
{
    struct frame_hello *h = &f->hello;
    expect(in, str_eq(get_bytes(in, WIRE_MAGIC.n), WIRE_MAGIC), "not a Hearsay peer");
    h->version_min = (uint8_t)get(in, 1);
    h->version_max = (uint8_t)get(in, 1);
    expect(in, h->version_min > 0 && h->version_min <= h->version_max, "bad version range");
    h->cluster = get_text(in, 1, CLUSTER_BYTES_MAX);
    expect(in, h->cluster.n > 0, "no cluster name");
    h->addr         = get_addr(in);
    h->host         = get_text(in, 1, HOST_BYTES_MAX);
    h->nonce        = get(in, 8);
    h->capabilities = (uint32_t)get(in, 4);
}

void
wire_get_refuse(struct wire_in *in, struct frame *f)
{
    f->refuse.reason = (uint8_t)get(in, 1);
    f->refuse.text   = get_text(in, 2, WIRE_REFUSE_BYTES_MAX);
}

static void
get_member(struct wire_in *in, struct member_info *m)
{
    m->addr    = get_addr(in);
    m->host    = get_text(in, 1, HOST_BYTES_MAX);
    m->version = get(in, 8);
    m->nonce   = get(in, 8);
    m->flags   = get_flags(in, WIRE_MEMBER_FLAGS);
}

static void
get_row(struct wire_in *in, struct member_row *r, uint32_t members)
{
    r->member = (uint8_t)get(in, 1);
    expect(in, r->member < members, "row of no member");
    r->able  = get_bool(in);
    r->nonce = get(in, 8);
    r->count = get(in, 8);
    r->heard = (uint32_t)get(in, 4);
    expect(in, members >= 32 || r->heard >> members == 0, "heard of no member");
}

void
wire_get_members(struct wire_in *in, struct frame *f)
{
    struct frame_members *m = &f->members;
    m->member               = in->s->member;
    m->row                  = in->s->row;
    m->member_count         = (uint32_t)get(in, 1);
    expect(in, m->member_count <= WIRE_MEMBERS_COUNT_MAX, "too many members");
    for (uint32_t i = 0; i < m->member_count && !in->problem; i++)
        get_member(in, &in->s->member[i]);
    m->row_count = (uint32_t)get(in, 1);
    expect(in, m->row_count <= WIRE_MEMBERS_COUNT_MAX, "too many rows");
    for (uint32_t i = 0; i < m->row_count && !in->problem; i++)
        get_row(in, &in->s->row[i], m->member_count);
}

/* In the order of the list, and none that its floor tells. */
static void
get_head_gaps(struct wire_in *in, struct head *head, uint32_t heads)
{
    uint32_t count = get_count(in, 1 + 1);
    uint64_t next  = 0;
    expect(in, count > 0, "no gaps, and a flag that says so");
    for (uint32_t i = 0; i < count && !in->problem; i++) {
        uint64_t at  = get_varint(in);
        uint64_t gap = get_varint(in);
        expect(in, at >= next && at < heads, "gaps not sorted, or of no stream");
        if (in->problem)
            return;
        expect(in, gap > head[at].floor && gap <= head[at].head, "gap out of range");
        head[at].gap = gap;
        next         = at + 1;
    }
}

static void
get_deferred_counts(struct wire_in *in, struct head *head, uint32_t heads)
{
    uint64_t any = 0;
    for (uint32_t i = 0; i < heads && !in->problem; i++) {
        uint64_t count = get_varint(in);
        expect(in, count < head[i].head && count <= UINT32_MAX, "deferred count out of range");
        head[i].deferred = (uint32_t)count;
        any |= count;
    }
    expect(in, any > 0, "a flag announces deferred messages, but there are none");
}

void
wire_get_heads(struct wire_in *in, struct frame *f)
{
    struct wire_scratch *s = in->s;
    struct frame_heads  *h = &f->heads;
    h->flags               = get_flags(in, WIRE_HEADS_FLAGS);
    h->token               = get_token(in);
    h->count               = get_count(in, 8 + 1 + 1);
    if (h->count > s->head_cap) {
        s->head     = mem_resize(s->head, h->count * sizeof *s->head);
        s->head_cap = h->count;
    }
    for (uint32_t i = 0; i < h->count && !in->problem; i++) {
        struct head *at = &s->head[i];
        at->stream      = get_stream(in);
        at->head        = get_varint(in);
        at->floor       = get_varint(in);
        at->gap         = 0;
        at->deferred    = 0;
        expect(in, at->head > 0 && at->floor <= at->head, "head or floor out of range");
        expect(in, i == 0 || at[-1].stream < at->stream, "streams not sorted");
    }
    if (h->flags & HEADS_GAPS && !in->problem)
        get_head_gaps(in, s->head, h->count);
    h->hold_off = (struct mark){0};
    if (h->flags & HEADS_HOLD_OFF) {
        h->hold_off.stream = get_stream(in);
        h->hold_off.seq    = get_varint(in);
    }
    if (h->flags & HEADS_DEFERRED)
        get_deferred_counts(in, s->head, h->count);
    h->flags &= (uint8_t) ~(HEADS_GAPS | HEADS_HOLD_OFF | HEADS_DEFERRED);
    h->head = s->head;
}

/* The batch's blob: batch, messages, deps, origin, then the payload's messages as
 * they came, which topics, headers and bodies are slices of.  One copy; none of a long payload,
 * whose memory the batch takes over. */
static void
get_batch(struct wire_in *in, struct batch **batch, const struct batch *head)
{
    size_t        msg_n = head->count * sizeof(struct msg);
    size_t        dep_n = head->deps_count * sizeof(struct mark), rest = left(in);
    bool          taken = in->s->payload && rest > FRAME_BYTES_MAX;
    struct batch *b =
        blob_new_unzeroed(sizeof *b + msg_n + dep_n + head->origin.n + (taken ? 0 : rest));
    struct msg  *msg  = (struct msg *)(void *)(b + 1);
    struct mark *deps = (struct mark *)(void *)(msg + head->count);
    uint8_t     *at   = (uint8_t *)(deps + head->deps_count);

    memset(msg, 0, msg_n);
    *b      = *head;
    b->msg  = msg;
    b->deps = deps;
    if (dep_n > 0)
        memcpy(deps, in->s->mark, dep_n);
    b->origin.p = at;
    if (head->origin.n > 0)
        memcpy(at, head->origin.p, head->origin.n);
    at += head->origin.n;
    *batch = b; /* dropped by wire_decode when a problem is found below */
    if (taken) {
        blob_own(b, buf_take(in->s->payload), rest);
    } else {
        memcpy(at, in->p, rest);
        *in = (struct wire_in){.p = at, .end = at + rest, .s = in->s};
    }

    size_t bodies = 0, others = head->origin.n + dep_n;
    for (uint32_t i = 0; i < b->count && !in->problem; i++) {
        get_msg(in, &msg[i]);
        bodies += msg[i].body.n;
        others += msg[i].flags & MSG_DELETED ? 0 : msg[i].topic.n + msg[i].headers.n;
    }
    expect(in, bodies <= BATCH_BODY_BYTES_MAX || b->count == 1, "bodies of a batch too long");
    expect(in, others <= BATCH_REST_BYTES_MAX, "topics, headers and deps of a batch too long");
}

/* All that follows `head`. */
static void
get_messages(struct wire_in *in, struct batch **batch, const struct batch *head)
{
    expect(in, head->count > 0 && head->count <= BATCH_MESSAGES_MAX, "bad count of messages");
    expect(in, head->lamport_first > 0 && head->lamport_first + head->count - 1 <= STAMP_MAX,
           "stamp out of range");
    expect(in, left(in) / WIRE_MSG_BYTES_MIN >= head->count, "payload too short");
    if (in->problem)
        return;
    struct wire_in before = *in;
    get_batch(in, batch, head);
    if (in->problem || left(in) == 0 || (in->s->payload && in->s->payload->cap == 0))
        return;
    /* Fields of a later release, which would be kept for as long as the batch is. */
    before.end -= left(in);
    blob_drop(*batch);
    *in = before;
    get_batch(in, batch, head);
}

void
wire_get_push(struct wire_in *in, struct frame *f)
{
    struct batch head  = {0};
    f->push.flags      = get_flags(in, WIRE_PUSH_FLAGS);
    head.stream        = get_stream(in);
    head.first         = get_seq(in);
    head.count         = (uint32_t)get(in, 4);
    head.prev          = get_hash(in);
    head.chain         = get_hash(in);
    head.lamport_first = get_stamp(in);
    head.wall          = get_wall(in);
    head.origin        = get_text(in, 1, WIRE_ORIGIN_BYTES_MAX);
    head.deps_count    = get_marks(in);

    expect(in, head.first + head.count - 1 <= INT64_MAX, "seq out of range");
    get_messages(in, &f->push.batch, &head);
}

void
wire_get_live(struct wire_in *in, struct frame *f)
{
    struct batch head      = {0};
    struct str   followers = {0};
    f->live.flags          = get_flags(in, LIVE_ORDERED);
    head.count             = (uint32_t)get(in, 3);
    head.lamport_first     = get_stamp(in);
    head.wall              = get_wall(in);
    head.origin            = get_text(in, 1, WIRE_ORIGIN_BYTES_MAX);
    expect(in, head.origin.n > 0, "no origin");
    if (f->live.flags & LIVE_ORDERED) {
        head.deps_count = get_marks_up_to(in, LIVE_DEPS_MAX);
        followers       = get_bytes(in, head.count);
    }
    get_messages(in, &f->live.batch, &head);
    for (uint32_t i = 0; i < head.count && !in->problem; i++)
        expect(in, f->live.batch->msg[i].flags == 0, "a live message without its body");
    for (size_t i = 0; i < followers.n && !in->problem; i++) {
        expect(in, followers.p[i] <= 1, "follower neither 0 nor 1");
        ((struct msg *)(uintptr_t)f->live.batch->msg)[i].is_follower = followers.p[i];
    }
}

void
wire_get_pull(struct wire_in *in, struct frame *f)
{
    f->pull.have.count = get_marks(in);
    f->pull.have.at    = in->s->mark;
    f->pull.credit     = get(in, 8);
}

void
wire_get_credit(struct wire_in *in, struct frame *f)
{
    f->credit.bytes = get(in, 8);
}

void
wire_get_gap(struct wire_in *in, struct frame *f)
{
    struct frame_gap *g = &f->gap;
    g->stream           = get_stream(in);
    g->from             = get_seq(in);
    g->to               = get_seq(in);
    expect(in, g->from <= g->to, "gap ends before it begins");
    g->chain      = get_hash(in);
    g->stamp      = get_stamp(in);
    g->came       = get_wall(in);
    g->origin     = get_text(in, 1, WIRE_ORIGIN_BYTES_MAX);
    g->deps_count = get_marks(in);
    g->deps       = in->s->mark;
    g->expired    = left(in) >= 8 ? get(in, 8) : 0;
}

void
wire_get_latest(struct wire_in *in, struct frame *f)
{
    struct frame_latest *l = &f->latest;
    l->mark.stream         = get_stream(in);
    l->mark.seq            = get_seq(in);
    l->lamport             = get_stamp(in);
    l->wall                = get_wall(in);
    l->blob                = NULL;
    l->memory              = in->s->payload;
    get_msg(in, &l->msg);
}

void
wire_get_ping(struct wire_in *in, struct frame *f)
{
    f->ping.id    = get(in, 8);
    f->ping.reply = get_bool(in);
    f->ping.token = get_token(in);
}

void
wire_get_election(struct wire_in *in, struct frame *f)
{
    f->election.stamp = get_stamp(in);
    f->election.token = get_token(in);
}

void
wire_get_away(struct wire_in *in, struct frame *f)
{
    (void)in, (void)f;
}

void
wire_get_forget(struct wire_in *in, struct frame *f)
{
    f->forget.addr    = get_addr(in);
    f->forget.version = get(in, 8);
    f->forget.nonce   = get(in, 8);
}

void
wire_get_clocks(struct wire_in *in, struct frame *f)
{
    f->clocks.wall  = get_wall(in);
    f->clocks.stamp = get(in, 8);
}

void
wire_get_health(struct wire_in *in, struct frame *f)
{
    f->health.sync_ms        = (uint32_t)get(in, 4);
    f->health.is_slow        = get_bool(in);
    f->health.keeps_stalling = get_bool(in);
    f->health.lags           = get_bool(in);
}

void
wire_get_ages(struct wire_in *in, struct frame *f)
{
    struct anchor *at = in->s->anchor;
    f->ages           = (struct frame_ages){at, get_count(in, 8 + 1 + 1 + 1 + 1 + 8)};
    expect(in, f->ages.count <= ANCHORS_MAX, "too many ages");
    for (uint32_t i = 0; i < f->ages.count && !in->problem; i++) {
        at[i]          = (struct anchor){.mark.stream = get_stream(in)};
        at[i].mark.seq = get_varint(in);
        at[i].stamp    = get_varint(in);
        at[i].age_ms   = (int64_t)get_varint(in);
        at[i].is_bound = get_bool(in);
        at[i].wall     = get_wall(in);
        expect(in, at[i].mark.seq > 0, "seq out of range");
        expect(in, at[i].stamp <= STAMP_MAX, "stamp out of range");
        expect(in, at[i].age_ms < ANCHOR_MS_MAX, "age out of range");
    }
}

void
wire_get_part(struct wire_in *in, struct frame *f)
{
    struct frame_part *p = &f->part;
    p->flags             = get_flags(in, WIRE_PART_FLAGS);
    p->kind              = (uint8_t)get(in, 1);
    p->total             = get_varint(in);
    p->at                = get_varint(in);
    size_t n             = (size_t)get(in, 2);
    expect(in, frame_is_data(p->kind), "part of a frame that is no data");
    expect(in, p->total <= PARTS_BYTES_MAX, "frame in parts too long");
    expect(in, n <= SLICE_BYTES_MAX, "part too long");
    expect(in, (n == 0) == (p->flags == PART_GIVEN_UP), "empty part");
    expect(in, p->at <= p->total && n <= p->total - p->at, "part beyond the end of its frame");
    p->bytes = get_bytes(in, n);
}

void
wire_get_retired(struct wire_in *in, struct frame *f)
{
    struct retired *at  = in->s->retired;
    f->retired.quiet_ms = get(in, 8);
    f->retired.count    = get_count(in, 8 + 1 + 1);
    f->retired.at       = at;
    expect(in, f->retired.count <= RETIRED_SLICE_MAX, "too many retired streams");
    for (uint32_t i = 0; i < f->retired.count && !in->problem; i++) {
        at[i]       = (struct retired){.id = get_stream(in)};
        at[i].head  = get_varint(in);
        at[i].stamp = get_varint(in);
        expect(in, at[i].head > 0, "seq out of range");
        expect(in, at[i].stamp <= STAMP_MAX, "stamp out of range");
    }
}

static struct str
get_key(struct wire_in *in)
{
    size_t n = (size_t)get(in, 1);
    expect(in, n <= RECORD_KEY_BYTES_MAX, "key of a record too long");
    return get_bytes(in, in->problem ? 0 : n);
}

void
wire_get_sums(struct wire_in *in, struct frame *f)
{
    struct record_set *r   = &f->records;
    struct record_sum *sum = in->s->sum;
    r->after               = get_key(in);
    r->sums                = (uint32_t)get(in, 1);
    r->sum                 = sum;
    expect(in, 0 < r->sums && r->sums <= RECORD_SUMS_MAX, "no sums, or too many");
    for (uint32_t i = 0; i < r->sums && !in->problem; i++)
        sum[i] = (struct record_sum){get_key(in), get(in, 8)};
}

static void
get_record(struct wire_in *in, struct record *r)
{
    *r         = (struct record){.key = get_key(in)};
    r->mark    = (struct mark){get_stream(in), get_varint(in)};
    r->lamport = get_varint(in);
    r->wall    = get_wall(in);
    r->origin  = get_text(in, 1, WIRE_ORIGIN_BYTES_MAX);
    size_t n   = size_clamp(get_varint(in));
    expect(in, r->mark.seq > 0, "seq out of range");
    expect(in, r->lamport <= STAMP_MAX, "stamp out of range");
    expect(in, n <= BATCH_BODY_BYTES_MAX, "record too long");
    r->body  = get_bytes(in, in->problem ? 0 : n);
    r->ended = n == 0;
}

/* Older releases end the frame before these runs. */
static void
get_record_runs(struct wire_in *in, struct record_set *r)
{
    struct missed *run = in->s->run;
    r->run             = run;
    r->runs            = in->p < in->end ? (uint32_t)get(in, 2) : 0;
    expect(in, r->runs <= RECORD_RUNS_MAX, "too many runs");
    for (uint32_t i = 0; i < r->runs && !in->problem; i++) {
        run[i].stream = get_stream(in);
        run[i].first  = get_varint(in);
        run[i].last   = get_varint(in);
        expect(in, run[i].first > 0 && run[i].first <= run[i].last, "seq out of range");
        expect(in,
               i == 0 || run[i - 1].stream < run[i].stream ||
                   (run[i - 1].stream == run[i].stream && run[i - 1].last < run[i].first),
               "runs not sorted");
    }
}

void
wire_get_records(struct wire_in *in, struct frame *f)
{
    struct record_set  *r    = &f->records;
    struct record_span *span = in->s->span;
    struct record      *row  = in->s->record;
    r->after                 = get_key(in);
    r->upto                  = get_key(in);
    r->spans                 = (uint32_t)get(in, 1);
    r->span                  = span;
    expect(in, r->spans <= RECORD_SUMS_MAX, "too many intervals");
    for (uint32_t i = 0; i < r->spans && !in->problem; i++) {
        span[i].after = get_key(in);
        span[i].upto  = get_key(in);
    }
    r->rows = (uint32_t)get(in, 2);
    r->row  = row;
    expect(in, r->rows <= RECORD_ROWS_MAX, "too many records");
    for (uint32_t i = 0; i < r->rows && !in->problem; i++)
        get_record(in, &row[i]);
    r->seens = get_marks_up_to(in, RECORD_MARKS_MAX);
    r->seen  = in->s->mark;
    /* The flags may be missing.  Core ignores those that it does not know. */
    r->flags = in->p < in->end ? (uint8_t)get(in, 1) : 0;
    get_record_runs(in, r);
}

static struct frame_route
get_route(struct wire_in *in)
{
    struct frame_route r = {.to = get_addr(in)};
    r.from               = get_addr(in);
    r.hops               = (uint8_t)get(in, 1);
    expect(in, r.hops <= ROUTE_HOPS_MAX, "passed on too often");
    return r;
}

void
wire_get_take(struct wire_in *in, struct frame *f)
{
    struct frame_take *t = &f->take;
    t->route             = get_route(in);
    t->id                = get(in, 8);
    t->key               = get(in, 8);
    t->stamp             = get_stamp(in);
    uint8_t flags        = get_flags(in, TAKE_CLEAN | TAKE_LATE | TAKE_USER | TAKE_ADMIN);
    t->flags             = flags & (TAKE_CLEAN | TAKE_LATE);
    t->user.key          = flags & TAKE_USER ? get(in, 8) : 0;
    t->user.is_admin     = flags & TAKE_ADMIN;
    expect(in, t->user.key != 0 || flags == t->flags, "TAKE names no user");
}

static struct mark
get_mark(struct wire_in *in)
{
    struct mark m = {.stream = get(in, 8)};
    expect(in, m.stream <= INT64_MAX, "stream out of range");
    if (m.stream == 0)
        return m;
    m.seq = get_varint(in);
    expect(in, m.seq > 0, "seq out of range");
    return m;
}

static void
get_handover(struct wire_in *in, struct handover *h)
{
    struct located *at = in->s->located;
    h->kind            = (enum handover_kind)get(in, 1);
    expect(in, h->kind < HANDOVER_KIND_COUNT, "handover of no kind");
    h->stamp      = get_stamp(in);
    h->after      = get_mark(in);
    h->seen_count = get_marks(in);
    h->seen       = in->s->mark;
    h->seen_stamp = get_stamp(in);
    h->sent_count = get_count_up_to(in, 8, HANDOVER_SENT_MAX);
    h->sent       = at;
    for (uint32_t i = 0; i < h->sent_count && !in->problem; i++)
        at[i] = (struct located){.mark = get_mark(in)};
    size_t n = (size_t)get(in, 4);
    expect(in, n <= HANDOVER_BODY_BYTES_MAX, "session too long");
    h->body = get_bytes(in, in->problem ? 0 : n);
}

void
wire_get_give(struct wire_in *in, struct frame *f)
{
    f->give.route = get_route(in);
    f->give.id    = get(in, 8);
    get_handover(in, &f->give.what);
}

void
wire_get_spare(struct wire_in *in, struct frame *f)
{
    f->spare.flags  = get_flags(in, SPARE_KEPT | SPARE_BEHIND);
    f->spare.key    = get(in, 8);
    f->spare.serial = get(in, 8);
    f->spare.bytes  = get(in, 8);
    get_handover(in, &f->spare.what);
}

void
wire_get_place(struct wire_in *in, struct frame *f)
{
    f->place.origin = get_text(in, 1, WIRE_ORIGIN_BYTES_MAX);
    f->place.stamp  = get_stamp(in);
    f->place.count  = get_marks(in);
    f->place.seen   = in->s->mark;
    f->place.nonce  = 0;
    f->place.after  = (struct mark){0};
    if (left(in) < 16) /* the sender has left out both */
        return;
    f->place.nonce = get(in, 8);
    f->place.after = get_mark(in);
}

void
wire_get_group(struct wire_in *in, struct frame *f)
{
    f->group.route = get_route(in);
    size_t n       = (size_t)get(in, 4);
    expect(in, n <= GROUP_FRAME_BYTES_MAX, "text too long");
    f->group.text = get_bytes(in, in->problem ? 0 : n);
}
