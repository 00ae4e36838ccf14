/* reader.c - the rounds of the readers that reader.h describes.
 *
 *     IDLE --> WAITING --> RUNNING --> IDLE           the round made progress
 *                                  --> WAITING        the leader must confirm, or a search
 * continues
 *                                  --> BACKING_OFF    no progress; WAITING again at the next tick
 *
 * All readers share one limit on the rounds in flight, which adjust_concurrency() adapts, and one
 * limit on the memory of their queues. */
#include "jetstream/reader.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/topics/filter.h"
#include "jetstream/subject.h"

enum {
    WINDOW_FIRST = 1,
    WINDOW_MAX   = 64,
    /* If at most this many messages remain, all are read without the pattern, which needs no
     * confirmation by the leader. */
    UNFILTERED_MAX = 8,
    /* After this many failed rounds, a message that lies below the head but that the leader
     * does not return is considered deleted. */
    MISSING_ROUNDS_MAX = 10,
    LEADER_MS = 10000, /* how long readers ask the leader after a replica failed to reply */
};

/* NONE: no usable reply.  MISSING: the server has no such message. */
enum result { RESULT_NONE, RESULT_FOUND, RESULT_MISSING };

/* The requests of one round, and their replies.  Index i < count is the get for the sequence number
 * `next` + i.  A round with a pattern has up to two more gets, both without the pattern:
 *
 * - Index `count` asks for `next`.  If the reply is a later message, retention has removed the
 *   messages in between.  They may have matched, so the reader reports a gap.
 * - Index `count` + 1 asks for `target`, if the round goes to the leader.  Right after its
 *   election, a leader may not have that message yet, and its "no match" would then be wrong.
 *
 * If brokers remove single messages, every round has these two requests, and neither relies on a
 * certain message: the first asks for the log's oldest message, and the second for its state. */
struct round {
    uint32_t        count, pending;
    size_t          bytes; /* the size of the replies; SIZE_MAX if one timed out */
    bool            has_pattern, asks_leader;
    bool            expects_holes; /* brokers remove single messages of this log */
    enum result     result[WINDOW_MAX + 2];
    struct message *message[WINDOW_MAX + 2];
};

#define TO(s) (1u << READER_##s)
static const uint8_t allowed[] = {
    [READER_IDLE]        = TO(WAITING),
    [READER_WAITING]     = TO(RUNNING),
    [READER_RUNNING]     = TO(IDLE) | TO(WAITING) | TO(BACKING_OFF),
    [READER_BACKING_OFF] = TO(WAITING),
};

static void
enter(struct reader *r, enum reader_state next)
{
    struct jetstream *js = r->log->js;
    CHECK(allowed[r->state] & (1u << next));
    js->readers_running -= r->state == READER_RUNNING;
    js->readers_running += next == READER_RUNNING;
    r->state = next;
    list_remove(&r->in_state);
    if (next == READER_WAITING)
        list_push_back(r->is_urgent ? js->readers_waiting.next : &js->readers_waiting,
                       &r->in_state);
    if (next == READER_BACKING_OFF)
        list_push_back(&js->readers_backing_off, &r->in_state);
}

/* ---- the queue ---- */

static void
push_message(struct reader *r, struct message *m)
{
    struct jetstream *js = r->log->js;
    js->read_bytes += blob_bytes(m);
    r->next = (m->gap_to != 0 ? m->gap_to : m->seq) + 1;
    ring_push(&r->queue, m);
    if (list_is_empty(&r->holding))
        list_push_back(&js->readers_holding, &r->holding);
}

struct message *
js_reader_pop(struct reader *r)
{
    struct jetstream *js = r->log->js;
    struct message   *m  = ring_pop(&r->queue);
    js->read_bytes -= blob_bytes(m);
    list_remove(&r->holding);
    if (r->queue.count > 0)
        list_push_back(&js->readers_holding, &r->holding);
    return m;
}

/* Discards the queued messages, and moves `next` back so that they are read again. */
static void
drop_queue(struct reader *r)
{
    if (r->queue.count > 0)
        r->next = ring_at(&r->queue, 0)->seq;
    r->log->js->read_bytes -= r->queue.bytes;
    ring_clear(&r->queue);
    list_remove(&r->holding);
}

