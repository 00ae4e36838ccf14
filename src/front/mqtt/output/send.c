#include "front/mqtt/output/send.h"

#include "base/digits.h"
#include "base/mem.h"
#include "core/types/types_retained.h"
#include "core/types/types_text.h"
#include "front/drain.h"
#include "front/mqtt/cluster/packet_ids.h"
#include "front/mqtt/cluster/qos2_replica.h"
#include "front/mqtt/output/draft.h"
#include "front/mqtt/output/sys.h"
#include "front/mqtt/owed.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/trail.h"
#include "front/mqtt/wills/wills.h"
#include "front/sender.h"
#include "front/value_reads.h"

#include <string.h>

enum { MS_PER_S = 1000 };

/* ---- the steps ---- */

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
            m->wants_sender |= str_eq(word, STR("sender"));
            m->has_trails |= str_eq(word, STR("bridge"));
        }
    }
}

/* Writes the publisher's properties, except any that pretends to be the sender, and the sender. */
static void
write_with_sender(struct mqtt_writer *writer, const struct sending *s)
{
    const struct str     name = STR("hearsay-sender"), sender = sender_find(s->entry->headers);
    struct mqtt_property p;
    for (struct str rest = s->meta.properties, from = rest; mqtt_property_next(&rest, &p);
         from = rest)
        if (p.id != MQTT_USER_PROPERTY || !str_eq(p.name, name))
            CHECK(buf_add(writer->out, str_cut(from, 0, from.n - rest.n)) == ERR_OK);
    if (sender.n > 0)
        mqtt_put_user(writer, name, sender);
}

/* Encodes, into `to`, the properties that differ from one recipient to the next. */
static struct str
write_own_properties(struct buf *to, const struct mqtt_conn *m, const struct sending *s,
                     uint16_t alias)
{
    struct mqtt_writer writer = {.out = to, .version = MQTT_5};
    buf_reset(to);
    if (s->meta.expires)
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
        trail_extend(to, m->session->server, s->entry, s->meta.properties);
    else if (m->wants_sender)
        write_with_sender(&writer, s);
    return buf_str(to);
}

