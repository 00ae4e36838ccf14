/* announcing.c - sends this broker's notices (notice.h) to all brokers, and receives theirs.
 *
 * A subscriber may be waiting for a notice, but each batch costs every broker about 40 bytes.  So a
 * broker sends a notice at once while it publishes little, and a batch every INTERVAL_MS otherwise.
 *
 * A batch begins with a tag that is made from the ids of all logs.  A broker ignores a batch with
 * another tag, whose numbers may belong to a stream that was deleted. */
#include "jetstream/jetstream_private.h"

#include "base/mem.h"
#include "jetstream/notice.h"

#include <stdio.h>

enum {
    INTERVAL_MS = 5,
    BURST_MS    = 16 * INTERVAL_MS, /* so many unused intervals can be saved up */
    BATCH_BYTES = 8 << 10,          /* a batch of this size is sent at once */
    TAG_BYTES   = 3,
};
static_assert((int)JS_STREAMS_MAX <= (int)NOTICE_LOGS_MAX, "a notice can name each log");

struct announcing {
    struct buf            batch;
    struct notice_context context;
    struct loop_timer     timer;
    struct mono           allowed_at; /* when the next batch may be sent */
    char                  subject[JS_NAME_BYTES];
};

static struct str
make_tag(const struct jetstream *js, uint8_t room[TAG_BYTES])
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < js->streams; i++)
        sum += js->log[i].id >> 1; /* all ids are odd */
    for (int i = 0; i < TAG_BYTES; i++, sum >>= 8)
        room[i] = (uint8_t)sum;
    return (struct str){room, TAG_BYTES};
}

static void
send_batch(void *ctx)
{
    struct jetstream  *js = ctx;
    struct announcing *a  = js->announcing;
    if (a->batch.n == 0)
        return;
    nats_link_send(js->link, &(struct nats_message){.subject = str_of(a->subject),
                                                    .data    = buf_str(&a->batch)});
    buf_reset(&a->batch);
    js_schedule_turn(js);
    if (!mono_reached(js_now(js), a->allowed_at))
        return;
    if (js_has_elapsed(js, a->allowed_at, BURST_MS))
        a->allowed_at.ms = js_now(js).ms - BURST_MS;
    a->allowed_at = mono_after(a->allowed_at, INTERVAL_MS);
}

void
announcing_add(struct log *l, uint64_t seq, struct str topic)
{
    struct jetstream  *js = l->js;
    struct announcing *a  = js->announcing;
    uint8_t            tag[TAG_BYTES];
    if (a->batch.n == 0) {
        a->context = (struct notice_context){0};
        buf_append(&a->batch, make_tag(js, tag));
        loop_timer_set(js->server->loop, &a->timer, a->allowed_at);
    }
    notice_put(&a->batch, &a->context, &(struct notice){l->partition.index, seq, topic});
    if (a->batch.n >= BATCH_BYTES || 2 * a->batch.n >= js->payload_bytes_max ||
        mono_reached(js_now(js), a->allowed_at))
        send_batch(js);
    /* The servers acknowledge a message before they republish it.  If a session wants the message,
     * the feed would therefore take it for lost; the notice comes back soon enough. */
    if (l->feed.state == FEED_ON && !js_sessions_want(js, topic))
        feed_on_notice(l, seq, topic);
}

void
announcing_on_batch(struct jetstream *js, struct str batch)
{
    struct notice_context context = {0};
    struct notice         n;
    uint8_t               tag[TAG_BYTES];
    if (!str_starts(batch, make_tag(js, tag)))
        return;
    for (batch = str_cut(batch, TAG_BYTES, batch.n); notice_get(&batch, &context, &n);)
        if (n.log_index < js->streams && js->log[n.log_index].id != 0 && n.seq > 0 &&
            n.seq <= STAMP_MAX)
            feed_on_notice(&js->log[n.log_index], n.seq, n.topic);
}

void
announcing_listen(struct jetstream *js)
{
    nats_link_listen(js->link, SLOT_NOTICES, str_of(js->announcing->subject));
}

void
announcing_init(struct jetstream *js)
{
    struct announcing *a = js->announcing = mem_new(sizeof *a);
    a->timer                              = (struct loop_timer){.fire = send_batch, .ctx = js};
    buf_init(&a->batch, 0);
    snprintf(a->subject, sizeof a->subject, "hearsay.%.*s.new", STR_ARG(buf_str(&js->cluster)));
}

void
announcing_fini(struct jetstream *js)
{
    send_batch(js);
    loop_timer_stop(js->server->loop, &js->announcing->timer);
    buf_fini(&js->announcing->batch);
    mem_free(js->announcing);
}
