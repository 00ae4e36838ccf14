/* js_ranges.c - runs the reads of front/range.h on the logs.
 *
 * A read has one scan for each log, and merges the scans by the times of their messages.  A scan
 * first narrows its sequence numbers by two binary searches.  These go by the servers' times, so
 * they leave a margin, and the message's own time then decides.
 *
 * The servers can search only forwards.  A backward scan therefore reads a chunk that ends at its
 * position, and hands out that chunk in reverse.  Chunks grow while they have few matches.  A chunk
 * with too many is abandoned for the newer half of its unread part.
 *
 * For `last`, a read counts backwards first, and then visits forwards from where it has stopped. */
#include "jetstream/heads.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/types/types_expiry.h"
#include "core/types/vector.h"
#include "front/access.h"
#include "front/deletions.h"
#include "front/range.h"
#include "jetstream/reader.h"

enum {
    RUNNING_MAX     = 8,
    WAITING_MAX     = 16384,
    SPAN_FIRST      = 16, /* sequence numbers in the first chunk */
    CHUNK_COUNT_MAX = 1024,
    CHUNK_BYTES_MAX = 1 << 20,
};

/* The current task of a scan's reader. */
enum scan_task { TASK_NONE, TASK_FIND_SINCE, TASK_FIND_UNTIL, TASK_READ };

struct scan {
    struct js_range    *range;
    struct log         *log;
    struct reader      *reader; /* NULL if the log has nothing for this range */
    enum scan_task      task;
    uint64_t            low, high; /* the numbers low < seq <= high are still to be read */
    uint64_t            end;       /* of the log, or of `upto` */
    uint64_t            span;      /* the current or next chunk has so many numbers, up to `high` */
    uint64_t            counted_low, counted_high; /* the last messages lie between these */
    struct message_ring found;
};

struct js_range {
    struct jetstream     *js;
    struct list           in_state, requests;
    struct head_wait      wait;
    uint64_t              conn, logs;
    struct range_visitor *visitor;
    struct filters       *filters;
    struct wall           since, until;
    uint32_t              last;
    size_t                brief_bytes;
    bool                  is_backward, is_counting, is_running, has_upto, is_for_writer;
    bool                  ignores_rights, has_every_topic;
    struct vector         after, upto, position, end;
    struct range_result   result;
    struct mono           progress_at;
    struct scan          *scan; /* one for each log, once the heads are known */
};

static void start_waiting(struct jetstream *js);

/* ---- the end of a read ---- */

static void
free_scans(struct js_range *r)
{
    for (uint32_t i = 0; r->scan && i < r->js->streams; i++) {
        js_reader_free(r->scan[i].reader);
        ring_clear(&r->scan[i].found);
    }
    mem_free(r->scan);
    r->scan = NULL;
}

static void
end_read(struct js_range *r, enum err err)
{
    struct jetstream *js = r->js;
    struct conn      *c  = js_find_conn(js, r->conn);
    r->result.err        = err;
    r->visitor->done(r->visitor, c, &r->result);
    if (c)
        conn_count_unsent(c);
    js->ranges.running_count -= r->is_running;
    js->ranges.count--;
    list_remove(&r->in_state);
    js_drop_requests(js, &r->requests);
    free_scans(r);
    blob_drop(r->filters);
    vector_fini(&r->after);
    vector_fini(&r->upto);
    vector_fini(&r->position);
    vector_fini(&r->end);
    mem_free(r);
    start_waiting(js);
}

static void
run_finish(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    struct js_range *r = ctx;
    (void)tag, (void)reply;
    if (!r->visitor->finish || r->visitor->finish(r->visitor))
        end_read(r, ERR_OK);
    else
        js_send_request(
            r->js, &(struct js_request){.owner = &r->requests, .on_reply = run_finish, .ctx = r});
}

static struct message *
peek_scan(const struct scan *s)
{
    if (s->found.count == 0)
        return NULL;
    return ring_at(&s->found, s->range->is_backward ? s->found.count - 1 : 0);
}

static uint64_t
position_of(const struct scan *s)
{
    const struct message *m = peek_scan(s);
    if (s->range->is_backward)
        return m ? m->seq : s->high;
    return m ? m->seq - 1 : s->low < s->high ? s->low : s->end;
}

static void
stop_visiting(struct js_range *r)
{
    enum err e = vector_copy(&r->position, &r->after);
    for (uint32_t i = 0; i < r->js->streams && e == ERR_OK; i++)
        if (position_of(&r->scan[i]) > 0)
            e = vector_raise(&r->position,
                             (struct mark){r->js->log[i].id, position_of(&r->scan[i])});
    free_scans(r);
    if (e == ERR_OK && vector_merge(&r->end, &r->after) == ERR_OK)
        run_finish(r, 0, NULL);
    else
        end_read(r, ERR_LIMIT);
}

/* ---- merging the scans ---- */

static void
begin_reading(struct scan *s)
{
    s->task = TASK_READ;
    s->span = s->span < s->high - s->low ? s->span : s->high - s->low;
    js_reader_read(s->reader, (s->range->is_backward ? s->high - s->span : s->low) + 1, s->high);
}

