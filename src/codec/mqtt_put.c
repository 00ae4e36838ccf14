/* mqtt_put.c - encodes the packets that the broker sends to MQTT clients; see mqtt.h. */
#include "codec/mqtt.h"

#include "base/big_endian.h"
#include "base/check.h"
#include "base/varint.h"

#include <string.h>

/* A length takes one to four bytes, and is known only after the data that follows it.  The writer
 * reserves four bytes, and later moves the data back over the unused ones. */
enum { LENGTH_BYTES_MAX = 4 };

void
mqtt_put_bytes(struct mqtt_writer *w, struct str bytes)
{
    CHECK(buf_add(w->out, bytes) == ERR_OK);
}

void
mqtt_put_u8(struct mqtt_writer *w, uint8_t value)
{
    mqtt_put_bytes(w, (struct str){&value, 1});
}

void
mqtt_put_u16(struct mqtt_writer *w, uint16_t value)
{
    const uint8_t b[2] = {(uint8_t)(value >> 8), (uint8_t)value};
    mqtt_put_bytes(w, (struct str){b, sizeof b});
}

void
mqtt_put_text(struct mqtt_writer *w, struct str text)
{
    CHECK(text.n <= UINT16_MAX);
    mqtt_put_u16(w, (uint16_t)text.n);
    mqtt_put_bytes(w, text);
}

static void
reserve_length(struct mqtt_writer *w)
{
    static const uint8_t room[LENGTH_BYTES_MAX];
    mqtt_put_bytes(w, (struct str){room, sizeof room});
}

/* Fills in the length that was reserved at offset `at`.  It counts all bytes after the
 * reservation. */
static void
set_length(struct mqtt_writer *w, size_t at)
{
    uint8_t *room = w->out->p + w->out->start + at;
    size_t   n    = w->out->n - at - LENGTH_BYTES_MAX;
    CHECK(n < 1u << 28);
    size_t bytes = varint_put(room, n);
    memmove(room + bytes, room + LENGTH_BYTES_MAX, n);
    w->out->n -= LENGTH_BYTES_MAX - bytes;
}

void
mqtt_begin(struct mqtt_writer *w, struct buf *out, uint8_t version, enum mqtt_type type,
           uint8_t flags)
{
    *w = (struct mqtt_writer){.out = out, .begin = out->n, .version = version};
    mqtt_put_u8(w, (uint8_t)((unsigned)type << 4 | flags));
    reserve_length(w);
}

void
mqtt_end(struct mqtt_writer *w)
{
    CHECK(w->properties == 0);
    set_length(w, w->begin + 1);
}

/* ---- properties ---- */

void
mqtt_properties_begin(struct mqtt_writer *w)
{
    if (w->version < MQTT_5)
        return;
    w->properties = w->out->n;
    reserve_length(w);
}

void
mqtt_properties_end(struct mqtt_writer *w)
{
    if (w->version < MQTT_5)
        return;
    set_length(w, w->properties);
    w->properties = 0;
}

/* Returns the width of a numeric property in bytes, or 0 for a Variable Byte Integer. */
static size_t
property_bytes(enum mqtt_property_id id)
{
    switch ((unsigned)id) {
    case MQTT_SUBSCRIPTION_ID:
        return 0;
    case MQTT_MESSAGE_EXPIRY:
    case MQTT_SESSION_EXPIRY:
    case MQTT_WILL_DELAY:
    case MQTT_MAXIMUM_PACKET_SIZE:
        return 4;
    case MQTT_SERVER_KEEP_ALIVE:
    case MQTT_RECEIVE_MAXIMUM:
    case MQTT_TOPIC_ALIAS_MAXIMUM:
    case MQTT_TOPIC_ALIAS:
        return 2;
    default:
        return 1;
    }
}

void
mqtt_put_number(struct mqtt_writer *w, enum mqtt_property_id id, uint32_t value)
{
    if (w->version < MQTT_5)
        return;
    uint8_t b[1 + LENGTH_BYTES_MAX] = {(uint8_t)id};
    size_t  n                       = property_bytes(id);
    be_put(b + 1, value, n);
    if (n == 0)
        n = varint_put(b + 1, value);
    mqtt_put_bytes(w, (struct str){b, 1 + n});
}

void
mqtt_put_string(struct mqtt_writer *w, enum mqtt_property_id id, struct str text)
{
    if (w->version < MQTT_5)
        return;
    mqtt_put_u8(w, (uint8_t)id);
    mqtt_put_text(w, text);
}

void
mqtt_put_user(struct mqtt_writer *w, struct str name, struct str value)
{
    mqtt_put_string(w, MQTT_USER_PROPERTY, name);
    if (w->version >= MQTT_5)
        mqtt_put_text(w, value);
}

/* ---- PUBLISH ---- */

struct publish_sizes {
    size_t properties, rest; /* rest: everything after the fixed header */
};

static struct publish_sizes
measure_publish(uint8_t version, const struct mqtt_outgoing *s)
{
    size_t properties = s->properties.n + s->more.n;
    size_t rest       = 2 + s->topic.n + (s->qos > 0 ? 2 : 0) + s->payload.n;
    if (version >= MQTT_5)
        rest += varint_bytes(properties) + properties;
    return (struct publish_sizes){properties, rest};
}

