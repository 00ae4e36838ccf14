/* feed.c - keeps the newest messages of a log in memory, for all subscriptions of this broker.
 *
 * A stream republishes each message that it stores, with its sequence number, and the broker
 * receives those that match its sessions' filters (interests.c).  But NATS may lose a republished
 * message.  If message 10 arrives after 7, the broker has to know whether it has lost 8 and 9, or
 * does not want them.  So every broker announces the number and the topic of each message that it
 * has stored (announcing.c), and the feed keeps such a notice as a stub: a message that has only
 * its topic.
 *
 *     seq      7        8       9        10
 *     window   message  stub    (empty)  message
 *                       ^ tail_end
 *
 * Invariant: the tail has a message or a stub for each number, and no session wanted a stub when it
 * joined the tail.  A reader fetches a wanted stub at once, and a number without any news after a
 * tick or two.  So a lost message or notice, or a subscription that reaches the servers late, costs
 * only time.  If a hole is too large, the tail starts again after the hole.  A session uses its own
 * reader for the messages before the tail, and for older stubs.
 *
 * Other programs and earlier releases send no notices.  While they publish to a log, its feed
 * receives the whole log, which needs none.
 *
 *     OFF --> STARTING --> ON --> OFF
 *
 * In STARTING, the broker has sent a poll.  The first message or notice or the poll's reply,
 * whichever comes first, sets the sequence number at which the feed begins. */
#include "jetstream/reader.h"

#include "base/blob.h"
#include "core/topics/filter.h"
#include "io/wall_us.h"
#include "jetstream/js_live.h"

enum {
    HOLE_MAX             = 50000, /* the most slots after the tail */
    AFTER_HOLE_BYTES_MAX = 16 << 20,
    FETCH_AHEAD          = 64, /* one read also fills the holes in so many later slots */
    /* A message counts as unannounced after NOTICE_MS.  The second one within WHOLE_MS makes the
     * feed receive the whole log for that long; a single one may come from a broker that died. */
    NOTICE_MS = 3000,
    WHOLE_MS  = 60000,
    /* The tail grows backwards if so many sessions read older messages without a pause of CROWD_MS.
     */
    CROWD    = 32,
    CROWD_MS = 2000,
};

static void
wake_sessions(struct log *l)
{
    js_sessions_wake(l->js, UINT64_C(1) << l->partition.index);
}

/* ---- the tail ---- */

static size_t
share_of(const struct log *l)
{
    return l->js->server->memory.tail_bytes / l->js->streams;
}

static void
end_backfill(struct log *l)
{
    struct feed *f = &l->feed;
    if (!f->backfill)
        return;
    js_reader_free(f->backfill);
    f->backfill = NULL;
    if (f->tail_floor != f->backfill_floor)
        f->backfill_allowed_at = mono_after(js_now(l->js), JS_GIVE_UP_MS);
    window_drop_through(&f->window, f->tail_floor);
    wake_sessions(l);
}

static void
raise_floor(struct log *l, uint64_t seq)
{
    end_backfill(l);
    l->feed.tail_floor = seq;
    window_drop_through(&l->feed.window, seq);
}

/* Empties the tail and continues after `seq`, skipping the messages in between. */
static void
jump_to(struct log *l, uint64_t seq)
{
    js_sessions_on_jump(l);
    raise_floor(l, seq);
    l->feed.tail_end = seq;
}

/* Takes over `m`, a message or a stub, and keeps it if the feed knows less about its number. */
static void
accept_message(struct log *l, struct message *m)
{
    struct feed          *f   = &l->feed;
    const struct message *old = window_at(&f->window, m->seq);
    if (m->seq <= f->tail_floor || (old && !old->is_stub)) {
        blob_drop(m);
        return;
    }
    if (!old && !m->is_stub && m->lamport == 0) /* no broker has published it */
        f->whole_until = mono_after(js_now(l->js), WHOLE_MS);
    if (!old && !m->is_stub && f->unannounced_seq == 0) {
        f->unannounced_seq = m->seq;
        f->unannounced_at  = js_now(l->js);
    }
    if (m->seq > f->tail_end + HOLE_MAX ||
        (m->seq > f->tail_end + 1 && f->window.bytes > share_of(l) + AFTER_HOLE_BYTES_MAX))
        jump_to(l, m->seq - 1);
    window_put(&f->window, m->seq, m);
}

/* ---- holes ---- */

static bool
needs_fetch(struct log *l, uint64_t seq)
{
    const struct message *m = window_at(&l->feed.window, seq);
    return m ? m->is_stub && js_sessions_want(l->js, m->topic) : seq <= l->feed.overdue;
}

