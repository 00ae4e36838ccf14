#include "front/mqtt/wills/proxy.h"

#include "base/hash.h"
#include "base/mem.h"
#include "codec/wire.h"
#include "core/types/types_frame.h"
#include "front/mqtt/cluster/records.h"
#include "front/mqtt/image/parts.h"
#include "front/mqtt/wills/rank.h"
#include "front/mqtt/wills/wills.h"
#include "front/releases.h"
#include "front/render.h"

#include <string.h>

enum frame_type { TYPE_REQUEST = 1, TYPE_STORED, TYPE_RECORDS, TYPE_RECORDS_STORED };

/* Beyond these limits, requests and answers wait for the next repeat. */
enum { REQUEST_BYTES_AT_ONCE = 64 << 10, ANSWER_BYTES_MAX = 1 << 20 };
enum {
    CHANGE_BYTES_MAX = 8 << 20, /* further changes wait for the broker's own disk */
    OVERDUE_TICKS    = 3,
};

struct change {
    uint64_t client, id;
};

struct proxy_state {
    /* Each struct change that may not be stored.  Positions count all bytes since the start. */
    struct buf changes;
    uint64_t   first_at;
    /* The changes before `published_at` are stored once `receipt` has its outcome. */
    uint64_t           published_at;
    struct own_receipt receipt;
    uint32_t           waited_ticks;

    /* As a proxy, the broker writes the records of one frame at a time. */
    struct buf answers; /* each struct answer that is yet to be sent */
    struct {
        struct addr      from;
        uint64_t         end_at; /* the sender's position; 0: there is no job */
        struct buf       rest;
        struct own_watch watch;
    } job;
};

struct answer {
    struct addr to;
    uint64_t    client, rank;
};

static void
begin_frame(struct buf *frame, enum frame_type type, uint64_t rank_or_position)
{
    buf_reset(frame);
    render(frame, STR(MQTT_WILL_FRAME));
    mqtt_field_put(frame, type);
    mqtt_field_put(frame, rank_or_position);
}

struct proxy_state *
will_proxy_new(void)
{
    return mem_new(sizeof(struct proxy_state));
}

void
will_proxy_free(struct proxy_state *p)
{
    buf_fini(&p->changes);
    buf_fini(&p->answers);
    buf_fini(&p->job.rest);
    own_watch_cancel(&p->job.watch);
    mem_free(p);
}

/* ---- records, at the ill broker ---- */

void
will_proxy_note_change(struct mqtt_server *mqtt, uint64_t client, uint64_t id)
{
    const struct change change = {client, id};
    if (!mqtt->claims && mqtt->states->proxy->changes.n < CHANGE_BYTES_MAX)
        render(&mqtt->states->proxy->changes,
               (struct str){(const uint8_t *)&change, sizeof change});
}

static void
forget_changes(struct proxy_state *p, uint64_t end_at)
{
    if (end_at <= p->first_at || end_at - p->first_at > p->changes.n ||
        end_at % sizeof(struct change) != 0)
        return;
    buf_consume(&p->changes, (size_t)(end_at - p->first_at));
    p->first_at = end_at;
    if (p->changes.n == 0)
        buf_clear_free(&p->changes);
}

/* The record of a last word stays until the will itself is stored. */
static void
put_change(struct mqtt_server *mqtt, struct buf *out, struct change change)
{
    struct mqtt_session    *s         = mqtt_session_find_by_hash(mqtt, change.client);
    const struct last_word *w         = mqtt_state_find_word(mqtt, change.client);
    bool                    is_wanted = s && s->will && s->will_id == change.id &&
                     (s->has_will_record || !list_is_empty(&s->will_link));
    struct str body = is_wanted ? mqtt_will_encode(s, true) : STR("");
    if (body.n > GROUP_FRAME_BYTES_MAX - 2 * REQUEST_BYTES_AT_ONCE ||
        (w && (w->record_id == change.id || w->held_id == change.id)))
        return;
    if (is_wanted)
        s->has_will_record = true;
    mqtt_field_put(out, change.client);
    mqtt_field_put(out, change.id);
    mqtt_field_put_text(out, body);
}