size_t
mqtt_publish_bytes(uint8_t version, const struct mqtt_outgoing *s)
{
    size_t rest = measure_publish(version, s).rest;
    return 1 + varint_bytes(rest) + rest;
}

static uint8_t *
put_str(uint8_t *to, struct str s)
{
    if (s.n > 0)
        memcpy(to, s.p, s.n);
    return to + s.n;
}

void
mqtt_put_publish(struct buf *out, uint8_t version, const struct mqtt_outgoing *s)
{
    struct publish_sizes size = measure_publish(version, s);
    struct str           body = s->is_large ? (struct str){NULL, 0} : s->payload;
    size_t               n    = 1 + varint_bytes(size.rest) + size.rest - s->payload.n + body.n;
    uint8_t             *to;
    CHECK(s->topic.n <= UINT16_MAX && size.rest < 1u << 28 && buf_room(out, n, &to) == ERR_OK);
    *to++ = (uint8_t)(MQTT_PUBLISH << 4 | (unsigned)s->dup << 3 | (unsigned)s->qos << 1 |
                      (unsigned)s->retain);
    to += varint_put(to, size.rest);
    to = put_str(be_put(to, s->topic.n, 2), s->topic);
    if (s->qos > 0)
        to = be_put(to, s->id, 2);
    if (version >= MQTT_5) {
        to += varint_put(to, size.properties);
        to = put_str(put_str(to, s->properties), s->more);
    }
    put_str(to, body);
    buf_grew(out, n);
}

/* ---- other whole packets ---- */

void
mqtt_put_ack(struct buf *out, uint8_t version, enum mqtt_type type, uint16_t id, uint8_t reason)
{
    uint8_t       flags    = type == MQTT_PUBREL ? 2 : 0;
    uint8_t       length   = version == MQTT_5 && reason != MQTT_SUCCESS ? 3 : 2;
    const uint8_t packet[] = {(uint8_t)((unsigned)type << 4 | flags), length, (uint8_t)(id >> 8),
                              (uint8_t)id, reason};
    CHECK(buf_add(out, (struct str){packet, 2u + length}) == ERR_OK);
}

void
mqtt_put_disconnect(struct buf *out, uint8_t version, uint8_t reason)
{
    struct mqtt_writer w;
    if (version < MQTT_5)
        return;
    mqtt_begin(&w, out, version, MQTT_DISCONNECT, 0);
    mqtt_put_u8(&w, reason);
    mqtt_end(&w);
}

uint8_t
mqtt_return_code(uint8_t reason)
{
    enum { ACCEPTED, BAD_VERSION, BAD_CLIENT_ID, UNAVAILABLE, BAD_LOGIN, NOT_AUTHORIZED };
    switch (reason) {
    case MQTT_SUCCESS:
        return ACCEPTED;
    case MQTT_UNSUPPORTED_VERSION:
        return BAD_VERSION;
    case MQTT_CLIENT_ID_INVALID:
        return BAD_CLIENT_ID;
    case MQTT_BAD_LOGIN:
        return BAD_LOGIN;
    case MQTT_NOT_AUTHORIZED:
    case MQTT_TOPIC_INVALID: /* this reason and the next refuse a will, so a retry is useless */
    case MQTT_PACKET_TOO_LARGE:
        return NOT_AUTHORIZED;
    default:
        return UNAVAILABLE;
    }
}

const char *
mqtt_reason_text(uint8_t reason)
{
    static const struct {
        uint8_t     reason;
        const char *text;
    } known[] = {
        {MQTT_MALFORMED, "malformed packet"},
        {MQTT_PROTOCOL_ERROR, "protocol error"},
        {MQTT_NOT_ACCEPTED, "not accepted by this broker"},
        {MQTT_UNSUPPORTED_VERSION, "unsupported protocol version"},
        {MQTT_CLIENT_ID_INVALID, "client identifier not valid"},
        {MQTT_BAD_LOGIN, "bad user name or password"},
        {MQTT_NOT_AUTHORIZED, "not authorized"},
        {MQTT_SERVER_UNAVAILABLE, "server unavailable"},
        {MQTT_SERVER_BUSY, "server busy"},
        {MQTT_SERVER_SHUTTING_DOWN, "server shutting down"},
        {MQTT_SESSION_TAKEN_OVER, "session taken over"},
        {MQTT_BAD_AUTH_METHOD, "bad authentication method"},
        {MQTT_KEEP_ALIVE_TIMEOUT, "keep alive timeout"},
        {MQTT_TOPIC_INVALID, "topic name invalid"},
        {MQTT_RECEIVE_MAXIMUM_EXCEEDED, "receive maximum exceeded"},
        {MQTT_TOPIC_ALIAS_INVALID, "topic alias invalid"},
        {MQTT_PACKET_TOO_LARGE, "packet too large"},
        {MQTT_RATE_TOO_HIGH, "message rate too high"},
        {MQTT_QUOTA_EXCEEDED, "quota exceeded"},
        {MQTT_RETAIN_UNSUPPORTED, "retain not supported"},
        {MQTT_QOS_UNSUPPORTED, "QoS not supported"},
        {MQTT_USE_ANOTHER_SERVER, "use another server"},
    };
    for (size_t i = 0; i < sizeof known / sizeof *known; i++)
        if (known[i].reason == reason)
            return known[i].text;
    return "unspecified error";
}