/* Drops the least recently used queues until all fit into READ_BYTES_MAX.  Stops at the queue of
 * `but`, which has just been filled. */
static void
make_room(struct jetstream *js, const struct reader *but)
{
    while (js->read_bytes > READ_BYTES_MAX) {
        struct reader *oldest = LIST_OF(js->readers_holding.next, struct reader, holding);
        if (oldest == but)
            return;
        drop_queue(oldest);
    }
}

/* ---- the end of a round ---- */

static void
free_round(struct reader *r)
{
    for (uint32_t i = 0; r->round && i < WINDOW_MAX + 2; i++)
        blob_drop(r->round->message[i]);
    mem_free(r->round);
    r->round      = NULL;
    r->pick_count = 0;
}

/* Handles a reply that says that there is no message from `next` on.  A replica may lag, so the
 * leader must confirm it.  With `may_skip`, the leader's reply counts once the leader is known to
 * have `target`.  Otherwise, the messages should exist, so they become a gap only after
 * MISSING_ROUNDS_MAX failed rounds. */
static void
handle_end_of_stream(struct reader *r, bool may_skip)
{
    if (!r->round->asks_leader) {
        r->needs_leader = true;
    } else if (r->log->state == LOG_UP && r->next <= r->target) {
        bool is_sure = r->failures >= MISSING_ROUNDS_MAX;
        if (may_skip && (is_sure || r->round->result[r->round->count + 1] == RESULT_FOUND))
            r->next = r->target + 1;
        else if (is_sure)
            push_message(r, message_new_gap(r->next, r->target));
    }
}

/* Queues the messages of a finished round in order, and adapts the window.  The window doubles if
 * more than a quarter of the gets were useful and more than a quarter of the messages passed were
 * queued; otherwise it is halved. */
static void
chain_replies(struct reader *r)
{
    struct round *o        = r->round;
    uint64_t      base     = r->next;
    uint32_t      used     = 0;
    size_t        largest  = 1;
    bool          may_skip = o->has_pattern || o->expects_holes;
    if (may_skip && o->result[o->count] != RESULT_FOUND) {
        if (o->result[o->count] == RESULT_MISSING)
            handle_end_of_stream(r, false);
        return;
    }
    if (may_skip && o->message[o->count]->seq > base) {
        push_message(r, message_new_gap(base, o->message[o->count]->seq - 1));
        return;
    }
    while (r->next - base < o->count && o->result[r->next - base] == RESULT_FOUND) {
        struct message *m = o->message[r->next - base];
        if (m->seq > r->next && !may_skip)
            push_message(r, message_new_gap(r->next, m->seq - 1));
        blob_keep(m);
        push_message(r, m);
        log_raise_head(r->log, m->seq);
        js_observe_stamp(r->log->js, m->lamport);
        largest = blob_bytes(m) > largest ? blob_bytes(m) : largest;
        used++;
    }
    if (r->next - base < o->count && o->result[r->next - base] == RESULT_MISSING)
        handle_end_of_stream(r, may_skip);
    r->window =
        4 * used > o->count && r->next - base < 4 * (uint64_t)used ? 2 * r->window : r->window / 2;
    r->window = r->window < ROUND_BYTES / largest ? r->window : (uint32_t)(ROUND_BYTES / largest);
    r->window = r->window < 1 ? 1 : r->window > WINDOW_MAX ? WINDOW_MAX : r->window;
}

/* Ordinary rounds continue from the first message that has not arrived. */
static void
queue_picks(struct reader *r)
{
    for (uint32_t i = 0; i < r->pick_count; i++) {
        struct message *m = r->round->message[i];
        if (!m || m->seq != r->pick[i])
            return;
        blob_keep(m);
        push_message(r, m);
        js_observe_stamp(r->log->js, m->lamport);
    }
}

static uint64_t
middle_of(const struct reader *r)
{
    return r->next + (r->target - r->next) / 2;
}