static void
send_changes(struct mqtt_server *mqtt, const struct addr *to)
{
    const struct proxy_state *p       = mqtt->states->proxy;
    struct buf                records = {0}, frame = {0};
    size_t                    at = 0;
    for (struct change c; at < p->changes.n && records.n < REQUEST_BYTES_AT_ONCE; at += sizeof c) {
        memcpy(&c, buf_str(&p->changes).p + at, sizeof c);
        put_change(mqtt, &records, c);
    }
    begin_frame(&frame, TYPE_RECORDS, p->first_at + at);
    render(&frame, buf_str(&records));
    server_send_share_frame(mqtt->server, to, buf_str(&frame));
    buf_fini(&records);
    buf_fini(&frame);
}

void
will_proxy_tick(struct mqtt_server *mqtt)
{
    struct proxy_state *p = mqtt->states->proxy;
    struct cluster_view view;
    if (p->changes.n == 0)
        return;
    server_cluster(mqtt->server, &view);
    if (view.disk_works && !own_receipt_is_pending(mqtt->server, p->receipt)) {
        forget_changes(p, p->published_at);
        if (list_is_empty(&mqtt->wills->due) && mqtt->records->deletions.n == 0)
            p->published_at = p->first_at + p->changes.n;
        p->receipt      = own_receipt_of_last(mqtt->server);
        p->waited_ticks = 0;
        return;
    }
    if ((view.disk_works && ++p->waited_ticks < OVERDUE_TICKS) || !mqtt_wills_are_current(mqtt) ||
        server_find_known_older_member(mqtt->server, RELEASE_0_5_0))
        return;
    /* The coordinator comes first, so that a will cannot overtake its record. */
    const struct cluster_member *peer = NULL;
    for (const struct cluster_member *m = view.member; m < view.member + view.member_count; m++)
        if (!m->self && m->reachable && m->able && (!peer || m->coordinator))
            peer = m;
    if (peer)
        send_changes(mqtt, &peer->addr);
}

/* ---- records, at the proxy ---- */

static void
on_records(struct mqtt_server *mqtt, const struct addr *from, uint64_t end_at, struct str text)
{
    struct proxy_state *p = mqtt->states->proxy;
    if (p->job.end_at != 0 || end_at == 0 || !server_may_promise(mqtt->server))
        return;
    p->job.from   = *from;
    p->job.end_at = end_at;
    render(&p->job.rest, text);
    mqtt_timer_within(mqtt->server, &mqtt->states->timer, 0);
}

/* A job that fails gets no answer, and the sender repeats it with the state of that time. */
static void
on_job_outcome(struct server *s, struct own_watch *w, bool is_stored)
{
    struct proxy_state *p     = LIST_OF(w, struct proxy_state, job.watch);
    struct buf          frame = {0};
    begin_frame(&frame, TYPE_RECORDS_STORED, p->job.end_at);
    if (is_stored)
        server_send_share_frame(s, &p->job.from, buf_str(&frame));
    buf_fini(&frame);
    p->job.end_at = 0;
}

static void
run_job(struct mqtt_server *mqtt, struct proxy_state *p)
{
    struct own_receipt receipt = own_receipt_open(mqtt->server);
    for (struct str rest = buf_str(&p->job.rest); rest.n > 0 && p->job.end_at != 0;) {
        uint64_t client = mqtt_field_get(&rest), id = mqtt_field_get(&rest);
        if (id == 0 || !mqtt_wills_put_record(mqtt, client, id, mqtt_field_get_text(&rest)))
            p->job.end_at = 0;
    }
    buf_clear_free(&p->job.rest);
    own_receipt_extend(mqtt->server, &receipt);
    if (p->job.end_at != 0)
        own_watch_begin(mqtt->server, &p->job.watch, receipt, on_job_outcome);
}

