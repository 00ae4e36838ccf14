/* silent_topics.c - applies `topic-retention`, at the coordinator.
 *
 * A topic that has left its log remains only in the kept stream, with at most two messages: its
 * last plain one and its last retained one.  That stream is in the order of time.  So a sweep reads
 * it from the start, up to the first message that is too young or is still in the log, and removes
 * each message whose topic has no retained message.  The older message of a topic goes first, so it
 * never takes the place of the newer one.
 *
 * Each log has one request in flight at most.  Nothing is saved, and a failed step is repeated. */
#include "jetstream/removal.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/types/types_expiry.h"
#include "jetstream/subject.h"

enum { PAUSE_MS_MIN = 1000, SWEEPS_PER_RETENTION = 8 };

struct topic_sweep {
    struct log *log;
    struct list requests;
    uint64_t    next; /* the number to examine in the kept stream; 0 between sweeps */
    struct wall
        began; /* ages are counted up to this time, so that a sweep judges alike throughout */
    struct mono paused_until;
};

static js_reply_fn on_found;

/* Sends js->text to the leader of the kept stream.  If on_reply() sends no further request, a tick
 * repeats the step after a pause. */
static void
send_call(struct topic_sweep *w, const char *call, js_reply_fn *on_reply)
{
    struct jetstream *js = w->log->js;
    w->paused_until      = mono_after(js_now(js), PAUSE_MS_MIN);
    js_send_request(js, &(struct js_request){.call     = call,
                                             .stream   = w->log->name,
                                             .is_kept  = true,
                                             .body     = buf_str(&js->text),
                                             .wait_ms  = JS_REQUEST_TIMEOUT_MS,
                                             .owner    = &w->requests,
                                             .on_reply = on_reply,
                                             .ctx      = w});
}

static void
examine_from(struct topic_sweep *w, uint64_t seq)
{
    struct buf *text = &w->log->js->text;
    w->next          = seq;
    buf_reset(text);
    buf_sayf(text, "{\"seq\":%llu,\"next_by_subj\":\"%s>\"}", (unsigned long long)seq,
             w->log->prefix);
    send_call(w, "STREAM.MSG.GET", on_found);
}

/* Returns the message of a reply, or NULL.  Its `seq` is the number that it had in the log. */
static struct message *
decode_reply(const struct topic_sweep *w, const struct nats_message *reply, struct api_answer *a)
{
    struct stream_partition partition = w->log->partition;
    partition.is_kept_stream          = true;
    api_parse_reply(reply, a);
    return a->code == API_OK ? message_from_json(&partition, json_member(&a->all, STR("message")))
                             : NULL;
}

static void
on_removed(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    struct topic_sweep *w = ctx;
    struct api_answer   a;
    (void)tag;
    api_parse_reply(reply, &a);
    if (a.code == API_OK)
        examine_from(w, w->next + 1);
}

/* Removes the message `next`, unless `retained` keeps its topic alive.  `retained` may be NULL. */
static void
remove_unless_retained(struct topic_sweep *w, struct message *retained)
{
    const struct entry e    = retained ? message_entry(retained, w->log->id) : (struct entry){0};
    struct buf        *text = &w->log->js->text;
    if (e.body.n > 0 && !entry_is_expired(&e, w->began)) {
        examine_from(w, w->next + 1);
        return;
    }
    buf_reset(text);
    buf_sayf(text, "{\"seq\":%llu,\"no_erase\":true}", (unsigned long long)w->next);
    send_call(w, "STREAM.MSG.DELETE", on_removed);
}

static void
on_retained_found(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    struct api_answer a;
    struct message   *m = decode_reply(ctx, reply, &a);
    (void)tag;
    if (a.code == API_OK || a.code == API_NO_MESSAGE)
        remove_unless_retained(ctx, m);
    blob_drop(m);
}

static void
find_retained(struct topic_sweep *w, struct str topic)
{
    struct buf *text = &w->log->js->text;
    buf_reset(text);
    buf_sayf(text, "{\"last_by_subj\":\"%s" KIND_RETAINED, w->log->prefix);
    subject_put(text, topic);
    buf_append(text, STR("\"}"));
    send_call(w, "STREAM.MSG.GET", on_retained_found);
}

static void
on_found(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    struct topic_sweep *w            = ctx;
    uint64_t            retention_ms = w->log->js->server->config->topic_retention;
    struct api_answer   a;
    struct json_members members;
    struct message     *m         = decode_reply(w, reply, &a);
    bool                is_recent = m && (m->seq >= w->log->first ||
                           w->began.ms - (int64_t)(m->stored_us / 1000) < (int64_t)retention_ms);
    (void)tag;
    if (a.code == API_NO_MESSAGE || is_recent) {
        w->next         = 0;
        w->paused_until = mono_after(w->paused_until, retention_ms / SWEEPS_PER_RETENTION);
    } else if (a.code == API_OK &&
               api_parse_object(json_member(&a.all, STR("message")), &members) &&
               api_number(&members, "seq") >= w->next) {
        w->next = api_number(&members, "seq");
        if (!m || m->topic.n == 0) /* it belongs to another program */
            examine_from(w, w->next + 1);
        else if (headers_have_retain(m->headers))
            remove_unless_retained(w, m);
        else
            find_retained(w, m->topic);
    }
    blob_drop(m);
}

void
silent_topics_tick(struct jetstream *js)
{
    if (js->server->config->topic_retention == 0 || !server_leads(js->server)) {
        silent_topics_reset(js);
        return;
    }
    if (!js->topic_sweeps) {
        js->topic_sweeps = mem_new(js->streams * sizeof *js->topic_sweeps);
        for (uint32_t i = 0; i < js->streams; i++) {
            js->topic_sweeps[i].log = &js->log[i];
            list_init(&js->topic_sweeps[i].requests);
        }
    }
    for (struct topic_sweep *w = js->topic_sweeps; w < js->topic_sweeps + js->streams; w++) {
        if (!list_is_empty(&w->requests) || !mono_reached(js_now(js), w->paused_until) ||
            w->log->state != LOG_UP || !log_has_kept(w->log, false))
            continue;
        if (w->next == 0) {
            w->next  = 1;
            w->began = server_wall(js->server);
        }
        examine_from(w, w->next);
    }
}

void
silent_topics_reset(struct jetstream *js)
{
    for (uint32_t i = 0; js->topic_sweeps && i < js->streams; i++)
        js_drop_requests(js, &js->topic_sweeps[i].requests);
    mem_free(js->topic_sweeps);
    js->topic_sweeps = NULL;
}
