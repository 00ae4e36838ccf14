/* publishing.c - sends publishes to their logs, retries them, and answers the clients in order.
 *
 * Each publish is in two lists.  It is in its log's list until the stream has acknowledged it.  It
 * is also in a chain of its connection's publishes, because a front needs its answers in the order
 * of the publishes, even if different streams reply in another order.
 *
 * A stream acknowledges publishes in the order in which it received them.  When it skips a publish,
 * refuses one or falls silent, the broker suspects the log: it stops sending, and waits until a
 * poll finds a leader.  It then sends all unacknowledged publishes again, in their order.  A retry
 * has the same Nats-Msg-Id as the first attempt, so the stream stores each message only once.
 *
 * Two answers of nats-server 2.10 and later come from a healthy leader.  If it is still storing a
 * message with the same Nats-Msg-Id, only that publish is sent again.  If it is overloaded, the
 * broker sends nothing until the publishes in flight are answered.
 *
 * A publish is not sent again if a later publish of the same connection and topic is already
 * stored, because the two would change places.  It fails instead: with UNKNOWN if an earlier
 * attempt may have been stored, and otherwise with UNAVAILABLE.
 *
 * A publish for a work group with `ordered_by` may have to wait for its predecessor: see
 * ordering.h.
 *
 * A record goes to its bucket instead of a log.  It often says that a message has been published,
 * so it is sent only when the earlier messages of its chain have their outcomes.  The broker's own
 * publishes form one chain, in which a record also fails if one of those messages fails. */
#include "jetstream/jetstream_private.h"

#include "base/blob.h"
#include "base/digits.h"
#include "base/mem.h"
#include "core/types/types_retained.h"
#include "front/access.h"
#include "io/clock.h"
#include "io/wall_us.h"
#include "jetstream/bucket.h"
#include "jetstream/js_live.h"
#include "jetstream/records.h"
#include "jetstream/subject.h"
#include "server/keys.h"

#include <stdio.h>

enum {
    /* The limits on the number and the bytes of unanswered publishes.  At either, clients are
     * paused. */
    WINDOW        = 4096,
    WINDOW_BYTES  = 32 << 20,
    SILENT_MS     = 1500,    /* a log is suspected after this long without an acknowledgement */
    BYTES_PER_MS  = 8 << 10, /* extra time for the bytes in flight, at about 8 MB a second */
    QUICK_REPEATS = 8,  /* after so many answers "in process", a publish is repeated once a tick */
    ATTEMPTS      = 26, /* the number of attempts that a reply subject can tell apart */
};

struct publish {
    struct list         in_stream; /* node in log.unanswered, or jetstream.live.unconfirmed */
    struct log         *log;
    struct publish     *next; /* the next publish of the same connection */
    struct asker        who;
    struct outcome      outcome;
    struct nats_message message; /* its texts point into `memory` */
    struct str          topic;   /* so does this one */
    uint8_t            *memory;
    size_t              bytes;
    uint64_t            topic_hash, time_us;
    uint64_t            head;        /* the log's head before this publish was sent */
    uint64_t            live_number; /* counts the live publishes */
    struct mono         arrived, sent;
    struct list         requests;
    uint32_t            open_attempts; /* the attempts that the stream may have stored */
    uint8_t             attempt;       /* the number of the latest attempt, modulo ATTEMPTS */
    uint32_t            repeats; /* the answers "in process" since it was last sent in its turn */
    /* is_overtaken: a later publish of the same connection and topic has been stored. */
    bool was_sent, has_key, is_overtaken;
    bool is_held; /* it waits because the log is throttled */
    /* is_done: the outcome is known.  is_behind: an earlier publish of the same connection has not
     * been answered yet. */
    bool is_done, is_behind;
    /* An earlier message of the chain has no outcome yet, or has failed. */
    bool        follows_open, follows_failure;
    struct list in_unapplied; /* node in jetstream.unapplied */
    /* A hash of the connection and the ordering key, or 0.  `successor` is the next publish with
     * that hash, if it has to wait for this one. */
    uint64_t        order_hash;
    struct publish *successor;
    bool            awaits_predecessor;
};

