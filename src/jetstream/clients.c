#include "jetstream/clients.h"

#include "base/blob.h"
#include "base/mem.h"
#include "jetstream/bucket.h"

#include <stdio.h>

enum { KEY_BYTES = 32, HEADER_BYTES = 1024 };

enum call_kind { CALL_GET, CALL_SET, CALL_CLEAR, CALL_FETCH, CALL_ASK };

/* One call of the store that waits for its reply. */
struct call {
    struct list    link, requests;
    struct log    *log;
    store_replied *done;
    uint64_t       ref;
    struct mark    mark; /* the message that CALL_FETCH wants */
};

/* ---- replies ---- */

static void
on_reply(void *ctx, uint32_t kind, const struct nats_message *in)
{
    struct call       *call  = ctx;
    struct log        *l     = call->log;
    struct store_reply reply = {.err = ERR_NOTFOUND, .value = STR("")};
    struct message    *m     = NULL;
    struct entry       entry;
    if (kind == CALL_SET || kind == CALL_CLEAR)
        reply.err = bucket_parse_revision(l, in, &reply.revision);
    else if (kind != CALL_ASK)
        reply.err = bucket_parse_value(l, in, &m);
    /* A leader that has just been elected may not have applied the last writes yet. */
    if (reply.err == ERR_NOTFOUND && l->state != LOG_UP)
        reply.err = ERR_UNAVAILABLE;
    if (kind == CALL_CLEAR && reply.err == ERR_OK)
        bucket_remove(l, reply.revision);
    if (m && kind == CALL_GET) {
        reply.revision = m->seq;
        if (m->body.n > 0 && str_starts(m->topic, STR(SESSION_KEYS)))
            reply.value = m->body;
    } else if (m && m->topic.n > 0 && m->seq == call->mark.seq) {
        entry         = message_entry(m, call->mark.stream);
        reply.message = &entry;
    }
    call->done(l->js->server, call->ref, &reply);
    blob_drop(m);
    list_remove(&call->link);
    mem_free(call);
}

static struct js_request
begin_call(struct log *l, enum call_kind kind, store_replied *done, uint64_t ref)
{
    struct call *call = mem_new(sizeof *call);
    *call             = (struct call){.log = l, .done = done, .ref = ref};
    list_init(&call->requests);
    list_push_back(&l->js->store_calls, &call->link);
    return (struct js_request){
        .owner = &call->requests, .on_reply = on_reply, .ctx = call, .tag = kind};
}

/* ---- values ---- */

static struct log *
bucket_of(const struct server *s)
{
    return &s->jetstream->bucket[BUCKET_CLIENTS];
}

static struct str
make_key(uint64_t key, char room[KEY_BYTES])
{
    snprintf(room, KEY_BYTES, SESSION_KEYS "%016llx", (unsigned long long)key);
    return str_of(room);
}

/* Without its lease, the broker would be taken for dead. */
static const char *
find_problem(const struct server *s)
{
    const struct log *records = &s->jetstream->bucket[BUCKET_RECORDS];
    if (records->state == LOG_UNKNOWN)
        return records->why;
    return log_refuses_clients(bucket_of(s)) ? bucket_of(s)->why : NULL;
}

static bool
is_full(const struct server *s)
{
    return js_is_full(s->jetstream);
}

static enum err
publish_will(struct server *s, const struct publish_args *args)
{
    s->jetstream->may_use_reserve = js_free_bytes(s->jetstream) >= s->config->disk_reserve / 2;
    enum err e                    = server_publish_own(s, args);
    s->jetstream->may_use_reserve = false;
    return e;
}

static size_t
get_value_bytes_max(const struct server *s)
{
    size_t all = s->jetstream->payload_bytes_max;
    all        = all < BODY_BYTES_MAX ? all : BODY_BYTES_MAX;
    return all > HEADER_BYTES ? all - HEADER_BYTES : 0;
}

static void
get_value(struct server *s, uint64_t key, store_replied *done, uint64_t ref)
{
    char room[KEY_BYTES];
    bucket_get(bucket_of(s), make_key(key, room), begin_call(bucket_of(s), CALL_GET, done, ref));
}

static void
get_next_value(struct server *s, uint64_t revision, store_replied *done, uint64_t ref)
{
    bucket_get_next(bucket_of(s), STR(">"), revision + 1,
                    begin_call(bucket_of(s), CALL_GET, done, ref));
}

