/* deletion_walk.c - finds the messages of one deletion, and counts or erases them; see removal.h.
 *
 * The logs are walked in parallel, each with one request to its leader at a time.  A pass searches
 * the log or its kept stream for one filter.  Dead letters and side records need passes of their
 * own, because they are deleted with other topics.  The kept stream comes last, when it can no
 * longer copy a deleted message from the log. */
#include "jetstream/removal.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/topics/side_record.h"
#include "jetstream/subject.h"

/* These passes go over the log, and then the same ones over the kept stream. */
enum { PASS_TOPICS, PASS_DEAD, PASS_AGAIN, PASS_NAMES, PASS_IMPORTS, PASSES };

static const char *const pass_filters[PASSES] = {"#", "$dead/#", "$again/#", NAME_TOPICS "#",
                                                 IMPORT_TOPICS "#"};

struct log_walk {
    struct deletion_walk *walk;
    struct log           *log;
    uint32_t              pass;
    uint64_t              next; /* the first number to examine, in the stream of this pass */
    uint64_t              end;  /* no later message of the log is covered */
};

static bool
is_in_kept(const struct log_walk *p)
{
    return p->pass >= PASSES;
}

static struct str
filter_of(const struct log_walk *p)
{
    const struct str filter = p->walk->set->at->filter;
    return p->pass % PASSES == PASS_TOPICS && filter.n > 0 ? filter
                                                           : str_of(pass_filters[p->pass % PASSES]);
}

static uint32_t
pass_of(struct str topic)
{
    for (uint32_t pass = PASS_DEAD; pass < PASSES; pass++) {
        const struct str filter = str_of(pass_filters[pass]);
        if (str_starts(topic, str_cut(filter, 0, filter.n - 1)))
            return pass;
    }
    return PASS_TOPICS;
}

/* Moves `next` past the numbers that the deletion cannot cover.  Returns false if none is left. */
static bool
find_candidate(struct log_walk *p)
{
    const struct deletion *d = p->walk->set->at;
    if (is_in_kept(p))
        return p->log->has_kept;
    if (d->filter.n > 0 || p->pass != PASS_TOPICS)
        return p->next <= p->end;
    uint64_t first = UINT64_MAX;
    for (const struct mark *id = d->marks; id < d->marks + d->mark_count; id++)
        if (id->stream == p->walk->js->bucket[BUCKET_RECORDS].id)
            first = p->next; /* a delayed message may have been published under any number */
        else if (id->stream == p->log->id && id->seq >= p->next && id->seq < first)
            first = id->seq;
    p->next = first;
    return first <= p->end;
}

static void
end_pass(struct log_walk *p)
{
    p->pass++;
    p->next = 1;
}

static js_reply_fn take_step, on_found;

/* Sends js->text as a request to the stream of the pass. */
static void
send_call(struct log_walk *p, const char *call, js_reply_fn *on_reply)
{
    js_send_request(p->walk->js, &(struct js_request){.call     = call,
                                                      .stream   = p->log->name,
                                                      .is_kept  = is_in_kept(p),
                                                      .body     = buf_str(&p->walk->js->text),
                                                      .wait_ms  = JS_GIVE_UP_MS / 2,
                                                      .owner    = &p->walk->requests,
                                                      .on_reply = on_reply,
                                                      .ctx      = p});
}

static void
schedule_step(struct log_walk *p, uint64_t wait_ms)
{
    js_send_request(p->walk->js, &(struct js_request){.wait_ms  = wait_ms,
                                                      .owner    = &p->walk->requests,
                                                      .on_reply = take_step,
                                                      .ctx      = p});
}

static void
take_step(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    struct log_walk *p    = ctx;
    struct buf      *text = &p->walk->js->text;
    (void)tag, (void)reply;
    while (p->pass < 2 * PASSES && !find_candidate(p))
        end_pass(p);
    if (p->pass == 2 * PASSES) {
        if (--p->walk->logs_left == 0)
            p->walk->done(p->walk->ctx);
    } else if (p->log->state != LOG_UP) {
        schedule_step(p, JS_TICK_MS);
    } else {
        buf_reset(text);
        buf_sayf(text, "{\"seq\":%llu,\"next_by_subj\":\"%s*.", (unsigned long long)p->next,
                 p->log->prefix);
        subject_put(text, filter_of(p));
        buf_append(text, STR("\"}"));
        send_call(p, "STREAM.MSG.GET", on_found);
    }
}

