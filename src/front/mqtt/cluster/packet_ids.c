#include "front/mqtt/cluster/packet_ids.h"

#include "front/mqtt/cluster/qos2_replica.h"
#include "front/mqtt/mqtt.h"

enum {
    OWN_IDS_FIRST = 32768,
    OWN_IDS       = (UINT16_MAX + 1 - OWN_IDS_FIRST) / MEMBERS_MAX,
    WINDOW_FIRST  = 64,
    WINDOW_MAX    = OWN_IDS / 2, /* the other half is room for the random offset */
    RELEASE_TICKS = 5,
    /* A message that is this old when it is stored may have waited for a cut.  The replica that has
     * waited with it gets as long to follow. */
    DELAYED_MS      = 500,
    PAUSE_TICKS_MAX = 3, /* a peer whose clock is behind must not slow a client down for good */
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

static bool
receives_qos2(const struct mqtt_session *s)
{
    return has_qos2(&s->subscriptions) || has_qos2(s->shared);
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
mqtt_packet_ids_on_connect(struct mqtt_session *s, bool forks, bool is_complete)
{
    /* The client may have been at a broker whose stale copy had flights from this window. */
    if (uses_own_range(s) && (forks || !is_complete))
        s->flights.id_count = 0;
    if (!server_has_others(s->server) || s->expiry_s == 0 || uses_own_range(s))
        return;
    /* Likewise, the client may hold an id of the shared range, whose ids wrap around. */
    forks |= !is_complete && receives_qos2(s);
    s->is_first_fork |= forks && !s->is_forked;
    s->is_forked |= forks;
    s->flights.id_first = 1;
    s->flights.id_count = OWN_IDS_FIRST - 1;
    if (s->is_forked && receives_qos2(s))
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

bool
mqtt_packet_ids_is_in_window(const struct mqtt_session *s, uint16_t id)
{
    return uses_own_range(s) && id >= s->flights.id_first && id < s->flights.id_first + WINDOW_MAX;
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

/* ---- messages that the client's former broker has sent ---- */

void
mqtt_server_on_batch_stored(struct mqtt_server *mqtt, struct wall published_at)
{
    if (server_wall(mqtt->server).ms - published_at.ms >= DELAYED_MS)
        mqtt->replicas->awaited_until = mono_after(server_now(mqtt->server), DELAYED_MS);
}

bool
mqtt_packet_ids_must_wait(struct mqtt_session *s)
{
    struct id_pause *pause     = &mqtt_conn_of(s)->pause;
    struct mono      until     = server_mqtt(s->server)->replicas->awaited_until;
    bool             must_wait = uses_own_range(s) && s->ownership.in_partition &&
                     pause->ticks < PAUSE_TICKS_MAX && !mono_reached(server_now(s->server), until);
    pause->is_on |= must_wait;
    return must_wait;
}

uint16_t
mqtt_packet_ids_former(struct mqtt_session *s, struct mark message)
{
    const struct handover *replica =
        uses_own_range(s) && message.stream != 0
            ? server_earlier_replica(s->server, s->hash, s->ownership.stamp)
            : NULL;
    struct session_image image;
    uint16_t             id = 0;
    if (!replica)
        return 0;
    if (image_get_handover(replica, &image) && str_eq(image.client, s->client) && image.id == s->id)
        IMAGE_EACH (struct flight, f, image.flights)
            if (id == 0 && f->wants_pubrec && !f->has_pubrec && !f->is_retained && f->share == 0 &&
                f->mark.stream == message.stream && f->mark.seq == message.seq)
                id = f->id;
    image_fini(&image);
    return flight_find(&s->flights, id) ? 0 : id;
}

bool
mqtt_packet_ids_tick(struct mqtt_session *s)
{
    struct mqtt_conn *m = conn_state(s->conn);
    if (conn_is_closing(s->conn))
        return false;
    /* Another broker's record may have revealed a fork since the client connected. */
    if (s->is_forked && s->replica->is_used && !uses_own_range(s) && receives_qos2(s))
        mqtt_packet_ids_on_qos2(s);
    bool was_paused = m->pause.is_on;
    if (was_paused)
        m->pause = (struct id_pause){.ticks = (uint8_t)(m->pause.ticks + 1)};
    if (m->release.last_id == 0 || ++m->release.ticks <= RELEASE_TICKS)
        return was_paused;
    return mqtt_packet_ids_on_pubcomp(s, m->release.last_id);
}
