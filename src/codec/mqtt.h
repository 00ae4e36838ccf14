/* mqtt.h - decodes and encodes the packets of MQTT 5.0, 3.1.1 and 3.1.
 *
 * The codec has no state and does no I/O.  mqtt_get() decodes one packet from the start of a
 * stream, and checks everything that the packet alone can show: the fixed header, lengths, UTF-8,
 * and which properties the packet may have.  The caller checks whatever depends on a session or on
 * other packets, such as a topic alias, a packet id in use, or the right to use a filter.
 *
 * Decoded strings point into the input, and are valid as long as the input is.  Section numbers
 * refer to MQTT 5.0. */
#ifndef CODEC_MQTT_H
#define CODEC_MQTT_H

#include "base/buf.h"
#include "base/err.h"
#include "base/str.h"

enum mqtt_type {
    MQTT_WILL, /* not a packet type: stands for the will inside CONNECT */
#define MQTT_PACKET(name, number) MQTT_##name = (number),
#include "codec/mqtt_packet.def"
#undef MQTT_PACKET
};

/* The protocol level, as in CONNECT.  Every `version` parameter takes one of these, except that
 * mqtt_get() also takes 0. */
enum { MQTT_3_1 = 3, MQTT_3_1_1 = 4, MQTT_5 = 5 };

/* The QoS bits in the first byte of a PUBLISH. */
enum { MQTT_QOS_BITS = 0x06 };
enum { MQTT_HEADER_BYTES_MAX = 5, MQTT_PACKET_BYTES_MAX = 268435455 + MQTT_HEADER_BYTES_MAX };

/* The reason codes that the broker uses (section 2.4). */
enum mqtt_reason {
    MQTT_SUCCESS                  = 0x00,
    MQTT_DISCONNECT_WITH_WILL     = 0x04,
    MQTT_NO_SUBSCRIBERS           = 0x10,
    MQTT_NO_SUBSCRIPTION          = 0x11,
    MQTT_UNSPECIFIED              = 0x80,
    MQTT_MALFORMED                = 0x81,
    MQTT_PROTOCOL_ERROR           = 0x82,
    MQTT_NOT_ACCEPTED             = 0x83, /* "Implementation specific error" */
    MQTT_UNSUPPORTED_VERSION      = 0x84,
    MQTT_CLIENT_ID_INVALID        = 0x85,
    MQTT_BAD_LOGIN                = 0x86,
    MQTT_NOT_AUTHORIZED           = 0x87,
    MQTT_SERVER_UNAVAILABLE       = 0x88,
    MQTT_SERVER_BUSY              = 0x89,
    MQTT_SERVER_SHUTTING_DOWN     = 0x8B,
    MQTT_BAD_AUTH_METHOD          = 0x8C,
    MQTT_KEEP_ALIVE_TIMEOUT       = 0x8D,
    MQTT_SESSION_TAKEN_OVER       = 0x8E,
    MQTT_FILTER_INVALID           = 0x8F,
    MQTT_TOPIC_INVALID            = 0x90,
    MQTT_PACKET_ID_IN_USE         = 0x91,
    MQTT_PACKET_ID_UNKNOWN        = 0x92,
    MQTT_RECEIVE_MAXIMUM_EXCEEDED = 0x93,
    MQTT_TOPIC_ALIAS_INVALID      = 0x94,
    MQTT_PACKET_TOO_LARGE         = 0x95,
    MQTT_RATE_TOO_HIGH            = 0x96,
    MQTT_QUOTA_EXCEEDED           = 0x97,
    MQTT_ADMINISTRATIVE_ACTION    = 0x98,
    MQTT_RETAIN_UNSUPPORTED       = 0x9A,
    MQTT_QOS_UNSUPPORTED          = 0x9B,
    MQTT_USE_ANOTHER_SERVER       = 0x9C,
    MQTT_SHARED_NOT_SUPPORTED     = 0x9E,
};

/* ---- properties ---- */

enum mqtt_property_id {
#define PROPERTY(name, id, kind, many, packets) MQTT_##name = id,
#include "codec/mqtt_property.def"
};

struct mqtt_property {
    enum mqtt_property_id id;
    uint32_t              number; /* value of a numeric property */
    struct str            text;   /* value of a string, binary or user property */
    struct str            name;   /* name of a user property */
};

/* Decodes the first property of *properties into *p, and removes it from *properties.  *properties
 * is a list of encoded properties without its length, such as mqtt_packet.properties.  Returns
 * false if none is left, or if the property is malformed, which cannot happen after a successful
 * mqtt_get(). */
bool mqtt_property_next(struct str *properties, struct mqtt_property *p);