#define PUBLISH_OF(node) LIST_OF(node, struct publish, in_stream)

void
publishing_init(struct jetstream *js)
{
    pool_init(&js->publishes, sizeof(struct publish), WINDOW);
    buf_init(&js->repeated_origin, 0);
    list_init(&js->unapplied);
    list_init(&js->live.unconfirmed);
}

void
publishing_fini(struct jetstream *js)
{
    uint32_t at = 0;
    for (struct publish *p; (p = pool_next(&js->publishes, &at));)
        mem_free(p->memory);
    pool_fini(&js->publishes);
    buf_fini(&js->repeated_origin);
    buf_fini(&js->ordering.groups);
    map_fini(&js->last_by_key);
}

bool
publishing_has_room(const struct server *s)
{
    return s->jetstream->publishes.used < WINDOW && s->jetstream->publish_bytes < WINDOW_BYTES;
}

/* While many publishes queue at the servers, a delay of a twelfth of their latency hardly matters,
 * and it saves thread wake-ups. */
uint32_t
publishing_batch_ms(const struct jetstream *js)
{
    enum { MANY = 64, PART = 12, BATCH_MS_MAX = 6 };
    uint64_t ms = js->publishes.used >= MANY ? js->answer_ms / PART : 0;
    return ms < BATCH_MS_MAX ? (uint32_t)ms : BATCH_MS_MAX;
}

/* ---- answers ---- */

static void send_publish(struct publish *p);

static void
queue_publish(struct publish *p)
{
    list_push_back(&p->log->unanswered, &p->in_stream);
    p->is_held = p->log->is_throttled;
    if (p->log->state == LOG_UP && !p->is_held)
        send_publish(p);
}

static bool
holds_back_records(const struct publish *p)
{
    return p->follows_open || (!p->log->bucket && !p->is_done);
}

/* Sends or fails the records that have waited for the outcome of `p`. */
static void
release_records(struct publish *p)
{
    for (; p->next && p->next->follows_open && !holds_back_records(p); p = p->next) {
        struct publish *next  = p->next;
        next->follows_open    = false;
        next->follows_failure = p->follows_failure || (p->is_done && p->outcome.err != ERR_OK);
        if (next->log->bucket && next->follows_failure && next->who.conn == 0) {
            next->is_done     = true;
            next->outcome.err = ERR_UNKNOWN;
        } else if (next->log->bucket) {
            next->arrived = js_now(p->log->js);
            queue_publish(next);
        }
    }
}

static uint64_t
next_time_us(struct jetstream *js, uint64_t now_us)
{
    enum { CLOCK_STEP_US = 1000 };
    js->time_us =
        now_us <= js->time_us && js->time_us - now_us < CLOCK_STEP_US ? js->time_us + 1 : now_us;
    return js->time_us;
}

/* Overwrites the time in the header "LAMPORT MICROSECONDS ORIGIN".  Its number of digits changes
 * only if the clock is set by decades, and the old time then stays. */
static void
renew_time(struct publish *p)
{
    char           text[DIGITS_U64_MAX];
    struct str     header = p->message.header[NATS_HEADER_ORIGIN];
    const uint64_t now_us = next_time_us(p->log->js, wall_us_now());
    str_take_until(&header, ' ');
    if (digits_u64(text, now_us) != str_index(header, ' '))
        return;
    memcpy(p->memory + (header.p - p->memory), text, str_index(header, ' '));
    p->time_us = now_us;
}

static void
release_successor(struct publish *p)
{
    struct map *last_by_key = &p->log->js->last_by_key;
    if (p->order_hash != 0 && map_get(last_by_key, p->order_hash) == p)
        map_remove(last_by_key, p->order_hash, p);
    if (!p->successor)
        return;
    p->successor->awaits_predecessor = false;
    renew_time(p->successor);
    queue_publish(p->successor);
}

