/* deliver.c - writes PUBLISH packets to a client, and handles the client's acknowledgements.
 *
 * The difficult part is the resend.  A client that resumes its session must again receive the
 * messages that it did not acknowledge, with their original packet ids (MQTT-4.4.0-1).  Flights
 * hold no copies, so the conn subscribes to the log at the oldest flight and reads forward.  struct
 * resend lists the flights in log order, and resend.until is the position that the client had
 * reached.
 *
 * For example, with flights at the lsns 5 and 8 and until = 10, the broker resends 5, skips 6 and
 * 7, resends 8, skips 9, and sends everything from 10 on as new.
 *
 * A flight that the client acknowledges in the meantime is skipped.  For a flight that has its
 * PUBREC, the broker sends PUBREL in its turn instead of the message.  A flight whose message is no
 * longer in the log is given up (flight_give_up()).  A flight whose message is not in the log yet
 * is resent later, among the new messages (cluster/awaited.h).  A retained message outlasts the
 * log, so mqtt_retained_resend() looks for it before all of this.
 *
 * A session from a session store has no lsns, so its resend fetches each message by its mark. */
#include "front/mqtt/deliver.h"

#include "base/check.h"
#include "base/digits.h"
#include "base/mem.h"
#include "core/types/types_retained.h"
#include "core/types/types_text.h"
#include "core/types/vector.h"
#include "front/mqtt/cluster/awaited.h"
#include "front/mqtt/cluster/old_disk.h"
#include "front/mqtt/draft.h"
#include "front/mqtt/last.h"
#include "front/mqtt/mqtt.h"
#include "front/mqtt/share/workers.h"
#include "front/mqtt/trail.h"

#include <string.h>

enum { MS_PER_S = 1000 };

/* ---- one message ---- */

/* Everything that is needed to write one PUBLISH packet. */
struct sending {
    const struct entry      *entry;
    const struct mqtt_meta  *meta;
    const struct mqtt_match *match;
    uint32_t                 expiry_s, share, attempt;
    uint64_t                 group;
    uint16_t                 id;
    uint8_t                  qos;
    bool                     is_resend, is_retained, is_history, was_sent_elsewhere;
};

/* Returns the topic's alias, and assigns one if any is free.  Returns 0 if the topic gets none.
 * Sets *is_new if the client does not know the alias yet. */
static uint16_t
find_alias(struct mqtt_conn *m, struct str topic, bool *is_new)
{
    *is_new = false;
    for (uint16_t i = 0; i < m->alias_out_count; i++)
        if (str_eq(m->alias_out[i], topic))
            return (uint16_t)(i + 1);
    if (m->alias_out_count == m->alias_out_max)
        return 0;
    if (!m->alias_out)
        m->alias_out = mem_new(m->alias_out_max * sizeof *m->alias_out);
    uint8_t *copy = mem_new(topic.n);
    memcpy(copy, topic.p, topic.n);
    m->alias_out[m->alias_out_count++] = (struct str){copy, topic.n};
    *is_new                            = true;
    return m->alias_out_count;
}

static void
forget_last_alias(struct mqtt_conn *m)
{
    mem_free((void *)(uintptr_t)m->alias_out[--m->alias_out_count].p);
}

void
mqtt_read_wanted_properties(struct mqtt_conn *m, struct str properties)
{
    struct mqtt_property p;
    struct str           word;
    while (mqtt_property_next(&properties, &p)) {
        if (p.id != MQTT_USER_PROPERTY || !str_eq(p.name, STR("with")))
            continue;
        while (str_next_item(&p.text, &word)) {
            m->wants_id |= str_eq(word, STR("id"));
            m->wants_time |= str_eq(word, STR("time"));
            m->has_trails |= str_eq(word, STR("bridge"));
        }
    }
}

