/* server_effects.c - carries out what core wants, in order.
 *
 * What an effect points to is borrowed until the next step, so nothing in here may
 * step: fronts only write, and what fails at once is told to core in the next turn. */
#include "server/dispatch/dispatch.h"
#include "server/embedded/embedded.h"
#include "server/keys.h"
#include "server/peers/inquiries.h"
#include "server/peers/peers.h"
#include "server/peers/server_take.h"
#include "server/sections/announcements.h"

#include "base/blob.h"
#include "base/check.h"
#include "base/mem.h"
#include "io/clock.h"

#include <string.h>

/* Answers of a turn that leave before what thousands of clients have yet to be sent: as few as
 * leave in a turn in any case. */
enum { RECEIPTS_MAX = 16 };

/* ---- who asked for a publish ---- */

void
askers_add(struct askers *a, uint64_t serial, struct asker who)
{
    if (a->first == a->next)
        a->first = a->next = serial;
    CHECK(serial == a->next);
    if (a->next - a->first == a->cap) {
        uint32_t      cap = a->cap > 0 ? 2 * a->cap : 1024;
        struct asker *at  = mem_new(cap * sizeof *at);
        for (uint64_t i = a->first; i < a->next; i++)
            at[i & (cap - 1)] = a->at[i & (a->cap - 1)];
        mem_free(a->at);
        a->at  = at;
        a->cap = cap;
    }
    a->at[a->next++ & (a->cap - 1)] = who;
}

static void
answer_one(struct server *s, struct asker who, const struct outcome *o)
{
    struct conn *c = pool_find(&s->conns.pool, who.conn);
    if (who.conn == 0 && !o->live) {
        s->own.answered++;
        if (o->err != ERR_OK)
            s->own.lost = s->own.answered;
    }
    if (!c)
        mqtt_server_on_late_answer(s->mqtt, who.ref, o->err);
    else if (conn_is_closing(c) && c->front && c->front->missed)
        c->front->missed(c, who.ref, o);
    if (!c || conn_is_closing(c))
        return;
    if (!o->live && o->err == ERR_OK)
        c->stored = o->mark;
    c->front->answer(c, who.ref, o);
    if (s->embedded->receipts++ < RECEIPTS_MAX)
        sock_overtake(c->sock);
}

void
server_answer(struct server *s, const struct asker *who, const struct outcome *o)
{
    answer_one(s, *who, o);
    s->answered = true;
}

static void
answer(struct server *s, const struct effect *e)
{
    struct askers *a = e->answer.live ? &s->embedded->live_askers : &s->embedded->askers;
    struct outcome o = {.err = e->answer.err, .mark = e->answer.mark, .live = e->answer.live};
    uint64_t       n = e->answer.count;
    CHECK(e->answer.serial == a->first && n <= a->next - a->first);
    if (!o.live && o.err == ERR_OK) /* what is stored together waits as long as its first */
        durations_add(&s->counters.publish,
                      (uint32_t)mono_us_now() - a->at[a->first & (a->cap - 1)].came_us, n);
    if (!o.live && o.err == ERR_OK)
        s->embedded->last_stored = (struct mark){o.mark.stream, o.mark.seq + n - 1};
    if (!o.live && o.err != ERR_OK)
        keys_fail(s->keys, e->answer.serial, n);
    o.lamport     = e->answer.lamport;
    o.is_deferred = e->answer.is_deferred;
    for (uint64_t i = 0; i < n; i++) {
        struct asker who = a->at[a->first++ & (a->cap - 1)];
        o.is_large       = who.is_long;
        answer_one(s, who, &o);
        o.mark.seq++;
        o.lamport++;
    }
    s->answered = true;
}

/* What is delivered leaves first: bytes leave in the order in which conns were written to. */
static void
answer_later(struct server *s, const struct effect *e)
{
    struct str bytes = {(const uint8_t *)e, sizeof *e};
    CHECK(buf_add(&s->embedded->live_answers, bytes) == ERR_OK);
}

