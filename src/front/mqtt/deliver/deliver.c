/* deliver.c - chooses the next message for a client, and handles the client's acknowledgements.
 *
 * The difficult part is the resend.  A client that resumes its session must again receive the
 * messages that it did not acknowledge, with their original packet ids (MQTT-4.4.0-1).  Flights
 * hold no copies, so the conn subscribes to the log at the oldest flight and reads forward.  struct
 * resend lists the flights in log order, and resend_until is the position that the client had
 * reached.
 *
 * For example, with flights at the lsns 5 and 8 and until = 10, the broker resends 5, skips 6 and
 * 7, resends 8, skips 9, and sends everything from 10 on as new.
 *
 * A flight that the client acknowledges in the meantime is skipped.  For a flight that has its
 * PUBREC, the broker sends PUBREL in its turn instead of the message.  A flight whose message is no
 * longer in the log is given up (flight_give_up()).  A flight whose message is not in the log yet
 * is resent later, among the new messages (deliver/awaited.h).  A retained message outlasts the
 * log, so mqtt_retained_resend() looks for it before all of this.
 *
 * A session from a session store has no lsns, so its resend fetches each message by its mark. */
#include "front/mqtt/deliver/deliver.h"

#include "base/mem.h"
#include "core/types/vector.h"
#include "front/drain.h"
#include "front/mqtt/cluster/checkpoint.h"
#include "front/mqtt/cluster/packet_ids.h"
#include "front/mqtt/cluster/qos2_replica.h"
#include "front/mqtt/deliver/awaited.h"
#include "front/mqtt/deliver/history.h"
#include "front/mqtt/deliver/last.h"
#include "front/mqtt/deliver/past.h"
#include "front/mqtt/deliver/retained.h"
#include "front/mqtt/deliver/subscribe.h"
#include "front/mqtt/deliver/winners.h"
#include "front/mqtt/output/send.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/remote/claim.h"
#include "front/mqtt/share/workers.h"
#include "front/mqtt/wills/wills.h"
#include "front/past.h"

/* ---- the resend ---- */

static struct resend *
edit_resend(struct mqtt_conn *m)
{
    return LAZY_EDIT(m->resend);
}

/* For a session that resumes by vector, resend_until is 0, because only its cursor tells its
 * position. */
uint64_t
mqtt_begin_resend(struct mqtt_conn *m)
{
    struct mqtt_session *s                 = m->session;
    bool                 resumes_by_vector = s->resumes_by_vector;
    uint64_t             resume_lsn        = s->lsn > 0 ? s->lsn : server_lsn(s->server);
    uint64_t             first             = UINT64_MAX;
    mqtt_retained_begin_resend(m);
    mqtt_awaited_on_connect(s);
    m->resend_until = resumes_by_vector ? 0 : resume_lsn;
    m->is_resending = true;
    if (s->flights.count > 0) {
        struct resend *a = edit_resend(m);
        a->at            = flights_sorted(&s->flights);
        a->count         = s->flights.count;
    }
    for (uint32_t i = 0; i < m->resend->count; i++) {
        struct flight *f = flight_find(&s->flights, m->resend->at[i].id);
        f->is_inherited  = true;
        f->takes_quota   = false;
        if (f->has_pubrec || f->lsn == 0 || f->is_sought || s->claim)
            continue;
        first                = f->lsn < first ? f->lsn : first;
        edit_resend(m)->last = f->lsn;
    }
    mqtt_packet_ids_release(s);
    /* Flights of history lie far back in the log.  Rewinding skips the stretch between them and
     * resend_until, which the history reader will read anyway. */
    if (m->resend->last > 0 &&
        (m->resend->last >= m->resend_until || s->subscriptions.history_count > 0))
        edit_resend(m)->rewinds = true;
    bool     is_behind = m->resend->last > 0 && (resumes_by_vector || first < resume_lsn);
    uint64_t lsn       = is_behind ? first : m->resend_until;
    if (!m->has_trails)
        mqtt_owed_on_resume(s, lsn);
    return lsn;
}

static void
resend_pubrel(struct conn *c, struct mqtt_conn *m, uint16_t id)
{
    mqtt_put_ack(conn_out(c), m->version, MQTT_PUBREL, id, MQTT_SUCCESS);
    m->has_extra_pubrel = true;
}