/* Encodes, into `to`, the properties that differ from one recipient to the next. */
static struct str
write_own_properties(struct buf *to, const struct mqtt_conn *m, const struct sending *s,
                     uint16_t alias)
{
    struct mqtt_writer writer = {.out = to, .version = MQTT_5};
    buf_reset(to);
    if (s->meta->expires)
        mqtt_put_number(&writer, MQTT_MESSAGE_EXPIRY, s->expiry_s);
    if (alias != 0)
        mqtt_put_number(&writer, MQTT_TOPIC_ALIAS, alias);
    for (uint32_t i = 0; i < s->match->id_count; i++)
        mqtt_put_number(&writer, MQTT_SUBSCRIPTION_ID, s->match->id[i]);
    if (s->attempt > 0) {
        uint8_t digits[DIGITS_U64_MAX];
        mqtt_put_user(&writer, STR("attempt"),
                      (struct str){digits, digits_u64((char *)digits, s->attempt)});
    }
    if (m->wants_id && s->entry->mark.stream != 0) {
        char id[MARK_TEXT_BYTES];
        mark_text(s->entry->mark, id);
        mqtt_put_user(&writer, STR("hearsay-id"), str_of(id));
    }
    if (m->wants_time && s->entry->wall.ms != 0) {
        char time[WALL_TEXT_BYTES];
        wall_text(s->entry->wall, time);
        mqtt_put_user(&writer, STR("hearsay-time"), str_of(time));
    }
    if (m->has_trails)
        trail_extend(to, m->session->server, s->entry, s->meta->properties);
    return buf_str(to);
}

/* Writes the PUBLISH.  Returns false, and writes nothing, if the packet would exceed the client's
 * Maximum Packet Size (MQTT-3.1.2-24). */
static bool
write_publish(struct conn *c, struct mqtt_conn *m, const struct sending *s)
{
    struct mqtt_server  *mqtt   = mqtt_server_of(c);
    bool                 is_new = false;
    uint16_t             alias  = s->is_resend ? 0 : find_alias(m, s->entry->topic, &is_new);
    struct mqtt_outgoing sent   = {
          .qos      = s->qos,
          .dup      = s->is_resend || s->was_sent_elsewhere,
          .retain   = s->is_retained || (s->meta->retain && s->match->retain_as_published),
          .id       = s->id,
          .topic    = alias != 0 && !is_new ? STR("") : s->entry->topic,
          .payload  = s->entry->body,
          .is_large = entry_is_large(s->entry),
    };
    if (m->version == MQTT_5) {
        sent.properties = m->has_trails ? STR("") : s->meta->properties;
        sent.more       = write_own_properties(&mqtt->own_properties, m, s, alias);
    }
    /* Send the payload from shared memory, except with QoS 2, where the packet is held back until
     * its packet id is on disk. */
    bool is_shared = !sent.is_large && sent.payload.n >= SHARED_BODY_BYTES && s->qos < 2 &&
                     mqtt_may_send_cached(m) &&
                     conn_may_write_slice(c, sent.payload, s->entry->blob);
    if (mqtt_publish_bytes(m->version, &sent) <= m->bytes_max) {
        sent.is_large |= is_shared; /* the payload is written separately below */
        if (sent.is_large || s->qos == 2 || !mqtt_draft_publish(c, &sent, s->entry->blob))
            mqtt_put_publish(conn_out(c), m->version, &sent);
        /* With QoS 2, hold the output from here on, so that a large payload waits for the disk
         * too. */
        if (sent.is_large && s->qos == 2 && !s->is_resend)
            mqtt_save_now(m->session);
        if (is_shared)
            conn_write_slice(c, sent.payload, s->entry->blob);
        else if (sent.is_large)
            mqtt_write_large(
                c, m, &(struct large_body){sent.payload, s->entry->blob, .mark = s->entry->mark});
        mqtt->sys.traffic.bytes_sent += sent.is_large ? sent.payload.n : 0;
        mqtt->sys.traffic.publish_bytes_sent += sent.is_large ? sent.payload.n : 0;
        return true;
    }
    mqtt->counts.too_long++;
    conn_report_refusal(
        c,
        &(struct refusal){.kind = REFUSAL_DELIVERY, .code = "too_large", .topic = s->entry->topic},
        "the message exceeds the client's Maximum Packet Size of %u bytes; raise that in the "
        "client",
        m->bytes_max);
    if (is_new)
        forget_last_alias(m);
    return false;
}

/* Returns false if the message has expired (MQTT-3.3.2-5).  If it has an expiry, sets *left_s to
 * the seconds that remain (MQTT-3.3.2-6). */