/* Sets *p to the first property with this id.  Returns false if there is none; *p may then hold
 * another property. */
bool mqtt_property_find(struct str properties, enum mqtt_property_id id, struct mqtt_property *p);

/* ---- decoding the packets of clients ---- */

struct mqtt_will {
    struct str topic, payload, properties;
    uint8_t    qos;
    bool       retain;
};

struct mqtt_connect {
    uint8_t          version;   /* MQTT_3_1 to MQTT_5 */
    bool             is_bridge; /* Mosquitto's bridge bit was set in the version */
    bool             clean, has_will, has_user, has_password;
    uint16_t         keep_alive_s; /* 0 turns the keep-alive off */
    struct str       client, user, password, properties;
    struct mqtt_will will;
};

struct mqtt_publish {
    struct str topic, payload; /* the topic is empty if an alias replaces it */
    uint8_t    qos;
    bool       dup, retain;
};

/* The most filters in one packet.  A packet with more is refused as a whole, with
 * MQTT_QUOTA_EXCEEDED. */
enum { MQTT_FILTERS_MAX = 32768 };

struct mqtt_packet {
    enum mqtt_type type;

    /* The packet's reason code, or the reason for refusing it if mqtt_get() fails. */
    uint8_t    reason;
    uint16_t   id; /* packet id, or 0 if the packet has none */
    uint32_t   filter_count;
    struct str properties;
    union {
        struct mqtt_connect connect;
        struct mqtt_publish publish;
        bool                has_session; /* CONNACK: Session Present */
        struct {                         /* SUBSCRIBE and UNSUBSCRIBE */
            struct str filters;          /* see mqtt_filter_next() */
            /* The filter for whose text mqtt_get() has refused the packet; otherwise p is NULL. */
            struct str bad_filter;
        };
    };
};

/* Decodes the client's packet at the start of `in`.  `version` is the version of the client's
 * CONNECT, or 0 before that, when only CONNECT is accepted.  *p and *used are always overwritten.
 *
 *     OK      *p is the packet, and *used is its length.
 *     MORE    The packet is incomplete.  *used is its full length, or 0 if not known yet.  Call
 *             again with the same bytes and those that follow.
 *     LIMIT   The packet, with its fixed header, is longer than `bytes_max`.  This is reported as
 *             soon as the length has arrived.  p->reason is MQTT_PACKET_TOO_LARGE.
 *     PROTO   The packet is malformed or not allowed.  p->reason says why.
 *
 * After LIMIT or PROTO, p->type is set, and the caller must close the connection.  If the refused
 * packet is the client's first CONNECT, the caller sends a CONNACK with the reason before it
 * closes, encoded for p->connect.version.  If that version is 0, the caller closes without a
 * CONNACK. */
MUST_USE enum err mqtt_get(struct str in, uint8_t version, size_t bytes_max, struct mqtt_packet *p,
                           size_t *used);

/* Like mqtt_get(), for a packet that a broker sends to a bridge.  `version` is MQTT_3_1_1 or
 * MQTT_5. p->reason is a reason code of MQTT 5.0 with either version; for a SUBACK or UNSUBACK, it
 * is that of the first filter.  A broker without MQTT 5.0 refuses that version with a CONNACK of
 * its own, which is accepted, too.  The caller checks the order of the packets. */
MUST_USE enum err mqtt_get_from_broker(struct str in, uint8_t version, size_t bytes_max,
                                       struct mqtt_packet *p, size_t *used);

/* A topic filter, with its subscription options if the packet is a SUBSCRIBE. */
struct mqtt_filter {
    struct str text;
    uint8_t    qos, retain_handling;
    bool       no_local, retain_as_published;
};

/* Iterates over the filters of a SUBSCRIBE or UNSUBSCRIBE that mqtt_get() has accepted, which has
 * at least one.  Start with *filters = p->filters.  Each call moves one filter to *f and returns
 * true, or returns false if none is left.  The options of an UNSUBSCRIBE's filters are all 0. */
bool mqtt_filter_next(const struct mqtt_packet *p, struct str *filters, struct mqtt_filter *f);

/* ---- encoding the packets of the broker ---- */

/* Appends one packet to a buffer: call mqtt_begin(), then mqtt_put_*() for each field, then
 * mqtt_end().  The caller must make sure that the packet fits within the buffer's limit; otherwise
 * a CHECK fails. */
struct mqtt_writer {
    struct buf *out;
    size_t      begin;      /* offset of the packet in `out` */
    size_t      properties; /* offset of the length of unfinished properties, or 0 */
    uint8_t     version;
};