static void
set_value(struct server *s, uint64_t key, struct str value, uint64_t expected, store_replied *done,
          uint64_t ref)
{
    char room[KEY_BYTES];
    bucket_set(bucket_of(s), make_key(key, room), value, expected,
               begin_call(bucket_of(s), value.n > 0 ? CALL_SET : CALL_CLEAR, done, ref));
}

static void
fetch_message(struct server *s, struct mark mark, store_replied *done, uint64_t ref)
{
    struct jetstream *js = s->jetstream;
    uint32_t          i  = 0;
    while (i < js->streams && js->log[i].id != mark.stream)
        i++;
    if (i == js->streams) { /* the stream has been deleted, so a timer reports NOTFOUND */
        const struct js_request timer = begin_call(bucket_of(s), CALL_ASK, done, ref);
        js_send_request(js, &timer);
        return;
    }
    struct js_request request          = begin_call(&js->log[i], CALL_FETCH, done, ref);
    ((struct call *)request.ctx)->mark = mark;
    buf_reset(&js->text);
    buf_sayf(&js->text, "{\"seq\":%llu}", (unsigned long long)mark.seq);
    request.call    = "STREAM.MSG.GET";
    request.stream  = js->log[i].name;
    request.body    = buf_str(&js->text);
    request.wait_ms = JS_REQUEST_TIMEOUT_MS;
    js_send_request(js, &request);
}

/* ---- messages between brokers ---- */

static struct str
make_subject(struct jetstream *js, uint64_t nonce)
{
    buf_reset(&js->subject);
    buf_sayf(&js->subject, "hearsay.%.*s.release.%016llx", STR_ARG(buf_str(&js->cluster)),
             (unsigned long long)nonce);
    return buf_str(&js->subject);
}

/* Only a server replies to this request, if nobody listens.  The holder answers on the asker's own
 * subject, because brokers need no permission to publish to inboxes. */
static void
ask_release(struct server *s, const struct claim_name *claim, store_replied *done, uint64_t ref)
{
    struct jetstream *js      = s->jetstream;
    struct js_request request = begin_call(bucket_of(s), CALL_ASK, done, ref);
    buf_reset(&js->text);
    buf_sayf(&js->text, "{\"key\":%llu,\"claim\":%llu,\"asker\":%llu}",
             (unsigned long long)claim->key, (unsigned long long)claim->id,
             (unsigned long long)js->nonce);
    const struct nats_message m = {.subject = make_subject(js, claim->holder),
                                   .data    = buf_str(&js->text)};
    request.message             = &m;
    request.wait_ms             = js_is_holder_dead(s, claim->holder) ? 0 : JS_REQUEST_TIMEOUT_MS;
    js_send_request(js, &request);
}

static void
confirm_release(struct server *s, uint64_t asker, uint64_t key)
{
    struct jetstream *js = s->jetstream;
    buf_reset(&js->text);
    buf_sayf(&js->text, "{\"key\":%llu}", (unsigned long long)key);
    nats_link_send(js->link, &(struct nats_message){.subject = make_subject(js, asker),
                                                    .data    = buf_str(&js->text)});
    js_schedule_turn(js);
}

void
js_clients_listen(struct jetstream *js)
{
    nats_link_listen(js->link, SLOT_CLIENTS, make_subject(js, js->nonce));
}

void
js_clients_on_message(struct jetstream *js, struct str text)
{
    struct json_members m;
    const char         *why;
    if (json_parse(text, &m, &why) != ERR_OK)
        return;
    const struct claim_name claim = {api_number(&m, "key"), js->nonce, api_number(&m, "claim")};
    if (api_number(&m, "asker") != 0)
        mqtt_claims_on_request(js->server->mqtt, &claim, api_number(&m, "asker"));
    else
        mqtt_claims_on_released(js->server->mqtt, claim.key);
}

void
js_clients_init(struct jetstream *js)
{
    list_init(&js->store_calls);
}

void
js_clients_fini(struct jetstream *js)
{
    LIST_EACH(at, &js->store_calls)
    {
        mem_free(LIST_OF(at, struct call, link));
    }
}

const struct session_store js_session_store = {
    .problem         = find_problem,
    .is_full         = is_full,
    .publish_will    = publish_will,
    .value_bytes_max = get_value_bytes_max,
    .get             = get_value,
    .get_next        = get_next_value,
    .set             = set_value,
    .fetch           = fetch_message,
    .begin_search    = js_begin_search,
    .search_result   = js_search_result,
    .end_search      = js_end_search,
    .ask_release     = ask_release,
    .confirm_release = confirm_release,
    .is_dead         = js_is_holder_dead,
    .list            = js_list_client,
    .unlist          = js_unlist_client,
};