/* Records the outcome of `p`.  If no earlier publish of its connection is unanswered, answers and
 * frees `p` and the finished publishes that follow it. */
static void
finish_publish(struct publish *p, enum err err)
{
    struct jetstream *js = p->log->js;
    struct server    *s  = js->server;
    list_remove(&p->in_stream);
    js_drop_requests(js, &p->requests);
    p->is_done     = true;
    p->outcome.err = err;
    if (err != ERR_OK)
        p->outcome.mark = (struct mark){0};
    release_successor(p);
    release_records(p);
    while (p && p->is_done && !p->is_behind) {
        struct publish *next = p->next;
        if (p->outcome.err == ERR_OK && !p->outcome.live)
            durations_add(&s->counters.publish, (uint32_t)mono_us_now() - p->who.came_us, 1);
        if (p->outcome.err == ERR_UNAVAILABLE)
            js_unavailable(js, p->log->why);
        if (p->outcome.is_repeated) {
            js->repeated = p->outcome.mark;
            buf_reset(&js->repeated_origin);
            buf_append(&js->repeated_origin, p->message.header[NATS_HEADER_ORIGIN]);
        }
        if (p->outcome.err != ERR_OK && p->who.conn == 0 && !p->log->bucket)
            tracef(TRACE_WARN,
                   "jetstream: a will, delayed message or dead letter may not have been stored: %s",
                   p->log->why);
        s->counters.publishes_full += p->outcome.err == ERR_FULL;
        server_answer(s, &p->who, &p->outcome);
        js->publish_bytes -= p->bytes;
        mem_free(p->memory);
        pool_give(&js->publishes, p);
        if ((p = next))
            p->is_behind = false;
    }
    js_schedule_turn(js);
}

/* Fails the publish: with UNKNOWN if an attempt may have been stored, and else with
 * `if_not_stored`. */
static void
give_up(struct publish *p, enum err if_not_stored)
{
    finish_publish(p, p->open_attempts > 0 ? ERR_UNKNOWN : if_not_stored);
}

void
publishing_on_records(struct jetstream *js)
{
    while (!list_is_empty(&js->unapplied)) {
        struct publish *p          = LIST_OF(js->unapplied.next, struct publish, in_unapplied);
        bool            is_applied = p->outcome.mark.seq <= js_records_applied(js);
        if (!is_applied && !js_has_elapsed(js, p->sent, JS_GIVE_UP_MS))
            return;
        list_remove(&p->in_unapplied);
        finish_publish(p, is_applied ? ERR_OK : ERR_UNKNOWN);
    }
}

/* ---- an idempotency key that the stream has seen before ---- */

static void fetch_original(struct publish *p);

/* Finishes a publish that the stream reported as a duplicate of `first`.  A different topic or body
 * means that the client has reused the key (INVALID).  With the same time and Lamport time, `first`
 * is this very publish, stored by an earlier attempt.  Otherwise the client has repeated it. */
static void
compare_with_original(struct publish *p, const struct message *first)
{
    bool is_same = hash64(first->topic) == p->topic_hash && str_eq(first->body, p->message.data);
    p->outcome.is_repeated =
        is_same && (first->time_us != p->time_us || first->lamport != p->outcome.lamport);
    p->outcome.lamport = first->lamport;
    /* The message will not be sent again, so its memory can hold the origin of the original. */
    if (p->outcome.is_repeated) {
        uint8_t *at = p->memory = mem_resize(p->memory, first->origin.n);
        p->message =
            (struct nats_message){.header[NATS_HEADER_ORIGIN] = str_copy(&at, first->origin)};
    }
    finish_publish(p, is_same ? ERR_OK : ERR_INVALID);
}

