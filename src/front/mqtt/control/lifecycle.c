#include "front/mqtt/control/lifecycle.h"

#include "base/mem.h"
#include "core/types/vector.h"
#include "front/mqtt/cluster/checkpoint.h"
#include "front/mqtt/cluster/qos2_dedup.h"
#include "front/mqtt/cluster/qos2_replica.h"
#include "front/mqtt/cluster/records.h"
#include "front/mqtt/control/claim.h"
#include "front/mqtt/deliver/history.h"
#include "front/mqtt/deliver/retained.h"
#include "front/mqtt/explain.h"
#include "front/mqtt/output/sys.h"
#include "front/mqtt/owed.h"
#include "front/mqtt/persist/save.h"
#include "front/mqtt/share/share.h"
#include "front/mqtt/wills/will.h"
#include "front/mqtt/wills/wills.h"

enum { CATCH_UP_MS = 250 }; /* the wait of a will for a broker that has just started or stalled */

/* ---- timers, and the end of a session ---- */

static void
on_due(void *ctx)
{
    mqtt_session_run_timers(ctx);
}

void
mqtt_session_schedule(struct mqtt_session *s, struct mono at)
{
    if (!s->timer && at.ms == MONO_NEVER.ms)
        return;
    if (!s->timer) {
        s->timer  = mem_new(sizeof *s->timer);
        *s->timer = (struct loop_timer){.fire = on_due, .ctx = s};
    }
    server_timer(s->server, s->timer, at);
    if (at.ms == MONO_NEVER.ms) {
        mem_free(s->timer);
        s->timer = NULL;
    }
}

struct mono
mqtt_session_after_disconnect(const struct mqtt_session *s, uint32_t seconds)
{
    int64_t away_ms = server_wall(s->server).ms - s->left_at.ms;
    int64_t left_ms = seconds * INT64_C(1000) - (away_ms > 0 ? away_ms : 0);
    if (seconds == MQTT_NEVER_ENDS)
        return MONO_NEVER;
    return mono_after(server_now(s->server), left_ms > 0 ? (uint64_t)left_ms : 0);
}

void
mqtt_session_free(struct mqtt_session *s)
{
    list_remove(&s->save_link);
    list_remove(&s->commit_link);
    list_remove(&s->sys_link);
    list_remove(&s->record_link);
    list_remove(&s->will_link);
    list_remove(&s->position.in);
    mqtt_dedup_forget_pending(s);
    mem_free(s->position.cursor);
    mqtt_retained_free(s->retained);
    mqtt_owed_free(s);
    subscriptions_free(&s->subscriptions);
    subscriptions_free_lazy(&s->shared);
    subscriptions_free_lazy(&s->resend_filters);
    vector_fini(&s->seen);
    vector_fini(&s->finished);
    flights_free(&s->flights);
    mem_free(s->history->flight);
    LAZY_FREE(s->history);
    LAZY_FREE(s->replica);
    LAZY_FREE(s->lineage);
    mem_free(s->timer);
    mem_free(s->awaiting_pubrel);
    mem_free(s->will);
    mem_free(s->birth);
    mem_free(s);
}

static void
end_session(struct mqtt_session *s)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    mqtt_session_schedule(s, MONO_NEVER);
    map_remove(&mqtt->sessions, s->hash, s);
    mqtt->counts.filters -= mqtt_filter_count(s);
    for (uint32_t i = 0; i < s->shared->count; i++)
        mqtt_share_quit(s, s->shared->at[i]->filter);
    mqtt_records_end_session(s);
    mqtt_save_drop_session(s);
    mqtt_replica_end(s);
    mqtt_visit_keep(s);
    if (s->claim)
        mqtt_claim_on_departure(s);
    mqtt_session_free(s);
}

void
mqtt_session_forget(struct mqtt_session *s)
{
    mqtt_records_disown(s);
    mqtt_session_drop_will(s);
    end_session(s);
}

