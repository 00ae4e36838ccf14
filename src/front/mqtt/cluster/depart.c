/* depart.c - a client has connected to another broker, which asks for its session
 * (core/takeover/takeover.h).
 *
 * The old connection is closed, and its will is sent by the same rules as for a new connection
 * here.  The place in the log and what is in flight go along; the filters are records, which the
 * other broker has.  What is left here is lent: it ends after a minute, unless the client comes
 * back because the other broker has died. */
#include "front/mqtt/mqtt.h"

#include "base/mem.h"
#include "base/varint.h"

/* ---- what goes along ---- */

enum { TAIL_BYTES_MAX = 2 * VARINT_BYTES_MAX + OWNER_BYTES_MAX }; /* the stamp and the owner */

static void
put_received(struct buf *b, const struct mqtt_session *s)
{
    mqtt_note_put(b, s->received_count);
    for (uint32_t id = 0; s->received && id <= UINT16_MAX; id++)
        if (mqtt_is_received(s, (uint16_t)id))
            mqtt_note_put(b, id);
}

/* Those that still need a message from the log are in *sent as well, in the same order. */
static uint32_t
put_flights(struct buf *b, const struct mqtt_session *s, struct located *sent)
{
    struct flight *f = flights_in_order(&s->flights);
    mqtt_note_put(b, s->flights.count);
    for (uint32_t i = 0; i < s->flights.count; i++) {
        mqtt_note_put(b, f[i].id);
        mqtt_note_put(b, (f[i].is_received ? FLIGHT_RECEIVED : 0u) |
                             (f[i].wants_pubrec ? FLIGHT_WANTS_PUBREC : 0u) |
                             (f[i].is_retained ? FLIGHT_RETAINED : 0u));
        sent[i] = f[i].is_received ? (struct located){0} : (struct located){f[i].lsn, f[i].mark};
    }
    mem_free(f);
    return s->flights.count;
}

static void
put_texts(struct buf *b, const struct wishes *w, bool wants_retained)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < w->count; i++)
        count += !wants_retained || w->at[i]->retained_upto > 0;
    mqtt_note_put(b, count);
    for (uint32_t i = 0; i < w->count; i++)
        if (!wants_retained || w->at[i]->retained_upto > 0)
            mqtt_note_put_text(b, w->at[i]->filter);
}

/* Filters by which messages in flight came, and those of which retained messages are still to be
 * sent.  Where these are too long for a GIVE, no text stands for all of the latter, and messages of
 * filters that the client dropped are over. */
static void
put_filters(struct buf *b, const struct mqtt_session *s)
{
    size_t before = b->n;
    put_texts(b, &s->finishing, false);
    put_texts(b, &s->wishes, true);
    if (b->n + TAIL_BYTES_MAX <= HANDOVER_BODY_BYTES_MAX)
        return;
    b->n = before;
    mqtt_note_put(b, 0);
    mqtt_note_put(b, s->wishes.retained_count > 0);
    mqtt_note_put_text(b, STR(""));
}

void
mqtt_session_pack(struct mqtt_home *h, const struct mqtt_session *s, struct left_behind *left)
{
    static struct located sent[FLIGHTS_MAX];
    struct buf           *b = &h->payload;
    buf_reset(b);
    mqtt_note_put(b, HANDOVER_FORMAT);
    mqtt_note_put_text(b, s->client);
    mqtt_note_put(b, s->id);
    mqtt_note_put(b, s->expiry_s);
    mqtt_note_put(b, s->flights.id_last);
    mqtt_note_put(b, (s->has_no_local ? SESSION_NO_LOCAL : 0u) |
                         (s->is_promised ? SESSION_PROMISED : 0u));
    put_received(b, s);
    left->what.sent_count = put_flights(b, s, sent);
    left->what.sent       = sent;
    put_filters(b, s);
    mqtt_note_put(b, server_stamp(h->server));
    mqtt_note_put_text(b, mqtt_owner_name(&s->owner));
    left->what.body = buf_str(b);
}

static void
pack(struct mqtt_home *h, const struct mqtt_session *s, struct left_behind *left)
{
    mqtt_session_pack(h, s, left);
    left->lsn = s->lsn > 0 ? s->lsn : server_lsn(h->server);
    if (!s->is_moved)
        return;
    left->lsn             = 0;
    left->what.seen       = s->seen.at;
    left->what.seen_count = s->seen.count;
    left->what.seen_stamp = s->seen_stamp;
}

/* ---- the session ends here ---- */

/* It may publish what that means for others, with the memory that pack() uses. */
static void
quit_shares(struct mqtt_session *s)
{
    for (uint32_t i = 0; i < s->shared.count; i++)
        mqtt_share_quit(s, s->shared.at[i]->filter);
    server_mqtt(s->server)->counts.filters -= s->shared.count;
    wishes_free(&s->shared);
}

