/* publish.c - handles PUBLISH and PUBREL from clients.
 *
 * The broker sends PUBACK or PUBREC only when the message is on disk, and in the order of the
 * publishes.  The ring mqtt_conn.acks has an item for every publish, including refused ones and
 * those with QoS 0.  The item's number is the `ref` with which the server reports the outcome.  An
 * acknowledgement is sent once its own outcome and all earlier ones are known, and with the option
 * mqtt-acks, once other brokers have the message, too (copies.h).
 *
 * With QoS 2, the packet id awaits PUBREL from the moment of the PUBLISH.  A second PUBLISH with
 * that id is acknowledged but not stored (MQTT-4.3.3-10). */
#include "base/check.h"
#include "base/hash.h"
#include "base/mem.h"
#include "core/types/types_record.h"
#include "front/drain.h"
#include "front/mqtt/cluster/qos2_dedup.h"
#include "front/mqtt/cluster/qos2_replica.h"
#include "front/mqtt/control/lifecycle.h"
#include "front/mqtt/entry/copies.h"
#include "front/mqtt/entry/packets.h"
#include "front/mqtt/entry/resent.h"
#include "front/mqtt/explain.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/remote/claim.h"
#include "front/mqtt/trail.h"
#include "front/mqtt/wills/births.h"

#include <string.h>

enum { ACKS_FIRST = 8, ACKS_KEPT = 512, ACKS_MAX = 16384 };

/* ---- packet ids of QoS 2, from PUBLISH to PUBREL ---- */

void
mqtt_pubrel(struct conn *c, struct mqtt_conn *m, uint16_t id)
{
    const struct mqtt_saver *saver    = mqtt_server_of(c)->saver;
    bool                     is_known = mqtt_is_awaiting_pubrel(m->session, id);
    bool is_diskless = is_known && saver->has_failed && m->diskless_batch == saver->batch_count;
    mqtt_set_awaiting_pubrel(m->session, id, false);
    m->incoming_in_flight -= is_known && m->incoming_in_flight > 0;
    is_known |= mqtt_dedup_release(m->session, id);
    if (is_known)
        mqtt_replica_mark_outdated(m->session);
    /* After PUBCOMP the client may reuse the id (MQTT-4.3.3-12), so its release must be on disk
     * first.  An unknown id may have been released by an earlier PUBREL that is not saved yet. */
    uint8_t reason = is_known ? MQTT_SUCCESS : MQTT_PACKET_ID_UNKNOWN;
    if (m->session->expiry_s == 0 || is_diskless)
        mqtt_put_ack(conn_out(c), m->version, MQTT_PUBCOMP, id, reason);
    else
        mqtt_save_before_pubcomp(c, m, id, reason);
}

/* ---- the queue of acknowledgements ---- */

/* The capacity of the ring is a power of two. */
static struct queued_ack *
ack_at(const struct mqtt_conn *m, uint64_t number)
{
    return &m->acks[number & (m->ack_cap - 1)];
}

void
mqtt_queue_ack(struct mqtt_conn *m, struct queued_ack ack)
{
    if (mqtt_queued_ack_count(m) == m->ack_cap) {
        uint32_t           cap  = m->ack_cap > 0 ? 2 * m->ack_cap : ACKS_FIRST;
        struct queued_ack *ring = mem_new(cap * sizeof *ring);
        for (uint64_t i = m->ack_first; m->ack_cap > 0 && i < m->ack_next; i++)
            ring[i % cap] = *ack_at(m, i);
        mem_free(m->acks);
        m->acks    = ring;
        m->ack_cap = cap;
    }
    *ack_at(m, m->ack_next++) = ack;
}

/* Notes that the broker has failed to store the message.  Before MQTT 5.0, an acknowledgement
 * cannot report that, so the conn is closed instead, and the client resends the message.  The same
 * is done for a barrier (see queue_barrier()), which has no packet, and for a Hearsay bridge,
 * whose later messages must not overtake this one. */
