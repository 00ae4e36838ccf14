/* handover.c - hands a session over to the broker where its client has just connected
 * (core/takeover/takeover.h).
 *
 * This broker closes the old connection (MQTT-3.1.4-3), and sends or drops its will by the same
 * rules as if the client had reconnected here.  The handover carries the position in the log and
 * the unfinished handshakes.  It does not carry the subscriptions, which the other broker reads
 * from the records.
 *
 * The session then stays here as a "lent" copy for a minute.  The copy is used if the
 * other broker dies and the client connects again within that time. */
#include "front/mqtt/cluster/qos2_dedup.h"

#include "core/types/vector.h"
#include "front/drain.h"
#include "front/mqtt/cluster/checkpoint.h"
#include "front/mqtt/cluster/qos2_replica.h"
#include "front/mqtt/cluster/records.h"
#include "front/mqtt/cluster/snapshot.h"
#include "front/mqtt/control/lifecycle.h"
#include "front/mqtt/control/restart.h"
#include "front/mqtt/control/takeover.h"
#include "front/mqtt/deliver/retained.h"
#include "front/mqtt/owed.h"
#include "front/mqtt/share/share.h"
#include "front/mqtt/wills/births.h"
#include "front/mqtt/wills/will.h"
#include "front/mqtt/wills/wills.h"
#include "front/past.h"
#include "front/releases.h"

#include <inttypes.h>

/* The store would translate an lsn that retention has passed into the start of the log, which hides
 * from the other broker what the client has missed.  The session's record still has the position.
 */
static void
replace_removed_lsn(struct mqtt_session *s)
{
    struct vector sent = {0};
    uint64_t      stamp;
    if (s->resumes_by_vector || s->lsn == 0 || s->lsn >= server_first_lsn(s->server))
        return;
    if (mqtt_position_sent(s, &sent, &stamp) && vector_copy(&s->seen, &sent) == ERR_OK) {
        s->seen_stamp        = stamp;
        s->resumes_by_vector = true;
    } else {
        mqtt_owed_on_resume(s, s->lsn);
    }
    vector_fini(&sent);
}

static void
pack_with_position(struct mqtt_server *mqtt, struct mqtt_session *s, struct handover_reply *reply)
{
    replace_removed_lsn(s);
    mqtt_retained_on_departure(s);
    mqtt_session_pack(mqtt, s, reply);
    reply->lsn = s->lsn > 0 ? s->lsn : server_lsn(mqtt->server);
    if (mqtt_is_lent(s)) /* core compares the copy with a replica before it translates the lsn */
        reply->what.seen_stamp =
            mqtt_restored_stamp(s) != 0 ? mqtt_restored_stamp(s) : server_stamp(s->server);
    if (!s->resumes_by_vector)
        return;
    reply->lsn             = 0;
    reply->what.seen       = s->seen.at;
    reply->what.seen_count = s->seen.count;
    reply->what.seen_stamp = s->seen_stamp;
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
        mqtt_birth_keep(s);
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
    bool sends = s->will && !d->is_late && (d->is_clean || s->will->delay_s == 0);
    mqtt_visit_report_takeover(s, NULL);
    if (!sends && !d->is_late)
        mqtt_birth_keep(s);
    /* The connection may linger, and a link that opens meanwhile must not hear of the client. */
    server_take_drop(s->conn);
    /* After a partition, two live clients may share the id; this reason invites ours to reconnect.
     */
    mqtt_session_close(s, d->is_late ? MQTT_ADMINISTRATIVE_ACTION : MQTT_SESSION_TAKEN_OVER, sends);
}

/* Answers for a client that has no session here.  If the session has just ended, the deletions have
 * to reach the other broker before that broker reads the client's records.  Otherwise it would send
 * a will that was sent or discarded already.  After a network partition, that broker may also lack
 * a much older end, and would resume its own copy of the session.  So would it if this broker's
 * disk cannot store the end. */
