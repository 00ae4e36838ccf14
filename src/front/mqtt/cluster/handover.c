/* handover.c - hands a session over to the broker where its client has just connected
 * (core/takeover/takeover.h).
 *
 * This broker closes the old connection (MQTT-3.1.4-3), and sends or drops its will by the same
 * rules as if the client had reconnected here.  The handover carries the position in the log and
 * the unfinished handshakes.  It does not carry the subscriptions, which the other broker reads
 * from the records.
 *
 * The session then stays here as a "lent" copy for LENT_MS, one minute.  The copy is used if the
 * other broker dies and the client connects again within that time. */
#include "front/mqtt/mqtt.h"

#include "base/mem.h"
#include "front/cluster.h"
#include "front/mqtt/cluster/takeover.h"

/* ---- the body of a handover ---- */

/* Writes the messages in flight, and returns their count.  sent[i] gets the lsn and mark of the
 * i-th, or zeros if the client has sent PUBREC and the message itself is no longer needed. */
static uint32_t
put_flights(struct buf *b, const struct mqtt_session *s, struct located *sent)
{
    struct flight *f = flights_sorted(&s->flights);
    mqtt_field_put(b, s->flights.count);
    for (uint32_t i = 0; i < s->flights.count; i++) {
        mqtt_field_put(b, f[i].id);
        mqtt_field_put(b, (f[i].has_pubrec ? FLIGHT_RECEIVED : 0u) |
                              (f[i].wants_pubrec ? FLIGHT_WANTS_PUBREC : 0u) |
                              (f[i].is_retained ? FLIGHT_RETAINED : 0u) |
                              (f[i].share != 0 ? FLIGHT_SHARED : 0u));
        sent[i] = f[i].has_pubrec ? (struct located){0} : (struct located){f[i].lsn, f[i].mark};
        /* A retained message may have left the log, and core would find no mark at its lsn. */
        if (f[i].is_retained && f[i].mark.seq != 0)
            sent[i].lsn = 0;
    }
    mem_free(f);
    return s->flights.count;
}

static void
put_filter_list(struct buf *b, const struct subscriptions *w, bool wants_retained)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < w->count; i++)
        count += !wants_retained || w->at[i]->retained_upto > 0;
    mqtt_field_put(b, count);
    for (uint32_t i = 0; i < w->count; i++)
        if (!wants_retained || w->at[i]->retained_upto > 0)
            mqtt_field_put_text(b, w->at[i]->filter);
}

static void
put_last_fields(struct buf *b, struct mqtt_session *s)
{
    mqtt_field_put(b, mqtt_dedup_known_stamp(s));
    mqtt_field_put_text(b, mqtt_owner_name(&s->owner));
    mqtt_dedup_put_digests(b, s);
    mqtt_dedup_put_fetched(b, s);
}

/* Writes the rest of the body, which begins with two lists of filters: those needed to send the
 * messages in flight again, and those whose retained messages are still to be sent.  If the lists
 * are too long for a GIVE, the first is left empty, which gives up the messages in flight of
 * filters that the client has unsubscribed.  The second, unless it is empty, is then replaced by
 * one empty filter, which stands for all subscriptions. */
static void
put_filters(struct buf *b, struct mqtt_session *s)
{
    size_t before = b->n;
    put_filter_list(b, &s->resend_filters, false);
    put_filter_list(b, &s->subscriptions, true);
    put_last_fields(b, s);
    if (b->n <= HANDOVER_BODY_BYTES_MAX)
        return;
    b->n = before;
    mqtt_field_put(b, 0);
    bool wants_retained = s->subscriptions.retained_count > 0;
    mqtt_field_put(b, wants_retained ? 1 : 0);
    if (wants_retained)
        mqtt_field_put_text(b, STR(""));
    put_last_fields(b, s);
}

void
mqtt_session_pack(struct mqtt_server *mqtt, struct mqtt_session *s, struct handover_reply *reply)
{
    static struct located sent[FLIGHTS_MAX];
    struct buf           *b          = &mqtt->payload;
    bool                  has_record = s->has_record || s->has_outdated_record || s->is_lent;
    buf_reset(b);
    mqtt_field_put(b, HANDOVER_FORMAT);
    mqtt_field_put_text(b, s->client);
    mqtt_field_put(b, s->id);
    mqtt_field_put(b, s->expiry_s);
    mqtt_field_put(b, s->flights.id_last);
    mqtt_field_put(b, (s->has_no_local ? SESSION_NO_LOCAL : 0u) |
                          (has_record ? SESSION_HAS_RECORD : 0u) |
                          (s->is_dedup_inherited || s->is_restored ? SESSION_DEDUP_INHERITED : 0u) |
                          (s->is_forked ? SESSION_FORKED : 0u));
    mqtt_dedup_put_ids(b, s);
    reply->what.sent_count = put_flights(b, s, sent);
    reply->what.sent       = sent;
    put_filters(b, s);
    reply->what.body = buf_str(b);
}

