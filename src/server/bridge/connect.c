/* connect.c - writes a bridge's CONNECT, and reads the far side's answer. */
#include "server/bridge/bridge.h"

enum { CLEAN_START = 0x02, HAS_PASSWORD = 0x40, HAS_USER = 0x80 };

/* With this bit in the protocol level, Mosquitto keeps the retain flag and sends no echo. */
enum { LEVEL_OF_BRIDGE = 0x80 };

enum { MS_PER_S = 1000 };

/* Only incoming messages need a session at the far side.  The log keeps the outgoing ones. */
void
connect_write(struct bridge *b)
{
    const struct bridge_settings *s = b->settings;
    const struct dialer          *d = &b->dialer;
    struct mqtt_writer            w;
    mqtt_begin(&w, bridge_out(b), d->version, MQTT_CONNECT, 0);
    mqtt_put_text(&w, STR("MQTT"));
    mqtt_put_u8(&w, d->dialect == DIALECT_3_1_1_BRIDGE ? LEVEL_OF_BRIDGE | MQTT_3_1_1 : d->version);
    mqtt_put_u8(&w,
                (uint8_t)((s->in.count == 0 ? CLEAN_START : 0) | (s->user.n > 0 ? HAS_USER : 0) |
                          (s->password.n > 0 ? HAS_PASSWORD : 0)));
    mqtt_put_u16(&w, (uint16_t)((s->keep_alive_ms + MS_PER_S - 1) / MS_PER_S));
    mqtt_properties_begin(&w);
    if (s->in.count > 0)
        mqtt_put_number(&w, MQTT_SESSION_EXPIRY, UINT32_MAX);
    mqtt_put_number(&w, MQTT_RECEIVE_MAXIMUM, (uint32_t)s->in_flight);
    mqtt_put_number(&w, MQTT_MAXIMUM_PACKET_SIZE, BRIDGE_PACKET_BYTES_MAX);
    mqtt_put_user(&w, STR("with"), STR("bridge"));
    mqtt_properties_end(&w);
    mqtt_put_text(&w, str_of(*s->client_id ? s->client_id : b->position.client));
    if (s->user.n > 0)
        mqtt_put_text(&w, s->user);
    if (s->password.n > 0)
        mqtt_put_text(&w, s->password);
    mqtt_end(&w);
}

static uint32_t
number_or(const struct mqtt_packet *p, enum mqtt_property_id id, uint32_t fallback)
{
    struct mqtt_property property;
    return mqtt_property_find(p->properties, id, &property) ? property.number : fallback;
}

/* MQTT 3.1.1 cannot announce a limit, and Mosquitto drops QoS 2 messages beyond this default. */
enum { UNANNOUNCED_QOS2_MAX = 20 };

struct far_limits
connect_read_limits(const struct bridge *b, const struct mqtt_packet *connack)
{
    uint32_t window        = (uint32_t)b->settings->in_flight;
    uint32_t far_window    = number_or(connack, MQTT_RECEIVE_MAXIMUM, UINT16_MAX);
    uint64_t keep_alive_ms = (uint64_t)number_or(connack, MQTT_SERVER_KEEP_ALIVE, 0) * MS_PER_S;
    return (struct far_limits){
        .in_flight      = far_window < window ? far_window : window,
        .qos2_in_flight = b->dialer.version == MQTT_5 ? ID_QOS2_LAST : UNANNOUNCED_QOS2_MAX,
        .packet_bytes   = number_or(connack, MQTT_MAXIMUM_PACKET_SIZE, MQTT_PACKET_BYTES_MAX),
        .keep_alive_ms  = keep_alive_ms > 0 ? keep_alive_ms : b->settings->keep_alive_ms,
        .qos            = (uint8_t)number_or(connack, MQTT_MAXIMUM_QOS, 2),
        .has_retain     = number_or(connack, MQTT_RETAIN_AVAILABLE, 1),
    };
}

const char *
connect_advice(uint8_t reason)
{
    switch (reason) {
    case MQTT_BAD_LOGIN:
    case MQTT_NOT_AUTHORIZED:
        return "; check the user and password in the file of the option credentials";
    case MQTT_CLIENT_ID_INVALID:
    case MQTT_SESSION_TAKEN_OVER:
        return "; give the bridge a client-id that is valid there, and that no other client uses";
    case MQTT_UNSUPPORTED_VERSION:
        return "; check the option protocol";
    default:
        return "";
    }
}