static void
on_original(void *ctx, uint32_t is_retry_timer, const struct nats_message *reply)
{
    struct publish   *p  = ctx;
    struct jetstream *js = p->log->js;
    struct api_answer a;
    api_parse_reply(reply, &a);
    struct message *first =
        a.code == API_OK
            ? message_from_json(&p->log->partition, json_member(&a.all, STR("message")))
            : NULL;
    if (first) {
        compare_with_original(p, first);
    } else if (a.code == API_NO_MESSAGE && p->outcome.mark.seq <= p->log->answered_head) {
        /* Retention, a rule or a deletion has removed the original, so only its id is known. */
        p->outcome.is_repeated = true;
        p->message = (struct nats_message){.header[NATS_HEADER_ORIGIN] = ORIGIN_UNKNOWN};
        finish_publish(p, ERR_OK);
    } else if (js_has_elapsed(js, p->arrived, JS_GIVE_UP_MS)) {
        finish_publish(p, ERR_UNKNOWN);
    } else if (is_retry_timer) {
        fetch_original(p);
    } else {
        js_send_request(js, &(struct js_request){.wait_ms  = JS_TICK_MS,
                                                 .owner    = &p->requests,
                                                 .on_reply = on_original,
                                                 .ctx      = p,
                                                 .tag      = 1});
    }
    blob_drop(first);
}

/* Fetches the message that first used the publish's key.  The client's receipt must describe that
 * message, and the broker must refuse a key that is reused for a different message. */
static void
fetch_original(struct publish *p)
{
    struct jetstream *js = p->log->js;
    buf_reset(&js->text);
    buf_sayf(&js->text, "{\"seq\":%llu}", (unsigned long long)p->outcome.mark.seq);
    js_send_request(js, &(struct js_request){.call     = "STREAM.MSG.GET",
                                             .stream   = p->log->name,
                                             .body     = buf_str(&js->text),
                                             .wait_ms  = JS_REQUEST_TIMEOUT_MS,
                                             .owner    = &p->requests,
                                             .on_reply = on_original,
                                             .ctx      = p});
}

/* ---- acknowledgements ---- */

static bool has_timed_out(const struct publish *p);

/* Returns whether the stream still has to answer this publish before it answers later ones. */
static bool
is_in_line(const struct publish *p)
{
    return p->repeats == 0 && !p->is_held;
}

static void
on_stored(struct publish *p, uint64_t seq, bool is_duplicate)
{
    struct log *l     = p->log;
    bool        skips = false;
    for (struct list *at = l->unanswered.next; at != &p->in_stream; at = at->next) {
        struct publish *before = PUBLISH_OF(at);
        skips |= is_in_line(before);
        before->is_overtaken |=
            before->who.conn == p->who.conn && before->topic_hash == p->topic_hash;
    }
    l->answered_at   = js_now(l->js);
    l->js->answer_ms = mono_since(l->answered_at, p->sent);
    p->outcome.mark  = (struct mark){l->id, seq};
    l->own_head      = seq > l->own_head ? seq : l->own_head;
    log_raise_head(l, seq);
    if (skips && !is_duplicate) /* servers may acknowledge a duplicate out of order */
        log_suspect(l, "it left publishes out; try again soon");
    list_remove(&p->in_stream);
    js_drop_requests(l->js, &p->requests);
    if (!l->bucket && !(is_duplicate && p->has_key)) /* a key may be reused for another topic */
        announcing_add(l, seq, p->topic);
    if (l->bucket && seq > js_records_applied(l->js))
        list_push_back(&l->js->unapplied, &p->in_unapplied);
    else if (is_duplicate && p->has_key)
        fetch_original(p);
    else
        finish_publish(p, ERR_OK);
}

static void
on_repeat_due(void *ctx, uint32_t attempt, const struct nats_message *reply)
{
    struct publish *p = ctx;
    (void)reply;
    if (attempt != p->attempt || p->log->state != LOG_UP)
        return; /* publishing_resume() takes care of it */
    if (has_timed_out(p))
        give_up(p, ERR_UNAVAILABLE);
    else
        send_publish(p);
}

/* The stream tells the number of a duplicate only once it has stored the original.  The original
 * precedes all later publishes, so asking again breaks no order. */
