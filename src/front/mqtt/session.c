/* session.c - creates, finds and ends MQTT sessions.
 *
 * When a client disconnects, mqtt_session_detach() records its position in the log and computes two
 * deadlines: will_at, when the will is published (MQTT-3.1.2-8), and ends_at, when the session
 * expires.  One timer serves both.  If the session expires first, the will is published at that
 * moment. */
#include "front/mqtt/mqtt.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/mem.h"
#include "core/types/vector.h"

#include <string.h>

enum {
    RETRY_MS    = 20,  /* the wait of a will for a busy log */
    CATCH_UP_MS = 250, /* the wait of a will for a broker that has just started or stalled */
};

static void on_due(void *ctx);

/* ---- the table of sessions ---- */

struct mqtt_server *
mqtt_server_new(struct server *s)
{
    struct mqtt_server *mqtt = mem_new(sizeof *mqtt);
    mqtt->server             = s;
    map_init(&mqtt->sessions);
    map_init(&mqtt->shares);
    mqtt_saver_init(mqtt);
    mqtt_sys_init(mqtt);
    mqtt_records_init(mqtt);
    mqtt_checkpoint_init(mqtt);
    mqtt_restart_init(mqtt);
    mqtt_wills_init(mqtt);
    mqtt_last_states_init(mqtt);
    mqtt_sightings_init(mqtt);
    mqtt_memberships_init(mqtt);
    mqtt_replicas_init(mqtt);
    mqtt_dedup_init(mqtt);
    mqtt_copies_init(mqtt);
    mqtt_events_init(mqtt);
    mqtt->ended_visits = mem_new(sizeof *mqtt->ended_visits);
    buf_init(&mqtt->text, 0);
    buf_init(&mqtt->own_properties, 0);
    buf_init(&mqtt->payload, 0);
    return mqtt;
}

void
mqtt_session_fini(struct mqtt_session *s)
{
    mqtt_retained_free(s->retained);
    subscriptions_free(&s->subscriptions);
    subscriptions_free(&s->shared);
    subscriptions_free(&s->resend_filters);
    vector_fini(&s->seen);
    vector_fini(&s->finished);
    flights_free(&s->flights);
    mem_free(s->history.flight);
    mem_free(s->awaiting_pubrel);
    mem_free(s->will);
    mem_free(s->birth);
}

static void
free_session(struct mqtt_session *s)
{
    list_remove(&s->save_link);
    list_remove(&s->commit_link);
    list_remove(&s->sys_link);
    mqtt_dedup_forget_pending(s);
    list_remove(&s->record_link);
    mqtt_position_fini(s);
    list_remove(&s->will_link);
    mqtt_session_fini(s);
    mem_free(s);
}

void
mqtt_server_free(struct mqtt_server *mqtt)
{
    size_t at = 0;
    for (struct mqtt_session *s; (s = map_next(&mqtt->sessions, &at));)
        free_session(s);
    map_fini(&mqtt->sessions);
    mqtt_claims_fini(mqtt);
    mqtt_shares_free(mqtt);
    mqtt_saver_fini(mqtt);
    mqtt_records_fini(mqtt);
    mqtt_memberships_fini(mqtt);
    mqtt_last_states_fini(mqtt);
    mqtt_sightings_fini(mqtt);
    mqtt_checkpoint_fini(mqtt);
    mqtt_dedup_fini(mqtt);
    mqtt_events_fini(mqtt);
    mem_free(mqtt->ended_visits);
    buf_fini(&mqtt->text);
    buf_fini(&mqtt->own_properties);
    buf_fini(&mqtt->payload);
    mem_free(mqtt->match.id);
    mem_free(mqtt);
}

struct mqtt_counts
mqtt_server_counts(const struct mqtt_server *mqtt)
{
    struct mqtt_counts n = mqtt->counts;
    n.sessions           = mqtt->sessions.count;
    return n;
}

static bool
has_client_id(const void *session, const void *client)
{
    return str_eq(((const struct mqtt_session *)session)->client, *(const struct str *)client);
}

uint64_t
mqtt_random(struct mqtt_server *mqtt)
{
    const uint64_t of[] = {++mqtt->random_count, server_nonce(mqtt->server)};
    return hash64((struct str){(const uint8_t *)of, sizeof of});
}

struct mqtt_session *
mqtt_session_find(const struct mqtt_server *mqtt, struct str client)
{
    return map_find(&mqtt->sessions, hash64(client), has_client_id, &client);
}

static bool
has_hash(const void *session, const void *hash)
{
    return ((const struct mqtt_session *)session)->hash == *(const uint64_t *)hash;
}