/* Advances the resend to the first flight whose message is at or after `lsn`.  On the way, it sends
 * PUBREL for flights that have their PUBREC, and gives up flights whose messages are gone.
 * After the last flight, it frees the list and rewinds if necessary. */
static void
advance_resend(struct conn *c, struct mqtt_conn *m, uint64_t lsn)
{
    struct resend *a = edit_resend(m);
    for (; a->at && a->next < a->count; a->next++) {
        const struct flight *next   = &a->at[a->next];
        struct flight       *flight = flight_find(&m->session->flights, next->id);
        /* A PUBREC on this connection has been answered, so the message must not follow it. */
        if (!flight || flight->has_pubrec != next->has_pubrec || flight_is_awaited(next) ||
            next->is_sought)
            continue;
        if (!next->has_pubrec && next->lsn >= lsn)
            return;
        /* A broker with a longer retention must not give the message to another member. */
        if (flight->share != 0 && flight->wants_pubrec &&
            server_has_removed(conn_server(c), flight->mark))
            mqtt_share_acknowledged(m->session, flight);
        if (flight_give_up(&m->session->flights, flight))
            resend_pubrel(c, m, next->id);
    }
    bool rewinds = a->rewinds && m->sub;
    mem_free(a->at);
    *a = (struct resend){0};
    if (rewinds)
        mqtt_rewind(c, m, m->resend_until);
}

/* Returns true if the entry is not new to the client: it is resent if it is in flight, and skipped
 * otherwise. */
static bool
is_in_resend_range(const struct mqtt_conn *m, const struct entry *e)
{
    return e->live == 0 && (e->lsn < m->resend_until || m->resend->rewinds);
}

/* ---- the next message ---- */

static void
resend_flight(struct conn *c, struct mqtt_conn *m, struct sending s, struct flight *flight)
{
    s.is_resend   = true;
    s.id          = flight->id;
    s.qos         = flight->wants_pubrec ? 2 : 1;
    s.is_retained = flight->is_retained;
    s.share       = flight->share;
    flight->lsn   = s.entry->lsn;
    flight->mark  = s.entry->mark;
    if (flight->share != 0)
        subscription_match_one(mqtt_share_subscription(m->session, flight->share),
                               &mqtt_server_of(c)->match);
    else if (flight->is_retained) /* the message may be older than its subscription */
        subscriptions_match(&m->session->subscriptions, s.entry->topic, 0, false,
                            &mqtt_server_of(c)->match);
    if (mqtt_write_publish(c, m, &s))
        mqtt_take_quota(c, m, flight);
    else if (flight_give_up(&m->session->flights, flight))
        resend_pubrel(c, m, flight->id);
}

/* Resends the entry once for each of its flights.  There can be two: one through an ordinary
 * subscription, and one through a shared subscription. */
static void
resend_message(struct conn *c, struct mqtt_conn *m, const struct sending *s)
{
    for (;;) {
        advance_resend(c, m, s->entry->lsn);
        if (!m->resend->at || m->resend->at[m->resend->next].lsn != s->entry->lsn)
            return;
        if (m->quota == 0) { /* read the entry again when the window opens */
            mqtt_rewind(c, m, s->entry->lsn);
            return;
        }
        struct resend *a      = edit_resend(m);
        uint16_t       id     = a->at[a->next++].id;
        struct flight *flight = flight_find(&m->session->flights, id);
        if (!m->session->resumes_by_vector ||
            !mqtt_awaited_defer(m->session, flight, s->entry->mark))
            resend_flight(c, m, *s, flight);
    }
}

void
mqtt_resend(struct conn *c, struct mqtt_conn *m, struct flight *flight, const struct entry *e)
{
    struct mqtt_server *mqtt = mqtt_server_of(c);
    struct sending      s    = {.entry = e, .match = &mqtt->match};
    if (!e) {
        if (flight_give_up(&m->session->flights, flight))
            resend_pubrel(c, m, flight->id);
        return;
    }
    headers_read(e->headers, &mqtt->text, &s.meta);
    subscriptions_match(&m->session->subscriptions, e->topic, 0, false, &mqtt->match);
    mqtt_is_unexpired(mqtt->server, e, &s.meta, &s.expiry_s);
    resend_flight(c, m, s, flight);
}

