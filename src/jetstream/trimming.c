/* trimming.c - applies `keep` and the `retention` of topics, at the coordinator.
 *
 * A NATS stream has the same limits for all its subjects.  So the coordinator follows the topics of
 * each such rule with a reader for each log, remembers the number and the time of their messages,
 * and asks the servers to remove those that the rule no longer allows.  It never removes a topic's
 * newest or retained message.
 *
 * Nothing of this is saved.  A new coordinator, or one with new rules, reads what the logs still
 * have of these topics.  A failure therefore only delays a removal. */
#include "jetstream/removal.h"

#include "base/blob.h"
#include "base/mem.h"
#include "jetstream/reader.h"

enum {
    FOLLOW_MS       = 1000,      /* the pause of a reader that has reached the head */
    BYTES_MAX       = 256 << 20, /* beyond this, further messages are not remembered, and stay */
    DUE_MAX         = 4096,      /* the readers pause while so many removals wait */
    REMOVALS_MAX    = 64,        /* requests in flight */
    TOPICS_PER_TICK = 2000,      /* whose oldest message is checked for its age */
};

struct kept_message {
    uint64_t    seq;
    struct wall stored;
};

struct trimmed_topic {
    struct list            in_all;
    const struct follower *follower;
    struct buf             kept;         /* an array of struct kept_message, oldest first */
    uint64_t               retained_seq; /* or 0 */
    bool                   is_spared;    /* the retained message has left `kept`, but not the log */
    struct str             name;         /* lies behind this struct */
};

/* Reads the messages of one rule in one log. */
struct follower {
    const struct topic_rule *rule;
    struct log              *log;
    struct reader           *reader;
    struct mono              paused_until;
};

struct removal {
    struct log *log; /* NULL in a free slot */
    uint64_t    seq;
};

struct trimming {
    struct map      by_name;
    struct list     topics, requests;
    size_t          bytes;
    bool            is_limit_logged;
    struct buf      due; /* an array of struct removal */
    struct removal  in_flight[REMOVALS_MAX];
    uint32_t        follower_count;
    struct follower follower[];
};

/* ---- removing ---- */

static void
queue_removal(struct removal r)
{
    if (r.seq >= r.log->first)
        buf_append(&r.log->js->trimming->due, (struct str){(const uint8_t *)&r, sizeof r});
}

static js_reply_fn on_removed;

static void
send_removals(struct jetstream *js)
{
    struct trimming *t = js->trimming;
    for (uint32_t i = 0; i < REMOVALS_MAX && t->due.n > 0; i++) {
        struct removal r;
        if (t->in_flight[i].log)
            continue;
        memcpy(&r, buf_str(&t->due).p, sizeof r);
        if (r.log->state != LOG_UP)
            return;
        buf_consume(&t->due, sizeof r);
        t->in_flight[i] = r;
        buf_reset(&js->text);
        buf_sayf(&js->text, "{\"seq\":%llu,\"no_erase\":true}", (unsigned long long)r.seq);
        js_send_request(js, &(struct js_request){.call     = "STREAM.MSG.DELETE",
                                                 .stream   = r.log->name,
                                                 .body     = buf_str(&js->text),
                                                 .wait_ms  = JS_REQUEST_TIMEOUT_MS,
                                                 .owner    = &t->requests,
                                                 .on_reply = on_removed,
                                                 .ctx      = js,
                                                 .tag      = i});
    }
}

static void
on_removed(void *ctx, uint32_t index, const struct nats_message *reply)
{
    struct jetstream    *js = ctx;
    const struct removal r  = js->trimming->in_flight[index];
    struct api_answer    a;
    api_parse_reply(reply, &a);
    js->trimming->in_flight[index].log = NULL;
    if (a.code == API_OK || a.code == API_NO_SEQUENCE || a.code == API_NOT_REMOVABLE)
        send_removals(js);
    else
        queue_removal(r); /* the next tick sends it again */
}

/* ---- topics ---- */

static void
free_topic(struct trimming *t, struct trimmed_topic *topic)
{
    t->bytes -= sizeof *topic + topic->name.n + topic->kept.cap;
    map_remove(&t->by_name, hash64(topic->name), topic);
    list_remove(&topic->in_all);
    buf_fini(&topic->kept);
    mem_free(topic);
}

/* Queues the removals that are due, and forgets a topic that has left its log. */
static void
trim_topic(struct trimmed_topic *topic, struct wall now)
{
    const struct topic_rule *rule = topic->follower->rule;
    struct log              *l    = topic->follower->log;
    struct kept_message      m;
    for (; topic->kept.n > 0; buf_consume(&topic->kept, sizeof m)) {
        size_t count = topic->kept.n / sizeof m;
        memcpy(&m, buf_str(&topic->kept).p, sizeof m);
        bool is_surplus = rule->keep > 0 && count > rule->keep;
        bool is_old     = rule->retention_ms > 0 && count > 1 &&
                      now.ms - m.stored.ms >= (int64_t)rule->retention_ms;
        if (!is_surplus && !is_old && m.seq >= l->first)
            return;
        if (m.seq == topic->retained_seq)
            topic->is_spared = true;
        else
            queue_removal((struct removal){l, m.seq});
    }
    free_topic(l->js->trimming, topic);
}