struct mqtt_session *
mqtt_session_find_by_hash(const struct mqtt_server *mqtt, uint64_t hash)
{
    return map_find(&mqtt->sessions, hash, has_hash, &hash);
}

struct mqtt_session *
mqtt_session_new(struct mqtt_server *mqtt, struct str client)
{
    if (mqtt->sessions.count >= server_facts(mqtt->server)->mqtt.clients)
        return NULL;
    struct mqtt_session *s = mem_new(sizeof *s + client.n);
    memcpy(s + 1, client.p, client.n);
    s->client = (struct str){(const uint8_t *)(s + 1), client.n};
    s->hash   = hash64(client);
    s->server = mqtt->server;
    s->id     = mqtt_random(mqtt);
    s->timer  = (struct loop_timer){.fire = on_due, .ctx = s};
    list_init(&s->save_link);
    list_init(&s->commit_link);
    list_init(&s->sys_link);
    list_init(&s->unanswered);
    list_init(&s->record_link);
    list_init(&s->position.in);
    list_init(&s->will_link);
    map_add(&mqtt->sessions, s->hash, s);
    return s;
}

/* ---- offline clients ---- */

struct stored_will *
mqtt_will_new(const struct stored_will *of)
{
    size_t              n  = of->topic.n + of->headers.n + of->body.n + of->user.n;
    struct stored_will *w  = mem_new(sizeof *w + n);
    uint8_t            *to = (uint8_t *)(w + 1);
    *w                     = *of;
    w->topic               = str_copy(&to, of->topic);
    w->headers             = str_copy(&to, of->headers);
    w->body                = str_copy(&to, of->body);
    w->user                = str_copy(&to, of->user);
    return w;
}

void
mqtt_session_drop_will(struct mqtt_session *s)
{
    mqtt_sighting_on_will_dropped(s);
    mqtt_will_delete_record(s, false);
    mqtt_save_drop_will(s, false);
    mem_free(s->will);
    mem_free(s->birth);
    s->will  = NULL;
    s->birth = NULL;
}

void
mqtt_session_abandon_will(struct mqtt_session *s)
{
    if (s->will && s->will->is_restored) {
        server_mqtt(s->server)->wills.has_orphans |= s->has_will_record;
        s->has_will_record = false;
        mqtt_last_state_doubt_will(s);
    } else if (s->will) {
        mqtt_last_state_hold_will(s);
    }
    mqtt_session_drop_will(s);
}

static bool
may_be_stale(const struct mqtt_session *s)
{
    return s->will->is_restored && !server_has_caught_up(s->server);
}

bool
mqtt_session_may_send_will(const struct mqtt_session *s)
{
    const struct login who = {.user = s->will->user, .client = s->client};
    return !may_be_stale(s) && !s->will->is_outranked &&
           server_may_publish_as(s->server, &who, s->will->topic);
}

void
mqtt_session_on_will_sent(struct mqtt_session *s, enum err err)
{
    if (!s->claim || err != ERR_OK) /* a claim sees to it that an accepted will is stored */
        mqtt_last_state_on_will(server_mqtt(s->server), s->client, s->will, err);
    mqtt_last_state_adopt_will_record(s);
    mqtt_will_delete_record(s, err == ERR_OK);
    mqtt_last_state_adopt_will_row(s);
    mqtt_save_drop_will(s, err == ERR_OK);
    mqtt_session_drop_will(s);
}

bool
mqtt_session_send_will(struct mqtt_session *s)
{
    if (may_be_stale(s)) {
        mqtt_session_abandon_will(s);
        return true;
    }
    if (s->will->is_outranked) {
        mqtt_session_drop_will(s);
        return true;
    }
    struct publish_args args = mqtt_last_state_will_args(server_mqtt(s->server), s->hash, s->will);
    enum err            e    = ERR_DENIED;
    if (mqtt_session_may_send_will(s))
        e = s->claim ? mqtt_held_send_will(s) : server_publish_own(s->server, &args);
    if (e != ERR_BUSY)
        mqtt_session_on_will_sent(s, e);
    return e != ERR_BUSY;
}