static void
pack_with_position(struct mqtt_server *mqtt, struct mqtt_session *s, struct handover_reply *reply)
{
    mqtt_session_pack(mqtt, s, reply);
    reply->lsn = s->lsn > 0 ? s->lsn : server_lsn(mqtt->server);
    if (!s->resumes_by_vector)
        return;
    reply->lsn             = 0;
    reply->what.seen       = s->seen.at;
    reply->what.seen_count = s->seen.count;
    reply->what.seen_stamp = s->seen_stamp;
}

/* ---- giving up the session ---- */

/* Call this before packing the session: leaving a share may publish a record, which overwrites the
 * buffer that holds the packed body. */
static void
quit_shares(struct mqtt_session *s)
{
    mqtt_shares_announce_flights(s);
    for (uint32_t i = 0; i < s->shared.count; i++)
        mqtt_share_quit(s, s->shared.at[i]->filter);
    server_mqtt(s->server)->counts.filters -= s->shared.count;
    subscriptions_free(&s->shared);
}

static void
keep_as_lent(struct mqtt_session *s, uint32_t keep_ms)
{
    server_mqtt(s->server)->counts.filters -= s->subscriptions.count;
    subscriptions_free(&s->subscriptions);
    mqtt_records_disown(s);
    s->is_lent     = true;
    s->is_restored = false;
    s->ends_at     = mono_after(server_now(s->server), keep_ms);
    server_timer(s->server, &s->timer, s->ends_at);
    mqtt_save_later(s);
}

void
mqtt_session_lend(struct mqtt_session *s, uint32_t keep_ms)
{
    s->is_lent = true; /* tells the shares that the flights do not travel */
    quit_shares(s);
    keep_as_lent(s, keep_ms);
}

/* Sends or drops the will of a client that is no longer connected here.  Returns BUSY if the log
 * cannot take the will now. */
static enum err
send_or_drop_will(struct mqtt_session *s, const struct handover_request *d, bool is_over)
{
    bool is_due = is_over || mono_reached(server_now(s->server), s->will_at);
    if (!s->will)
        return ERR_OK;
    if (!d->is_late && !is_due)
        mqtt_last_state_keep_birth(s);
    /* The client is connected, or is back within the delay (MQTT-3.1.3-9). */
    if (d->is_late || !is_due)
        mqtt_session_drop_will(s);
    else if (!mqtt_session_send_will(s))
        return ERR_BUSY;
    return ERR_OK;
}

static void
close_old_conn(struct mqtt_session *s, const struct handover_request *d)
{
    struct conn      *old   = s->conn;
    struct mqtt_conn *m     = conn_state(old);
    bool              sends = s->will && !d->is_late && (d->is_clean || s->will->delay_s == 0);
    mqtt_visit_report_takeover(s, NULL);
    if (s->rival == RIVAL_ENDED) /* the client is elsewhere, so the end of the session counts */
        s->connected_in_partition = false;
    if (!sends && !d->is_late)
        mqtt_last_state_keep_birth(s);
    mqtt_session_detach(old, m, sends);
    /* After a partition, two live clients may share the id; this reason invites ours to
     * reconnect. */
    mqtt_put_disconnect(conn_out(old), m->version,
                        d->is_late ? MQTT_ADMINISTRATIVE_ACTION : MQTT_SESSION_TAKEN_OVER);
    /* The connection may linger, and a link that opens meanwhile must not hear of the client. */
    server_take_drop(old);
    conn_finish(old);
}

/* Answers for a client that has no session here.  If the session has just ended, the other broker
 * must have the deletions of its records before it reads them.  Otherwise it would send a will that
 * was sent or discarded already. */
static enum err
give_nothing(struct mqtt_server *mqtt, const struct handover_request *d,
             struct handover_reply *reply)
{
    if (!mqtt_records_has_recent_deletion(mqtt, d->key))
        return ERR_OK;
    mqtt_records_flush_deletions(mqtt); /* if the log takes nothing now, the client does not wait */
    reply->has_published = true;
    return ERR_OK;
}

