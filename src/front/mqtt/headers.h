/* headers.h - converts between the QoS, retain flag and properties of an MQTT message and the
 * headers of a stored message.
 *
 * The log stores the messages of all protocols in one form: topic, body, and headers, which are
 * lines of text that each end with "\n".  An MQTT subscriber must get back the properties that the
 * publisher set, and clients of HTTP, JSON and SQL should see and set those that make sense to
 * them.  The headers are:
 *
 *     content-type: text/plain       Content Type
 *     meta-response-topic: a/b       Response Topic; likewise meta-correlation-data
 *     meta-message-expiry: 60        Message Expiry Interval, in seconds after the publish
 *     retain: 1                      the RETAIN flag
 *     mqtt: 2 JgABYQABYg==           the hidden header, which the other protocols do not show
 *     meta-a: b                      a copy of the first value of the user property "a"
 *
 * The hidden header begins with the QoS.  Up to three fields in hex follow it: "i" with the packet
 * id, "p" with the publisher, and "w" with the will's id (see struct mqtt_meta).  The rest, after a
 * blank, is in base64.  It holds the user properties, and the properties that have no header of
 * their own or are not plain text.  Plain text is valid UTF-8 that is not empty, has no ASCII
 * control characters, and has no blank at either end.
 *
 * The hidden header is omitted where it would only say "1", so a publish with QoS 1 and no other
 * attribute has no headers at all.  A message that came over HTTP has no hidden header, or with
 * acks=0 one that only says "0".  In both cases, each meta-* header that stands for no other
 * property is read as a user property.
 *
 * A bridged message often has no properties to hide other than its trail (trail.h).  The trail is
 * then stored only as meta-* headers, which halves the size of the headers. */
#ifndef FRONT_MQTT_HEADERS_H
#define FRONT_MQTT_HEADERS_H

#include "base/buf.h"
#include "base/err.h"
#include "front/mqtt_server.h"

/* The attributes of an MQTT message besides its topic and payload. */
struct mqtt_meta {
    uint8_t qos;
    bool    retain;

    /* The message has a Message Expiry Interval of expiry_s.  Only headers_read() uses these two;
     * headers_write() takes the expiry from `properties`. */
    bool     expires;
    uint32_t expiry_s;

    /* The hash64() of the publisher's client id, or 0.  It is stored in three cases: the publisher
     * uses No Local subscriptions, which must not receive its own messages; the message has a
     * packet id in the member `id`; or it has a will's id in the member `will`. */
    uint64_t publisher;

    /* If a broker published this message from the replicated record of a will, this is the will's
     * id: the random number in that record's key (wills/wills.h).  Otherwise it is 0. */
    uint64_t will;

    /* Packet id of a QoS 2 publish whose session outlives its connection; otherwise 0. */
    uint16_t id;

    /* The properties, encoded as in a packet, but without the Property Length in front of them.
     * headers_read() leaves out the expiry. */
    struct str properties;
};

/* Appends the headers for `meta` to `out`, which must have no limit, and returns OK.  Returns
 * LIMIT, and appends nothing, if the headers would exceed HEADERS_BYTES_MAX (16 KiB).  Bytes that
 * were in `out` before do not count.  meta->properties must be well-formed, as they are after a
 * successful mqtt_get(); the function silently ignores a malformed property and all that follow it.
 *
 * meta->will is ignored; see headers_write_will().  The properties Topic Alias, Will Delay Interval
 * and Subscription Identifier are left out, because they are not part of the message.
 *
 * The hidden header holds every user property, except for a lone trail, but the meta-* copy is left
 * out if it does not fit, if the property's name contains ':', or if its name or value is not plain
 * text.  The copy is also left out if an earlier user property has a copy with the same name, or if
 * the name is "response-topic", "correlation-data" or "message-expiry". */
MUST_USE enum err headers_write(struct buf *out, const struct mqtt_meta *meta);

/* Appends a copy of `headers` to `out`, with `client` and `will` added to the hidden header, which
 * is created if necessary.  `client` is the hash of the client id and `will` is the will's id; by
 * these, the client's own broker recognizes the will.  `headers` must be what headers_write() wrote
 * for the will, without a publisher or packet id, and must not point into `out`.  If fewer than 43
 * bytes are left below HEADERS_BYTES_MAX, the headers are appended unchanged. */
void headers_write_will(struct buf *out, struct str headers, uint64_t client, uint64_t will);

/* Overwrites *meta with the attributes in the headers of a stored message.  The QoS is 1 unless the
 * hidden header begins with 0 or 2.  The function never fails, because other programs can store any
 * headers.  It ignores a header whose value is invalid for its property.  It ignores all properties
 * of the hidden header if one of them is malformed or does not belong there.  It does not validate
 * the hex fields of the hidden header.
 *
 * `room` is scratch memory: an initialised buffer without a limit, whose old contents may be
 * overwritten, so `headers` must not point into it.  meta->properties is empty or points into
 * `room`, and is valid until `room` is next changed. */
void headers_read(struct str headers, struct buf *room, struct mqtt_meta *meta);

#endif