/* Returns false if the resend has to wait for a message, or for the client's window. */
static bool
resend_by_marks(struct conn *c, struct mqtt_conn *m)
{
    for (struct resend *a = edit_resend(m); a->next < a->count; a->next++) {
        struct flight      *flight  = flight_find(&m->session->flights, a->at[a->next].id);
        const struct entry *message = NULL;
        if (!flight || flight->has_pubrec != a->at[a->next].has_pubrec || flight->is_sought)
            continue;
        enum err e =
            flight->has_pubrec ? ERR_NOTFOUND : mqtt_held_fetch(m->session, flight->mark, &message);
        if (e == ERR_BUSY || (e == ERR_OK && !mqtt_has_quota(m)))
            return false;
        mqtt_resend(c, m, flight, e == ERR_OK ? message : NULL);
    }
    mqtt_held_end_resend(m->session);
    advance_resend(c, m, UINT64_MAX);
    return true;
}

/* Resends the entry once for each of its awaited flights of one kind, shared or ordinary.  Returns
 * true if there was such a flight. */
static bool
resend_awaited(struct conn *c, struct mqtt_conn *m, const struct sending *s, bool is_shared)
{
    bool           is_found = false;
    struct flight *flight;
    while (m->quota > 0 && (flight = mqtt_awaited_find(m->session, s->entry->mark, is_shared))) {
        resend_flight(c, m, *s, flight);
        m->session->flights.awaited_count--;
        mqtt_save_later(m->session);
        is_found = true;
    }
    return is_found;
}

/* Wills and births are urgent, so no client can have had them before they were on disk. */
static bool
skips_repeat(const struct mqtt_session *s, const struct entry *e, const struct mqtt_meta *meta)
{
    if (s->crash_repeats == REPEATS_SENT || str_starts(e->headers, STR(MQTT_STATE_LINE)))
        return false;
    return s->crash_repeats == REPEATS_SKIPPED || !meta->retain;
}

/* Has the client finished this message at its former broker?  See mqtt_awaited_rewind(). */
static bool
is_finished(const struct mqtt_session *s, const struct entry *e)
{
    return s->finished.count > 0 && e->live == 0 && vector_has(&s->finished, e->mark);
}

/* Sends, resends or skips an entry that was pulled from the log.  Returns false if the output must
 * not be cached for other clients. */
static bool
send_entry(struct conn *c, struct mqtt_conn *m, const struct entry *e)
{
    struct mqtt_server *mqtt      = mqtt_server_of(c);
    struct sending      s         = {.entry = e, .match = &mqtt->match};
    bool                is_resend = is_in_resend_range(m, e);
    if (e->gap_to != 0) { /* MQTT cannot report a gap */
        if (!m->has_trails)
            mqtt_owed_on_gap(m->session, e, m->resend_until);
        return !m->session->owed;
    }
    headers_read(e->headers, &mqtt->text, &s.meta);
    bool is_past  = mqtt_past_match(m->session, e, &s.meta, &mqtt->match);
    bool is_fresh = mqtt_is_unexpired(mqtt->server, e, &s.meta, &s.expiry_s);
    if (is_resend) {
        resend_message(c, m, &s);
        return false;
    }
    if (m->resend->at && !m->resend->rewinds)
        advance_resend(c, m, m->resend_until);
    bool has_awaited = m->session->flights.awaited_count > 0;
    s.qos            = mqtt_lower_qos(&s.meta, mqtt->match.qos);
    bool may_repeat  = s.meta.qos == 0 && server_may_repeat(mqtt->server, e);
    bool is_skipped  = (has_awaited && resend_awaited(c, m, &s, false)) ||
                      (s.qos == 0 && mqtt_absence_skips(m->absence, e, s.meta.retain)) ||
                      (s.qos == 0 && e->live == 0 && e->lsn < m->session->qos0_from_lsn) ||
                      (may_repeat && skips_repeat(m->session, e, &s.meta)) ||
                      server_is_superseded(mqtt->server, e) || is_finished(m->session, e) ||
                      mqtt_will_is_false(mqtt, &s.meta);
    bool was_relayed = server_was_relayed(mqtt->server, e);
    bool is_withheld =
        e->ruling == RULING_CLEARS || (was_relayed && s.meta.retain && e->ruling == RULING_NONE);
    if (is_withheld && mqtt->match.is_matched && !is_skipped && !m->has_trails)
        mqtt_owed_on_withheld(m->session, e->topic);
    is_skipped |= was_relayed;
    bool is_wanted = mqtt->match.is_matched && !is_skipped;
    if (is_wanted && is_fresh)
        mqtt_send_new(c, m, &s);
    mqtt->counts.expired += is_wanted && !is_fresh;
    if (has_awaited)
        resend_awaited(c, m, &s, true);
    return !is_skipped && !may_repeat && !is_past && !s.meta.expires &&
           e->ruling != RULING_OUTRANKED && !(s.meta.retain && e->live != 0);
}