static bool
has_name(const void *topic, const void *name)
{
    return str_eq(((const struct trimmed_topic *)topic)->name, *(const struct str *)name);
}

static struct trimmed_topic *
new_topic(struct trimming *t, const struct follower *f, struct str name)
{
    struct trimmed_topic *topic = mem_new(sizeof *topic + name.n);
    uint8_t              *text  = (uint8_t *)(topic + 1);
    topic->follower             = f;
    topic->name                 = str_copy(&text, name);
    buf_init(&topic->kept, 0);
    list_push_back(&t->topics, &topic->in_all);
    map_add(&t->by_name, hash64(name), topic);
    t->bytes += sizeof *topic + name.n;
    return topic;
}

static void
remember_message(struct trimming *t, const struct follower *f, const struct message *m)
{
    const struct kept_message kept  = {m->seq, {(int64_t)(m->stored_us / 1000)}};
    struct trimmed_topic     *topic = map_find(&t->by_name, hash64(m->topic), has_name, &m->topic);
    if (t->bytes > BYTES_MAX && (!topic || topic->kept.n + sizeof kept > topic->kept.cap)) {
        if (!t->is_limit_logged)
            tracef(TRACE_WARN,
                   "jetstream: too many messages fall under keep or a topic's retention, so some "
                   "stay until the stream's retention: narrow these rules");
        t->is_limit_logged = true;
        return;
    }
    topic = topic ? topic : new_topic(t, f, m->topic);
    if (headers_have_retain(m->headers)) {
        if (topic->is_spared)
            queue_removal((struct removal){f->log, topic->retained_seq});
        topic->retained_seq = m->seq;
        topic->is_spared    = false;
    }
    t->bytes -= topic->kept.cap;
    buf_append(&topic->kept, (struct str){(const uint8_t *)&kept, sizeof kept});
    t->bytes += topic->kept.cap;
    trim_topic(topic, server_wall(f->log->js->server));
}

/* ---- following the logs ---- */

static void
continue_reading(struct follower *f)
{
    struct jetstream *js   = f->log->js;
    uint64_t          next = f->reader->next > f->log->first ? f->reader->next : f->log->first;
    if (f->reader->state == READER_IDLE && f->log->state == LOG_UP && next <= f->log->head &&
        mono_reached(js_now(js), f->paused_until) &&
        js->trimming->due.n < DUE_MAX * sizeof(struct removal))
        js_reader_read(f->reader, next, f->log->head);
}

static void
on_read(void *ctx)
{
    struct follower  *f  = ctx;
    struct jetstream *js = f->log->js;
    while (f->reader->queue.count > 0) {
        struct message *m = js_reader_pop(f->reader);
        if (m->topic.n > 0 && rules_find(&js->rules, m->topic) == f->rule)
            remember_message(js->trimming, f, m);
        blob_drop(m);
    }
    if (f->reader->next > f->reader->target)
        f->paused_until = mono_after(js_now(js), FOLLOW_MS);
    send_removals(js);
    continue_reading(f);
}

static struct trimming *
new_trimming(struct jetstream *js)
{
    struct trimming *t = mem_new(sizeof *t + sizeof *t->follower * js->rules.count * js->streams);
    map_init(&t->by_name);
    list_init(&t->topics);
    list_init(&t->requests);
    buf_init(&t->due, 0);
    for (const struct topic_rule *rule = js->rules.at; rule < js->rules.at + js->rules.count;
         rule++) {
        struct filters *filters = filters_new(&rule->filter, 1);
        for (uint32_t i = 0; i < js->streams; i++) {
            if (!rule_removes(rule) || !(js_logs_of(js, rule->filter) >> i & 1))
                continue;
            struct follower *f = &t->follower[t->follower_count++];

            *f = (struct follower){rule, &js->log[i],
                                   .reader = js_reader_for(&js->log[i], filters, on_read, f)};
        }
        blob_drop(filters);
    }
    return t;
}

void
trimming_tick(struct jetstream *js)
{
    if (!js->has_removing_rules || !server_leads(js->server)) {
        trimming_reset(js);
        return;
    }
    struct trimming *t = js->trimming = js->trimming ? js->trimming : new_trimming(js);
    for (size_t i = 0; i < TOPICS_PER_TICK && i < t->by_name.count; i++) {
        struct trimmed_topic *topic = LIST_OF(t->topics.next, struct trimmed_topic, in_all);
        list_remove(&topic->in_all);
        list_push_back(&t->topics, &topic->in_all);
        trim_topic(topic, server_wall(js->server));
    }
    send_removals(js);
    for (uint32_t i = 0; i < t->follower_count; i++)
        continue_reading(&t->follower[i]);
}

void
trimming_reset(struct jetstream *js)
{
    struct trimming *t = js->trimming;
    if (!t)
        return;
    LIST_EACH(at, &t->topics)
    {
        free_topic(t, LIST_OF(at, struct trimmed_topic, in_all));
    }
    for (uint32_t i = 0; i < t->follower_count; i++)
        js_reader_free(t->follower[i].reader);
    js_drop_requests(js, &t->requests);
    map_fini(&t->by_name);
    buf_fini(&t->due);
    mem_free(t);
    js->trimming = NULL;
}
