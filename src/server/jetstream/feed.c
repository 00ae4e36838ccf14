/* feed.c - keeps the newest messages of a log in memory, for all subscriptions of this broker.
 *
 * A stream republishes each message that it stores, together with its sequence number.  The broker
 * subscribes to these messages only while one of its sessions may match a topic of that log.  So a
 * broker that only publishes, or serves only a few topics, receives little.
 *
 *     OFF --> STARTING --> ON --> OFF
 *
 * In STARTING, the broker has subscribed and sent a poll.  The first message or the poll's reply,
 * whichever comes first, sets the sequence number at which the feed begins.
 *
 * Invariant: the tail holds consecutive messages.  NATS may lose a republished message, which
 * leaves a hole.  For example, if the tail ends at 7 and message 10 arrives, then 10 waits in
 * `after_hole` while a reader fetches 8 and 9.  If a hole is too large for that, the tail starts
 * again after the hole, and each session fetches the messages that it needs with its own reader. */
#include "server/jetstream/reader.h"

#include "base/blob.h"
#include "base/mem.h"
#include "io/wall_us.h"

enum {
    /* How long a feed stays on without a session, because long polls come and go. */
    LINGER_MS            = 15000,
    HOLE_MAX             = 50000, /* the largest hole that the feed fills, in messages */
    AFTER_HOLE_BYTES_MAX = 16 << 20,
    RING_FIRST           = 8,
};

/* ---- rings ---- */

struct message *
ring_at(const struct message_ring *r, uint32_t index)
{
    return r->at[(r->first + index) & (r->cap - 1)];
}

void
ring_push(struct message_ring *r, struct message *m)
{
    if (r->count == r->cap) {
        uint32_t         cap = r->cap > 0 ? 2 * r->cap : RING_FIRST;
        struct message **at  = mem_new(cap * sizeof(struct message *));
        for (uint32_t i = 0; i < r->count; i++)
            at[i] = ring_at(r, i);
        mem_free(r->at);
        r->at    = at;
        r->cap   = cap;
        r->first = 0;
    }
    r->at[(r->first + r->count++) & (r->cap - 1)] = m;
    r->bytes += blob_bytes(m);
}

struct message *
ring_pop(struct message_ring *r)
{
    struct message *m = ring_at(r, 0);
    r->first          = (r->first + 1) & (r->cap - 1);
    r->count--;
    r->bytes -= blob_bytes(m);
    return m;
}

void
ring_clear(struct message_ring *r)
{
    while (r->count > 0)
        blob_drop(ring_pop(r));
    mem_free(r->at);
    *r = (struct message_ring){0};
}

/* ---- the tail ---- */

static void
drop_oldest(struct feed *f)
{
    blob_drop(ring_pop(&f->tail));
    f->tail_floor++;
}

/* Each log gets an equal share of tail-bytes, but always keeps its newest message, however
 * large. */
static void
append_to_tail(struct log *l, struct message *m)
{
    struct feed *f     = &l->feed;
    size_t       share = l->js->server->memory.tail_bytes / l->js->streams;
    ring_push(&f->tail, m);
    js_sessions_on_message(l, m);
    f->tail_end++;
    while (f->tail.bytes > share && f->tail.count > 1)
        drop_oldest(f);
}

/* Empties the tail and continues after `seq`, skipping the messages in between. */
static void
jump_to(struct log *l, uint64_t seq)
{
    struct feed *f = &l->feed;
    js_sessions_on_jump(l);
    ring_clear(&f->tail);
    f->tail_floor = f->tail_end = seq;
}

/* Appends `m` to the tail if it is the next message, skips ahead if it is a gap, or drops it if it
 * is old.  In these cases the function takes over the reference and returns true.  Returns false if
 * earlier messages are missing; the caller then still owns `m`. */
static bool
accept_message(struct log *l, struct message *m)
{
    struct feed *f = &l->feed;
    if (m->seq > f->tail_end + 1)
        return false;
    if (m->gap_to > f->tail_end)
        jump_to(l, m->gap_to);
    if (m->seq == f->tail_end + 1)
        append_to_tail(l, m);
    else
        blob_drop(m);
    return true;
}

/* ---- holes ---- */

static void on_filled(void *ctx);

/* Moves messages from `after_hole` to the tail where possible, and starts a read for those that are
 * still missing.  The hole ends before the first waiting message or, if none waits, at `until`. */