static void
fail_ack(struct mqtt_conn *m, struct queued_ack *a, uint8_t reason)
{
    bool closes = a->type == MQTT_WILL ? a->wait != ACK_WAITS_NOT : m->version < MQTT_5;
    if (m->has_trails && a->type != MQTT_WILL) {
        closes = true;
        reason = MQTT_SERVER_BUSY;
    }
    m->queued_failure_count += !a->has_failed;
    a->has_failed = true;
    a->reason     = reason;
    a->wait       = closes ? ACK_WAITS_TO_CLOSE : ACK_WAITS_NOT;
    m->ignores_publishes |= closes;
    /* The client will resend the message, which must then count as new. */
    if (a->type == MQTT_PUBREC && m->session)
        mqtt_set_awaiting_pubrel(m->session, a->id, false);
}

/* Sends one acknowledgement.  Before MQTT 5.0, a forbidden publish is acknowledged like any other,
 * because the client would otherwise resend it for ever. */
static void
write_ack(struct conn *c, struct mqtt_conn *m, const struct queued_ack *a)
{
    if (a->type == MQTT_WILL || m->fail_reason != 0 || !m->session)
        return;
    bool is_over =
        a->type == MQTT_PUBACK || (a->reason >= MQTT_UNSPECIFIED && m->version == MQTT_5);
    m->incoming_in_flight -= is_over && m->incoming_in_flight > 0;
    if (is_over && a->type == MQTT_PUBREC)
        mqtt_set_awaiting_pubrel(m->session, a->id, false);
    if (a->type == MQTT_PUBREC && (m->session->claim || server_has_others(conn_server(c)))) {
        /* After PUBREC the client never resends the message, so another broker must know the id
         * first. */
        mqtt_replica_mark_outdated(m->session);
        mqtt_save_now(m->session);
    } else if (a->type == MQTT_PUBREC) {
        mqtt_save_later(m->session);
    }
    mqtt_put_ack(conn_out(c), m->version, a->type, a->id, a->reason);
}

static void
flush_acks(struct conn *c, struct mqtt_conn *m)
{
    while (mqtt_queued_ack_count(m) > 0) {
        const struct queued_ack *a = ack_at(m, m->ack_first);
        if (!a->is_known)
            return;
        if (a->wait != ACK_WAITS_NOT && m->fail_reason == 0) {
            mqtt_copies_wait(c, m);
            return;
        }
        m->ack_first++;
        m->queued_failure_count -= a->has_failed;
        write_ack(c, m, a);
    }
    if (m->ack_cap > ACKS_KEPT) {
        mem_free(m->acks);
        m->acks    = NULL;
        m->ack_cap = 0;
    }
}

/* Sends what can be sent, and resumes a conn that has waited for that. */
static void
flush_and_resume(struct conn *c, struct mqtt_conn *m)
{
    flush_acks(c, m);
    if ((m->is_paused && mqtt_queued_ack_count(m) < ACKS_MAX / 2) ||
        (conn_has_ended(c) && (mqtt_queued_ack_count(m) == 0 || m->copies_wait)))
        conn_again(c);
}

void
mqtt_on_wait_over(struct conn *c, uint64_t ack_end, bool has_copies)
{
    struct mqtt_conn *m = conn_state(c);
    if (m->fail_reason != 0) /* flush_acks() has stopped waiting, and may have freed the queue */
        return;
    const struct queued_ack *first = ack_at(m, m->ack_first);
    if (first->wait == ACK_WAITS_TO_CLOSE || !has_copies) {
        m->fail_reason       = first->has_failed ? first->reason
                               : m->has_trails   ? MQTT_SERVER_BUSY
                                                 : MQTT_NOT_ACCEPTED;
        m->ignores_publishes = true;
        conn_again(c);
    }
    for (uint64_t i = m->ack_first; i < ack_end; i++)
        ack_at(m, i)->wait = ACK_WAITS_NOT;
    flush_and_resume(c, m);
}

void
mqtt_on_publish_outcome(struct conn *c, uint64_t ref, const struct outcome *o)
{
    struct mqtt_conn *m = conn_state(c);
    CHECK(ref >= m->ack_first && ref < m->ack_next);
    if (o->err != ERR_OK)
        mqtt_explain_unstored(c, STR(""), o->err);
    if (!m->session)
        mqtt_server_on_late_answer(mqtt_server_of(c), ref, o->err);
    struct queued_ack *a = ack_at(m, ref);
    a->is_known          = true;
    /* The QoS 2 replica is only useful to a broker that also has this stored message. */
    if (a->type == MQTT_PUBREC && m->session && o->mark.stream != 0)
        mqtt_edit_replica(m->session)->after = o->mark;
    if (a->type == MQTT_PUBREC && m->session)
        mqtt_dedup_on_outcome(m->session, a->id, o->err);
    if (a->type == MQTT_PUBREC && o->err == ERR_OK && !o->live)
        m->diskless_batch = 0;
    a->is_large = o->is_large;
    if (o->err != ERR_OK)
        fail_ack(m, a, MQTT_UNSPECIFIED);
    else if (!o->live && !o->is_deferred)
        mqtt_server_of(c)->copies->newest = *o;
    flush_and_resume(c, m);
}

