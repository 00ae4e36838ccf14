/* connect.c - writes a bridge's CONNECT, and reads the far side's answer.
 *
 * A far side that refuses CONNECT rarely says why, so the bridge tries simpler ones at once: MQTT 5
 * without user properties, MQTT 3.1.1 with Mosquitto's bridge bit, and MQTT 3.1.1 without it.
 *
 * The bridge keeps a session also for outgoing messages.  It needs one for QoS 2, and Session
 * Present tells whether the far side may have lost its retained messages.  A bridge without `in`
 * rules can do without, so after a refusal its next round has a clean session.  After "not
 * authorized", that round varies the client id, because the session may be an earlier user's. */
#include "front/cluster_id.h"
#include "front/mqtt/trail.h"
#include "bridge/bridge.h"
#include "server/sections/runner.h"

enum {
    CLEAN_START  = 0x02,
    HAS_WILL     = 0x04,
    WILL_QOS_1   = 0x08,
    WILL_RETAIN  = 0x20,
    HAS_PASSWORD = 0x40,
    HAS_USER     = 0x80
};

/* With this bit in the protocol level, Mosquitto keeps the retain flag and sends no echo. */
enum { LEVEL_OF_BRIDGE = 0x80 };

enum { MS_PER_S = 1000 };

static bool
is_clean(const struct bridge *b)
{
    return b->settings->is_clean || b->dialer.tries_clean;
}

static void
write_properties(struct bridge *b, struct mqtt_writer *w)
{
    char cluster[DIGITS_HEX64];
    mqtt_properties_begin(w);
    if (!is_clean(b))
        mqtt_put_number(w, MQTT_SESSION_EXPIRY, UINT32_MAX);
    mqtt_put_number(w, MQTT_RECEIVE_MAXIMUM, (uint32_t)b->settings->in_flight);
    mqtt_put_number(w, MQTT_MAXIMUM_PACKET_SIZE, BRIDGE_PACKET_BYTES_MAX);
    if (b->dialer.dialect == DIALECT_5) {
        digits_hex64(cluster, server_cluster_id(b->server));
        mqtt_put_user(w, STR("with"), STR("bridge"));
        mqtt_put_user(w, STR(TRAIL_CLUSTER),
                      (struct str){(const uint8_t *)cluster, sizeof cluster});
    }
    mqtt_properties_end(w);
}

static void
write_client_id(const struct bridge *b, struct mqtt_writer *w)
{
    struct buf id = {0};
    buf_sayf(&id, "%s%s", *b->settings->client_id ? b->settings->client_id : b->position.client,
             b->dialer.tries_clean && b->dialer.may_lack_id ? "c" : "");
    mqtt_put_text(w, buf_str(&id));
    buf_fini(&id);
}

void
connect_write(struct bridge *b)
{
    const struct bridge_settings *s        = b->settings;
    const struct dialer          *d        = &b->dialer;
    bool                          has_will = *s->status_topic != '\0';
    struct mqtt_writer            w;
    mqtt_begin(&w, bridge_out(b), d->version, MQTT_CONNECT, 0);
    mqtt_put_text(&w, STR("MQTT"));
    mqtt_put_u8(&w, d->dialect == DIALECT_3_1_1_BRIDGE ? LEVEL_OF_BRIDGE | MQTT_3_1_1 : d->version);
    mqtt_put_u8(&w,
                (uint8_t)((is_clean(b) ? CLEAN_START : 0) | (has_will ? HAS_WILL | WILL_QOS_1 : 0) |
                          (has_will && status_is_retained(b) ? WILL_RETAIN : 0) |
                          (s->user.n > 0 ? HAS_USER : 0) | (s->password.n > 0 ? HAS_PASSWORD : 0)));
    mqtt_put_u16(&w, (uint16_t)((s->keep_alive_ms + MS_PER_S - 1) / MS_PER_S));
    write_properties(b, &w);
    write_client_id(b, &w);
    if (has_will) {
        mqtt_properties_begin(&w);
        mqtt_properties_end(&w);
        mqtt_put_text(&w, str_of(s->status_topic));
        mqtt_put_text(&w, STR("0"));
    }
    if (s->user.n > 0)
        mqtt_put_text(&w, s->user);
    if (s->password.n > 0)
        mqtt_put_text(&w, s->password);
    mqtt_end(&w);
}

