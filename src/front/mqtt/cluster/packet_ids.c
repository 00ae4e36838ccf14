#include "front/mqtt/cluster/packet_ids.h"

#include "front/mqtt/mqtt.h"

enum {
    OWN_IDS_FIRST = 32768,
    OWN_IDS       = (UINT16_MAX + 1 - OWN_IDS_FIRST) / MEMBERS_MAX,
    WINDOW_FIRST  = 64,
    WINDOW_MAX    = OWN_IDS / 2, /* the other half is room for the random offset */
    RELEASE_TICKS = 5,
};

static bool
uses_own_range(const struct mqtt_session *s)
{
    return s->flights.id_first >= OWN_IDS_FIRST;
}

static bool
has_qos2(const struct subscriptions *all)
{
    for (uint32_t i = 0; i < all->count; i++)
        if (all->at[i]->qos == 2)
            return true;
    return false;
}

static void
enter_own_range(struct mqtt_session *s)
{
    uint64_t offset = mqtt_random(server_mqtt(s->server)) % (OWN_IDS - WINDOW_MAX);
    s->flights.id_first =
        (uint16_t)(OWN_IDS_FIRST + server_member_rank(s->server) * OWN_IDS + offset);
    s->flights.id_count = s->is_first_fork ? WINDOW_FIRST : 0;
}

void
mqtt_packet_ids_on_connect(struct mqtt_session *s, bool forks)
{
    if (!server_has_others(s->server) || s->expiry_s == 0 || uses_own_range(s))
        return;
    s->is_first_fork |= forks && !s->is_forked;
    s->is_forked |= forks;
    s->flights.id_first = 1;
    s->flights.id_count = OWN_IDS_FIRST - 1;
    if (s->is_forked && (has_qos2(&s->subscriptions) || has_qos2(&s->shared)))
        enter_own_range(s);
}

void
mqtt_packet_ids_on_qos2(struct mqtt_session *s)
{
    if (!s->is_forked || uses_own_range(s) || !server_has_others(s->server))
        return;
    enter_own_range(s);
    mqtt_packet_ids_release(s);
}

void
mqtt_packet_ids_release(struct mqtt_session *s)
{
    struct mqtt_conn *m = conn_state(s->conn);
    struct flights   *f = &s->flights;
    while (uses_own_range(s) && m->release.last_id == 0 && 2 * f->count >= f->id_count &&
           f->id_count < WINDOW_MAX) {
        uint16_t count = f->id_count > 0 ? (uint16_t)(2 * f->id_count) : WINDOW_FIRST;
        m->release     = (struct id_release){.id_count = count};
        for (uint16_t i = f->id_count; i < count; i++) {
            uint16_t id = (uint16_t)(f->id_first + i);
            if (flight_find(f, id)) /* its own handshake will release the id */
                continue;
            mqtt_put_ack(conn_out(s->conn), m->version, MQTT_PUBREL, id, MQTT_SUCCESS);
            m->release.last_id = id;
        }
        m->has_extra_pubrel = true;
        if (m->release.last_id == 0)
            f->id_count = count;
    }
}

bool
mqtt_packet_ids_on_pubcomp(struct mqtt_session *s, uint16_t id)
{
    struct mqtt_conn *m = conn_state(s->conn);
    if (id == 0 || id != m->release.last_id)
        return false;
    s->flights.id_count = m->release.id_count;
    m->release.last_id  = 0;
    mqtt_packet_ids_release(s);
    return true;
}

void
mqtt_packet_ids_tick(struct mqtt_session *s)
{
    struct mqtt_conn *m = conn_state(s->conn);
    if (m->release.last_id == 0 || ++m->release.ticks <= RELEASE_TICKS || conn_is_closing(s->conn))
        return;
    mqtt_packet_ids_on_pubcomp(s, m->release.last_id);
    mqtt_deliver(s->conn, m);
    mqtt_shares_deliver(s);
}