static void
schedule_repeat(struct publish *p)
{
    bool is_quick = ++p->repeats <= QUICK_REPEATS && p->has_key;
    js_send_request(p->log->js, &(struct js_request){.wait_ms  = is_quick ? 0 : 1,
                                                     .owner    = &p->requests,
                                                     .on_reply = on_repeat_due,
                                                     .ctx      = p,
                                                     .tag      = p->attempt});
}

static void
throttle_log(struct publish *p)
{
    struct log *l = p->log;
    p->is_held = l->is_throttled = true;
    if (l->state == LOG_UP)
        snprintf(l->why, sizeof l->why, "stream %s is overloaded: try again soon", l->name);
}

static bool
means_full(const struct api_answer *a)
{
    return api_lacks_room(a) ||
           (a->code == API_STORE_FAILED &&
            (str_holds(a->why, STR("maximum")) || str_holds(a->why, STR("large"))));
}

void
publishing_on_ack(struct jetstream *js, uint64_t handle, uint8_t attempt,
                  const struct nats_message *ack)
{
    struct publish   *p = pool_find(&js->publishes, handle);
    struct api_answer a;
    if (!p || p->outcome.live || list_is_empty(&p->in_stream))
        return;
    api_parse_reply(ack, &a);
    js_monitor_on_answer(js, &a);
    uint64_t seq = a.code == API_OK ? api_number(&a.all, "seq") : 0;
    if (seq > 0 && seq <= STAMP_MAX && str_eq(api_text(&a.all, "stream"), str_of(p->log->name))) {
        if (seq > p->head || api_flag(&a.all, "duplicate"))
            on_stored(p, seq, api_flag(&a.all, "duplicate"));
        /* The stream has assigned a number that it had used before, so the message's id would not
         * be unique. */
        else if (attempt == p->attempt)
            log_suspect(p->log, "it counts from an earlier message again; try again soon");
        return;
    }
    p->open_attempts -= p->open_attempts > 0 &&
                        (a.code == API_NO_RESPONDERS || a.code == API_OVERLOADED || means_full(&a));
    if (attempt != p->attempt)
        return;
    if (means_full(&a))
        give_up(p, ERR_FULL);
    else if (a.code == API_ID_IN_PROCESS || (a.code == API_OK && api_flag(&a.all, "duplicate")))
        schedule_repeat(p);
    else if (a.code == API_OVERLOADED)
        throttle_log(p);
    else
        log_suspect(p->log, "it has no leader, or that refuses them; try again soon");
}

/* ---- sending ---- */

static void
send_publish(struct publish *p)
{
    struct jetstream   *js = p->log->js;
    struct nats_message m  = p->message;
    char                reply[JS_REPLY_BYTES];
    js->counts.retries += p->was_sent;
    p->attempt  = (uint8_t)((p->attempt + 1) % ATTEMPTS);
    p->sent     = js_now(js);
    p->head     = p->was_sent && p->head < p->log->head ? p->head : p->log->head;
    p->was_sent = true;
    p->open_attempts++;
    m.reply = js_reply_subject(js, 'p', pool_handle(p), p->attempt, reply);
    nats_link_send(js->link, &m);
    js_schedule_turn(js);
}

/* Returns whether the broker should stop trying.  A publish that may have been stored is retried
 * for JS_GIVE_UP_MS.  One that no server can have waits only for JS_HOLD_MS, like a new publish.
 * Neither waits for a log that has no majority or is UNKNOWN. */
static bool
has_timed_out(const struct publish *p)
{
    const struct log *l = p->log;
    return js_has_elapsed(l->js, p->arrived, p->open_attempts > 0 ? JS_GIVE_UP_MS : JS_HOLD_MS) ||
           (l->state != LOG_UP && (l->is_refusing || l->state == LOG_UNKNOWN));
}

/* Returns whether all attempts of this publish were refused, while a server may have stored a later
 * publish of the same connection and topic. */
static bool
may_be_overtaken(const struct publish *p)
{
    for (const struct publish *later = p->next; p->was_sent && p->open_attempts == 0 && later;
         later                       = later->next)
        if (later->topic_hash == p->topic_hash && later->open_attempts > 0)
            return true;
    return false;
}