/* Sets *next to the scan with the next message, or to NULL at the end.  Returns false if a scan has
 * to read first. */
static bool
choose_scan(struct js_range *r, struct scan **next)
{
    bool is_known = true;
    *next         = NULL;
    for (struct scan *s = r->scan; s < r->scan + r->js->streams; s++) {
        const struct message *m = peek_scan(s);
        if (!m && s->task == TASK_NONE && s->low < s->high)
            begin_reading(s);
        is_known = is_known && s->task == TASK_NONE;
        if (m && (!*next || (m->time_us < peek_scan(*next)->time_us) != r->is_backward))
            *next = s;
    }
    return is_known;
}

static void
turn_forwards(struct js_range *r)
{
    r->is_counting = r->is_backward = false;
    for (struct scan *s = r->scan; s < r->scan + r->js->streams; s++) {
        ring_clear(&s->found);
        s->low  = s->counted_low;
        s->high = s->counted_high;
    }
}

/* Counts or visits the scan's next message.  Returns false if the pass ends here. */
static bool
take_message(struct scan *s)
{
    struct js_range *r = s->range;
    struct entry     e = message_entry(peek_scan(s), s->log->id);
    if (r->brief_bytes > 0 && e.body.n > r->brief_bytes)
        e.body.n = 0;
    if (!r->is_counting && !r->visitor->visit(r->visitor, &e))
        return false;
    blob_drop(r->is_backward ? ring_pop_newest(&s->found) : ring_pop(&s->found));
    if (!r->is_counting)
        return true;
    s->counted_low  = e.mark.seq - 1;
    s->counted_high = s->counted_high > 0 ? s->counted_high : e.mark.seq;
    return ++r->result.last_found < r->last;
}

static void
continue_read(struct js_range *r)
{
    while (r->is_counting || r->visitor->visit) {
        struct scan *next;
        if (!choose_scan(r, &next))
            return;
        if (next && take_message(next))
            continue;
        if (!r->is_counting)
            break;
        turn_forwards(r);
    }
    stop_visiting(r);
}

/* ---- one scan ---- */

/* Starts the first search that the scan needs after its current task. */
static void
search_bounds(struct scan *s)
{
    const struct js_range *r = s->range;
    if (s->task == TASK_NONE && r->since.ms > JS_CLOCK_SKEW_MS) {
        s->task = TASK_FIND_SINCE;
        js_reader_search(s->reader, (uint64_t)(r->since.ms - JS_CLOCK_SKEW_MS) * 1000);
    } else if (r->until.ms < server_wall(r->js->server).ms - JS_STORE_DELAY_MS) {
        s->task = TASK_FIND_UNTIL;
        js_reader_search(s->reader,
                         r->until.ms > 0 ? (uint64_t)(r->until.ms + JS_STORE_DELAY_MS) * 1000 : 0);
    } else {
        s->task = TASK_NONE;
    }
}

static void
collect_messages(struct scan *s, const struct conn *c)
{
    const struct js_range *r = s->range;
    while (s->reader->queue.count > 0) {
        struct message    *m = js_reader_pop(s->reader);
        const struct entry e = message_entry(m, s->log->id);
        if (m->topic.n > 0 && m->seq <= s->high && e.wall.ms >= r->since.ms &&
            e.wall.ms < r->until.ms &&
            (r->has_every_topic || filters_match(r->filters, m->topic)) &&
            (r->ignores_rights ||
             (r->is_for_writer ? conn_may_publish : conn_may_read)(c, m->topic)) &&
            !entry_is_expired(&e, server_wall(c->server)) && !server_is_deleted(c->server, &e) &&
            (!r->visitor->wants_topic || r->visitor->wants_topic(r->visitor, m->topic)))
            ring_push(&s->found, m);
        else
            blob_drop(m);
    }
}

/* `passed` is the last number of the chunk that has been read. */
static void
continue_chunk(struct scan *s, uint64_t passed)
{
    const struct message_ring *found = &s->found;
    if (passed >= s->high) {
        bool is_small = 4 * found->count < CHUNK_COUNT_MAX && 4 * found->bytes < CHUNK_BYTES_MAX;
        s->task       = TASK_NONE;
        s->high -= s->span;
        s->span *= found->count == 0 ? 4 : is_small ? 2 : 1;
    } else if (found->count > CHUNK_COUNT_MAX || found->bytes > CHUNK_BYTES_MAX) {
        ring_clear(&s->found);
        s->span = (s->high - passed + 1) / 2;
        begin_reading(s);
    } else {
        js_reader_read(s->reader, passed + 1, s->high);
    }
}