/* Takes one step of the binary search by time, and returns whether the range became smaller.  In
 * doubt, the search chooses the earlier half: the client may get more messages than it asked for,
 * but never fewer. */
static bool
narrow_search(struct reader *r)
{
    const struct message *m = r->round->message[0];
    if (r->round->result[0] == RESULT_NONE)
        return false;
    /* A replica that found nothing may lag, so the leader must confirm that. */
    r->needs_leader = !m && !r->round->asks_leader && r->log->state == LOG_UP;
    if (r->needs_leader)
        return false;
    if (m && m->stored_us < r->since_us)
        r->next = m->seq + 1;
    else
        r->target = middle_of(r) - 1;
    return true;
}

/* Adapts the number of rounds that may run at once, after a round whose replies had `bytes` bytes.
 * The size of replies is not known in advance, and a server disconnects a client for which 64 MiB
 * of output are waiting.  So the limit rises by one after a small round, and falls at once after a
 * large round or a timeout.  Each round counts as at least one message of the largest size. */
static void
adjust_concurrency(struct jetstream *js, size_t bytes)
{
    size_t each = bytes > js->payload_bytes_max ? bytes : js->payload_bytes_max;
    size_t most = JS_PENDING_REPLY_BYTES / (each > 0 ? each : 1);
    if (most <= js->readers_max)
        js->readers_max = most > 0 ? (uint32_t)most : 1;
    else if (js->readers_max < READS_MAX)
        js->readers_max++;
}

static void start_waiting(struct jetstream *js);

static void
end_round(struct reader *r)
{
    struct jetstream *js        = r->log->js;
    uint64_t          before    = r->next;
    bool              confirmed = r->needs_leader, has_progressed = false;
    r->needs_leader = false;
    if (r->since_us != 0)
        has_progressed = narrow_search(r);
    else if (r->pick_count > 0)
        queue_picks(r);
    else
        chain_replies(r);
    adjust_concurrency(js, r->round->bytes);
    free_round(r);
    has_progressed = has_progressed || r->next > before;
    r->failures    = has_progressed ? 0 : r->failures + (!r->needs_leader || confirmed);
    if (r->since_us != 0 && r->next > r->target)
        r->since_us = 0;
    if (has_progressed && r->since_us == 0)
        enter(r, READER_IDLE);
    else
        enter(r, r->failures > 0 ? READER_BACKING_OFF : READER_WAITING);
    make_room(js, r);
    if (r->state != READER_WAITING)
        r->changed(r->ctx);
    start_waiting(js);
}

/* A get for exactly one number costs a server less than a search.  If that message is missing, the
 * round ends there, and the first get of the next round finds out why. */
static bool
is_exact_get(const struct round *o, uint32_t index)
{
    return index > 0 && !o->has_pattern && !o->expects_holes;
}

static void
on_answer(void *ctx, uint32_t index, const struct nats_message *reply)
{
    struct reader  *r    = ctx;
    struct round   *o    = r->round;
    struct message *m    = NULL;
    uint64_t        from = r->since_us != 0   ? middle_of(r)
                           : index > o->count ? r->target
                                              : r->next + (index < o->count ? index : 0);
    bool            is_missing;
    from = o->expects_holes && index == o->count ? 1 : from;
    if (o->asks_leader) {
        struct api_answer a;
        api_parse_reply(reply, &a);
        is_missing = a.code == API_NO_MESSAGE;
        if (a.code == API_OK)
            m = message_from_json(&r->log->partition, json_member(&a.all, STR("message")));
    } else {
        is_missing = reply && str_eq(reply->header[NATS_HEADER_STATUS], STR("404"));
        m          = reply ? message_from_nats(&r->log->partition, reply, 0) : NULL;
    }
    is_missing &= !is_exact_get(o, index);
    if (!reply)
        r->window = 1;
    if (!reply && r->log->js->is_connected)
        r->log->leader_until = mono_after(js_now(r->log->js), o->asks_leader ? 0 : LEADER_MS);
    o->bytes          = reply && o->bytes != SIZE_MAX ? o->bytes + reply->data.n : SIZE_MAX;
    o->message[index] = m;
    o->result[index]  = m && m->seq >= from ? RESULT_FOUND
                        : is_missing        ? RESULT_MISSING
                                            : RESULT_NONE;
    if (--o->pending == 0)
        end_round(r);
}