static bool
is_unexpired(const struct server *s, const struct entry *e, const struct mqtt_meta *meta,
             uint32_t *left_s)
{
    if (!meta->expires)
        return true;
    int64_t age_ms = server_wall(s).ms - e->wall.ms;
    int64_t age_s  = age_ms > 0 ? age_ms / MS_PER_S : 0;
    *left_s        = age_s < meta->expiry_s ? (uint32_t)(meta->expiry_s - age_s) : 0;
    return *left_s > 0;
}

/* A message keeps the QoS of its publish, unless the subscription's QoS is lower (MQTT-3.8.4-8). */
static uint8_t
lower_qos(const struct mqtt_meta *meta, uint8_t match)
{
    return meta->qos < match ? meta->qos : match;
}

/* Only a PUBLISH counts towards the client's Receive Maximum (MQTT-3.3.4-9).  So the end of a
 * flight whose PUBLISH was sent on an earlier connection gives no quota back. */
static void
take_quota(struct mqtt_conn *m, struct flight *flight)
{
    m->quota--;
    flight->takes_quota = true;
}

/* ---- the resend ---- */

/* For a session that resumes by vector, `until` is 0, because only its cursor tells its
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
    m->resend.at    = flights_sorted(&s->flights);
    m->resend.next  = 0;
    m->resend.count = s->flights.count;
    m->resend.until = resumes_by_vector ? 0 : resume_lsn;
    m->resend.last  = 0;
    m->is_resending = true;
    for (uint32_t i = 0; i < m->resend.count; i++) {
        struct flight *f = flight_find(&s->flights, m->resend.at[i].id);
        f->is_inherited  = true;
        f->takes_quota   = false;
        if (f->has_pubrec || f->lsn == 0 || f->is_sought || s->claim)
            continue;
        first          = f->lsn < first ? f->lsn : first;
        m->resend.last = f->lsn;
    }
    mqtt_packet_ids_release(s);
    /* Flights of history lie far back in the log.  Rewinding skips the stretch between them and
     * `until`, which the history reader will read anyway. */
    m->resend.rewinds = m->resend.last > 0 &&
                        (m->resend.last >= m->resend.until || s->subscriptions.history_count > 0);
    bool is_behind = m->resend.last > 0 && (resumes_by_vector || first < resume_lsn);
    return is_behind ? first : m->resend.until;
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
    struct resend *a = &m->resend;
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
    *a = (struct resend){.until = a->until};
    if (rewinds)
        mqtt_rewind(c, m, a->until);
}

/* Returns true if the entry is not new to the client: it is resent if it is in flight, and skipped
 * otherwise. */
static bool
is_in_resend_range(const struct mqtt_conn *m, const struct entry *e)
{
    return e->live == 0 && (e->lsn < m->resend.until || m->resend.rewinds);
}

/* ---- the next message ---- */

static void
resend_flight(struct conn *c, struct mqtt_conn *m, struct sending s, struct flight *flight)
{
    s.is_resend   = true;
    s.id          = flight->id;
    s.qos         = flight->wants_pubrec ? 2 : 1;
    s.is_retained = flight->is_retained;
    flight->lsn   = s.entry->lsn;
    flight->mark  = s.entry->mark;
    if (flight->share != 0)
        subscription_match_one(mqtt_share_subscription(m->session, flight->share),
                               &mqtt_server_of(c)->match);
    if (write_publish(c, m, &s))
        take_quota(m, flight);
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
        if (!m->resend.at || m->resend.at[m->resend.next].lsn != s->entry->lsn)
            return;
        if (m->quota == 0) { /* read the entry again when the window opens */
            mqtt_rewind(c, m, s->entry->lsn);
            return;
        }
        uint16_t       id     = m->resend.at[m->resend.next++].id;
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
    struct mqtt_meta    meta;
    struct sending      s = {.entry = e, .meta = &meta, .match = &mqtt->match};
    if (!e) {
        if (flight_give_up(&m->session->flights, flight))
            resend_pubrel(c, m, flight->id);
        return;
    }
    headers_read(e->headers, &mqtt->text, &meta);
    subscriptions_match(&m->session->subscriptions, e->topic, 0, false, &mqtt->match);
    is_unexpired(mqtt->server, e, &meta, &s.expiry_s);
    resend_flight(c, m, s, flight);
}