static void on_fetched(void *ctx);

/* Extends the tail as far as possible, and fetches what holds it up.  The tail gets an equal share
 * of tail-bytes, but always keeps its newest message, however large. */
static void
advance_tail(struct log *l)
{
    struct feed *f = &l->feed;
    for (const struct message *m;
         (m = window_at(&f->window, f->tail_end + 1)) && !needs_fetch(l, m->seq); f->tail_end++)
        js_sessions_on_message(l, m);
    while (f->window.bytes > share_of(l) && f->tail_end > f->tail_floor + 1)
        raise_floor(l, f->tail_floor + 1);
    if (!needs_fetch(l, f->tail_end + 1)) {
        js_reader_free(f->hole_reader);
        f->hole_reader = NULL;
        return;
    }
    if (!f->hole_reader)
        f->hole_reader = js_reader_new(l, STR(">"), on_fetched, l);
    if (f->hole_reader->state != READER_IDLE)
        return;
    uint64_t until = f->tail_end + FETCH_AHEAD;
    while (!needs_fetch(l, until))
        until--;
    f->hole_reader->is_urgent = true;
    js_reader_read(f->hole_reader, f->tail_end + 1, until);
}

/* A reader passes erased messages in silence.  Their slots get stubs that match no filter. */
static void
mark_erased(struct log *l, uint64_t from, uint64_t until)
{
    for (uint64_t seq = from; seq < until; seq++) {
        const struct message *m = window_at(&l->feed.window, seq);
        if (!m || m->is_stub)
            window_put(&l->feed.window, seq, message_new_stub(seq, STR("")));
    }
}

static void
on_fetched(void *ctx)
{
    struct log    *l = ctx;
    struct feed   *f = &l->feed;
    struct reader *r = f->hole_reader;
    while (r->queue.count > 0) {
        struct message *m = js_reader_pop(r);
        if (m->gap_to > f->tail_end)
            jump_to(l, m->gap_to);
        if (m->gap_to == 0)
            accept_message(l, m);
        else
            blob_drop(m);
    }
    if (r->next > f->tail_end + HOLE_MAX)
        jump_to(l, r->next - 1);
    mark_erased(l, f->tail_end + 1, r->next);
    advance_tail(l);
}

/* ---- older messages for many sessions ---- */

static void
on_backfilled(void *ctx)
{
    struct log    *l = ctx;
    struct feed   *f = &l->feed;
    struct reader *r = f->backfill;
    while (r->queue.count > 0 && ring_at(&r->queue, 0)->gap_to == 0) {
        struct message *m = js_reader_pop(r);
        if (m->seq <= f->tail_floor)
            window_put(&f->window, m->seq, m);
        else
            blob_drop(m);
    }
    if (r->queue.count > 0 || f->window.bytes > share_of(l) ||
        (r->failures > 0 && log_refuses_clients(l))) {
        end_backfill(l);
    } else if (r->next > f->tail_floor) {
        mark_erased(l, f->backfill_floor + 1, f->tail_floor + 1);
        f->tail_floor = f->backfill_floor;
        end_backfill(l);
    } else if (r->state == READER_IDLE) {
        js_reader_read(r, r->next, f->tail_floor);
    }
}

bool
feed_reach_back(struct log *l, uint64_t seen, bool is_reading)
{
    struct feed *f = &l->feed;
    if (js_has_elapsed(l->js, f->crowd_at, CROWD_MS) && !f->backfill && !is_reading)
        f->crowd = 0;
    f->crowd_at = js_now(l->js);
    f->crowd += !is_reading;
    if (f->crowd < CROWD || l->state != LOG_UP || seen + 1 < l->first ||
        !mono_reached(js_now(l->js), f->backfill_allowed_at))
        return false;
    if (f->state != FEED_ON || f->backfill)
        return !is_reading || (f->backfill && seen >= f->backfill_floor);
    uint64_t message_bytes = l->bytes / (l->messages + 1) + sizeof(struct message);
    if (f->window.bytes > share_of(l) ||
        f->tail_floor - seen > (share_of(l) - f->window.bytes) / message_bytes)
        return false;
    f->backfill_floor      = seen;
    f->backfill            = js_reader_new(l, STR(">"), on_backfilled, l);
    f->backfill->is_urgent = true;
    js_reader_read(f->backfill, seen + 1, f->tail_floor);
    return true;
}

/* ---- events of a feed ---- */

static void
start_feed(struct log *l)
{
    struct feed *f = &l->feed;
    f->state       = FEED_ON;
    f->start = f->tail_floor = f->tail_end = f->head_at_tick = f->overdue = l->head;
    wake_sessions(l);
}

