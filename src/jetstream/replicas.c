#include "jetstream/replicas.h"

#include "base/blob.h"
#include "base/hash.h"
#include "jetstream/jetstream_private.h"

enum {
    SAMPLES        = 24, /* a series misses one of three replicas less than once in 100 times */
    SERIES_TO_HEAL = 3,
    /* Replicas come to differ in a fault, so the series follow each other closely after one. */
    WARY_MS       = 60000,
    WARY_PAUSE_MS = 2000,
    CALM_PAUSE_MS = 60000,
    IDLE_PAUSE_MS = 600000, /* while the stream gets no messages */
    BYTES_PER_MS  = 1000,   /* large messages lengthen the pause */
};

bool
replicas_differ(const struct log *l)
{
    return l->replica_check.series_owed > 0;
}

static struct replica_sample
describe_message(struct log *l, struct message *m)
{
    if (!m)
        return (struct replica_sample){0};
    const struct replica_sample sample = {m->seq, m->id_hash ^ hash64(m->topic) ^ m->lamport};
    l->replica_check.bytes += blob_bytes(m);
    blob_drop(m);
    return sample;
}

static void ask_replica(struct log *l);

bool
replicas_judge_sample(struct replica_check *check, uint64_t head)
{
    const uint64_t seq = check->replica.seq;
    if (seq == check->leader.seq)
        return check->replica.hash != check->leader.hash;
    if (seq <= head)
        return false;
    check->surplus_seq = seq;
    return seq == check->earlier_surplus_seq;
}

static void
end_sample(struct log *l)
{
    struct replica_check *check = &l->replica_check;
    if (replicas_judge_sample(check, l->head)) {
        if (!replicas_differ(l))
            tracef(TRACE_ERROR, "jetstream: the replicas of stream %s " REPLICAS_ADVICE, l->name);
        check->series_owed  = SERIES_TO_HEAL;
        check->samples_left = 0;
    } else if (--check->samples_left > 0) {
        ask_replica(l);
    } else if (replicas_differ(l) && l->alive == l->replicas && --check->series_owed == 0) {
        tracef(TRACE_INFO, "jetstream: the replicas of stream %s agree again", l->name);
    }
}

static void
on_leader_answer(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    struct log       *l = ctx;
    struct api_answer a;
    (void)tag;
    api_parse_reply(reply, &a);
    if (a.code != API_OK && a.code != API_NO_MESSAGE) {
        l->replica_check.samples_left = 0;
        return;
    }
    l->replica_check.leader = describe_message(
        l, a.code == API_OK ? message_from_json(&l->partition, json_member(&a.all, STR("message")))
                            : NULL);
    end_sample(l);
}

static void
send_get(struct log *l, const char *call, js_reply_fn *on_reply)
{
    js_send_request(l->js, &(struct js_request){.call     = call,
                                                .stream   = l->name,
                                                .body     = buf_str(&l->js->text),
                                                .wait_ms  = JS_REQUEST_TIMEOUT_MS,
                                                .owner    = &l->requests,
                                                .on_reply = on_reply,
                                                .ctx      = l});
}

static void
on_replica_answer(void *ctx, uint32_t tag, const struct nats_message *reply)
{
    struct log           *l     = ctx;
    struct replica_check *check = &l->replica_check;
    (void)tag;
    if (!reply || l->state != LOG_UP) {
        check->samples_left = 0;
        return;
    }
    check->replica = describe_message(l, message_from_nats(&l->partition, reply, 0));
    if (check->replica.seq == 0 || check->replica.seq == check->leader.seq) {
        end_sample(l);
        return;
    }
    buf_reset(&l->js->text);
    buf_sayf(&l->js->text, "{\"seq\":%llu}", (unsigned long long)check->replica.seq);
    send_get(l, "STREAM.MSG.GET", on_leader_answer);
}

static void
ask_replica(struct log *l)
{
    buf_reset(&l->js->text);
    if (l->replica_check.samples_left % 2 == 0)
        buf_sayf(&l->js->text, "{\"seq\":%llu}", (unsigned long long)l->replica_check.head);
    else
        buf_sayf(&l->js->text, "{\"last_by_subj\":\"%s>\"}", l->prefix);
    send_get(l, "DIRECT.GET", on_replica_answer);
}

static uint64_t
choose_pause_ms(const struct log *l)
{
    const struct replica_check *check = &l->replica_check;
    if (replicas_differ(l) || check->surplus_seq != 0 ||
        !js_has_elapsed(l->js, check->changed_at, WARY_MS))
        return WARY_PAUSE_MS + check->bytes / BYTES_PER_MS;
    return l->head == check->head ? IDLE_PAUSE_MS : CALM_PAUSE_MS + check->bytes / BYTES_PER_MS;
}

void
replicas_tick(struct log *l)
{
    struct replica_check *check = &l->replica_check;
    const uint32_t        alive = l->state == LOG_UP ? l->alive : 0;
    if (alive != check->alive)
        check->changed_at = js_now(l->js);
    check->alive = alive;
    if (l->replicas == 1)
        check->series_owed = 0;
    if (l->state != LOG_UP || l->replicas == 1 || l->head == 0 || check->samples_left > 0 ||
        !js_has_elapsed(l->js, check->began_at, choose_pause_ms(l)))
        return;
    check->samples_left        = SAMPLES;
    check->earlier_surplus_seq = check->surplus_seq;
    check->surplus_seq         = 0;
    check->head                = l->head;
    check->bytes               = 0;
    check->began_at            = js_now(l->js);
    check->leader              = (struct replica_sample){0};
    ask_replica(l);
}