/* The loop is safe although give_up() may free several publishes, because finish_publish() frees
 * only publishes that have already left this list. */
void
publishing_resume(struct log *l)
{
    l->is_throttled = false;
    LIST_EACH(at, &l->unanswered)
    {
        struct publish *p = PUBLISH_OF(at);
        p->repeats        = 0;
        p->is_held        = false;
        if (p->is_overtaken || may_be_overtaken(p) || has_timed_out(p))
            give_up(p, ERR_UNAVAILABLE);
        else
            send_publish(p);
    }
}

static const struct publish *
find_oldest_in_flight(const struct log *l)
{
    LIST_EACH(at, &l->unanswered)
    {
        if (!PUBLISH_OF(at)->is_held)
            return PUBLISH_OF(at);
    }
    return NULL;
}

void
publishing_tick(struct log *l)
{
    const struct publish *oldest  = find_oldest_in_flight(l);
    uint64_t              wait_ms = SILENT_MS + l->js->publish_bytes / BYTES_PER_MS;
    if (l->state == LOG_UP && !oldest && l->is_throttled)
        publishing_resume(l);
    if (l->state == LOG_UP && oldest && js_has_elapsed(l->js, oldest->sent, wait_ms) &&
        (js_has_elapsed(l->js, l->answered_at, wait_ms) ||
         js_has_elapsed(l->js, oldest->sent, JS_GIVE_UP_MS)))
        log_suspect(l, "its servers do not answer; check that a majority of them runs");
    if (l->state == LOG_UP)
        return;
    LIST_EACH(at, &l->unanswered)
    {
        if (has_timed_out(PUBLISH_OF(at)))
            give_up(PUBLISH_OF(at), ERR_UNAVAILABLE);
    }
}

/* ---- live messages ---- */

static void
send_live(struct publish *p)
{
    struct jetstream *js              = p->log->js;
    p->live_number                    = ++js->live.published;
    p->message.header[NATS_HEADER_ID] = STR("");
    list_push_back(&js->live.unconfirmed, &p->in_stream);
    nats_link_send(js->link, &p->message);
    js_schedule_turn(js);
}

void
publishing_send_echo(struct jetstream *js)
{
    char text[DIGITS_U64_MAX];
    if (js->live.echo_asked == js->live.published)
        return;
    js->live.echo_asked = js->live.published;
    nats_link_send(js->link,
                   &(struct nats_message){
                       .subject = str_of(js->live.echo_subject),
                       .data    = {(const uint8_t *)text, digits_u64(text, js->live.published)}});
}

void
publishing_on_echo(struct jetstream *js, struct str text)
{
    const struct list *all = &js->live.unconfirmed;
    uint64_t           number;
    if (!str_to_u64(text, &number))
        return;
    while (!list_is_empty(all) && PUBLISH_OF(all->next)->live_number <= number)
        finish_publish(PUBLISH_OF(all->next), ERR_OK);
}

void
publishing_expire_live(struct jetstream *js)
{
    const struct list *all = &js->live.unconfirmed;
    while (!list_is_empty(all) &&
           (!js->is_connected || js_has_elapsed(js, PUBLISH_OF(all->next)->arrived, JS_GIVE_UP_MS)))
        finish_publish(PUBLISH_OF(all->next), ERR_UNKNOWN);
}

/* ---- a new publish ---- */

static void
put_number(struct buf *to, uint64_t n, struct str behind)
{
    char text[DIGITS_U64_MAX];
    buf_append(to, (struct str){(const uint8_t *)text, digits_u64(text, n)});
    buf_append(to, behind);
}

static struct key
name_key(const struct conn *c, struct str key)
{
    struct str user = !c ? STR("\n") : conn_is_anonymous(c) ? STR("") : conn_user(c);
    return key_of(user, key, STR(""), STR(""));
}