/* Also answers the repeats of that publish which the client has sent on its current connection. */
void
mqtt_server_on_late_answer(struct mqtt_server *mqtt, uint64_t ref, enum err err)
{
    uint16_t             id;
    struct mqtt_session *s = mqtt_dedup_end_pending(mqtt, ref, &id);
    if (s)
        mqtt_dedup_on_outcome(s, id, err);
    if (!s || !s->conn)
        return;
    struct conn      *c = s->conn;
    struct mqtt_conn *m = conn_state(c);
    for (uint64_t i = m->ack_first; i < m->ack_next; i++) {
        struct queued_ack *a = ack_at(m, i);
        if (!a->is_repeated || a->is_known || a->id != id)
            continue;
        a->is_known = true;
        if (err != ERR_OK)
            fail_ack(m, a, MQTT_UNSPECIFIED);
    }
    if (conn_is_closing(c))
        return;
    flush_acks(c, m);
    conn_again(c);
}

/* ---- a publish ---- */

/* Sets *topic to the packet's topic, resolving or recording its topic alias.  Returns 0, or the
 * reason code if the alias is out of range (MQTT-3.3.2-8, MQTT-3.3.2-9) or unknown. */
static uint8_t
find_topic(struct mqtt_conn *m, const struct mqtt_packet *p, struct str *topic)
{
    struct mqtt_property alias;
    *topic = p->publish.topic;
    if (!mqtt_property_find(p->properties, MQTT_TOPIC_ALIAS, &alias))
        return 0;
    if (alias.number == 0 || alias.number > MQTT_ALIASES_MAX)
        return MQTT_TOPIC_ALIAS_INVALID;
    if (!m->alias_in)
        m->alias_in = mem_new(MQTT_ALIASES_MAX * sizeof *m->alias_in);
    struct str *known = &m->alias_in[alias.number - 1];
    if (topic->n == 0) {
        *topic = *known;
        return known->n > 0 ? 0 : MQTT_PROTOCOL_ERROR;
    }
    if (str_eq(*known, *topic))
        return 0;
    uint8_t *copy = mem_new(topic->n);
    memcpy(copy, topic->p, topic->n);
    mem_free((void *)(uintptr_t)known->p);
    *known = (struct str){copy, topic->n};
    return 0;
}

static bool
is_writing_retained(struct mqtt_conn *m, uint16_t topic_hash)
{
    for (uint64_t i = m->ack_first; i < m->ack_next; i++)
        if (ack_at(m, i)->retained_topic == topic_hash && !ack_at(m, i)->is_known)
            return true;
    return false;
}

/* Sets *trail for a message that has properties.  Returns OK, BUSY, STALE if this cluster has had
 * the message, or REFUSED for a bridge from this same cluster, which would lose all messages
 * unnoticed. */
static enum err
check_trail(struct conn *c, const struct mqtt_packet *p, struct str topic, struct mqtt_meta *meta,
            struct trail_verdict *trail, struct queued_ack *ack)
{
    struct mqtt_conn *m = conn_state(c);
    *trail              = trail_judge(conn_server(c), p->properties, topic, p->publish.payload);
    if (trail->is_loop)
        return trail->is_from_here && m->has_trails ? ERR_REFUSED : ERR_STALE;
    if (!m->has_trails || !meta->retain)
        return ERR_OK;
    ack->retained_topic = (uint16_t)(hash64(topic) | 1);
    if (!trail_take_resent(&meta->properties))
        return ERR_OK;
    if (is_writing_retained(m, ack->retained_topic)) /* the check would not see that message */
        return ERR_BUSY;
    trail->key[0] = '\0';
    return mqtt_resent_check(c, topic, meta->properties, p->publish.payload);
}