bool
mqtt_session_run_timers(struct mqtt_session *s)
{
    struct mono now = server_now(s->server);
    if (s->will && mono_reached(now, mono_min(s->will_at, s->ends_at))) {
        struct mqtt_server *mqtt = server_mqtt(s->server);
        /* No other broker has resolved the will of a client that connected after the start. */
        bool is_current = mqtt_wills_are_current(mqtt) ||
                          (!s->will->is_restored && mqtt_session_may_send_will(s));
        is_current &= !mqtt_wills_wait_after_stall(mqtt);
        is_current &= !s->claim || s->claim->is_confirmed;
        if (!is_current || !mqtt_session_send_will(s)) {
            bool     is_full = s->claim && mqtt->claims->store->is_full(s->server);
            uint32_t wait_ms = is_full ? CLAIM_SOON_MS : is_current ? MQTT_RETRY_MS : CATCH_UP_MS;
            mqtt_session_schedule(s, mono_after(now, wait_ms));
            return true;
        }
    }
    /* The wall clock may have changed since the start, and until the broker has caught up, the
     * client may have moved. */
    if (mqtt_is_restored(s) && mono_reached(now, s->ends_at))
        s->ends_at = server_has_caught_up(s->server) ? mqtt_session_after_disconnect(s, s->expiry_s)
                                                     : MONO_NEVER;
    if (mono_reached(now, s->ends_at)) {
        server_mqtt(s->server)->sys->traffic.sessions_expired +=
            s->expiry_s > 0 && !mqtt_is_lent(s);
        mqtt_shares_on_session_end(s);
        end_session(s);
        return false;
    }
    mqtt_session_schedule(s, s->will ? mono_min(s->will_at, s->ends_at) : s->ends_at);
    return true;
}

/* ---- the decisions of the state machine ---- */

void
mqtt_session_quit_shares(struct mqtt_session *s)
{
    mqtt_shares_announce_flights(s);
    for (uint32_t i = 0; i < s->shared->count; i++)
        mqtt_share_quit(s, s->shared->at[i]->filter);
    server_mqtt(s->server)->counts.filters -= s->shared->count;
    subscriptions_free_lazy(&s->shared);
}

/* A lent copy has no subscriptions, and leaves the session's records alone. */
static void
keep_as_lent(struct mqtt_session *s, uint32_t keep_ms)
{
    server_mqtt(s->server)->counts.filters -= s->subscriptions.count;
    subscriptions_free(&s->subscriptions);
    mqtt_records_disown(s);
    s->ends_at = mono_after(server_now(s->server), keep_ms);
    mqtt_session_schedule(s, s->ends_at);
    mqtt_save_later(s);
}

static void
yield_session(struct mqtt_session *s, bool has_ended)
{
    tracef(TRACE_DEBUG, "mqtt: another broker has %s the session of client '%.*s'",
           has_ended ? "ended" : "continued", STR_ARG(s->client));
    mqtt_session_abandon_will(s);
    if (has_ended || s->position.state != POSITION_WRITTEN)
        mqtt_position_abandon(s);
    mqtt_session_quit_shares(s);
    keep_as_lent(s, has_ended ? 0 : SESSION_COPY_KEEP_MS);
}

/* Returns a stamp above the rival's.  A client that is connected is announced to the other brokers,
 * so that they close any other connection with its id. */
static uint64_t
take_higher_stamp(struct mqtt_session *s)
{
    uint64_t stamp = server_stamp(s->server) + 1;
    if (s->ownership.state == OWNED_CONNECTED) {
        const struct take_args args = {
            .key = s->hash, .is_here = true, .user = mqtt_caller_of(s->conn)};
        enum err e = server_take(s->conn, &args, &stamp);
        (void)e; /* with `is_here`, no answer follows */
    }
    mqtt_replica_send_again(s); /* the peers may have the rival's replica */
    return stamp;
}

enum ownership_decision
mqtt_session_report(struct mqtt_session *s, struct ownership_fact fact)
{
    struct mqtt_conn *m = mqtt_conn_of(s);
    /* A connection that is closing cannot be announced, so ON_DISCONNECT reclaims its session. */
    fact.has_spoken = m && m->last_input_at.ms > m->rival_at.ms &&
                      (fact.kind == ON_DISCONNECT || !conn_is_closing(s->conn));
    enum ownership_decision decision = ownership_step(&s->ownership, &fact);
    if (decision == DO_RECLAIM) {
        fact     = (struct ownership_fact){.kind = ON_RECLAIMED, .stamp = take_higher_stamp(s)};
        decision = ownership_step(&s->ownership, &fact);
    }
    switch (decision) {
    case DO_NOTHING:
    case DO_HAND_OVER:
    case DO_REFUSE:
    case DO_ASK_BACK:
    case DO_RECLAIM:
    case DO_CLOSE:
        break;
    case DO_LISTEN:
        CHECK(m);
        m->rival_at = server_now(s->server);
        break;
    case DO_EXPECT_LOSS:
        mqtt_dedup_on_late_takeover(s);
        break;
    case DO_RENEW_ID:
        s->id = mqtt_random(server_mqtt(s->server));
        mqtt_records_start_over(s);
        [[fallthrough]];
    case DO_REWRITE:
        mqtt_position_rewrite(s);
        mqtt_save_later(s);
        break;
    case DO_LEND:
        keep_as_lent(s, SESSION_COPY_KEEP_MS);
        break;
    case DO_YIELD:
    case DO_DROP:
        yield_session(s, decision == DO_DROP);
        break;
    }
    return decision;
}

