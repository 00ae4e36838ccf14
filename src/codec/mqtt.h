/* mqtt.h - the packets of MQTT 5.0, 3.1.1 and 3.1, as a broker reads and writes them.
 *
 * Pure: bytes to structs and back.  mqtt_get() takes one packet off the front of a stream and
 * checks everything that the packet alone can show: the fixed header, lengths, UTF-8, the
 * properties and where each may be.  What depends on a session or on other packets (a topic alias,
 * a packet identifier in use, a filter that the broker does not allow) is for the caller.
 *
 * Slices point into the input.  Section numbers are those of MQTT 5.0. */
#ifndef CODEC_MQTT_H
#define CODEC_MQTT_H

#include "base/buf.h"
#include "base/err.h"
#include "base/str.h"

enum mqtt_type {
    MQTT_WILL, /* no packet: the properties of a will, within CONNECT */
#define MQTT_PACKET(name, number) MQTT_##name = (number),
#include "codec/mqtt_packet.def"
#undef MQTT_PACKET
};

/* The protocol's level, as in CONNECT. */
enum { MQTT_3_1 = 3, MQTT_3_1_1 = 4, MQTT_5 = 5 };
enum { MQTT_QOS_BITS = 0x06 }; /* of a PUBLISH's first byte */
enum { MQTT_HEADER_BYTES_MAX = 5, MQTT_PACKET_BYTES_MAX = 268435455 + MQTT_HEADER_BYTES_MAX };

/* Reason codes that a broker gives (section 2.4). */
enum mqtt_reason {
    MQTT_SUCCESS                  = 0x00,
    MQTT_DISCONNECT_WITH_WILL     = 0x04,
    MQTT_NO_SUBSCRIBERS           = 0x10,
    MQTT_NO_SUBSCRIPTION          = 0x11,
    MQTT_UNSPECIFIED              = 0x80,
    MQTT_MALFORMED                = 0x81,
    MQTT_PROTOCOL_ERROR           = 0x82,
    MQTT_NOT_ACCEPTED             = 0x83, /* valid, but this broker has another idea of it */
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
    MQTT_QUOTA_EXCEEDED           = 0x97,
    MQTT_ADMINISTRATIVE_ACTION    = 0x98,
    MQTT_SHARED_NOT_SUPPORTED     = 0x9E,
};

/* ---- properties ---- */

enum mqtt_property_id {
#define PROPERTY(name, id, kind, many, packets) MQTT_##name = id,
#include "codec/mqtt_property.def"
};

struct mqtt_property {
    enum mqtt_property_id id;
    uint32_t              number; /* of all that are no text */
    struct str            text;   /* TEXT, BINARY; the value of a user property */
    struct str            name;   /* of a user property */
};

/* Take the next one off the front of properties that mqtt_get() has checked; false: none left. */
bool mqtt_property_next(struct str *properties, struct mqtt_property *p);
/* The first with this id; false: there is none. */
bool mqtt_property_find(struct str properties, enum mqtt_property_id id, struct mqtt_property *p);

/* ---- what clients send ---- */

struct mqtt_will {
    struct str topic, payload, properties;
    uint8_t    qos;
    bool       retain;
};

struct mqtt_connect {
    uint8_t          version;   /* MQTT_3_1 to MQTT_5 */
    bool             is_bridge; /* the bit that Mosquitto's bridges add to the version */
    bool             clean, has_will, has_user, has_password;
    uint16_t         keep_alive_s; /* 0: never */
    struct str       client, user, password, properties;
    struct mqtt_will will;
};

struct mqtt_publish {
    struct str topic, payload; /* the topic is empty where an alias stands for it */
    uint8_t    qos;
    bool       dup, retain;
};

/* In one packet.  A packet with more is refused as a whole, with MQTT_QUOTA_EXCEEDED. */
enum { MQTT_FILTERS_MAX = 32768 };

