#include "jetstream/bucket.h"

#include "io/wall_us.h"
#include "jetstream/subject.h"

enum { REMOVALS_MAX = 256, API_WRONG_REVISION = 10071 };

#define REMOVE_CALL "STREAM.MSG.DELETE"

void
bucket_put_subject(struct buf *to, const struct log *bucket, struct str key)
{
    buf_append(to, bucket->partition.prefix);
    for (size_t i = 0; i < key.n; i++)
        buf_append(to, key.p[i] == '/' ? STR(".") : str_cut(key, i, i + 1));
}

/* Sends js->text to the API. */
static void
send_call(struct log *bucket, const char *call, struct js_request request)
{
    request.call    = call;
    request.stream  = bucket->name;
    request.body    = buf_str(&bucket->js->text);
    request.wait_ms = JS_REQUEST_TIMEOUT_MS;
    js_send_request(bucket->js, &request);
}

/* ---- reading ---- */

void
bucket_get(struct log *bucket, struct str key, struct js_request reply)
{
    struct buf *text = &bucket->js->text;
    buf_reset(text);
    buf_append(text, STR("{\"last_by_subj\":\""));
    bucket_put_subject(text, bucket, key);
    buf_append(text, STR("\"}"));
    send_call(bucket, "STREAM.MSG.GET", reply);
}

void
bucket_get_next(struct log *bucket, struct str pattern, uint64_t revision, struct js_request reply)
{
    struct buf *text = &bucket->js->text;
    buf_reset(text);
    buf_sayf(text, "{\"seq\":%llu,\"next_by_subj\":\"", (unsigned long long)revision);
    bucket_put_subject(text, bucket, pattern);
    buf_append(text, STR("\"}"));
    send_call(bucket, "STREAM.MSG.GET", reply);
}

enum err
bucket_parse_value(const struct log *bucket, const struct nats_message *reply,
                   struct message **value)
{
    struct api_answer a;
    api_parse_reply(reply, &a);
    *value = a.code == API_OK
                 ? message_from_json(&bucket->partition, json_member(&a.all, STR("message")))
                 : NULL;
    return *value ? ERR_OK : a.code == API_NO_MESSAGE ? ERR_NOTFOUND : ERR_UNAVAILABLE;
}

/* ---- writing ---- */

void
bucket_set(struct log *bucket, struct str key, struct str value, uint64_t expected,
           struct js_request reply)
{
    struct jetstream *js     = bucket->js;
    struct buf       *text   = &js->subject;
    uint64_t          now_us = wall_us_now();
    buf_reset(text);
    bucket_put_subject(text, bucket, key);
    size_t subject_end = text->n;
    buf_sayf(text, "%llu %llu ", (unsigned long long)js_next_stamp(js, now_us),
             (unsigned long long)now_us);
    header_put_value(text, str_of(js->origin));
    size_t origin_end = text->n;
    if (expected != BUCKET_ANY_REVISION)
        buf_sayf(text, "%llu", (unsigned long long)expected);
    struct nats_message m = {
        .subject                      = str_cut(buf_str(text), 0, subject_end),
        .data                         = value,
        .header[NATS_HEADER_ORIGIN]   = str_cut(buf_str(text), subject_end, origin_end),
        .header[NATS_HEADER_EXPECTED] = str_cut(buf_str(text), origin_end, text->n),
    };
    /* A cluster of nats-server 2.9 compares a revision other than 0 only before it replicates the
     * write, so two simultaneous writes both pass.  But it drops repeated ids afterwards.  With the
     * revision as the id, only one write can replace that revision. */
    if (expected != 0)
        m.header[NATS_HEADER_ID] = m.header[NATS_HEADER_EXPECTED];
    reply.message = &m;
    reply.wait_ms = JS_REQUEST_TIMEOUT_MS;
    js_send_request(js, &reply);
}

enum err
bucket_parse_revision(struct log *bucket, const struct nats_message *reply, uint64_t *revision)
{
    struct api_answer a;
    api_parse_reply(reply, &a);
    js_monitor_on_answer(bucket->js, &a);
    uint64_t seq = a.code == API_OK ? api_number(&a.all, "seq") : 0;
    if (a.code == API_WRONG_REVISION || (seq > 0 && api_flag(&a.all, "duplicate")))
        return ERR_STALE;
    if (seq == 0 || seq > STAMP_MAX)
        return ERR_UNKNOWN;
    *revision           = seq;
    bucket->answered_at = js_now(bucket->js);
    log_raise_head(bucket, seq);
    return ERR_OK;
}

/* ---- removing ---- */

static void
on_removed(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    (void)tag, (void)reply;
    ((struct jetstream *)ctx)->removal_count--;
}

bool
bucket_remove(struct log *bucket, uint64_t revision)
{
    struct jetstream *js = bucket->js;
    if (js->is_removal_refused)
        return true;
    if (js->removal_count == REMOVALS_MAX)
        return false;
    js->removal_count++;
    buf_reset(&js->text);
    buf_sayf(&js->text, "{\"seq\":%llu,\"no_erase\":true}", (unsigned long long)revision);
    send_call(bucket, REMOVE_CALL,
              (struct js_request){.owner = &bucket->requests, .on_reply = on_removed, .ctx = js});
    return true;
}

bool
bucket_on_refusal(struct jetstream *js, struct str why)
{
    bool names_bucket = false;
    for (int i = 0; i < BUCKET_COUNT; i++)
        names_bucket |= str_holds(why, str_of(js->bucket[i].name));
    if (!names_bucket || !str_holds(why, STR(REMOVE_CALL)))
        return false;
    if (!js->is_removal_refused)
        tracef(TRACE_WARN, "jetstream: ended sessions and deleted records keep their space in the "
                           "servers: allow the broker's NATS user to publish to "
                           "$JS.API." REMOVE_CALL ".*");
    js->is_removal_refused = true;
    return true;
}
