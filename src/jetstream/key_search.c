/* key_search.c - finds a message by an idempotency key that its stream has forgotten.
 *
 * A stream remembers a Nats-Msg-Id only for its duplicate_window, but an MQTT client may repeat a
 * QoS 2 publish after days.  The id stays in the stored message, and the session says within which
 * seconds the first attempt was made.  So the broker reads the topic's messages of that time. */
#include "jetstream/clients.h"

#include "base/blob.h"
#include "base/mem.h"
#include "jetstream/reader.h"
#include "jetstream/subject.h"

enum { US_PER_MS = 1000 };

struct key_search {
    struct conn   *conn;
    struct reader *reader;
    struct list    requests;
    uint64_t       id_hash, until_us;
    uint64_t       poll_number; /* this poll shows a head that includes the message */
    enum err       result;
};

static void read_on(void *ctx);

static void
on_timer(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    (void)tag, (void)reply;
    read_on(ctx);
}

/* Empties the reader's queue.  Returns BUSY if the message may still follow. */
static enum err
examine_queue(const struct key_search *search)
{
    enum err result = ERR_BUSY;
    while (search->reader->queue.count > 0) {
        struct message *m = js_reader_pop(search->reader);
        if (m->id_hash == search->id_hash)
            result = ERR_OK;
        else if (result == ERR_BUSY && m->stored_us > search->until_us)
            result = ERR_NOTFOUND;
        blob_drop(m);
    }
    return result;
}

static void
read_on(void *ctx)
{
    struct key_search *search = ctx;
    struct reader     *r      = search->reader;
    const struct log  *l      = r->log;
    if (r->state != READER_IDLE)
        return;
    enum err result = examine_queue(search);
    if (result == ERR_BUSY && (l->state != LOG_UP || l->answered_poll < search->poll_number)) {
        js_send_request(l->js, &(struct js_request){.wait_ms  = JS_TICK_MS,
                                                    .owner    = &search->requests,
                                                    .on_reply = on_timer,
                                                    .ctx      = search});
    } else if (result == ERR_BUSY && r->next <= l->answered_head) {
        js_reader_read(r, r->next, l->answered_head);
    } else {
        search->result = result == ERR_OK ? ERR_OK : ERR_NOTFOUND;
        if (!conn_is_closing(search->conn))
            conn_again(search->conn);
    }
}

struct key_search *
js_begin_search(struct conn *c, struct str topic, struct str key, struct wall_span span)
{
    struct jetstream *js      = c->server->jetstream;
    struct log       *l       = &js->log[subject_stream(topic, js->streams)];
    int64_t           from_ms = span.from.ms - JS_CLOCK_SKEW_MS;
    if (server_wall(c->server).ms + JS_STORE_DELAY_MS < from_ms + (int64_t)l->dedup_ms)
        return NULL;
    struct key_search *search = mem_new(sizeof *search);
    search->conn              = c;
    search->id_hash           = publishing_id_hash(c, key);
    search->until_us          = (uint64_t)(span.until.ms + JS_STORE_DELAY_MS) * US_PER_MS;
    search->poll_number       = js->polls + 1;
    search->result            = ERR_BUSY;
    list_init(&search->requests);
    log_poll_soon(l);
    buf_reset(&js->text);
    subject_put_common(&js->text, &topic, 1);
    search->reader = js_reader_new(l, buf_str(&js->text), read_on, search);
    js_reader_search(search->reader, from_ms > 0 ? (uint64_t)from_ms * US_PER_MS : 0);
    return search;
}

enum err
js_search_result(const struct key_search *search)
{
    return search->result;
}

void
js_end_search(struct key_search *search)
{
    js_drop_requests(search->reader->log->js, &search->requests);
    js_reader_free(search->reader);
    mem_free(search);
}
