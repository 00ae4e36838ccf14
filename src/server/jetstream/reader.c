#include "server/jetstream/reader.h"

#include "base/blob.h"
#include "base/mem.h"

enum {
    WINDOW_FIRST = 1,
    WINDOW_MAX   = 64,
    ROUND_BYTES  = 1 << 20,
    FEW          = 8,  /* messages to the target: all are read, which needs no leader */
    DOUBTS       = 10, /* rounds before a message that the stream counts is taken for deleted */
    LEADER_MS    = 10000,
};

enum result { RESULT_NONE, RESULT_FOUND, RESULT_MISSING };

/* With a pattern there is one get more, the probe: for the first number, without the pattern.  If
 * it skips messages then retention has removed them, and they may have matched.  A leader is also
 * asked for the target: right after its election, it may not have that yet. */
struct round {
    uint32_t        count, open;
    size_t          bytes; /* of its answers; SIZE_MAX: one did not come */
    bool            has_pattern, asks_leader;
    enum result     result[WINDOW_MAX + 2];
    struct message *message[WINDOW_MAX + 2];
};

#define TO(s) (1u << READER_##s)
static const uint8_t allowed[] = {
    [READER_IDLE]    = TO(WAITING),
    [READER_WAITING] = TO(RUNNING),
    [READER_RUNNING] = TO(IDLE) | TO(WAITING) | TO(RESTING),
    [READER_RESTING] = TO(WAITING),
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
        list_push_back(&js->readers_waiting, &r->in_state);
    if (next == READER_RESTING)
        list_push_back(&js->readers_resting, &r->in_state);
}

/* ---- the queue ---- */

static void
push(struct reader *r, struct message *m)
{
    struct jetstream *js = r->log->js;
    js->read_bytes += blob_bytes(m);
    r->next = (m->gap_to != 0 ? m->gap_to : m->seq) + 1;
    ring_push(&r->queue, m);
    if (list_is_empty(&r->holding))
        list_push_back(&js->readers_holding, &r->holding);
}

struct message *
js_reader_take(struct reader *r)
{
    struct jetstream *js = r->log->js;
    struct message   *m  = ring_take(&r->queue);
    js->read_bytes -= blob_bytes(m);
    list_remove(&r->holding);
    if (r->queue.count > 0)
        list_push_back(&js->readers_holding, &r->holding);
    return m;
}

static void
drop_queue(struct reader *r)
{
    if (r->queue.count > 0)
        r->next = ring_at(&r->queue, 0)->seq;
    r->log->js->read_bytes -= r->queue.bytes;
    ring_clear(&r->queue);
    list_remove(&r->holding);
}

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
    r->round = NULL;
}

/* The leader has no message from `next` on. */
static void
take_end(struct reader *r, bool has_pattern)
{
    if (!r->round->asks_leader) {
        r->confirms = true;
    } else if (r->log->state == LOG_UP && r->next <= r->target) {
        bool is_sure = r->failures >= DOUBTS;
        if (has_pattern && (is_sure || r->round->result[r->round->count + 1] == RESULT_FOUND))
            r->next = r->target + 1;
        else if (is_sure)
            push(r, message_gap(r->next, r->target));
    }
}

static void
chain(struct reader *r)
{
    struct round *o       = r->round;
    uint64_t      base    = r->next;
    uint32_t      used    = 0;
    size_t        largest = 1;
    if (o->has_pattern && o->result[o->count] != RESULT_FOUND) {
        if (o->result[o->count] == RESULT_MISSING)
            take_end(r, false);
        return;
    }
    if (o->has_pattern && o->message[o->count]->seq > base) {
        push(r, message_gap(base, o->message[o->count]->seq - 1));
        return;
    }
    while (r->next - base < o->count && o->result[r->next - base] == RESULT_FOUND) {
        struct message *m = o->message[r->next - base];
        if (m->seq > r->next && !o->has_pattern)
            push(r, message_gap(r->next, m->seq - 1));
        blob_keep(m);
        push(r, m);
        log_raise_head(r->log, m->seq);
        js_observe(r->log->js, m->lamport);
        largest = blob_bytes(m) > largest ? blob_bytes(m) : largest;
        used++;
    }
    if (r->next - base < o->count && o->result[r->next - base] == RESULT_MISSING)
        take_end(r, o->has_pattern);
    r->window =
        4 * used > o->count && r->next - base < 4 * (uint64_t)used ? 2 * r->window : r->window / 2;
    r->window = r->window < ROUND_BYTES / largest ? r->window : (uint32_t)(ROUND_BYTES / largest);
    r->window = r->window < 1 ? 1 : r->window > WINDOW_MAX ? WINDOW_MAX : r->window;
}

static uint64_t
middle_of(const struct reader *r)
{
    return r->next + (r->target - r->next) / 2;
}

/* In doubt it ends too early: the client gets more than it asked for, never less. */
static bool
narrow(struct reader *r)
{
    const struct message *m = r->round->message[0];
    if (r->round->result[0] == RESULT_NONE)
        return false;
    r->confirms = !m && !r->round->asks_leader && r->log->state == LOG_UP; /* the replica may lag */
    if (r->confirms)
        return false;
    if (m && m->stored_us < r->since_us)
        r->next = m->seq + 1;
    else
        r->target = middle_of(r) - 1;
    return true;
}

/* Nobody knows beforehand how long the answers are, and a server drops a client for which 64 MiB
 * wait.  So rounds run side by side only as far as the last ones were small and were answered.
 * Each round counts as at least one message of the largest size. */