/* ---- the cache of encoded output ---- */

/* Each SUBSCRIBE causes this check, which looks at all filters.  Clients with more filters than
 * this rarely have the same ones, so they do without the cache. */
enum { CACHED_FILTERS_MAX = 256 };

static struct cache_eligibility
check_cache_eligibility(const struct mqtt_conn *m)
{
    const struct subscriptions *table = &m->session->subscriptions;
    struct cache_eligibility    a     = {.lsn = m->session->qos0_from_lsn, .is_known = true};
    bool as_published                 = table->count > 0 && table->at[0]->retain_as_published;
    a.format = m->version == MQTT_5 ? OUTPUT_MQTT_5 + as_published : OUTPUT_MQTT_3 + as_published;
    if (table->count > CACHED_FILTERS_MAX || m->wants_id || m->wants_time || m->wants_sender ||
        m->has_trails)
        return a;
    for (uint32_t i = 0; i < table->count; i++) {
        const struct subscription *subscription = table->at[i];
        if (subscription->qos > 0 || subscription->id != 0 || subscription->no_local ||
            subscription->retain_as_published != as_published)
            return a;
        a.lsn = subscription->lsn > a.lsn ? subscription->lsn : a.lsn;
    }
    a.is_eligible = m->alias_out_max == 0 && m->bytes_max >= MQTT_PACKET_BYTES_MAX;
    return a;
}

static uint64_t
write_for_cache(struct conn *c, const struct entry *e)
{
    return send_entry(c, conn_state(c), e) ? 1 : ENCODED_OUTPUT_PRIVATE;
}

/* Delivers all available messages through the cache.  Returns false, and delivers nothing, if this
 * client needs individual packets. */
static bool
deliver_from_cache(struct conn *c, struct mqtt_conn *m)
{
    if (!m->cache.is_known)
        m->cache = check_cache_eligibility(m);
    if (m->session->owed || (m->session->resumes_by_vector && !m->session->claim))
        return false; /* owed.h has to see each message */
    if (!m->cache.is_eligible || m->is_resending || sub_lsn(m->sub) < m->cache.lsn ||
        !mqtt_absence_is_passed(&m->absence, conn_server(c), m->sub))
        return false;
    if (server_deliver(c, m->sub, m->cache.format, write_for_cache) != 0)
        mqtt_save_lazily(m->session);
    return true;
}

/* ---- the delivery loop ---- */

/* Sends the retained messages and the history that precede the new messages.  Returns true if none
 * are left, and the last of them has not closed the window. */
static bool
send_earlier_messages(struct conn *c, struct mqtt_conn *m)
{
    if (m->session->owed && !mqtt_winners_send(c, m))
        return false;
    return mqtt_last_resolve(c, m) && mqtt_retained_send(c, m) && mqtt_history_send(c, m) &&
           mqtt_may_send(c, m);
}