void
server_answer_live(struct server *s)
{
    struct effect e;
    for (; s->embedded->live_answers.n > 0; buf_consume(&s->embedded->live_answers, sizeof e)) {
        memcpy(&e, buf_str(&s->embedded->live_answers).p, sizeof e);
        answer(s, &e);
    }
}

/* A connection gets its answers in the order of its publishes.  Its unanswered live publishes are
 * always the earlier ones (core/broker_live.c). */
static void
answer_stored(struct server *s, const struct effect *e)
{
    server_answer_live(s);
    answer(s, e);
    order_resume(s);
}

static void
awaited(struct server *s, const struct effect *e)
{
    struct wait *w = pool_find(&s->conns.waits, e->awaited.ref);
    if (!w)
        return;
    struct conn *c          = w->conn;
    uint64_t     ref        = w->ref;
    bool         is_for_key = w->is_for_key;
    server_wait_over(s, w);
    if (is_for_key)
        key_wait_end(c, e->awaited.reached);
    else if (!conn_is_closing(c))
        c->front->awaited(c, ref, e->awaited.reached, e->awaited.copies);
}

void
push_cache_clear(struct push_cache *c)
{
    blob_drop(c->batch);
    c->batch = NULL;
    buf_reset(&c->bytes);
    if (c->bytes.cap > FRAME_BYTES_MAX)
        buf_clear_free(&c->bytes);
}

static void
route_frame(struct server *s, const struct addr *from, struct str text)
{
    LAYERS_EACH (l, s, on_frame)
        if (str_starts(text, str_of(l->frame_prefix))) {
            l->on_frame(s, from, text);
            return;
        }
    if (str_starts(text, STR(MQTT_SHARE_FRAME)))
        mqtt_server_on_share_frame(s->mqtt, from, text);
    else if (str_starts(text, STR(MQTT_WILL_FRAME)))
        mqtt_server_on_will_frame(s->mqtt, from, text);
    else if (str_starts(text, STR(DELETING_FRAME)))
        deleting_on_frame(s, from, text);
    else if (str_starts(text, STR(QUIET_TIME_FRAME)))
        quiet_time_on_frame(s, from, text);
    else if (str_starts(text, STR(ANNOUNCEMENT_FRAME)))
        announcements_on_frame(s, text);
    else if (str_starts(text, STR(INQUIRY_FRAME)))
        inquiries_on_frame(s->peers->inquiries, from, text);
    else
        dispatch_on_frame(s, from, text);
}

static void
carry_out(struct server *s, const struct effect *e)
{
    switch (e->kind) {
    case EFFECT_DIAL:
        peer_dial(s, &e->dial.addr);
        return;
    case EFFECT_SEND:
        peer_send(s, e->send.link, &e->send.frame);
        return;
    case EFFECT_CLOSE:
        peer_close(s, e->close.link);
        return;
    case EFFECT_PERSIST:
        server_persist(s, &e->persist);
        return;
    case EFFECT_READ:
        server_read(s, e->read.reader, &e->read.read);
        return;
    case EFFECT_ANSWER:
        if (e->answer.live)
            answer_later(s, e);
        else
            answer_stored(s, e);
        return;
    case EFFECT_AWAITED:
        awaited(s, e);
        return;
    case EFFECT_TAKEN:
        server_taken(s, e);
        return;
    case EFFECT_ASKED:
        server_asked(s, e);
        return;
    case EFFECT_SPARED:
        mqtt_server_on_replicated(s->mqtt, e->spared.key, e->spared.serial);
        return;
    case EFFECT_PEER_ENDS:
        mqtt_server_on_peer_ends(s->mqtt, e->peer_ends);
        return;
    case EFFECT_GROUP:
        route_frame(s, &e->group.route.from, e->group.text);
        return;
    }
    CHECK(!"server: an effect of no kind");
}

void
server_carry_out(struct server *s, const struct effects *fx)
{
    s->embedded->in_effects = true;
    for (uint32_t i = 0; i < fx->count; i++)
        carry_out(s, &fx->at[i]);
    s->embedded->in_effects = false;
}