/* ---- wills ---- */

struct will_proxy
will_proxy_begin(struct mqtt_server *mqtt)
{
    struct buf         *answers = &mqtt->states->proxy->answers, frame = {0};
    struct cluster_view view;
    if (mqtt->states->proxy->job.end_at != 0 &&
        !own_watch_is_running(&mqtt->states->proxy->job.watch))
        run_job(mqtt, mqtt->states->proxy);
    for (struct answer a; answers->n > 0; buf_consume(answers, sizeof a)) {
        memcpy(&a, buf_str(answers).p, sizeof a);
        begin_frame(&frame, TYPE_STORED, a.rank);
        mqtt_field_put(&frame, a.client);
        server_send_share_frame(mqtt->server, &a.to, buf_str(&frame));
    }
    buf_fini(&frame);
    const struct readiness ready = server_readiness(mqtt->server);
    if (!ready.is_relieved)
        return (struct will_proxy){0};
    server_cluster(mqtt->server, &view);
    bool is_needed =
        (!view.disk_works || ready.is_overdue) && view.has_coordinator && !view.self->coordinator;
    return (struct will_proxy){view.coordinator.addr, is_needed ? REQUEST_BYTES_AT_ONCE : 0};
}

void
will_proxy_request(struct mqtt_server *mqtt, struct will_proxy *proxy, const struct last_word *w)
{
    struct buf frame = {0};
    if (proxy->bytes_left == 0 || !mqtt_rank_is_will(w->message->rank))
        return;
    begin_frame(&frame, TYPE_REQUEST, w->message->rank);
    mqtt_field_put(&frame, w->record_id);
    mqtt_field_put_text(&frame, w->client_id);
    image_put_message(&frame, w->message);
    if (frame.n <= GROUP_FRAME_BYTES_MAX) {
        server_send_share_frame(mqtt->server, &proxy->coordinator, buf_str(&frame));
        proxy->bytes_left -= frame.n < proxy->bytes_left ? frame.n : proxy->bytes_left;
    }
    buf_fini(&frame);
}

static void
on_request(struct mqtt_server *mqtt, const struct addr *from, uint64_t rank, struct str text)
{
    uint64_t           record_id = mqtt_field_get(&text);
    struct str         client    = mqtt_field_get_text(&text);
    struct stored_will will      = image_get_message(&text);
    will.rank                    = rank;
    if (client.n == 0 || !mqtt_rank_is_will(rank) || mqtt_topic_refusal(will.topic) != 0 ||
        will.headers.n > HEADERS_BYTES_MAX || !headers_are_text(will.headers) ||
        !server_readiness(mqtt->server).accepts_publishes ||
        !mqtt_state_adopt_will(mqtt, client, &will, record_id))
        return;
    const struct answer a = {*from, hash64(client), rank};
    if (mqtt->states->proxy->answers.n < ANSWER_BYTES_MAX)
        render(&mqtt->states->proxy->answers, (struct str){(const uint8_t *)&a, sizeof a});
    mqtt_timer_within(mqtt->server, &mqtt->states->timer, 0);
}

void
mqtt_server_on_will_frame(struct mqtt_server *mqtt, const struct addr *from, struct str text)
{
    text                      = str_cut(text, STR(MQTT_WILL_FRAME).n, text.n);
    uint64_t type             = mqtt_field_get(&text);
    uint64_t rank_or_position = mqtt_field_get(&text);
    if (type == TYPE_REQUEST)
        on_request(mqtt, from, rank_or_position, text);
    else if (type == TYPE_STORED)
        mqtt_state_on_will_adopted(mqtt, mqtt_field_get(&text), rank_or_position);
    else if (type == TYPE_RECORDS)
        on_records(mqtt, from, rank_or_position, text);
    else if (type == TYPE_RECORDS_STORED)
        forget_changes(mqtt->states->proxy, rank_or_position);
}
