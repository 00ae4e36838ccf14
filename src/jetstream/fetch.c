#include "jetstream/fetch.h"

#include "base/blob.h"
#include "base/mem.h"
#include "front/deletions.h"
#include "server/dispatch/dispatch.h"
#include "jetstream/reader.h"

enum {
    AHEAD = 16, /* messages that are read at once */
    /* A stream that this broker does not know is either gone, or so new that the next poll finds
       it. */
    UNKNOWN_STREAM_MS = 3000,
};

struct fetch {
    struct jetstream *js;
    uint64_t          ref;
    struct mono       opened_at;
    struct list       requests;
    struct message   *lent;          /* keeps the last entry alive */
    struct reader    *reader[AHEAD]; /* for the message i, at i % AHEAD */
    uint32_t          next, count;
    struct mark       mark[];
};

struct fetch *
js_fetch_open(struct server *s, const struct mark *marks, uint32_t count, uint64_t ref)
{
    struct fetch *f = mem_new(sizeof *f + count * sizeof *marks);
    f->js           = s->jetstream;
    f->ref          = ref;
    f->opened_at    = server_now(s);
    f->count        = count;
    list_init(&f->requests);
    memcpy(f->mark, marks, count * sizeof *marks);
    return f;
}

void
js_fetch_close(struct fetch *f)
{
    for (uint32_t i = 0; i < AHEAD; i++)
        js_reader_free(f->reader[i]);
    js_drop_requests(f->js, &f->requests);
    blob_drop(f->lent);
    mem_free(f);
}

static void
on_read(void *ctx)
{
    const struct fetch *f = ctx;
    dispatch_on_session_ready(f->js->server, f->ref);
    loop_touch(f->js->server->loop);
}

static void
on_timer(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    (void)tag, (void)reply;
    on_read(ctx);
}

/* The reader may pass an erased message without queueing a gap.  But a message beyond the head
 * cannot count as gone, because a leader that has just been elected may not show it yet. */
static bool
has_result(struct reader *r, struct mark wanted)
{
    if (wanted.seq <= r->log->head)
        return r->queue.count > 0 || r->next > wanted.seq;
    while (r->queue.count > 0)
        blob_drop(js_reader_pop(r));
    return false;
}

/* A queue may have been dropped for lack of memory.  Only the next message is then read again. */
static void
start_reads(struct fetch *f)
{
    for (uint32_t i = f->next; i < f->count && i < f->next + AHEAD; i++) {
        struct reader **r = &f->reader[i % AHEAD];
        struct log     *l = js_find_log(f->js, f->mark[i].stream);
        if (!l || (*r && i != f->next))
            continue;
        if (!*r)
            *r = js_reader_new(l, STR(">"), on_read, f);
        if ((*r)->state == READER_IDLE && !has_result(*r, f->mark[i]))
            js_reader_read(*r, f->mark[i].seq, f->mark[i].seq);
    }
}

/* Returns true if a stream that this broker does not know has ceased to exist. */
static bool
knows_all_streams(const struct fetch *f)
{
    for (uint32_t i = 0; i < f->js->streams; i++)
        if (f->js->log[i].state != LOG_UP)
            return false;
    return js_has_elapsed(f->js, f->opened_at, UNKNOWN_STREAM_MS);
}

enum err
js_fetch_next(struct fetch *f, struct entry *entry)
{
    if (f->next == f->count)
        return ERR_MORE;
    const struct mark mark     = f->mark[f->next];
    struct reader   **r        = &f->reader[f->next % AHEAD];
    bool              is_known = js_find_log(f->js, mark.stream);
    start_reads(f);
    if (!is_known && list_is_empty(&f->requests))
        js_send_request(f->js, &(struct js_request){.wait_ms  = JS_TICK_MS,
                                                    .owner    = &f->requests,
                                                    .on_reply = on_timer,
                                                    .ctx      = f});
    if (is_known ? !has_result(*r, mark) : !knows_all_streams(f))
        return ERR_BUSY;
    blob_drop(f->lent);
    f->lent =
        is_known && (*r)->queue.count > 0 ? js_reader_pop(*r) : message_new_gap(mark.seq, mark.seq);
    *entry = message_entry(f->lent, mark.stream);
    if (entry->mark.seq != mark.seq || entry->topic.n == 0 ||
        server_is_deleted(f->js->server, entry))
        *entry = (struct entry){.mark = mark, .gap_to = mark.seq};
    js_reader_free(*r);
    *r = NULL;
    f->next++;
    return ERR_OK;
}