/* Returns false if the resend has to wait for a message, or for the client's window. */
static bool
resend_by_marks(struct conn *c, struct mqtt_conn *m)
{
    for (struct resend *a = &m->resend; a->next < a->count; a->next++) {
        struct flight      *flight  = flight_find(&m->session->flights, a->at[a->next].id);
        const struct entry *message = NULL;
        if (!flight || flight->has_pubrec != a->at[a->next].has_pubrec || flight->is_sought)
            continue;
        enum err e =
            flight->has_pubrec ? ERR_NOTFOUND : mqtt_held_fetch(m->session, flight->mark, &message);
        if (e == ERR_BUSY || (e == ERR_OK && m->quota == 0))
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

/* A message that the client's former broker has sent keeps its packet id, and counts as a repeat.
 */
static struct flight *
add_flight(struct mqtt_session *session, struct sending *s)
{
    bool     is_plain = s->share == 0 && !s->is_retained && !s->is_history;
    uint16_t id = s->qos == 2 && is_plain ? mqtt_packet_ids_former(session, s->entry->mark) : 0;
    if (id == 0)
        return flight_add(&session->flights, s->entry->lsn, s->qos == 2);
    struct flight *flight = flight_put(&session->flights, id, s->entry->lsn, true);
    flight->is_inherited  = true;
    s->was_sent_elsewhere = true;
    return flight;
}

/* Sends a message for the first time, and adds a flight if its QoS is above 0.  Returns false if
 * the message exceeds the client's Maximum Packet Size. */
static bool
send_new(struct conn *c, struct mqtt_conn *m, struct sending *s)
{
    struct flights *f      = &m->session->flights;
    struct flight  *flight = NULL;
    if (s->qos > 0) {
        flight              = add_flight(m->session, s);
        flight->mark        = s->entry->mark;
        flight->share       = s->share;
        flight->group       = s->group;
        flight->attempt     = s->attempt;
        flight->is_retained = s->is_retained;
        flight->is_history  = s->is_history;
        f->history_count += s->is_history;
        s->id = flight->id;
    }
    bool is_sent = write_publish(c, m, s);
    if (s->qos == 2) {
        /* The client detects duplicates by packet id, so the id must be on disk before the packet
         * is sent. */
        mqtt_save_now(m->session);
        mqtt_replica_mark_outdated(m->session);
    } else if (s->qos == 1) {
        mqtt_save_later(m->session);
    } else {
        mqtt_save_lazily(m->session);
    }
    if (flight && is_sent)
        take_quota(m, flight);
    else if (flight)
        flight_end(f, flight);
    if (2 * f->count >= f->id_count && f->id_first > 1)
        mqtt_packet_ids_release(m->session);
    return is_sent;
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
    struct mqtt_server *mqtt = mqtt_server_of(c);
    struct mqtt_meta    meta;
    struct sending      s         = {.entry = e, .meta = &meta, .match = &mqtt->match};
    bool                is_resend = is_in_resend_range(m, e);
    if (e->gap_to != 0)
        return true; /* MQTT cannot report a gap */
    headers_read(e->headers, &mqtt->text, &meta);
    subscriptions_match(&m->session->subscriptions, e->topic, e->live == 0 ? e->lsn : 0,
                        meta.publisher == m->session->hash, &mqtt->match);
    bool is_fresh = is_unexpired(mqtt->server, e, &meta, &s.expiry_s);
    if (is_resend) {
        resend_message(c, m, &s);
        return false;
    }
    if (m->resend.at && !m->resend.rewinds)
        advance_resend(c, m, m->resend.until);
    bool has_awaited = m->session->flights.awaited_count > 0;
    s.qos            = lower_qos(&meta, mqtt->match.qos);
    bool may_repeat  = meta.qos == 0 && server_may_repeat(mqtt->server, e);
    bool is_skipped  = (has_awaited && resend_awaited(c, m, &s, false)) ||
                      (s.qos == 0 && mqtt_absence_skips(&m->absence, e, meta.retain)) ||
                      (s.qos == 0 && e->live == 0 && e->lsn < m->session->qos0_from_lsn) ||
                      (may_repeat && skips_repeat(m->session, e, &meta)) ||
                      server_was_relayed(mqtt->server, e) || is_finished(m->session, e) ||
                      mqtt_will_is_false(mqtt, &meta);
    bool is_wanted = mqtt->match.is_matched && !is_skipped;
    if (is_wanted && is_fresh)
        send_new(c, m, &s);
    mqtt->counts.expired += is_wanted && !is_fresh;
    if (has_awaited)
        resend_awaited(c, m, &s, true);
    return !is_skipped && !may_repeat && !meta.expires;
}

const struct flight *
mqtt_send_shared(struct conn *c, const struct entry *e, const struct subscription *subscription,
                 uint32_t share)
{
    struct mqtt_server *mqtt = mqtt_server_of(c);
    struct mqtt_meta    meta;
    struct sending      s = {.entry = e, .meta = &meta, .match = &mqtt->match, .share = share};
    headers_read(e->headers, &mqtt->text, &meta);
    subscription_match_one(subscription, &mqtt->match);
    s.qos = lower_qos(&meta, subscription->qos);
    if (mqtt_will_is_false(mqtt, &meta))
        return NULL;
    if (meta.retain && e->live == 0 && headers_have_line(e->headers, STR(BYPASS_HEADER)))
        return NULL; /* the share has had it as a live message */
    if (!is_unexpired(mqtt->server, e, &meta, &s.expiry_s)) {
        mqtt->counts.expired++;
        return NULL;
    }
    struct mqtt_conn *m = conn_state(c);
    return send_new(c, m, &s) && s.qos > 0 ? flight_find(&m->session->flights, s.id) : NULL;
}

enum err
mqtt_send_work(struct conn *c, const struct entry *e, const struct subscription *subscription,
               uint64_t group, uint32_t attempt)
{
    struct mqtt_server *mqtt = mqtt_server_of(c);
    struct mqtt_meta    meta;
    struct entry        once = *e;
    struct sending      s    = {.entry   = &once,
                                .meta    = &meta,
                                .match   = &mqtt->match,
                                .qos     = subscription->qos > 0,
                                .group   = group,
                                .attempt = attempt};
    once.lsn                 = 0; /* the flight is not resent after a reconnect */
    headers_read(e->headers, &mqtt->text, &meta);
    subscription_match_one(subscription, &mqtt->match);
    if (mqtt_will_is_false(mqtt, &meta) || !is_unexpired(mqtt->server, e, &meta, &s.expiry_s))
        return ERR_STALE;
    return send_new(c, conn_state(c), &s) ? ERR_OK : ERR_LIMIT;
}

void
mqtt_send_sys(struct conn *c, struct str topic, struct str value, bool is_retained)
{
    struct mqtt_server    *mqtt  = mqtt_server_of(c);
    struct mqtt_conn      *m     = conn_state(c);
    const struct entry     entry = {.topic = topic, .body = value, .live = 1};
    const struct mqtt_meta meta  = {0};
    struct sending         s     = {
                    .entry       = &entry,
                    .meta        = &meta,
                    .match       = &mqtt->match,
                    .is_retained = is_retained,
    };
    subscriptions_match(&m->session->subscriptions, topic, 0, false, &mqtt->match);
    if (mqtt->match.is_matched && conn_may_read(c, topic))
        write_publish(c, m, &s);
}

void
mqtt_send_retained(struct conn *c, struct mqtt_conn *m, const struct entry *e,
                   const struct subscription *subscription)
{
    struct mqtt_server *mqtt = mqtt_server_of(c);
    uint32_t            id   = subscription->id;
    struct mqtt_meta    meta;
    struct mqtt_match   match = {.id = &id, .id_count = id > 0};
    struct sending      s     = {.entry = e, .meta = &meta, .match = &match, .is_retained = true};
    headers_read(e->headers, &mqtt->text, &meta);
    s.qos = lower_qos(&meta, subscription->qos);
    if (is_unexpired(mqtt->server, e, &meta, &s.expiry_s))
        send_new(c, m, &s);
}

void
mqtt_send_history(struct conn *c, struct mqtt_conn *m, const struct entry *e)
{
    struct mqtt_server *mqtt = mqtt_server_of(c);
    struct mqtt_meta    meta;
    struct sending      s = {.entry = e, .meta = &meta, .match = &mqtt->match, .is_history = true};
    headers_read(e->headers, &mqtt->text, &meta);
    subscriptions_match_history(&m->session->subscriptions, e->topic, e->lsn,
                                meta.publisher == m->session->hash, &mqtt->match);
    s.qos = lower_qos(&meta, mqtt->match.qos);
    if (mqtt->match.is_matched && is_unexpired(mqtt->server, e, &meta, &s.expiry_s))
        send_new(c, m, &s);
}

bool
mqtt_may_send(const struct conn *c, const struct mqtt_conn *m)
{
    const struct flights *f = &m->session->flights;
    /* In a cluster, the next broker needs one free flight while it awaits all the others. */
    bool keeps_one_free = f->id_first != 0 && m->session->replica.is_used && f->awaited_count == 0;
    return m->quota > 0 && m->held.n < MQTT_HELD_BYTES && !m->held_large.blob &&
           f->count < mqtt_flights_max(c) + f->awaited_count &&
           f->count + keeps_one_free < FLIGHTS_MAX && flights_have_id(f);
}

bool
mqtt_is_ready_for_new(const struct conn *c)
{
    const struct mqtt_conn *m = conn_state(c);
    return !conn_is_closing(c) && m->session && !m->resend.at && mqtt_may_send(c, m);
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
    if (table->count > CACHED_FILTERS_MAX || m->wants_id || m->wants_time || m->has_trails)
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
    return mqtt_last_resolve(c, m) && mqtt_retained_send(c, m) && mqtt_history_send(c, m) &&
           mqtt_may_send(c, m);
}

void
mqtt_deliver(struct conn *c, struct mqtt_conn *m)
{
    struct entry e;
    if (!m->session || (m->is_in_doubt && mqtt_packet_ids_must_wait(m->session)))
        return;
    if (m->resend.retained && !mqtt_retained_resend(c, m))
        return;
    if (m->resend.at && m->session->claim && !resend_by_marks(c, m))
        return;
    while (m->sub && !m->resubscribe && ((m->resend.at && m->quota > 0) || mqtt_may_send(c, m))) {
        if (m->resend.at && (m->resend.last == 0 || sub_lsn(m->sub) > m->resend.last))
            advance_resend(c, m, UINT64_MAX);
        else if ((!m->resend.at && (!send_earlier_messages(c, m) || deliver_from_cache(c, m))) ||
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
    /* The last pull has passed messages in flight that were deleted, so the loop has more to do. */
    if (m->resend.at && m->sub && m->quota > 0 && sub_lsn(m->sub) > m->resend.last)
        conn_again(c);
    if (m->resend.at && !m->sub)
        advance_resend(c, m, UINT64_MAX);
    if (m->resend.at || !m->is_resending)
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
    mqtt_share_acknowledged(m->session, flight);
    mqtt_old_disk_on_pubrec(mqtt_server_of(c));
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
    m->quota += flight->takes_quota && m->quota < m->quota_max;
    flight_end(&m->session->flights, flight);
    mqtt_history_finish_if_acked(m->session);
    return is_work;
}

enum err
mqtt_on_ack(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p)
{
    struct flight *flight   = flight_find(&m->session->flights, p->id);
    bool           was_full = !mqtt_may_send(c, m);
    bool           has_room;
    if (flight && !fits_flight(flight, p->type)) {
        /* An inherited flight may come from a copy of the session that lags behind the client. */
        if (flight->is_inherited || (p->type == MQTT_PUBCOMP && m->has_extra_pubrel))
            return ERR_OK;
        return mqtt_fail_with_text(c, m, MQTT_PROTOCOL_ERROR,
                                   "its acknowledgement is of the wrong kind for the message with "
                                   "this packet id; update the client's MQTT library");
    }
    if (p->type == MQTT_PUBREC && p->reason < MQTT_UNSPECIFIED) {
        on_pubrec(c, m, flight, p->id);
        return ERR_OK;
    }
    if (flight)
        has_room = finish_flight(c, m, flight, p->reason) || was_full;
    else
        has_room = p->type == MQTT_PUBCOMP && mqtt_packet_ids_on_pubcomp(m->session, p->id);
    if (has_room) {
        mqtt_deliver(c, m);
        mqtt_shares_deliver(m->session);
    }
    return ERR_OK;
}
