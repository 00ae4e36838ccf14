/* headers.h - what an MQTT message says beside its topic and payload, as headers of a stored one.
 *
 *     content-type: text/plain           for readers of HTTP, JSON and SQL, and from them
 *     meta-response-topic: a/b           likewise; and meta-correlation-data
 *     meta-message-expiry: 60            seconds from the time when it was published
 *     retain: 1                          core/types/types_retained.h
 *     mqtt: 2 JgABYQABYg==               hidden from them: QoS, and properties in base64; also who
 *                                        published it, and of which connection it is the will
 *     meta-a: b                          the first value of each user property
 *
 * The hidden line is left out where it would say "1", so most messages have no headers.  Of a
 * message without it, each other meta-* becomes a user property. */
#ifndef FRONT_MQTT_HEADERS_H
#define FRONT_MQTT_HEADERS_H

#include "base/buf.h"
#include "base/err.h"
#include "front/mqtt_server.h"

struct mqtt_meta {
    uint8_t    qos;
    bool       retain;
    bool       expires;
    uint32_t   expiry_s;
    uint64_t   publisher; /* a hash, if somebody needs to recognise the publisher; 0: nobody does */
    uint64_t   will;      /* of a will that a broker sent for another one: wills.h; or 0 */
    uint16_t   id;        /* of a publish with QoS 2, if its session outlives the connection */
    struct str properties; /* as in a packet; read: without the expiry */
};

/* Append.  LIMIT: more than HEADERS_BYTES_MAX. */
MUST_USE enum err headers_write(struct buf *out, const struct mqtt_meta *meta);
/* Append those of a will, and whose it is, so that the client's own broker knows it. */
void headers_write_will(struct buf *out, struct str headers, uint64_t client, uint64_t will);
/* The properties are put into `room`, which is emptied before.  Headers that make no sense are
 * left out: other programs can store them. */
void headers_read(struct str headers, struct buf *room, struct mqtt_meta *meta);

#endif