static enum err
give_nothing(struct mqtt_server *mqtt, const struct handover_request *d,
             struct handover_reply *reply)
{
    reply->has_published = mqtt_records_has_recent_deletion(mqtt, d->key);
    if (reply->has_published) /* if the log takes nothing now, the client does not wait */
        mqtt_records_flush_deletions(mqtt);
    if (d->is_clean || d->is_late)
        return ERR_OK;
    buf_reset(&mqtt->text);
    buf_sayf(&mqtt->text, MQTT_RECORDS "%016" PRIx64 "/", d->key);
    reply->records = buf_str(&mqtt->text);
    reply->ends    = &mqtt->records->ends;
    buf_reset(&mqtt->payload);
    mqtt_records_list_unstored_ends(mqtt, d->key, &mqtt->payload);
    reply->what.body = buf_str(&mqtt->payload);
    return ERR_OK;
}

/* Refuses the handover, and keeps the session.  A lent copy refuses nothing, because its session
 * may have ended at another broker. */
static void
deny_handover(struct mqtt_session *s, struct handover_reply *reply)
{
    if (mqtt_is_lent(s))
        return;
    reply->what =
        (struct handover){.kind = HANDOVER_DENIED, .body = mqtt_owner_name(&s->ownership.owner)};
    /* The brokers that were asked have dropped their replicas: send a new one. */
    mqtt_replica_send_again(s);
}

static enum err
hand_over_session(struct mqtt_server *mqtt, struct mqtt_session *s,
                  const struct handover_request *d, struct handover_reply *reply)
{
    const struct mqtt_conn     *m        = mqtt_conn_of(s);
    const struct ownership_fact take     = {.kind  = ON_TAKE,
                                            .stamp = d->stamp,
                                            .take  = {.confirmed_against = d->confirmed_against,
                                                      .is_in_doubt       = m && m->is_in_doubt,
                                                      .is_destructive    = d->is_clean || s->will}};
    enum ownership_decision     decision = mqtt_session_report(s, take);
    if (decision == DO_REFUSE)
        reply->what = (struct handover){.kind = HANDOVER_NEWER, .stamp = s->ownership.stamp};
    if (decision == DO_ASK_BACK)
        reply->doubted_stamp = s->ownership.stamp;
    if (decision != DO_HAND_OVER)
        return ERR_OK;
    if (s->conn && !conn_drain(s->conn, DRAIN_FOR_MOVE)) {
        mqtt_timer_within(mqtt->server, &mqtt->restart->retry, MQTT_RETRY_MS);
        return ERR_MORE;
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
    mqtt_session_review(s);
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
    mqtt_session_quit_shares(s);
    /* An older member drops the lineage, so the session would come back like another fork. */
    if (s->is_forked && !server_find_older_member(mqtt->server, RELEASE_0_5_0))
        mqtt_dedup_extend_lineage(s);
    pack_with_position(mqtt, s, reply);
    reply->what.kind  = mqtt_is_lent(s) ? HANDOVER_LENT : HANDOVER_SESSION;
    reply->what.stamp = s->ownership.stamp;
    mqtt_session_report(s, (struct ownership_fact){.kind = ON_GIVEN});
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
    if (mqtt_is_restored(s) && !server_has_caught_up(mqtt->server))
        return ERR_MORE;
    if (s->will && s->will->is_restored && mqtt->wills->is_unverified)
        return ERR_MORE;
    if (!d->is_clean && mqtt_shares_await_progress(s))
        return ERR_MORE;
    if (!s->conn)
        mqtt_session_review(s);
    enum owner_verdict verdict = mqtt_owner_verdict(s, d->user);
    if (verdict == OWNER_DENY) {
        deny_handover(s, reply);
        return ERR_OK;
    }
    struct handover_request allowed = *d;
    allowed.is_clean |= verdict == OWNER_REPLACE;
    return hand_over_session(mqtt, s, &allowed, reply);
}