static void
pace(struct jetstream *js, size_t bytes)
{
    size_t each = bytes > js->payload_bytes_max ? bytes : js->payload_bytes_max;
    size_t most = JS_ASKED_BYTES / (each > 0 ? each : 1);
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
    bool              confirmed = r->confirms, gets_on = false;
    r->confirms = false;
    if (r->since_us != 0)
        gets_on = narrow(r);
    else
        chain(r);
    pace(js, r->round->bytes);
    free_round(r);
    gets_on     = gets_on || r->next > before;
    r->failures = gets_on ? 0 : r->failures + (!r->confirms || confirmed);
    if (r->since_us != 0 && r->next > r->target)
        r->since_us = 0;
    if (gets_on && r->since_us == 0)
        enter(r, READER_IDLE);
    else
        enter(r, r->failures > 0 ? READER_RESTING : READER_WAITING);
    make_room(js, r);
    if (r->state != READER_WAITING)
        r->changed(r->ctx);
    start_waiting(js);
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
    if (o->asks_leader) {
        struct api_answer a;
        api_read(reply, &a);
        is_missing = a.code == API_NO_MESSAGE;
        if (a.code == API_OK)
            m = message_of_json(&r->log->place, json_member(&a.all, STR("message")));
    } else {
        is_missing = reply && str_eq(reply->header[NATS_HEADER_STATUS], STR("404"));
        m          = reply ? message_of(&r->log->place, reply, 0) : NULL;
    }
    if (!reply)
        r->window = 1;
    if (!reply && r->log->js->is_linked)
        r->log->leader_until = mono_after(js_now(r->log->js), o->asks_leader ? 0 : LEADER_MS);
    o->bytes          = reply && o->bytes != SIZE_MAX ? o->bytes + reply->data.n : SIZE_MAX;
    o->message[index] = m;
    o->result[index]  = m && m->seq >= from ? RESULT_FOUND
                        : is_missing        ? RESULT_MISSING
                                            : RESULT_NONE;
    if (--o->open == 0)
        end_round(r);
}

/* ---- the beginning of a round ---- */

static void
ask(struct reader *r, uint32_t index, uint64_t seq, bool has_pattern)
{
    struct jetstream *js = r->log->js;
    buf_reset(&js->text);
    buf_sayf(&js->text, "{\"seq\":%llu,\"next_by_subj\":\"", (unsigned long long)seq);
    js_put(&js->text, has_pattern ? buf_str(&r->pattern) : STR(">"));
    js_put(&js->text, STR("\"}"));
    js->counts.reads++;
    r->round->open++;
    js_ask(js, &(struct js_request){.call = r->round->asks_leader ? "STREAM.MSG.GET" : "DIRECT.GET",
                                    .stream  = r->log->name,
                                    .body    = buf_str(&js->text),
                                    .wait_ms = JS_ANSWER_MS * (r->failures > 0 ? 2 : 1),
                                    .owner   = &r->requests,
                                    .replied = on_answer,
                                    .ctx     = r,
                                    .tag     = index});
}

static void
on_floor(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    struct reader *r = ctx;
    (void)tag, (void)reply;
    free_round(r);
    if (r->since_us == 0)
        push(r, message_gap(r->next, r->log->first - 1));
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
    if (r->next < l->first || r->next > r->target) { /* the servers need not be asked */
        js_ask(l->js, &(struct js_request){.owner = &r->requests, .replied = on_floor, .ctx = r});
        return;
    }
    struct round *o = r->round = mem_new(sizeof *o);
    uint64_t      left         = r->target - r->next + 1;
    o->asks_leader = is_up && (r->confirms || !mono_reached(js_now(l->js), l->leader_until));
    if (r->since_us != 0) {
        o->count = 1;
        ask(r, 0, middle_of(r), false);
        return;
    }
    o->has_pattern = r->pattern.n > 0 && is_up && left > FEW;
    o->count       = r->confirms && is_up ? 1 : left < r->window ? (uint32_t)left : r->window;
    if (o->has_pattern && o->asks_leader)
        ask(r, o->count + 1, r->target, false);
    for (uint32_t i = 0; i < o->count; i++)
        ask(r, i, r->next + i, o->has_pattern);
    if (o->has_pattern)
        ask(r, o->count, r->next, false);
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
    while (js->is_linked && !list_is_empty(&js->readers_resting))
        enter(LIST_OF(js->readers_resting.next, struct reader, in_state), READER_WAITING);
    start_waiting(js);
}

void
js_reader_read(struct reader *r, uint64_t next, uint64_t target)
{
    CHECK(r->queue.count == 0 && next <= target);
    r->confirms &= r->next == next;
    r->next   = next;
    r->target = target;
    enter(r, READER_WAITING);
    start_waiting(r->log->js);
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

/* ---- life ---- */

void
readers_init(struct jetstream *js)
{
    js->readers_max = 1;
    list_init(&js->readers_waiting);
    list_init(&js->readers_holding);
    list_init(&js->readers_resting);
}

struct reader *
js_reader_new(struct log *l, struct str pattern, void (*changed)(void *ctx), void *ctx)
{
    struct reader *r = mem_new(sizeof *r);
    *r = (struct reader){.log = l, .changed = changed, .ctx = ctx, .window = WINDOW_FIRST};
    buf_init(&r->pattern, 0);
    if (!str_eq(pattern, STR(">"))) {
        js_put(&r->pattern, l->place.prefix);
        js_put(&r->pattern, STR("*."));
        js_put(&r->pattern, pattern);
        buf_fit(&r->pattern);
    }
    list_init(&r->in_state);
    list_init(&r->holding);
    list_init(&r->requests);
    return r;
}

/* Others that wait for its round start at the next tick. */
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