void
feed_update_subscription(struct log *l)
{
    struct jetstream *js = l->js;
    buf_reset(&js->text);
    if (l->feed.is_whole)
        buf_sayf(&js->text, "%s%u.>", js->live_prefix, l->partition.index);
    nats_link_listen_in_group(js->link, SLOT_FEEDS + l->partition.index, buf_str(&js->text),
                              str_of(js->queue_group));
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
    log_poll_soon(l);
}

static void
on_news(struct log *l, struct message *m)
{
    if (l->feed.state == FEED_STARTING) {
        log_raise_head(l, m->seq - 1);
        start_feed(l);
    }
    log_raise_head(l, m->seq);
    accept_message(l, m);
    advance_tail(l);
}

void
feed_on_message(struct jetstream *js, const struct nats_message *in)
{
    struct str rest = str_cut(in->subject, strlen(js->live_prefix), in->subject.n);
    size_t     dot  = str_index(rest, '.');
    uint64_t   index;
    if (!str_to_u64(str_cut(rest, 0, dot), &index) || index >= js->streams ||
        js->log[index].feed.state == FEED_OFF)
        return;
    struct log *l = &js->log[index];
    rest          = str_cut(rest, dot + 1, rest.n);
    if (str_starts(rest, STR(KIND_LIVE))) {
        js_live_on_message(l, in, str_cut(rest, sizeof KIND_LIVE - 1, rest.n));
        return;
    }
    struct message *m = message_from_nats(&l->partition, in, wall_us_now());
    if (!m)
        return;
    js->counts.received++;
    js_observe_stamp(js, m->lamport);
    on_news(l, m);
}

void
feed_on_notice(struct log *l, uint64_t seq, struct str topic)
{
    struct feed *f = &l->feed;
    if (seq == f->unannounced_seq)
        f->unannounced_seq = 0;
    if (seq == f->missed_seq) /* its broker is only slow */
        f->wary_until = f->whole_until = js_now(l->js);
    if (f->state == FEED_OFF)
        log_raise_head(l, seq);
    else if (!window_at(&f->window, seq) && !topic_problem(topic))
        on_news(l, message_new_stub(seq, topic));
}

void
feed_on_state(struct log *l)
{
    struct feed *f = &l->feed;
    if (f->state == FEED_STARTING)
        start_feed(l);
    if (f->state == FEED_ON && f->tail_floor + 1 < l->first)
        raise_floor(l, l->first <= f->tail_end ? l->first - 1 : f->tail_end);
}

void
feed_fini(struct log *l)
{
    struct feed *f = &l->feed;
    js_reader_free(f->hole_reader);
    js_reader_free(f->backfill);
    f->hole_reader = f->backfill = NULL;
    window_clear(&f->window);
}

void
feed_reset(struct log *l)
{
    feed_fini(l);
    if (l->feed.state == FEED_ON)
        start_feed(l);
}

static void
choose_breadth(struct log *l)
{
    struct feed *f   = &l->feed;
    struct mono  now = js_now(l->js);
    if (f->unannounced_seq != 0 && js_has_elapsed(l->js, f->unannounced_at, NOTICE_MS)) {
        if (!mono_reached(now, f->wary_until))
            f->whole_until = mono_after(now, WHOLE_MS);
        f->missed_seq      = f->unannounced_seq;
        f->wary_until      = mono_after(now, WHOLE_MS);
        f->unannounced_seq = 0;
    }
    bool was_whole = f->is_whole;
    f->is_whole    = f->state != FEED_OFF &&
                  (!mono_reached(now, f->whole_until) || !interests_are_complete(l->js));
    if (f->is_whole != was_whole)
        feed_update_subscription(l);
}

/* Only the numbers up to the head of the previous tick are overdue, so that a message or notice
 * that is merely on its way has time to arrive. */
void
feed_tick(struct log *l)
{
    struct feed *f  = &l->feed;
    f->overdue      = f->head_at_tick;
    f->head_at_tick = l->head;
    if (f->state == FEED_ON && f->overdue > f->tail_end + HOLE_MAX)
        jump_to(l, f->overdue);
    if (f->state == FEED_ON)
        advance_tail(l);
    if (f->wanted > 0)
        f->wanted_at = js_now(l->js);
    if (f->state != FEED_OFF && js_has_elapsed(l->js, f->wanted_at, JS_LINGER_MS)) {
        f->state = FEED_OFF;
        feed_fini(l);
    }
    choose_breadth(l);
}