/* Refuses the handover, and keeps the session.  A lent copy refuses nothing, because its session
 * may have ended at another broker. */
static void
deny_handover(struct mqtt_session *s, struct handover_reply *reply)
{
    if (s->is_lent)
        return;
    reply->what = (struct handover){.kind = HANDOVER_DENIED, .body = mqtt_owner_name(&s->owner)};
    /* The brokers that were asked have dropped their replicas: send a new one. */
    s->replica.link_ups = 0;
}

/* Could the client have connected here after the other broker had sent its request?  That would be
 * known if every broker had answered when the client connected.  The question matters if the
 * request would close a connection, end a session or discard a will. */
static bool
may_be_outdated(const struct mqtt_session *s, const struct handover_request *d)
{
    if (s->is_lent || d->confirmed_against == s->stamp)
        return false;
    return s->conn ? ((const struct mqtt_conn *)conn_state(s->conn))->is_in_doubt
                   : (d->is_clean || s->will) && s->connected_in_partition;
}

static enum err
hand_over_session(struct mqtt_server *mqtt, struct mqtt_session *s,
                  const struct handover_request *d, struct handover_reply *reply)
{
    if (!s->is_lent && !s->is_restored && s->stamp >= d->stamp) {
        reply->what = (struct handover){.kind = HANDOVER_NEWER, .stamp = s->stamp};
        return ERR_OK;
    }
    if (may_be_outdated(s, d)) {
        reply->doubted_stamp = s->stamp;
        return ERR_OK;
    }
    reply->has_published = true;
    if (d->is_late)
        mqtt_dedup_on_late_takeover(s);
    if (s->will && d->is_late)
        mqtt_will_on_late_takeover(s, d->stamp);
    if (s->conn) {
        close_old_conn(s, d);
        s = mqtt_session_find_by_hash(mqtt, d->key);
    }
    if (!s)
        return give_nothing(mqtt, d, reply);
    mqtt_rival_settle(s);
    bool is_over = d->is_clean || s->expiry_s == 0;
    if (send_or_drop_will(s, d, is_over) == ERR_BUSY || !mqtt_records_flush_session(s))
        return ERR_BUSY;
    if (is_over) {
        s->ends_at = server_now(mqtt->server);
        mqtt_session_run_timers(s);
        return mqtt_records_flush_deletions(mqtt) ? ERR_OK : ERR_BUSY;
    }
    if (mqtt_dedup_awaits_disk(s))
        return ERR_BUSY;
    if (d->is_late)
        mqtt_replica_on_late_takeover(s);
    quit_shares(s);
    pack_with_position(mqtt, s, reply);
    reply->what.kind  = s->is_lent ? HANDOVER_LENT : HANDOVER_SESSION;
    reply->what.stamp = s->stamp;
    if (!s->is_lent)
        keep_as_lent(s, LENT_MS);
    return ERR_OK;
}

enum err
mqtt_server_hand_over(struct mqtt_server *mqtt, const struct handover_request *d,
                      struct handover_reply *reply)
{
    struct mqtt_session *s = mqtt_session_find_by_hash(mqtt, d->key);
    *reply                 = (struct handover_reply){.what = {.kind = HANDOVER_NOTHING}};
    if (mqtt_takeover_delays_handover(mqtt, d->key))
        return ERR_MORE;
    if (d->stamp == 0) { /* the other broker doubts a request of ours */
        reply->what.kind =
            mqtt_takeover_has_client(mqtt, d->key) ? HANDOVER_NEWER : HANDOVER_NOTHING;
        return ERR_OK;
    }
    if (!s)
        return give_nothing(mqtt, d, reply);
    if (s->is_restored && !server_has_caught_up(mqtt->server))
        return ERR_MORE;
    if (s->will && s->will->is_restored && mqtt->wills.is_unverified)
        return ERR_MORE;
    if (!s->conn)
        mqtt_rival_settle(s);
    enum owner_verdict verdict = mqtt_owner_verdict(s, d->user);
    if (verdict == OWNER_DENY) {
        deny_handover(s, reply);
        return ERR_OK;
    }
    struct handover_request allowed = *d;
    allowed.is_clean |= verdict == OWNER_REPLACE;
    return hand_over_session(mqtt, s, &allowed, reply);
}