/* Appends the Nats-Msg-Id.  Without an idempotency key, the id is this broker's nonce and a serial
 * number.  With a key, it is a hash of the user and the key, so that it is the same at every broker
 * and differs between users. */
static void
put_id(struct buf *to, struct jetstream *js, const struct conn *c, struct str key)
{
    uint64_t half[2] = {js->nonce, ++js->serial};
    char     text[2 * DIGITS_HEX64];
    if (key.n > 0) {
        struct key k = name_key(c, key);
        for (size_t i = 0; i < sizeof k.name.b; i++)
            half[i / 8] = half[i / 8] << 8 | k.name.b[i];
    }
    digits_hex64(text, half[0]);
    digits_hex64(text + DIGITS_HEX64, half[1]);
    buf_append(to, (struct str){(const uint8_t *)text, DIGITS_HEX64});
    /* Leading zeros of the second half are left out, because every replica stores the id and keeps
     * it in memory for 2 minutes. */
    size_t from = DIGITS_HEX64;
    while (from < sizeof text && text[from] == '0')
        from++;
    buf_append(to, (struct str){(const uint8_t *)text + from, sizeof text - from});
}

uint64_t
publishing_id_hash(const struct conn *c, struct str key)
{
    struct jetstream *js = c->server->jetstream;
    buf_reset(&js->text);
    put_id(&js->text, js, c, key);
    return hash64(buf_str(&js->text));
}

/* Gives the publish its wall-clock time and its Lamport time.  Sessions merge the logs by
 * wall-clock time, so each publish of this broker gets a later time than the one before, unless the
 * clock has stepped back by a millisecond or more. */
static void
stamp_publish(struct jetstream *js, struct publish *p, uint64_t client_stamp)
{
    uint64_t now_us = wall_us_now();
    js_observe_stamp(js, client_stamp);
    p->time_us         = next_time_us(js, now_us);
    p->outcome.lamport = js_next_stamp(js, now_us);
}

/* Builds the NATS message in p->memory.  Returns false if it would exceed the servers'
 * max_payload. */
static bool
write_message(struct publish *p, const struct conn *c, const struct publish_args *args)
{
    enum { NAMES_BYTES = 128 }; /* an allowance for the names of the headers */
    struct jetstream *js = p->log->js;
    struct buf       *t  = &js->text;
    struct msg        m  = {.topic = args->topic, .headers = args->headers};
    size_t            end[4];
    struct str        key;
    if (args->shows_key && args->key.n > 0) {
        const struct key named = name_key(c, args->key);
        m.headers              = keys_prepend(js->server->keys, &named, m.headers);
        if (m.headers.n > HEADERS_BYTES_MAX)
            return false;
    }
    buf_reset(t);
    if (p->log->bucket) {
        CHECK(record_of(m.headers, &key) != RECORD_NONE);
        bucket_put_subject(t, p->log, key);
    } else if (p->outcome.live) {
        rules_apply(&js->rules, &m);
        buf_append(t, str_of(js->live_prefix));
        put_number(t, p->log->partition.index, STR("." KIND_LIVE));
        put_number(t, p->log->own_head, STR("."));
        subject_put(t, args->topic);
    } else {
        rules_apply(&js->rules, &m);
        buf_append(t, p->log->partition.prefix);
        buf_append(t, headers_have_retain(m.headers) ? STR(KIND_RETAINED) : STR(KIND_PLAIN));
        subject_put(t, args->topic);
    }
    end[0] = t->n;
    if (args->may_reuse_key && args->key.n > 0) { /* the servers would refuse it only afterwards */
        const struct key both = key_of(STR(""), args->key, args->topic, args->body);
        put_id(t, js, c, (struct str){(const uint8_t *)&both, sizeof both});
    } else {
        put_id(t, js, c, args->key);
    }
    end[1] = t->n;
    put_number(t, p->outcome.lamport, STR(" "));
    put_number(t, p->time_us, STR(" "));
    header_put_value(t, str_of(js->origin));
    end[2] = t->n;
    header_put_value(t, m.headers);
    end[3] = t->n;
    if (t->n - end[0] + NAMES_BYTES + args->body.n > js->payload_bytes_max)
        return false;

    p->bytes      = t->n + args->body.n + args->topic.n;
    uint8_t   *at = p->memory             = mem_resize(NULL, p->bytes);
    struct str all                        = str_copy(&at, buf_str(t));
    p->message.subject                    = str_cut(all, 0, end[0]);
    p->message.data                       = str_copy(&at, args->body);
    p->topic                              = str_copy(&at, args->topic);
    p->message.header[NATS_HEADER_ID]     = str_cut(all, end[0], end[1]);
    p->message.header[NATS_HEADER_ORIGIN] = str_cut(all, end[1], end[2]);
    p->message.header[NATS_HEADER_STORED] = str_cut(all, end[2], end[3]);
    return true;
}