static void
on_read(void *ctx)
{
    struct scan       *s      = ctx;
    struct js_range   *r      = s->range;
    const struct conn *c      = js_find_conn(r->js, r->conn);
    uint64_t           passed = s->reader->next - 1;
    if (!c || (r->visitor->visit && server_is_output_full(c->server))) {
        end_read(r, ERR_BUSY);
        return;
    }
    if (s->reader->state != READER_IDLE) {
        if (log_refuses_clients(s->log))
            end_read(r, log_unavailable(s->log));
        return;
    }
    r->progress_at = js_now(r->js);
    collect_messages(s, c);
    if (s->task == TASK_FIND_SINCE) {
        s->low = passed > s->low ? passed : s->low;
        search_bounds(s);
    } else if (s->task == TASK_FIND_UNTIL) {
        s->high = passed < s->high ? passed : s->high;
        s->task = TASK_NONE;
    } else if (r->is_backward) {
        continue_chunk(s, passed);
    } else {
        s->low  = passed;
        s->task = TASK_NONE;
    }
    continue_read(r);
}

/* ---- the beginning of a read ---- */

static void
begin_scan(struct js_range *r, uint32_t index)
{
    struct log  *l     = &r->js->log[index];
    struct scan *s     = &r->scan[index];
    uint64_t     after = vector_seq(&r->after, l->id), upto = vector_seq(&r->upto, l->id);
    *s      = (struct scan){.range = r, .log = l, .span = SPAN_FIRST};
    s->high = s->end = r->has_upto && upto < l->head ? upto : l->head;
    s->low           = !(r->logs >> index & 1) ? s->high : after < l->first ? l->first - 1 : after;
    if (s->low >= s->high)
        return;
    s->reader = js_reader_for(l, r->filters, on_read, s);
    search_bounds(s);
}

static void
on_heads(struct head_wait *w, enum err err)
{
    struct js_range *r = LIST_OF(w, struct js_range, wait);
    if (err != ERR_OK) {
        end_read(r, err);
        return;
    }
    CHECK(vector_copy(&r->end, &r->js->heads) == ERR_OK);
    r->result.stamp = r->js->clock;
    r->progress_at  = js_now(r->js);
    r->scan         = mem_new(r->js->streams * sizeof *r->scan);
    for (uint32_t i = 0; i < r->js->streams; i++)
        begin_scan(r, i);
    continue_read(r);
}

static void
start_waiting(struct jetstream *js)
{
    while (js->ranges.running_count < RUNNING_MAX && !list_is_empty(&js->ranges.waiting) &&
           js->server->life != LIFE_CLOSED) {
        struct js_range *r = LIST_OF(js->ranges.waiting.next, struct js_range, in_state);
        list_remove(&r->in_state);
        list_push_back(&js->ranges.running, &r->in_state);
        js->ranges.running_count++;
        r->is_running = true;
        heads_refresh(js, &r->wait, r->logs, on_heads);
    }
}

enum err
js_read_range(struct conn *c, const struct range *range, struct range_visitor *visitor)
{
    struct jetstream *js = c->server->jetstream;
    if (js->ranges.count >= RUNNING_MAX + WAITING_MAX || c->server->life == LIFE_CLOSED)
        return ERR_BUSY;
    struct js_range *r = mem_new(sizeof *r);

    *r = (struct js_range){.js              = js,
                           .conn            = pool_handle(c),
                           .visitor         = visitor,
                           .filters         = filters_new(range->filter, range->filter_count),
                           .since           = range->since,
                           .until           = range->until,
                           .last            = range->last,
                           .brief_bytes     = range->brief_bytes,
                           .is_for_writer   = range->is_for_writer,
                           .ignores_rights  = range->ignores_rights,
                           .has_every_topic = range->has_every_topic,
                           .is_backward     = range->is_backward || range->last > 0,
                           .is_counting     = range->last > 0,
                           .has_upto        = range->upto};

    r->result = (struct range_result){.filter       = r->filters->at,
                                      .filter_count = r->filters->count,
                                      .lsn          = RANGE_NO_LSN,
                                      .position     = &r->position,
                                      .end          = &r->end};
    for (uint32_t i = 0; i < range->filter_count; i++)
        r->logs |= js_logs_of(js, range->filter[i]);
    if (range->after)
        CHECK(vector_copy(&r->after, range->after) == ERR_OK);
    if (range->upto)
        CHECK(vector_copy(&r->upto, range->upto) == ERR_OK);
    list_init(&r->requests);
    list_push_back(range->is_continuation ? js->ranges.waiting.next : &js->ranges.waiting,
                   &r->in_state);
    js->ranges.count++;
    start_waiting(js);
    return ERR_OK;
}

void
js_ranges_tick(struct jetstream *js)
{
    LIST_EACH(at, &js->ranges.running)
    {
        struct js_range *r = LIST_OF(at, struct js_range, in_state);
        if (r->scan && js_has_elapsed(js, r->progress_at, JS_GIVE_UP_MS))
            end_read(r, js_unavailable(js, "the servers do not answer: try again"));
    }
}

void
js_ranges_init(struct jetstream *js)
{
    list_init(&js->ranges.waiting);
    list_init(&js->ranges.running);
}

void
js_ranges_stop(struct jetstream *js)
{
    LIST_EACH(at, &js->ranges.waiting)
    {
        end_read(LIST_OF(at, struct js_range, in_state), ERR_UNAVAILABLE);
    }
    LIST_EACH(at, &js->ranges.running)
    {
        end_read(LIST_OF(at, struct js_range, in_state), ERR_UNAVAILABLE);
    }
}
