#include "front/mqtt/visits.h"

#include "base/printable.h"
#include "front/mqtt/mqtt.h"

#define TAKEN_OVER "taken_over"
#define SHARED_ID "shared_client_id"

/* One takeover usually means a restarted device.  A second one this soon suggests two devices. */
enum { SHARED_ID_MS = 120000 };

uint32_t
mqtt_visit_find_ended(const struct ended_visits *ended, uint64_t hash)
{
    uint32_t i = 0;
    while (i < ENDED_VISITS_KEPT && ended->hash[i] != hash)
        i++;
    return i;
}

void
mqtt_visit_keep(const struct mqtt_session *s)
{
    struct ended_visits *ended = server_mqtt(s->server)->ended_visits;
    if (s->visit.version == 0 || s->visit.has_assigned_id || s->client.n > ENDED_CLIENT_BYTES_MAX)
        return;
    uint32_t i = 0;
    for (uint32_t k = 1; k < ENDED_VISITS_KEPT && ended->serial[i] > 0; k++)
        if (ended->serial[k] < ended->serial[i])
            i = k;
    ended->serial[i] = ++ended->last_serial;
    ended->hash[i]   = s->hash;
    ended->at[i]     = (struct ended_visit){
            .visit = s->visit, .owner = s->ownership.owner, .client_bytes = (uint8_t)s->client.n};
    memcpy(ended->at[i].client, s->client.p, s->client.n);
}

static const char *
version_name(uint8_t version)
{
    if (version == MQTT_5)
        return "5.0";
    return version == MQTT_3_1 ? "3.1" : "3.1.1";
}

void
mqtt_visit_begin(struct mqtt_session *s, bool has_assigned_id)
{
    const struct mqtt_conn *m     = conn_state(s->conn);
    struct ended_visits    *ended = server_mqtt(s->server)->ended_visits;
    struct mqtt_visit      *v     = &s->visit;
    uint32_t                i     = mqtt_visit_find_ended(ended, s->hash);
    char                    client[PRINTABLE_QUOTED_BYTES], user[PRINTABLE_QUOTED_BYTES];
    if (i < ENDED_VISITS_KEPT) {
        *v               = ended->at[i].visit;
        ended->hash[i]   = 0;
        ended->serial[i] = 0;
    }
    conn_address(s->conn, v->address);
    v->connected_at = server_wall(s->server);
    /* The limit is 1.5 times the Keep Alive, and the division drops the second of grace. */
    v->keep_alive_s    = (uint16_t)(m->keep_alive_ms / 1500);
    v->version         = m->version;
    v->is_websocket    = m->web != NULL;
    v->has_assigned_id = has_assigned_id;
    if (mqtt_limits_of(s->conn)->logs_connections)
        tracef(TRACE_INFO, "client %s of %s connected from %s: MQTT %s%s, keep alive %u s",
               printable_quote(s->client, client),
               printable_quote(mqtt_owner_name(&s->ownership.owner), user), v->address,
               version_name(v->version), v->is_websocket ? " over WebSocket" : "", v->keep_alive_s);
    mqtt_events_add(s, NULL);
}

void
mqtt_visit_end(struct mqtt_session *s)
{
    struct mqtt_visit *v = &s->visit;
    char               client[PRINTABLE_QUOTED_BYTES], user[PRINTABLE_QUOTED_BYTES];
    conn_set_end_code(s->conn,
                      server_stop_phase(s->server) == STOP_NONE ? "closed" : MQTT_BROKER_STOPPED);
    v->left_at   = server_wall(s->server);
    v->left_code = conn_end_code(s->conn);
    if (mqtt_limits_of(s->conn)->logs_connections) {
        struct trace_about before = conn_about(s->conn, 0);
        tracef(TRACE_INFO, "client %s of %s disconnected from %s: %s",
               printable_quote(s->client, client),
               printable_quote(mqtt_owner_name(&s->ownership.owner), user), v->address,
               v->left_code);
        trace_about(before);
    }
    mqtt_events_add(s, v->left_code);
}

void
mqtt_visit_report_loss(const struct mqtt_session *s)
{
    if (server_stop_phase(s->server) == STOP_NONE)
        conn_report_refusal(
            s->conn, &(struct refusal){.kind = REFUSAL_LOST, .code = "connection_lost"},
            "it ended without DISCONNECT; check the client's log, its power and its network");
}

static bool
was_just_taken_over(const struct mqtt_session *s)
{
    const char *code = s->visit.left_code;
    return code && (strcmp(code, TAKEN_OVER) == 0 || strcmp(code, SHARED_ID) == 0) &&
           server_wall(s->server).ms - s->visit.left_at.ms < SHARED_ID_MS;
}

void
mqtt_visit_report_takeover(const struct mqtt_session *s, struct conn *newer)
{
    char other[ADDRESS_TEXT_BYTES] = "another broker";
    if (newer)
        conn_address(newer, other);
    if (conn_is_closing(s->conn) || conn_is_hung_up(s->conn))
        mqtt_visit_report_loss(s);
    else if (was_just_taken_over(s))
        conn_report_refusal(s->conn, &(struct refusal){.kind = REFUSAL_CLOSED, .code = SHARED_ID},
                            "two devices share this client id and keep disconnecting each other, "
                            "unless one keeps restarting; the other is at %s. Give each its own id",
                            other);
    else
        conn_report_refusal(s->conn, &(struct refusal){.kind = REFUSAL_CLOSED, .code = TAKEN_OVER},
                            "a new connection at %s has the same client id; if these are two "
                            "devices, give each its own id",
                            other);
}