static void
lend(struct mqtt_session *s)
{
    server_mqtt(s->server)->counts.filters -= s->wishes.count;
    wishes_free(&s->wishes);
    mqtt_promise_no_more(s);
    s->is_lent     = true;
    s->is_recalled = false;
    s->ends_at     = mono_after(server_now(s->server), LENT_MS);
    server_timer(s->server, &s->timer, s->ends_at);
    mqtt_note_later(s);
}

/* The will of a client that is not connected here any more.  BUSY: not now. */
static enum err
settle_will(struct mqtt_session *s, const struct departure *d, bool is_over)
{
    bool is_due = is_over || mono_reached(server_now(s->server), s->will_at);
    if (!s->will)
        return ERR_OK;
    if (d->is_late || !is_due) /* it is connected, or goes on in time */
        mqtt_session_drop_will(s);
    else if (!mqtt_session_send_will(s))
        return ERR_BUSY;
    return ERR_OK;
}

static void
close_old(struct mqtt_session *s, const struct departure *d)
{
    struct conn      *old   = s->conn;
    struct mqtt_conn *m     = conn_state(old);
    bool              sends = s->will && !d->is_late && (d->is_clean || s->will->delay_s == 0);
    tracef(TRACE_DEBUG, "mqtt: client '%.*s' connected to another broker", STR_ARG(s->client));
    /* After a cut both may be there: this one is invited to connect again. */
    mqtt_put_disconnect(conn_out(old), m->version,
                        d->is_late ? MQTT_ADMINISTRATIVE_ACTION : MQTT_SESSION_TAKEN_OVER);
    mqtt_session_leave(old, m, sends);
    conn_finish(old);
}

/* The session has ended here.  The other broker must have the deletions of its records before it
 * reads them, or it would send a will that was sent or discarded already. */
static enum err
give_nothing(struct mqtt_home *h, const struct departure *d, struct left_behind *left)
{
    if (!mqtt_promise_has_recent_end(h, d->key))
        return ERR_OK;
    mqtt_promises_flush(h); /* if the log takes nothing now, the client does not wait for it */
    left->has_published = true;
    return ERR_OK;
}

/* The session stays.  A copy that is lent denies nothing: the session may have ended elsewhere. */
static void
deny(struct mqtt_session *s, struct left_behind *left)
{
    if (s->is_lent)
        return;
    left->what = (struct handover){.kind = HANDOVER_DENIED, .body = mqtt_owner_name(&s->owner)};
    s->spare.link_ups = 0; /* the brokers that were asked have dropped their spares of it */
}

static enum err
hand_over(struct mqtt_home *h, struct mqtt_session *s, const struct departure *d,
          struct left_behind *left)
{
    if (!s->is_lent && !s->is_recalled && s->stamp >= d->stamp) {
        left->what = (struct handover){.kind = HANDOVER_NEWER, .stamp = s->stamp};
        return ERR_OK;
    }
    left->has_published = true;
    if (s->will && d->is_late && mqtt_will_is_ahead(s, d->stamp))
        mqtt_will_over(s, true); /* as if it was sent: its client's state is to be said again */
    if (s->conn) {
        close_old(s, d);
        s = mqtt_session_of(h, d->key);
    }
    if (!s)
        return give_nothing(h, d, left);
    bool is_over = d->is_clean || s->expiry_s == 0;
    if (settle_will(s, d, is_over) == ERR_BUSY || !mqtt_promise_now(s))
        return ERR_BUSY;
    if (is_over) {
        s->ends_at = server_now(h->server);
        mqtt_session_tend(s);
        return mqtt_promises_flush(h) ? ERR_OK : ERR_BUSY;
    }
    quit_shares(s);
    pack(h, s, left);
    left->what.kind  = s->is_lent ? HANDOVER_LENT : HANDOVER_SESSION;
    left->what.stamp = s->stamp;
    if (!s->is_lent)
        lend(s);
    return ERR_OK;
}

enum err
mqtt_home_depart(struct mqtt_home *h, const struct departure *d, struct left_behind *left)
{
    struct mqtt_session *s = mqtt_session_of(h, d->key);
    *left                  = (struct left_behind){.what = {.kind = HANDOVER_NOTHING}};
    if (!s)
        return give_nothing(h, d, left);
    enum owner_verdict verdict = mqtt_owner_verdict(s, d->user);
    if (verdict == OWNER_DENY) {
        deny(s, left);
        return ERR_OK;
    }
    struct departure allowed = *d;
    allowed.is_clean |= verdict == OWNER_REPLACE;
    return hand_over(h, s, &allowed, left);
}