/* Checks the message and passes it to the server.  Returns OK, BUSY or an error.  After an error,
 * *ack has the reason code, and says whether the fault is the broker's.  STALE means that a
 * bridge has brought a message that this cluster has had before. */
static enum err
store_publish(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p, struct str topic,
              struct queued_ack *ack)
{
    struct buf      *text       = &mqtt_server_of(c)->text;
    bool             records_id = p->publish.qos == 2 && m->session->expiry_s > 0;
    struct mqtt_meta meta       = {
              .qos        = p->publish.qos,
              .retain     = p->publish.retain,
              .id         = records_id ? p->id : 0,
              .publisher  = records_id || m->session->has_no_local ? m->session->hash : 0,
              .properties = p->properties,
    };
    uint8_t reason = mqtt_topic_refusal(topic);
    if (reason == 0 && !conn_may_publish(c, topic))
        reason = MQTT_NOT_AUTHORIZED;
    struct trail_verdict trail = {0};
    enum err             e =
        reason == 0 && p->properties.n > 0 ? check_trail(c, p, topic, &meta, &trail, ack) : ERR_OK;
    if (e == ERR_REFUSED)
        reason = MQTT_UNSPECIFIED;
    else if (e != ERR_OK)
        return e;
    buf_reset(text);
    if (reason == 0 && (p->publish.payload.n > server_facts(conn_server(c))->message_bytes ||
                        headers_write(text, &meta) != ERR_OK))
        reason = MQTT_QUOTA_EXCEEDED;
    if (reason != 0) {
        mqtt_server_of(c)->counts.refused_messages++;
        mqtt_explain_publish(c, reason, topic, p->publish.payload.n);
        ack->reason = m->version == MQTT_5 ? reason : MQTT_SUCCESS;
        return ERR_REFUSED;
    }
    /* A refusal that is stuck behind a wait for copies is lost if that wait times out.  The client
     * then resends the refused message, so no later one may be stored before it. */
    if (ack->wait == ACK_WAITS_FOR_COPIES &&
        (!mqtt_copies_are_possible(c) || (m->copies_wait && m->queued_failure_count > 0))) {
        mqtt_explain_publish(c, MQTT_NOT_ACCEPTED, topic, p->publish.payload.n);
        fail_ack(m, ack, MQTT_NOT_ACCEPTED);
        return ERR_UNAVAILABLE;
    }
    struct publish_args args = {.topic       = topic,
                                .headers     = buf_str(text),
                                .body        = p->publish.payload,
                                .memory      = m->large_in,
                                .is_deferred = p->publish.qos == 0};
    args.may_be_repeat       = records_id && p->publish.dup && server_has_others(conn_server(c));
    bool           is_birth  = m->session->will && str_eq(topic, m->session->will->topic);
    struct outcome first;
    args.key        = m->has_trails ? str_of(trail.key) : STR("");
    args.is_bridged = m->has_trails;
    args.first      = &first;
    char key[CLAIM_KEY_BYTES];
    if (records_id && m->session->claim && args.key.n == 0)
        args.key = mqtt_held_qos2_key(m->session, p, topic, key);
    /* Brokers compare the births and wills on their disks (wills/states.h). */
    args.keep = is_birth && server_has_others(conn_server(c)) &&
                (p->publish.retain || server_stores(conn_server(c), topic));
    e = is_birth ? mqtt_birth_publish(c, &args, &meta, m->ack_next)
                 : server_publish(c, &args, m->ack_next);
    if (e == ERR_OK && m->session->will)
        m->session->will->has_published = true;
    if (e == ERR_OK || e == ERR_BUSY || e == ERR_STALE)
        return e;
    mqtt_explain_unstored(c, topic, e);
    if (e == ERR_LIMIT)
        ack->reason = m->version == MQTT_5 ? MQTT_QUOTA_EXCEEDED : MQTT_SUCCESS;
    else
        fail_ack(m, ack, MQTT_QUOTA_EXCEEDED);
    return e;
}

/* The first publish of a repeated message may have too few copies, and the broker no longer knows
 * its id.  So it stores a barrier: an empty record, whose copies imply copies of all messages that
 * this broker had before.  The barrier gets an item in the queue, ahead of the repeat's PUBREC.
 * Returns OK or BUSY. */