bool
mqtt_write_publish(struct conn *c, struct mqtt_conn *m, const struct sending *s)
{
    struct mqtt_server *mqtt       = mqtt_server_of(c);
    bool                is_new     = false;
    uint16_t            alias      = s->is_resend ? 0 : find_alias(m, s->entry->topic, &is_new);
    bool                is_flagged = s->is_retained && !s->is_winner;

    struct mqtt_outgoing sent = {
        .qos      = s->qos,
        .dup      = s->is_resend || s->was_sent_elsewhere,
        .retain   = is_flagged || (s->meta.retain && s->match->retain_as_published),
        .id       = s->id,
        .topic    = alias != 0 && !is_new ? STR("") : s->entry->topic,
        .payload  = s->entry->body,
        .is_large = s->is_retained ? conn_must_share_body(c, s->entry) : entry_is_large(s->entry),
    };
    if (m->version == MQTT_5) {
        sent.properties = m->has_trails || m->wants_sender ? STR("") : s->meta.properties;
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
        mqtt->sys->traffic.bytes_sent += sent.is_large ? sent.payload.n : 0;
        mqtt->sys->traffic.publish_bytes_sent += sent.is_large ? sent.payload.n : 0;
        if (s->meta.retain && s->share == 0 && s->group == 0 && !m->has_trails)
            mqtt_owed_on_sent(m->session, s->entry,
                              s->is_resend     ? SENT_AGAIN
                              : s->is_retained ? SENT_FROM_STORE
                                               : SENT_FROM_LOG);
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

bool
mqtt_is_unexpired(const struct server *s, const struct entry *e, const struct mqtt_meta *meta,
                  uint32_t *left_s)
{
    if (!meta->expires)
        return true;
    int64_t age_ms = server_wall(s).ms - e->wall.ms;
    int64_t age_s  = age_ms > 0 ? age_ms / MS_PER_S : 0;
    *left_s        = age_s < meta->expiry_s ? (uint32_t)(meta->expiry_s - age_s) : 0;
    return *left_s > 0;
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

bool
mqtt_send_new(struct conn *c, struct mqtt_conn *m, struct sending *s)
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
    bool is_sent = mqtt_write_publish(c, m, s);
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
        mqtt_take_quota(c, m, flight);
    else if (flight)
        flight_end(f, flight);
    if (2 * f->count >= f->id_count && f->id_first > 1)
        mqtt_packet_ids_release(m->session);
    return is_sent;
}

/* ---- messages that other modules have chosen ---- */

const struct flight *
mqtt_send_shared(struct conn *c, const struct entry *e, const struct subscription *subscription,
                 uint32_t share)
{
    struct mqtt_server *mqtt = mqtt_server_of(c);
    struct sending      s    = {.entry = e, .match = &mqtt->match, .share = share};
    headers_read(e->headers, &mqtt->text, &s.meta);
    subscription_match_one(subscription, &mqtt->match);
    s.qos = mqtt_lower_qos(&s.meta, subscription->qos);
    if (mqtt_will_is_false(mqtt, &s.meta))
        return NULL;
    if (s.meta.retain && e->live == 0 && headers_have_line(e->headers, STR(BYPASS_HEADER)))
        return NULL; /* the share has had it as a live message */
    if (!mqtt_is_unexpired(mqtt->server, e, &s.meta, &s.expiry_s)) {
        mqtt->counts.expired++;
        return NULL;
    }
    struct mqtt_conn *m = conn_state(c);
    return mqtt_send_new(c, m, &s) && s.qos > 0 ? flight_find(&m->session->flights, s.id) : NULL;
}

enum err
mqtt_send_work(struct conn *c, const struct entry *e, const struct subscription *subscription,
               uint64_t group, uint32_t attempt)
{
    struct mqtt_server *mqtt = mqtt_server_of(c);
    struct entry        once = *e;
    struct sending      s    = {.entry   = &once,
                                .match   = &mqtt->match,
                                .qos     = subscription->qos > 0,
                                .group   = group,
                                .attempt = attempt};
    once.lsn                 = 0; /* the flight is not resent after a reconnect */
    headers_read(e->headers, &mqtt->text, &s.meta);
    subscription_match_one(subscription, &mqtt->match);
    if (mqtt_will_is_false(mqtt, &s.meta) ||
        !mqtt_is_unexpired(mqtt->server, e, &s.meta, &s.expiry_s))
        return ERR_STALE;
    return mqtt_send_new(c, conn_state(c), &s) ? ERR_OK : ERR_LIMIT;
}

void
mqtt_send_sys(struct conn *c, struct str topic, struct str value, bool is_retained)
{
    struct mqtt_server *mqtt  = mqtt_server_of(c);
    struct mqtt_conn   *m     = conn_state(c);
    const struct entry  entry = {.topic = topic, .body = value, .live = 1};
    struct sending      s     = {
                 .entry       = &entry,
                 .match       = &mqtt->match,
                 .is_retained = is_retained,
    };
    subscriptions_match(&m->session->subscriptions, topic, 0, false, &mqtt->match);
    if (mqtt->match.is_matched && conn_may_read(c, topic))
        mqtt_write_publish(c, m, &s);
}

void
mqtt_send_retained(struct conn *c, struct mqtt_conn *m, const struct entry *e,
                   const struct subscription *subscription)
{
    struct mqtt_server *mqtt  = mqtt_server_of(c);
    uint32_t            id    = subscription->id;
    struct mqtt_match   match = {.id = &id, .id_count = id > 0};
    struct sending      s     = {.entry = e, .match = &match, .is_retained = true};
    headers_read(e->headers, &mqtt->text, &s.meta);
    s.qos = mqtt_lower_qos(&s.meta, subscription->qos);
    if (mqtt_is_unexpired(mqtt->server, e, &s.meta, &s.expiry_s))
        mqtt_send_new(c, m, &s);
}

void
mqtt_send_history(struct conn *c, struct mqtt_conn *m, const struct entry *e)
{
    struct mqtt_server *mqtt = mqtt_server_of(c);
    struct sending      s    = {.entry = e, .match = &mqtt->match, .is_history = true};
    headers_read(e->headers, &mqtt->text, &s.meta);
    subscriptions_match_history(&m->session->subscriptions, e->topic, e->lsn,
                                s.meta.publisher == m->session->hash, &mqtt->match);
    s.qos = mqtt_lower_qos(&s.meta, mqtt->match.qos);
    if (mqtt->match.is_matched && mqtt_is_unexpired(mqtt->server, e, &s.meta, &s.expiry_s))
        mqtt_send_new(c, m, &s);
}

static bool
is_within_limits(const struct conn *c, const struct mqtt_conn *m)
{
    const struct flights *f = &m->session->flights;
    /* In a cluster, the next broker needs one free flight while it awaits all the others. */
    bool keeps_one_free = f->id_first != 0 && m->session->replica->is_used && f->awaited_count == 0;
    return m->quota > 0 && m->held->packets.n < MQTT_HELD_BYTES && !m->held->large.blob &&
           f->count < mqtt_flights_max(c) + f->awaited_count &&
           f->count + keeps_one_free < FLIGHTS_MAX && flights_have_id(f);
}

bool
mqtt_may_send(const struct conn *c, const struct mqtt_conn *m)
{
    return mqtt_has_quota(m) && is_within_limits(c, m);
}

bool
mqtt_is_ready_for_new(const struct conn *c)
{
    const struct mqtt_conn *m = conn_state(c);
    return !conn_is_closing(c) && !conn_is_broken(c) && m->session && !m->resend->at &&
           is_within_limits(c, m);
}