/* ---- refusals ---- */

bool
connect_fall_back(struct bridge *b, uint8_t reason)
{
    struct dialer *d        = &b->dialer;
    bool           is_vague = reason <= MQTT_NOT_ACCEPTED;
    /* A far side that has accepted MQTT 5 like this before has another problem. */
    bool has_worked = d->version == MQTT_5 && d->spoken[d->url_index] == d->dialect + 1;
    if (reason == MQTT_RETAIN_UNSUPPORTED && b->limits.retain != SUPPORT_LACKING) {
        b->limits.retain = SUPPORT_LACKING; /* the will had the flag */
        return true;
    }
    enum bridge_dialect next = d->dialect + 1;
    if (reason == MQTT_UNSUPPORTED_VERSION && next == DIALECT_5_PLAIN)
        next++;
    bool may_help = reason == MQTT_UNSUPPORTED_VERSION ||
                    (is_vague && !has_worked && (reason == 0 || d->version == MQTT_5));
    if (may_help && next <= b->settings->last_dialect) {
        d->dialect = next;
        return true;
    }
    d->may_lack_id = reason == MQTT_NOT_AUTHORIZED;
    d->tries_clean = !d->tries_clean && b->settings->in.count == 0 && d->session_url == 0 &&
                     reason != MQTT_SERVER_UNAVAILABLE && reason != MQTT_SERVER_BUSY;
    return false;
}

/* ---- CONNACK ---- */

static uint32_t
number_or(const struct mqtt_packet *p, enum mqtt_property_id id, uint32_t fallback)
{
    struct mqtt_property property;
    return mqtt_property_find(p->properties, id, &property) ? property.number : fallback;
}

/* MQTT 3.1.1 cannot announce a limit, and Mosquitto drops QoS 2 messages beyond this default. */
enum { UNANNOUNCED_QOS2_MAX = 20 };

static struct far_limits
read_limits(const struct bridge *b, const struct mqtt_packet *connack)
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
        .has_subscription_ids =
            b->dialer.version == MQTT_5 && number_or(connack, MQTT_SUBSCRIPTION_ID_AVAILABLE, 1),
        .drops_repeats = trail_is_confirmed(connack->properties),
    };
}

void
connect_on_accepted(struct bridge *b, const struct mqtt_packet *connack)
{
    struct dialer *d           = &b->dialer;
    bool           has_session = connack->has_session && !is_clean(b);
    b->may_have_rival |= runner_may_have_rival(b->runner);
    bool is_resumed = d->session_url == d->url_index + 1 && !b->may_have_rival;
    if (d->dialect == DIALECT_5_PLAIN && b->settings->first_dialect == DIALECT_5 &&
        d->spoken[d->url_index] != d->dialect + 1)
        tracef(
            TRACE_INFO,
            "bridge \"%s\": %s refuses user properties in CONNECT; write connect-properties = no",
            bridge_name(b), bridge_far_name(b));
    d->far = read_limits(b, connack);
    receiver_on_connected(b, has_session);
    subscriptions_on_connected(b, has_session);
    retained_on_connected(b, has_session && d->doubt != DOUBT_MAY_BE_NEW);
    packet_ids_on_connected(b, has_session, is_resumed);
    sender_on_connected(b);
    refusals_on_connected(b);
    status_publish(b, true);
    d->spoken[d->url_index] = (uint8_t)(d->dialect + 1);
    d->session_url          = d->tries_clean ? 0 : d->url_index + 1;
    d->tries_clean          = false;
    d->doubt                = DOUBT_NONE;
    b->may_have_rival       = false;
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
    case MQTT_USE_ANOTHER_SERVER:
        return "; the url may lead to the bridge's own cluster, or to a copy of its data folder";
    case MQTT_TOPIC_INVALID:
    case MQTT_QOS_UNSUPPORTED:
        return "; check the rules, and the options qos and status-topic";
    case MQTT_RATE_TOO_HIGH:
    case MQTT_QUOTA_EXCEEDED:
        return "; check the remote broker's quotas, and the options rate and byte-rate";
    default:
        return "";
    }
}