void
mqtt_deliver(struct conn *c, struct mqtt_conn *m)
{
    struct entry e;
    if (!m->session || conn_is_broken(c) ||
        (m->is_in_doubt && mqtt_packet_ids_must_wait(m->session)))
        return;
    if (m->resend->retained && !mqtt_retained_resend(c, m))
        return;
    if (m->resend->at && m->session->claim && !resend_by_marks(c, m))
        return;
    while (m->sub && !m->resubscribe &&
           ((m->resend->at && mqtt_has_quota(m)) || mqtt_may_send(c, m))) {
        if (m->resend->at && (m->resend->last == 0 || sub_lsn(m->sub) > m->resend->last))
            advance_resend(c, m, UINT64_MAX);
        else if ((!m->resend->at && (!send_earlier_messages(c, m) || deliver_from_cache(c, m))) ||
                 !server_pull(c, m->sub, &e))
            break;
        else if (mqtt_may_send(c, m) || is_in_resend_range(m, &e))
            send_entry(c, m, &e);
        /* Otherwise the window is closed and the entry is new, because a message to resend was gone
         * from the log.  Read the entry again later. */
        else if (e.live == 0)
            mqtt_rewind(c, m, e.lsn);
    }
    if (m->resubscribe)
        return;
    if (m->session->owed)
        mqtt_winners_request(c, m);
    /* The last pull has passed messages in flight that were deleted, so the loop has more to do. */
    if (m->resend->at && m->sub && mqtt_has_quota(m) && sub_lsn(m->sub) > m->resend->last)
        conn_again(c);
    if (m->resend->at && !m->sub)
        advance_resend(c, m, UINT64_MAX);
    if (m->resend->at || !m->is_resending)
        return;
    m->is_resending = m->session->flights.awaited_count > 0;
    if (!m->is_resending)
        mqtt_drop_resend_filters(c, m);
    mqtt_shares_deliver(m->session);
}

/* ---- acknowledgements of the client ---- */

/* Is this the kind of acknowledgement that the flight waits for?  PUBREC may be repeated. */
static bool
fits_flight(const struct flight *flight, enum mqtt_type type)
{
    if (!flight->wants_pubrec)
        return type == MQTT_PUBACK;
    return type == MQTT_PUBREC || (type == MQTT_PUBCOMP && flight->has_pubrec);
}

static void
on_pubrec(struct conn *c, struct mqtt_conn *m, struct flight *flight, uint16_t id)
{
    if (!flight || flight->has_pubrec) {
        resend_pubrel(c, m, id);
        return;
    }
    flight->has_pubrec = true;
    mqtt_note_pubrec(c, m, flight);
    mqtt_share_acknowledged(m->session, flight);
    mqtt_server_of(c)->checkpoint->pubrec_stamp = server_stamp(conn_server(c));
    /* This must be on disk before PUBREL is sent.  After PUBREL, the client would take a resent
     * message for a new one. */
    mqtt_save_now(m->session);
    mqtt_replica_mark_outdated(m->session);
    mqtt_put_ack(conn_out(c), m->version, MQTT_PUBREL, id, MQTT_SUCCESS);
}

/* Returns true if the flight belonged to a work group. */
static bool
finish_flight(struct conn *c, struct mqtt_conn *m, struct flight *flight, uint8_t reason)
{
    bool is_work = flight->group != 0;
    mqtt_save_later(m->session);
    if (!flight->has_pubrec)
        mqtt_share_acknowledged(m->session, flight);
    if (is_work)
        mqtt_work_acknowledged(c, flight, reason);
    mqtt_return_quota(c, m, flight);
    flight_end(&m->session->flights, flight);
    mqtt_history_finish_if_acked(m->session);
    return is_work;
}

enum err
mqtt_on_ack(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p)
{
    struct flight *flight   = flight_find(&m->session->flights, p->id);
    bool           was_full = !mqtt_may_send(c, m) || !mqtt_has_quota_for_share(m);
    bool           has_room;
    if (flight && !fits_flight(flight, p->type)) {
        /* An inherited flight may come from a copy of the session that lags behind the client. */
        if (flight->is_inherited || (p->type == MQTT_PUBCOMP && m->has_extra_pubrel))
            return ERR_OK;
        return ERR_PROTO;
    }
    if (p->type == MQTT_PUBREC && p->reason < MQTT_UNSPECIFIED) {
        on_pubrec(c, m, flight, p->id);
        if (!was_full || !m->is_paced) /* otherwise the window may have grown */
            return ERR_OK;
        has_room = true;
    } else if (flight) {
        has_room = finish_flight(c, m, flight, p->reason) || was_full;
    } else {
        has_room = p->type == MQTT_PUBCOMP && mqtt_packet_ids_on_pubcomp(m->session, p->id);
    }
    if (has_room || m->session->retained) { /* retained messages may have a smaller window */
        mqtt_deliver(c, m);
        mqtt_shares_deliver(m->session);
    }
    return ERR_OK;
}