/* A stream keeps the order of the publishes that it gets, so only one for another stream waits. */
static void
follow_predecessor(struct publish *p)
{
    struct jetstream *js  = p->log->js;
    const uint64_t    key = js_ordering_key(&js->ordering, js->server, p->topic);
    if (key == 0)
        return;
    const uint64_t both[]       = {p->who.conn, key};
    p->order_hash               = hash64((struct str){(const uint8_t *)both, sizeof both}) | 1;
    struct publish *predecessor = map_get(&js->last_by_key, p->order_hash);
    if (predecessor) {
        map_remove(&js->last_by_key, p->order_hash, predecessor);
        p->awaits_predecessor  = predecessor->log != p->log || predecessor->awaits_predecessor;
        predecessor->successor = p->awaits_predecessor ? p : NULL;
    }
    map_add(&js->last_by_key, p->order_hash, p);
}

enum err
publishing_start(struct server *s, struct conn *c, const struct publish_args *args,
                 const struct asker *who)
{
    struct jetstream *js = s->jetstream;
    struct log       *l  = topic_is_internal(args->topic)
                               ? &js->bucket[BUCKET_RECORDS]
                               : &js->log[subject_stream(args->topic, js->streams)];

    uint64_t       *last   = c ? &c->serial : &js->last_own;
    struct publish *before = pool_find(&js->publishes, *last);
    bool            is_live =
        !args->keep && !server_stores(s, args->topic) && !headers_have_retain(args->headers);
    if (server_stop_phase(s) == STOP_GOODBYE || s->life == LIFE_CLOSED)
        return ERR_REFUSED;
    /* After BUSY, a will stays in its session for a retry. */
    if (is_live ? !js->is_connected : log_refuses_clients(l))
        return c ? js_unavailable(js, l->why) : ERR_BUSY;
    if (is_live && (s->live_is_late || (before && !before->outcome.live)))
        return ERR_BUSY; /* it must not outrun the deliveries, or overtake a stored message */
    if (js_is_full(js) && !is_live && !js->may_use_reserve)
        return ERR_FULL;
    if (!publishing_has_room(s))
        return ERR_BUSY;
    struct publish *p = pool_take(&js->publishes);
    p->log            = l;
    p->who            = *who;
    p->outcome.live   = is_live;
    p->arrived        = js_now(js);
    p->has_key        = args->key.n > 0 && c && !l->bucket;
    p->topic_hash     = hash64(args->topic);
    stamp_publish(js, p, args->stamp);
    if (!write_message(p, c, args)) {
        pool_give(&js->publishes, p);
        return ERR_LIMIT;
    }
    js->publish_bytes += p->bytes;
    list_init(&p->requests);
    list_init(&p->in_stream);

    p->follows_open = before && holds_back_records(before);
    p->is_behind    = before;
    if (before)
        before->next = p;
    *last = pool_handle(p);
    s->own.taken += !c && !is_live;
    if (!is_live && !l->bucket)
        follow_predecessor(p);
    if (is_live)
        send_live(p);
    else if (l->bucket ? !p->follows_open : !p->awaits_predecessor)
        queue_publish(p);
    return ERR_OK;
}