static enum err
queue_barrier(struct conn *c, struct mqtt_conn *m)
{
    struct queued_ack         barrier = {.type = MQTT_WILL, .wait = ACK_WAITS_FOR_COPIES};
    const struct publish_args args =
        publish_record_args(STR(RECORD_LINE "mqtt-acks\n"), (struct str){0});
    if (!server_may_promise(conn_server(c))) /* a release without records would deliver it */
        return ERR_OK;
    enum err e = mqtt_copies_are_possible(c) ? server_publish(c, &args, m->ack_next) : ERR_REFUSED;
    if (e == ERR_BUSY)
        return e;
    barrier.is_known = e != ERR_OK;
    if (e != ERR_OK)
        fail_ack(m, &barrier, MQTT_NOT_ACCEPTED);
    mqtt_queue_ack(m, barrier);
    return ERR_OK;
}

enum err
mqtt_publish(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p)
{
    static const enum mqtt_type type[] = {MQTT_WILL, MQTT_PUBACK, MQTT_PUBREC};
    struct queued_ack           ack    = {.type = type[p->publish.qos], .id = p->id};
    struct str                  topic;
    uint8_t                     wrong = find_topic(m, p, &topic);
    if (wrong != 0)
        return mqtt_fail_with_text(
            c, m, wrong,
            wrong == MQTT_PROTOCOL_ERROR
                ? "its topic alias is unknown on this connection; the client has to send the topic "
                  "again after it reconnects"
                : "its topic alias is 0 or above the maximum; use aliases from 1 to 32");
    /* A refusal would send the client to another broker before its earlier messages are there.  So
     * a stopping broker ignores the packet, and the client resends it after the conn has closed. */
    if (conn_is_stopped(c) || m->ignores_publishes)
        return ERR_OK;
    if (mqtt_queued_ack_count(m) >= ACKS_MAX)
        return ERR_BUSY;
    if (p->publish.qos == 2 && m->session->claim && !mqtt_held_prepare_qos2(m->session, p, topic))
        return ERR_BUSY;
    bool wants_copies = p->publish.qos > 0 && mqtt_copies_are_wanted(c, topic, p->publish.retain);
    if (p->publish.qos == 2 && mqtt_dedup_is_repeat(m, p, topic)) {
        if (wants_copies && queue_barrier(c, m) == ERR_BUSY)
            return ERR_BUSY;
        /* If the original is not on disk yet, the acknowledgement waits for it. */
        ack.is_repeated = mqtt_dedup_is_pending(m->session, p->id);
        ack.is_known    = !ack.is_repeated;

        m->diskless_batch = 0;
        mqtt_queue_ack(m, ack);
        flush_acks(c, m);
        return ERR_OK;
    }
    if (p->publish.qos > 0 && m->incoming_in_flight >= mqtt_limits_of(c)->in_flight &&
        m->version == MQTT_5)
        return mqtt_fail(c, m, MQTT_RECEIVE_MAXIMUM_EXCEEDED);
    if (p->publish.qos == 2 && !m->session->claim && !mqtt_save_prepare_qos2_publish(m->session))
        return ERR_BUSY;
    if (p->publish.qos == 2)
        mqtt_dedup_keep_digest(m->session, p->id, topic, p->publish.payload);
    ack.wait   = wants_copies ? ACK_WAITS_FOR_COPIES : ACK_WAITS_NOT;
    enum err e = store_publish(c, m, p, topic, &ack);
    if (e == ERR_STALE && wants_copies && queue_barrier(c, m) == ERR_BUSY)
        return ERR_BUSY;
    if (e == ERR_BUSY)
        return e;
    m->incoming_in_flight += p->publish.qos > 0;
    if (p->publish.qos == 2 && m->session->claim)
        m->session->claim->accepted_id = p->id;
    if (p->publish.qos == 2 && m->session->awaiting_pubrel_count == 0)
        m->diskless_batch = mqtt_server_of(c)->saver->batch_count;
    if (p->publish.qos == 2 && !ack.has_failed)
        mqtt_set_awaiting_pubrel(m->session, p->id, true);
    if (e != ERR_OK) {
        ack.is_known = true;
        if (!ack.has_failed)
            ack.wait = ACK_WAITS_NOT;
    }
    mqtt_queue_ack(m, ack);
    flush_acks(c, m);
    return ERR_OK;
}