void
mqtt_session_review(struct mqtt_session *s)
{
    if (s->ownership.rival == RIVAL_NONE || !server_has_caught_up(s->server))
        return;
    /* Stamps decide who keeps the session, but Lamport times decide which record stays.  The record
     * of this broker may be the one that stays.  So the broker writes the cursor into that record
     * before the checkpoint passes the session, as it does in a handover. */
    if (s->ownership.rival == RIVAL_NEWER && s->ownership.state == OWNED_AWAY &&
        s->position.state == POSITION_DUE)
        (void)!mqtt_records_flush_session(s);
    const struct ownership_fact review = {.kind = ON_REVIEW};
    /* A session without an expiry interval ends with its connection anyway. */
    if (mqtt_session_report(s, review) != DO_CLOSE || s->expiry_s == 0)
        return;
    mqtt_visit_report_takeover(s, NULL);
    /* The client may be another one with the same id, and this reason invites it to reconnect. */
    mqtt_session_close(s, MQTT_ADMINISTRATIVE_ACTION, false);
    mqtt_session_report(s, review);
}

/* ---- the end of a connection ---- */

/* Gives up the flights that will never have a position in the log, and so cannot be resent. */
static void
drop_live_flights(struct flights *all)
{
    FLIGHTS_EACH (f, all)
        if (f->lsn == 0 && !f->has_pubrec && !f->is_retained && !flight_is_awaited(f))
            flight_give_up(all, f);
    if (all->count == 0)
        flights_free(all);
}

void
mqtt_session_detach(struct conn *c, struct mqtt_conn *m, bool sends_will)
{
    struct mqtt_session *s   = m->session;
    struct mono          now = server_now(conn_server(c));
    if (!s)
        return;
    mqtt_visit_end(s);
    mqtt_session_update_seen(s);
    mqtt_session_report(s, (struct ownership_fact){.kind = ON_DISCONNECT});
    mqtt_position_pin(s); /* while the subscription can still tell the position */
    s->lsn     = mqtt_session_unsent_lsn(s);
    s->left_at = server_wall(conn_server(c));
    mqtt_retained_on_disconnect(s->retained);
    mqtt_owed_end_read(s);
    mqtt_retained_end_resend(m);
    mqtt_history_on_disconnect(c, s);
    mqtt_hold(c, m); /* the output of this turn may confirm a change that is not saved */
    /* If CONNACK is dropped with the held output, no DISCONNECT may follow (MQTT-3.14.0-1). */
    if (m->held->packets.n > 0 && buf_str(&m->held->packets).p[0] >> 4 == MQTT_CONNACK)
        m->version = 0;
    mqtt_held_drop(c, m);
    if (m->sub)
        server_unsubscribe(c, m->sub);
    mem_free(m->resubscribe);
    m->resubscribe = NULL;
    m->sub         = NULL;
    m->session     = NULL;
    s->conn        = NULL;
    server_mqtt(s->server)->counts.clients--;
    mqtt_shares_on_disconnect(c, s);
    drop_live_flights(&s->flights);
    if (s->flights.count == 0)
        subscriptions_free_lazy(&s->resend_filters);
    mqtt_dedup_keep_pending(s, m);
    if (s->awaiting_pubrel_count == 0) {
        mem_free(s->awaiting_pubrel);
        s->awaiting_pubrel = NULL;
    }
    mqtt_save_later(s);
    if (s->claim)
        mqtt_claim_on_departure(s);
    if (!sends_will || (s->will && s->will->owed_packets > 0))
        mqtt_session_drop_will(s);
    s->will_at = s->will ? mono_after(now, s->will->delay_s * UINT64_C(1000)) : MONO_NEVER;
    s->ends_at = mqtt_session_after_disconnect(s, s->expiry_s);
    mqtt_position_pin(s);
    mqtt_session_run_timers(s);
}

enum err
mqtt_fail(struct conn *c, struct mqtt_conn *m, uint8_t reason)
{
    return mqtt_fail_with_text(c, m, reason, NULL);
}

enum err
mqtt_fail_with_text(struct conn *c, struct mqtt_conn *m, uint8_t reason, const char *why)
{
    if (!m->session)
        return ERR_PROTO;
    mqtt_explain_closing(c, reason, why);
    mqtt_session_detach(c, m, true);
    mqtt_put_disconnect(conn_out(c), m->version, reason);
    return ERR_PROTO;
}

void
mqtt_session_close(struct mqtt_session *s, uint8_t reason, bool sends_will)
{
    struct conn      *c = s->conn;
    struct mqtt_conn *m = conn_state(c);
    mqtt_session_detach(c, m, sends_will);
    if (conn_is_closing(c))
        return;
    mqtt_put_disconnect(conn_out(c), m->version, reason);
    conn_finish(c);
}