/* `next` has not moved, so the following step finds the message again unless it is gone. */
static void
on_erased(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    struct api_answer a;
    (void)tag;
    api_parse_reply(reply, &a);
    schedule_step(ctx, a.code == API_OK ? 0 : JS_REQUEST_TIMEOUT_MS / 2);
}

/* `next` is the number of `m` in the stream of the pass. */
static void
examine_message(struct log_walk *p, struct message *m)
{
    struct deletion_walk *w = p->walk;
    const struct entry    e = message_entry(m, p->log->id);
    bool is_covered         = pass_of(m->topic) == p->pass % PASSES && deletions_cover(w->set, &e);
    if (is_covered && w->erases) {
        if (w->set->id_count > 0 && !js_ensure_tombstone(p->log, m)) {
            schedule_step(p, 1);
            return;
        }
        buf_reset(&w->js->text);
        buf_sayf(&w->js->text, "{\"seq\":%llu}", (unsigned long long)p->next);
        send_call(p, "STREAM.MSG.DELETE", on_erased);
        return;
    }
    if (is_covered && (!is_in_kept(p) || m->seq < p->log->first) &&
        !deletions_cover(w->js->deletions, &e)) {
        w->messages++;
        w->bytes += m->headers.n + m->body.n;
    }
    p->next++;
    if (m->seq > p->end || (!is_in_kept(p) && (int64_t)(m->stored_us / 1000) - JS_STORE_DELAY_MS >
                                                  w->set->at->before.ms))
        end_pass(p);
    take_step(p, 0, NULL);
}

static void
on_found(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    struct log_walk        *p         = ctx;
    struct stream_partition partition = p->log->partition;
    struct api_answer       a;
    struct json_members     members;
    (void)tag;
    api_parse_reply(reply, &a);
    if (a.code == API_NO_MESSAGE || (a.code == API_NO_STREAM && is_in_kept(p))) {
        end_pass(p);
        take_step(p, 0, NULL);
        return;
    }
    const struct json_value *object = a.code == API_OK ? json_member(&a.all, STR("message")) : NULL;
    if (!api_parse_object(object, &members) || api_number(&members, "seq") < p->next) {
        schedule_step(p, JS_TICK_MS);
        return;
    }
    partition.is_kept_stream = is_in_kept(p);
    struct message *m        = message_from_json(&partition, object);
    p->walk->progress_at     = js_now(p->walk->js);
    p->next                  = api_number(&members, "seq") + !m;
    if (m)
        examine_message(p, m);
    else
        take_step(p, 0, NULL);
    blob_drop(m);
}

struct deletion_walk *
deletion_walk_new(struct jetstream *js, const struct deletion *d, bool erases,
                  void (*done)(void *ctx), void *ctx)
{
    char key[DELETION_KEY_BYTES];
    buf_reset(&js->text);
    const struct record   record = deletion_record(d, key, &js->text);
    struct deletion_walk *w      = mem_new(sizeof *w);

    *w = (struct deletion_walk){.js          = js,
                                .set         = deletions_add(NULL, &record, 1, &js->subject),
                                .erases      = erases,
                                .progress_at = js_now(js),
                                .done        = done,
                                .ctx         = ctx,
                                .logs_left   = js->streams,
                                .log         = mem_new(js->streams * sizeof *w->log)};
    list_init(&w->requests);
    for (uint32_t i = 0; i < js->streams; i++) {
        struct log_walk *p = &w->log[i];
        *p = (struct log_walk){.walk = w, .log = &js->log[i], .next = 1, .end = js->log[i].head};
        for (uint32_t k = 0; k < d->mark_count; k++)
            if (d->marks[k].stream == p->log->id && d->marks[k].seq > p->end)
                p->end = d->marks[k].seq;
        schedule_step(p, 0);
    }
    return w;
}

void
deletion_walk_free(struct deletion_walk *w)
{
    if (!w)
        return;
    js_drop_requests(w->js, &w->requests);
    blob_drop(w->set);
    mem_free(w->log);
    mem_free(w);
}