static void
end_session(struct mqtt_session *s)
{
    struct mqtt_server *mqtt = server_mqtt(s->server);
    server_timer(s->server, &s->timer, MONO_NEVER);
    map_remove(&mqtt->sessions, s->hash, s);
    mqtt->counts.filters -= s->subscriptions.count + s->shared.count;
    for (uint32_t i = 0; i < s->shared.count; i++)
        mqtt_share_quit(s, s->shared.at[i]->filter);
    mqtt_records_end_session(s);
    mqtt_save_drop_session(s);
    mqtt_replica_end(s);
    mqtt_visit_keep(s);
    if (s->claim)
        mqtt_claim_on_departure(s);
    free_session(s);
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
        is_current &= mono_reached(now, mqtt_wills_earliest_send(mqtt));
        is_current &= !s->claim || s->claim->is_confirmed;
        if (!is_current || !mqtt_session_send_will(s)) {
            bool     is_full = s->claim && mqtt->claims->store->is_full(s->server);
            uint32_t wait_ms = is_full ? CLAIM_SOON_MS : is_current ? RETRY_MS : CATCH_UP_MS;
            server_timer(s->server, &s->timer, mono_after(now, wait_ms));
            return true;
        }
    }
    if (s->is_restored && mono_reached(now, s->ends_at))
        s->ends_at = mqtt_restored_session_end(s); /* the wall clock may have changed */
    if (mono_reached(now, s->ends_at)) {
        server_mqtt(s->server)->sys.traffic.sessions_expired += s->expiry_s > 0 && !s->is_lent;
        mqtt_shares_on_session_end(s);
        end_session(s);
        return false;
    }
    server_timer(s->server, &s->timer, s->will ? mono_min(s->will_at, s->ends_at) : s->ends_at);
    return true;
}

static void
on_due(void *ctx)
{
    mqtt_session_run_timers(ctx);
}

void
mqtt_server_turn(struct mqtt_server *mqtt)
{
    mqtt_last_states_save_stored(mqtt);
    mqtt_copies_turn(mqtt);
}

/* Gives up the flights that will never have a position in the log, and so cannot be resent. */
static void
drop_live_flights(struct flights *f)
{
    for (uint32_t i = 0; i < f->cap; i++)
        if (f->at[i].id != 0 && f->at[i].lsn == 0 && !f->at[i].has_pubrec &&
            !f->at[i].is_retained && !flight_is_awaited(&f->at[i]))
            flight_give_up(f, &f->at[i]);
    if (f->count == 0)
        flights_free(f);
}

void
mqtt_session_update_seen(struct mqtt_session *s)
{
    const struct mqtt_conn *m = s->conn ? conn_state(s->conn) : NULL;
    if (s->claim)
        mqtt_held_update_position(s);
    if (s->claim || !s->resumes_by_vector || !m || m->resend.at || m->resubscribe)
        return;
    bool is_at_end = !m->sub || sub_lsn(m->sub) >= server_lsn(s->server);
    if (is_at_end && vector_covers(server_visible_vector(s->server), &s->seen)) {
        vector_fini(&s->seen);
        s->resumes_by_vector = false;
    } else if (m->sub && !server_cursor(s->conn, m->sub, &s->seen, &s->seen_stamp)) {
        CHECK(!"mqtt: a place without a cursor");
    }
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
    mqtt_rival_on_disconnect(s);
    mqtt_position_pin(s); /* while the subscription can still tell the position */
    s->lsn = m->resubscribe ? mqtt_resubscribe_lsn(m)
             : m->sub       ? sub_lsn(m->sub)
                            : server_lsn(conn_server(c));
    if (s->lsn < m->resend.until || m->resend.rewinds)
        s->lsn = m->resend.until;
    s->left_at = server_wall(conn_server(c));
    mqtt_retained_on_disconnect(s->retained);
    mqtt_retained_end_resend(m);
    mqtt_history_on_disconnect(c, s);
    /* If CONNACK is dropped with the held output, no DISCONNECT may follow (MQTT-3.14.0-1). */
    if (m->held.n > 0 && buf_str(&m->held).p[0] >> 4 == MQTT_CONNACK)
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
        subscriptions_free(&s->resend_filters);
    mqtt_dedup_keep_pending(s, m);
    if (s->awaiting_pubrel_count == 0) {
        mem_free(s->awaiting_pubrel);
        s->awaiting_pubrel = NULL;
    }
    mqtt_save_later(s);
    if (s->claim)
        mqtt_claim_on_departure(s);
    if (!sends_will || (s->will && s->will->is_outranked))
        mqtt_session_drop_will(s);
    s->will_at = s->will ? mono_after(now, s->will->delay_s * UINT64_C(1000)) : MONO_NEVER;
    s->ends_at =
        s->expiry_s == MQTT_NEVER_ENDS ? MONO_NEVER : mono_after(now, s->expiry_s * UINT64_C(1000));
    mqtt_position_pin(s);
    mqtt_session_run_timers(s);
}