static void
on_state(void *ctx, uint32_t index, const struct nats_message *reply)
{
    struct reader      *r = ctx;
    struct api_answer   a;
    struct json_members state;
    api_parse_reply(reply, &a);
    if (a.code == API_OK && api_parse_object(json_member(&a.all, STR("state")), &state) &&
        api_number(&state, "last_seq") >= r->target)
        r->round->result[index] = RESULT_FOUND;
    if (--r->round->pending == 0)
        end_round(r);
}

/* ---- the beginning of a round ---- */

static void
request_state(struct reader *r, uint32_t index)
{
    r->round->pending++;
    js_send_request(r->log->js, &(struct js_request){.call     = "STREAM.INFO",
                                                     .stream   = r->log->name,
                                                     .wait_ms  = JS_REQUEST_TIMEOUT_MS,
                                                     .owner    = &r->requests,
                                                     .on_reply = on_state,
                                                     .ctx      = r,
                                                     .tag      = index});
}

static void
request_message(struct reader *r, uint32_t index, uint64_t seq, bool has_pattern)
{
    struct jetstream *js = r->log->js;
    buf_reset(&js->text);
    buf_sayf(&js->text, "{\"seq\":%llu", (unsigned long long)seq);
    if (!is_exact_get(r->round, index)) {
        buf_append(&js->text, STR(",\"next_by_subj\":\""));
        buf_append(&js->text, has_pattern ? buf_str(&r->pattern) : STR(">"));
        buf_append(&js->text, STR("\""));
    }
    buf_append(&js->text, STR("}"));
    js->counts.reads++;
    r->round->pending++;
    js_send_request(
        js, &(struct js_request){.call    = r->round->asks_leader ? "STREAM.MSG.GET" : "DIRECT.GET",
                                 .stream  = r->log->name,
                                 .body    = buf_str(&js->text),
                                 .wait_ms = JS_REQUEST_TIMEOUT_MS * (r->failures > 0 ? 2 : 1),
                                 .owner   = &r->requests,
                                 .on_reply = on_answer,
                                 .ctx      = r,
                                 .tag      = index});
}

/* Ends a round that sent no request, because retention has removed the messages at `next`, or
 * because a search has an empty range. */
static void
on_answered_locally(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    struct reader *r = ctx;
    (void)tag, (void)reply;
    free_round(r);
    if (r->since_us == 0)
        push_message(r, message_new_gap(r->next, r->log->first - 1));
    r->since_us = r->failures = 0;
    enter(r, READER_IDLE);
    struct jetstream *js = r->log->js;
    r->changed(r->ctx);
    start_waiting(js);
}

static void
start_round(struct reader *r)
{
    const struct log *l     = r->log;
    bool              is_up = l->state == LOG_UP;
    enter(r, READER_RUNNING);
    if (r->since_us != 0 && r->next < l->first)
        r->next = l->first;
    if (r->next < l->first || r->next > r->target) { /* no request is needed */
        js_send_request(
            l->js,
            &(struct js_request){.owner = &r->requests, .on_reply = on_answered_locally, .ctx = r});
        return;
    }
    struct round *o = r->round = mem_new(sizeof *o);
    uint64_t      left         = r->target - r->next + 1;
    o->asks_leader             = is_up && (r->needs_leader || replicas_differ(l) ||
                               !mono_reached(js_now(l->js), l->leader_until));
    if (r->since_us != 0) {
        o->count = 1;
        request_message(r, 0, middle_of(r), false);
        return;
    }
    if (r->pick_count > 0) {
        o->count = r->pick_count;
        for (uint32_t i = 0; i < o->count; i++)
            request_message(r, i, r->pick[i], false);
        return;
    }
    o->has_pattern   = r->pattern.n > 0 && is_up && left > UNFILTERED_MAX;
    o->count         = r->needs_leader && is_up ? 1 : left < r->window ? (uint32_t)left : r->window;
    o->expects_holes = !l->bucket && (l->js->deletions || l->js->has_removing_rules);
    if (o->expects_holes && o->asks_leader)
        request_state(r, o->count + 1);
    else if (o->has_pattern && o->asks_leader)
        request_message(r, o->count + 1, r->target, false);
    for (uint32_t i = 0; i < o->count; i++)
        request_message(r, i, r->next + i, o->has_pattern);
    if (o->has_pattern || o->expects_holes)
        request_message(r, o->count, o->expects_holes ? l->first : r->next, false);
}