static void
fill_hole(struct log *l, uint64_t until)
{
    struct feed *f = &l->feed;
    if (f->after_hole.count > 0)
        until = ring_at(&f->after_hole, 0)->seq - 1;
    if (until > f->tail_end + HOLE_MAX ||
        (until > f->tail_end && f->after_hole.bytes > AFTER_HOLE_BYTES_MAX))
        jump_to(l, until);
    while (f->after_hole.count > 0 && ring_at(&f->after_hole, 0)->seq <= f->tail_end + 1)
        accept_message(l, ring_pop(&f->after_hole));
    if (f->after_hole.count > 0)
        until = ring_at(&f->after_hole, 0)->seq - 1;
    if (until <= f->tail_end) {
        js_reader_free(f->hole_reader);
        f->hole_reader = NULL;
        return;
    }
    if (!f->hole_reader)
        f->hole_reader = js_reader_new(l, STR(">"), on_filled, l);
    if (f->hole_reader->state == READER_IDLE)
        js_reader_read(f->hole_reader, f->tail_end + 1, until);
}

static void
on_filled(void *ctx)
{
    struct log    *l = ctx;
    struct reader *r = l->feed.hole_reader;
    while (r->queue.count > 0) {
        struct message *m = js_reader_pop(r);
        if (!accept_message(l, m))
            blob_drop(m);
    }
    fill_hole(l, r->target);
}

/* ---- events of a feed ---- */

static void
start_feed(struct log *l, uint64_t seq)
{
    struct feed *f = &l->feed;
    f->state       = FEED_ON;
    f->start = f->tail_floor = f->tail_end = f->head_at_tick = seq;
    js_sessions_wake(l->js, UINT64_C(1) << l->partition.index);
}

void
feed_update_subscription(struct log *l)
{
    struct jetstream *js = l->js;
    buf_reset(&js->text);
    if (l->feed.state != FEED_OFF)
        buf_sayf(&js->text, "hearsay.%.*s.live.%u.>", STR_ARG(buf_str(&js->cluster)),
                 l->partition.index);
    nats_link_listen(js->link, SLOT_FEEDS + l->partition.index, buf_str(&js->text));
    js_schedule_turn(js);
}

void
feed_add_session(struct log *l)
{
    l->feed.wanted++;
    if (l->feed.state != FEED_OFF)
        return;
    l->feed.state     = FEED_STARTING;
    l->feed.wanted_at = js_now(l->js);
    feed_update_subscription(l);
    log_poll_soon(l);
}

void
feed_on_message(struct log *l, const struct nats_message *in)
{
    struct feed    *f = &l->feed;
    struct message *m =
        f->state == FEED_OFF ? NULL : message_from_nats(&l->partition, in, wall_us_now());
    if (!m)
        return;
    js_observe_stamp(l->js, m->lamport);
    if (f->state == FEED_STARTING)
        start_feed(l, m->seq - 1);
    log_raise_head(l, m->seq);
    if (f->after_hole.count == 0 && accept_message(l, m))
        return;
    if (f->after_hole.count == 0 || m->seq > ring_at(&f->after_hole, f->after_hole.count - 1)->seq)
        ring_push(&f->after_hole, m);
    else
        blob_drop(m);
    fill_hole(l, 0);
}

void
feed_on_state(struct log *l)
{
    struct feed *f = &l->feed;
    if (f->state == FEED_STARTING)
        start_feed(l, l->head);
    while (f->tail.count > 0 && f->tail_floor + 1 < l->first)
        drop_oldest(f);
}

void
feed_fini(struct log *l)
{
    struct feed *f = &l->feed;
    js_reader_free(f->hole_reader);
    f->hole_reader = NULL;
    ring_clear(&f->tail);
    ring_clear(&f->after_hole);
}

void
feed_reset(struct log *l)
{
    feed_fini(l);
    if (l->feed.state == FEED_ON)
        start_feed(l, l->head);
}

/* If the newest message was lost, no later message reveals the hole; only the log's head does.  The
 * head of the previous tick is used, so that a message that is merely on its way has time to
 * arrive. */
void
feed_tick(struct log *l)
{
    struct feed *f = &l->feed;
    if (f->state == FEED_ON && f->head_at_tick > f->tail_end)
        fill_hole(l, f->head_at_tick);
    f->head_at_tick = l->head;
    if (f->wanted > 0)
        f->wanted_at = js_now(l->js);
    if (f->state == FEED_OFF || !js_has_elapsed(l->js, f->wanted_at, LINGER_MS))
        return;
    f->state = FEED_OFF;
    feed_fini(l);
    feed_update_subscription(l);
}