/* Initializes the writer, and starts a packet at the end of `out`.  `flags` are the low four bits
 * of its first byte.  Until mqtt_end(), `out` holds an unfinished packet, so nothing else may write
 * to it or consume from it. */
void mqtt_begin(struct mqtt_writer *w, struct buf *out, uint8_t version, enum mqtt_type type,
                uint8_t flags);

/* Appends one byte. */
void mqtt_put_u8(struct mqtt_writer *w, uint8_t value);

/* Appends a number of two bytes, most significant byte first. */
void mqtt_put_u16(struct mqtt_writer *w, uint16_t value);

/* Appends a string or binary data after its length of two bytes.  A CHECK fails if `text` is longer
 * than 65535 bytes.  UTF-8 is not checked. */
void mqtt_put_text(struct mqtt_writer *w, struct str text);

/* Appends bytes without a length. */
void mqtt_put_bytes(struct mqtt_writer *w, struct str bytes);

/* Starts the packet's properties.  Call this and mqtt_properties_end() wherever MQTT 5.0 has a list
 * of properties, even an empty one.  Earlier versions have no properties, so for them this function
 * and the next four write nothing.
 *
 * A writer can also encode a list of properties on its own, outside any packet and with no length
 * in front.  For that, set only `out` and `version` in a zeroed writer, and call only
 * mqtt_put_number(), mqtt_put_string() and mqtt_put_user(). */
void mqtt_properties_begin(struct mqtt_writer *w);

/* Appends a numeric property in the width that `id` requires.  `id` must name a numeric property,
 * and `value` must fit into its width; a Subscription Identifier must be below 2^28.  The function
 * checks neither condition. */
void mqtt_put_number(struct mqtt_writer *w, enum mqtt_property_id id, uint32_t value);

/* Appends a string or binary property.  A CHECK fails if `text` is longer than 65535 bytes.  UTF-8
 * is not checked. */
void mqtt_put_string(struct mqtt_writer *w, enum mqtt_property_id id, struct str text);

/* Appends a User Property.  A CHECK fails if `name` or `value` is longer than 65535 bytes.  UTF-8
 * is not checked. */
void mqtt_put_user(struct mqtt_writer *w, struct str name, struct str value);

/* Completes the properties by filling in their length. */
void mqtt_properties_end(struct mqtt_writer *w);

/* Completes the packet by filling in its length.  A CHECK fails if the properties were begun but
 * not ended, or if the packet is longer than MQTT_PACKET_BYTES_MAX. */
void mqtt_end(struct mqtt_writer *w);

/* A PUBLISH to send.  This is the most frequent packet, so it is encoded in one step, without a
 * writer. */
struct mqtt_outgoing {
    uint8_t qos;
    bool    dup, retain;

    /* The payload counts in the packet's length, but the caller sends it separately. */
    bool is_large;

    /* Packet id, for QoS 1 and 2. */
    uint16_t id;

    /* The topic has at most 65535 bytes. */
    struct str topic, payload;

    /* Two lists of encoded properties, which are written one after the other. */
    struct str properties, more;
};

/* Returns the length of the whole packet, including the payload even if s->is_large is set. */
size_t mqtt_publish_bytes(uint8_t version, const struct mqtt_outgoing *s);

/* Appends the PUBLISH to `out`.  The properties are left out before MQTT 5.0.  If s->is_large is
 * set, the payload is left out, and the caller must send it directly after these bytes.  A CHECK
 * fails if the packet exceeds the limit of `out` or MQTT_PACKET_BYTES_MAX. */
void mqtt_put_publish(struct buf *out, uint8_t version, const struct mqtt_outgoing *s);

/* Appends a PUBACK, PUBREC, PUBREL or PUBCOMP, as `type` says, for the packet id `id`.  The reason
 * code is omitted if it is MQTT_SUCCESS, and before MQTT 5.0. */
void mqtt_put_ack(struct buf *out, uint8_t version, enum mqtt_type type, uint16_t id,
                  uint8_t reason);

/* Appends a DISCONNECT.  Writes nothing before MQTT 5.0, where a broker just closes the
 * connection. */
void mqtt_put_disconnect(struct buf *out, uint8_t version, uint8_t reason);

/* Returns the CONNACK return code of MQTT 3.1.1 and 3.1 for a reason code.  A reason without an
 * equivalent becomes 3, "Server unavailable", but the two that refuse a will for its topic or its
 * size become 5, "Not authorized". */
uint8_t mqtt_return_code(uint8_t reason);

/* Returns the name of an error's reason code as a static string, for trace lines.  Only the common
 * errors of clients have a name; all other codes give "unspecified error". */
const char *mqtt_reason_text(uint8_t reason);

#endif