static void
start_waiting(struct jetstream *js)
{
    while (js->readers_running < js->readers_max && !list_is_empty(&js->readers_waiting))
        start_round(LIST_OF(js->readers_waiting.next, struct reader, in_state));
}

void
readers_tick(struct jetstream *js)
{
    while (js->is_connected && !list_is_empty(&js->readers_backing_off))
        enter(LIST_OF(js->readers_backing_off.next, struct reader, in_state), READER_WAITING);
    start_waiting(js);
}

void
js_reader_read(struct reader *r, uint64_t next, uint64_t target)
{
    CHECK(r->queue.count == 0 && next <= target);
    r->needs_leader &= r->next == next;
    r->next   = next;
    r->target = target;
    enter(r, READER_WAITING);
    start_waiting(r->log->js);
}

void
js_reader_pick(struct reader *r, const uint64_t *seq, uint32_t count)
{
    memcpy(r->pick, seq, count * sizeof *seq);
    r->pick_count = count > 1 ? count : 0;
    js_reader_read(r, seq[0], seq[count - 1]);
}

void
js_reader_search(struct reader *r, uint64_t since_us)
{
    r->since_us = since_us > 0 ? since_us : 1;
    r->next     = 1;
    r->target   = r->log->head;
    enter(r, READER_WAITING);
    start_waiting(r->log->js);
}

/* ---- creating and freeing ---- */

void
readers_init(struct jetstream *js)
{
    js->readers_max = 1;
    list_init(&js->readers_waiting);
    list_init(&js->readers_holding);
    list_init(&js->readers_backing_off);
}

struct reader *
js_reader_new(struct log *l, struct str pattern, void (*changed)(void *ctx), void *ctx)
{
    struct reader *r = mem_new(sizeof *r);
    *r = (struct reader){.log = l, .changed = changed, .ctx = ctx, .window = WINDOW_FIRST};
    buf_init(&r->pattern, 0);
    if (!str_eq(pattern, STR(">"))) {
        buf_append(&r->pattern, l->partition.prefix);
        buf_append(&r->pattern, STR("*."));
        buf_append(&r->pattern, pattern);
        buf_fit(&r->pattern);
    }
    list_init(&r->in_state);
    list_init(&r->holding);
    list_init(&r->requests);
    return r;
}

uint64_t
js_logs_of(const struct jetstream *js, struct str filter)
{
    return filter_is_literal(filter) ? UINT64_C(1) << subject_stream(filter, js->streams)
                                     : UINT64_MAX >> (JS_STREAMS_MAX - js->streams);
}

struct reader *
js_reader_for(struct log *l, const struct filters *filters, void (*changed)(void *ctx), void *ctx)
{
    struct str *filter = mem_new(filters->count * sizeof *filter);
    uint32_t    count  = 0;
    for (uint32_t k = 0; k < filters->count; k++)
        if (js_logs_of(l->js, filters->at[k]) >> l->partition.index & 1)
            filter[count++] = filters->at[k];
    buf_reset(&l->js->text);
    subject_put_common(&l->js->text, filter, count);
    mem_free(filter);
    return js_reader_new(l, buf_str(&l->js->text), changed, ctx);
}

/* If the reader had a round in flight, a waiting reader takes its turn at the next tick. */
void
js_reader_free(struct reader *r)
{
    if (!r)
        return;
    struct jetstream *js = r->log->js;
    js->readers_running -= r->state == READER_RUNNING;
    js_drop_requests(js, &r->requests);
    free_round(r);
    drop_queue(r);
    list_remove(&r->in_state);
    buf_fini(&r->pattern);
    mem_free(r);
}
