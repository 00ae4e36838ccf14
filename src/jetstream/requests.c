/* requests.c - sends requests to the JetStream API, and passes each reply to its callback.
 *
 * The reply subject of a request contains the request's pool handle: "_INBOX.NONCE.raHANDLE".  A
 * handle becomes invalid when its request is freed, so a reply that arrives after a timeout or a
 * cancellation finds no request and is ignored.  Publishes use the same inbox, with 'p' in place of
 * 'r' and a letter for the attempt in place of 'a'. */
#include "jetstream/jetstream_private.h"

#include "base/digits.h"

/* Callers limit their own requests to far fewer than this, so the pool never runs out. */
enum { REQUESTS_MAX = 1 << 20 };

struct request {
    struct list  in_all, in_owner;
    struct mono  deadline;
    js_reply_fn *on_reply;
    void        *ctx;
    uint32_t     tag;
    bool         was_sent; /* false for a timer */
};

void
js_requests_init(struct jetstream *js)
{
    pool_init(&js->requests, sizeof(struct request), REQUESTS_MAX);
    list_init(&js->pending);
    list_init(&js->deferred);
}

struct str
js_reply_subject(const struct jetstream *js, char kind, uint64_t handle, uint8_t attempt,
                 char room[JS_REPLY_BYTES])
{
    size_t n = strlen(js->inbox);
    memcpy(room, js->inbox, n);
    room[n++] = kind;
    room[n++] = (char)('a' + attempt % 26);
    n += digits_u64(room + n, handle);
    return (struct str){(const uint8_t *)room, n};
}

void
js_send_request(struct jetstream *js, const struct js_request *params)
{
    struct request *r = pool_take(&js->requests);
    char            reply[JS_REPLY_BYTES];
    CHECK(r);
    r->on_reply = params->on_reply;
    r->ctx      = params->ctx;
    r->tag      = params->tag;
    r->was_sent = params->call || params->message;
    r->deadline = mono_after(js_now(js), r->was_sent && !js->is_connected ? 0 : params->wait_ms);
    list_push_back(params->call || params->wait_ms > 0 ? &js->pending : &js->deferred, &r->in_all);
    list_push_back(params->owner, &r->in_owner);
    js_schedule_turn(js);
    if (params->message) {
        struct nats_message m = *params->message;
        m.reply               = js_reply_subject(js, 'r', pool_handle(r), 0, reply);
        nats_link_send(js->link, &m);
    }
    if (!params->call)
        return;
    buf_reset(&js->subject);
    buf_append(&js->subject, STR("$JS.API."));
    buf_append(&js->subject, str_of(params->call));
    buf_append(&js->subject, params->stream ? STR(".") : STR(""));
    buf_append(&js->subject, str_of(params->stream ? params->stream : ""));
    buf_append(&js->subject, params->is_kept ? STR(KEPT_SUFFIX) : STR(""));
    nats_link_send(js->link, &(struct nats_message){
                                 .subject = buf_str(&js->subject),
                                 .reply   = js_reply_subject(js, 'r', pool_handle(r), 0, reply),
                                 .data    = params->body});
}

static void
free_request(struct jetstream *js, struct request *r)
{
    list_remove(&r->in_all);
    list_remove(&r->in_owner);
    pool_give(&js->requests, r);
}

void
js_drop_requests(struct jetstream *js, struct list *owner)
{
    while (!list_is_empty(owner))
        free_request(js, LIST_OF(owner->next, struct request, in_owner));
}

static void
complete_request(struct jetstream *js, struct request *r, const struct nats_message *reply)
{
    const struct request was = *r;
    free_request(js, r);
    was.on_reply(was.ctx, was.tag, reply);
}

void
js_on_reply(struct jetstream *js, const struct nats_message *m)
{
    struct str rest = str_cut(m->subject, strlen(js->inbox), m->subject.n);
    uint64_t   handle;
    if (rest.n < 3 || !str_to_u64(str_cut(rest, 2, rest.n), &handle))
        return;
    struct request *r = rest.p[0] == 'r' ? pool_find(&js->requests, handle) : NULL;
    if (r && r->was_sent)
        complete_request(js, r, m);
    else if (rest.p[0] == 'p')
        publishing_on_ack(js, handle, (uint8_t)(rest.p[1] - 'a'), m);
}

/* Completes the requests in `from` whose deadline has passed and, with `all_sent`, all that were
 * sent.  A callback may cancel any other request or create new ones, so the due requests move to a
 * separate list before the first callback runs. */
static void
complete_due_requests(struct jetstream *js, struct list *from, bool all_sent)
{
    struct list due;
    list_init(&due);
    LIST_EACH(at, from)
    {
        const struct request *r = LIST_OF(at, struct request, in_all);
        if (!mono_reached(js_now(js), r->deadline) && !(all_sent && r->was_sent))
            continue;
        list_remove(at);
        list_push_back(&due, at);
    }
    while (!list_is_empty(&due))
        complete_request(js, LIST_OF(due.next, struct request, in_all), NULL);
}

void
js_expire_requests(struct jetstream *js, bool all)
{
    complete_due_requests(js, &js->pending, all);
}

void
js_run_deferred(struct jetstream *js)
{
    if (!list_is_empty(&js->deferred))
        complete_due_requests(js, &js->deferred, false);
}
