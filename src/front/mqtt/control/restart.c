#include "front/mqtt/control/restart.h"

#include "front/cluster.h"
#include "front/mqtt/deliver/retained.h"
#include "front/mqtt/cluster/checkpoint.h"
#include "front/mqtt/cluster/qos2_replica.h"
#include "front/mqtt/cluster/records.h"
#include "front/mqtt/cluster/saved_replicas.h"
#include "front/mqtt/control/lifecycle.h"
#include "front/mqtt/control/rival.h"
#include "front/mqtt/control/takeover.h"
#include "front/mqtt/deliver/history.h"
#include "front/mqtt/remote/claim.h"

enum {
    /* A link drops replicas while more than 3 MiB of them are unacknowledged, so a stopping broker
     * sends them in rounds of about ROUND_BYTES. */
    ROUND_BYTES     = 2 << 20,
    SESSION_BYTES   = 512,
    HANDSHAKE_BYTES = 32,
    ROUND_WAIT_MS   = 500,
};

/* ---- the start ---- */

/* Continues the delivery of a client whose retained or last messages have waited for the past. */
static void
wake_waiting_client(const struct mqtt_session *s)
{
    if (s->conn && (s->retained || s->subscriptions.history_last_count > 0))
        conn_again(s->conn);
}

static void
on_past_arrived(void *ctx)
{
    struct mqtt_server *mqtt = ctx;
    SESSIONS_EACH (s, mqtt) {
        mqtt_retained_request_skipped(s);
        wake_waiting_client(s);
    }
}

static void
on_caught_up(void *ctx)
{
    struct mqtt_server *mqtt = ctx;
    mqtt_rival_on_caught_up(mqtt);
    SESSIONS_EACH (s, mqtt) {
        wake_waiting_client(s);
        mqtt_session_review(s);
        if (!mqtt_is_restored(s) || s->ends_at.ms != MONO_NEVER.ms ||
            s->expiry_s == MQTT_NEVER_ENDS)
            continue;
        s->ends_at = mqtt_session_after_disconnect(s, s->expiry_s); /* its expiry has waited */
        mqtt_session_schedule(s, server_now(s->server));
    }
    mqtt_records_on_caught_up(mqtt);
    mqtt_takeover_resume_waiting(mqtt);
}

/* ---- the stop ---- */

/* Closes the windows of the clients that will resume elsewhere, and saves the replicas of absent
 * brokers.  The other clients get messages up to the end, because no broker will send them these
 * messages later. */
static void
begin_stop(struct mqtt_server *mqtt)
{
    if (mqtt->restart->has_begun_stop)
        return;
    SESSIONS_EACH (s, mqtt)
        if (s->conn && s->expiry_s > 0)
            mqtt_conn_of(s)->quota = mqtt_conn_of(s)->quota_max = 0;
    if (!mqtt->claims)
        mqtt_replicas_save(mqtt);
    mqtt->restart->has_begun_stop = true;
}

static bool
is_idle(void *ctx)
{
    struct mqtt_server *mqtt = ctx;
    if (!server_has_others(mqtt->server) && !mqtt->claims)
        return true;
    begin_stop(mqtt);
    SESSIONS_EACH (s, mqtt)
        if (s->conn && s->expiry_s > 0 && s->flights.count > 0)
            return false;
    return true;
}

/* Pins each session once, and sends its replica.  Returns false if sessions are left for a further
 * round. */
static bool
hand_over_round(struct mqtt_server *mqtt)
{
    struct mqtt_restart *r     = mqtt->restart;
    size_t               bytes = 0;
    SESSIONS_EACH (s, mqtt) {
        if (s->is_handed_over || mqtt_is_lent(s) || s->expiry_s == 0)
            continue;
        if (bytes >= ROUND_BYTES)
            return false;
        s->is_handed_over = true;
        mqtt_session_review(s);
        mqtt_session_update_seen(s);
        mqtt_history_save_progress(s);
        mqtt_position_pin(s);
        if (mqtt_is_lent(s) || !mqtt_replica_send_last(s))
            continue;
        bytes += SESSION_BYTES + HANDSHAKE_BYTES * (s->flights.count + s->awaiting_pubrel_count);
        r->awaited_serial = mqtt->replicas->serial;
        r->awaited_until  = mono_after(server_now(mqtt->server), ROUND_WAIT_MS);
    }
    return true;
}

static bool
awaits_peer(const struct mqtt_server *mqtt)
{
    const struct mqtt_restart *r = mqtt->restart;
    return mqtt->replicas->acked_serial < r->awaited_serial &&
           !mono_reached(server_now(mqtt->server), r->awaited_until);
}

static bool
hand_over(void *ctx)
{
    struct mqtt_server *mqtt = ctx;
    if (!server_has_others(mqtt->server) || !server_has_caught_up(mqtt->server))
        return true;
    begin_stop(mqtt);
    bool is_sent    = !awaits_peer(mqtt) && hand_over_round(mqtt);
    bool is_written = mqtt_records_flush_all(mqtt);
    return is_sent && is_written && !awaits_peer(mqtt);
}

static void
on_retry(void *ctx)
{
    mqtt_takeover_resume_waiting(ctx);
}

void
mqtt_restart_init(struct mqtt_server *mqtt)
{
    list_init(&mqtt->restart->waiting);
    list_init(&mqtt->restart->asking);
    list_init(&mqtt->restart->answered);
    mqtt->restart->retry = (struct loop_timer){.fire = on_retry, .ctx = mqtt};
    mqtt->restart->hook  = (struct lifecycle_hook){.ctx             = mqtt,
                                                   .on_caught_up    = on_caught_up,
                                                   .on_past_arrived = on_past_arrived,
                                                   .is_idle         = is_idle,
                                                   .hand_over       = hand_over};
    server_add_hook(mqtt->server, &mqtt->restart->hook);
}