struct mqtt_packet {
    enum mqtt_type type;
    uint8_t        reason; /* acknowledgements, DISCONNECT, AUTH; of PROTO: why */
    uint16_t       id;     /* where there is one; else 0 */
    uint32_t       filter_count;
    struct str     properties;
    union {
        struct mqtt_connect connect;
        struct mqtt_publish publish;
        struct str          filters; /* SUBSCRIBE, UNSUBSCRIBE: by mqtt_filter_next() */
    };
};

/* Take a packet of a client off the front of `in`.  `version` is that of its CONNECT, 0 before
 * that: then nothing but CONNECT is taken.
 * OK     *p is set, and the packet has *used bytes.
 * MORE   the packet is not complete; *used is its length, or 0 if that is not known yet.
 * LIMIT  its header says that it is longer than `bytes_max`: MQTT_PACKET_TOO_LARGE.
 * PROTO  it is malformed, or not allowed: p->reason says why, and p->type which packet it is.
 *        For a CONNECT, p->connect.version is the version in which to refuse it; 0: close without
 *        an answer. */
MUST_USE enum err mqtt_get(struct str in, uint8_t version, size_t bytes_max, struct mqtt_packet *p,
                           size_t *used);

struct mqtt_filter {
    struct str text;
    uint8_t    qos, retain_handling;
    bool       no_local, retain_as_published;
};
/* The next of a SUBSCRIBE's or an UNSUBSCRIBE's; false: none left.  There is at least one. */
bool mqtt_filter_next(const struct mqtt_packet *p, struct str *filters, struct mqtt_filter *f);

/* ---- what a broker sends ---- */

/* A packet is written in three steps: begin, its parts, end, which sets its length.  What does not
 * fit the limit of the buffer is a CHECK: the caller has looked for room. */
struct mqtt_writer {
    struct buf *out;
    size_t      begin;      /* of the packet in `out` */
    size_t      properties; /* ... and of its properties' length, while they are open; else 0 */
    uint8_t     version;
};

void mqtt_begin(struct mqtt_writer *w, struct buf *out, uint8_t version, enum mqtt_type type,
                uint8_t flags);
void mqtt_put_u8(struct mqtt_writer *w, uint8_t value);
void mqtt_put_u16(struct mqtt_writer *w, uint16_t value);
void mqtt_put_text(struct mqtt_writer *w, struct str text); /* 65535 bytes at most */
void mqtt_put_bytes(struct mqtt_writer *w, struct str bytes);

/* Before 5.0 there are no properties, and these write nothing. */
void mqtt_properties_begin(struct mqtt_writer *w);
void mqtt_put_number(struct mqtt_writer *w, enum mqtt_property_id id, uint32_t value);
void mqtt_put_string(struct mqtt_writer *w, enum mqtt_property_id id, struct str text);
void mqtt_put_user(struct mqtt_writer *w, struct str name, struct str value);
void mqtt_properties_end(struct mqtt_writer *w);

void mqtt_end(struct mqtt_writer *w);

/* A PUBLISH in one piece, which a broker writes more often than all others. */
struct mqtt_outgoing {
    uint8_t    qos;
    bool       dup, retain;
    bool       is_large;         /* somebody else writes the payload behind the rest */
    uint16_t   id;               /* QoS 1 and 2 */
    struct str topic, payload;   /* the topic has 65535 bytes at most */
    struct str properties, more; /* as they stand in a packet, one behind the other */
};
size_t mqtt_publish_bytes(uint8_t version, const struct mqtt_outgoing *s);
void   mqtt_put_publish(struct buf *out, uint8_t version, const struct mqtt_outgoing *s);

/* PUBACK, PUBREC, PUBREL, PUBCOMP: the short form where there is nothing to say. */
void mqtt_put_ack(struct buf *out, uint8_t version, enum mqtt_type type, uint16_t id,
                  uint8_t reason);
/* Nothing before 5.0, where a broker just closes. */
void mqtt_put_disconnect(struct buf *out, uint8_t version, uint8_t reason);
/* The return code of 3.1.1 and 3.1 that comes closest to a reason of CONNACK. */
uint8_t mqtt_return_code(uint8_t reason);
/* Its name, for people. */
const char *mqtt_reason_text(uint8_t reason);

#endif
