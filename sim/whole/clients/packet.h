/* packet.h - MQTT packets from a client's side, written as lines of text (fields.h).
 *
 * A client sends these packets.  Numbers and switches that are left out are 0.
 *
 *     CONNECT      client version clean expiry keep_alive user password receive_maximum
 *                  maximum_packet_size will_topic will_payload will_pad will_qos will_retain
 *                  will_delay will_property_pad flags
 *     PUBLISH      topic payload pad qos id dup retain expiry user.NAME
 *     SUBSCRIBE    filter (one or more) qos no_local retain_as_published retain_handling id dup
 *                  subscription_id user.NAME
 *     UNSUBSCRIBE  filter (one or more) id dup
 *     PUBACK, PUBREC, PUBREL, PUBCOMP    id reason dup
 *     DISCONNECT   reason expiry
 *     PINGREQ
 *
 * `version` is 3 for MQTT 3.1, 4 for 3.1.1, or 5.  `pad` appends so many dots to the payload.
 * `flags` sets further bits in the flags of CONNECT.  The encoder checks no rule of the protocol,
 * so a client can send what a broker has to refuse.
 *
 * The broker's packets are described like this; a reason is 0 or has the form 0x8E:
 *
 *     CONNACK present=1 reason=0
 *     PUBLISH topic=a/b payload=on qos=1 id=7 dup=0 retain=0 user.attempt=2
 *     SUBACK id=1 reason=2
 *     PUBREC id=7 reason=0
 *     DISCONNECT reason=0x8E */
#ifndef SIM_WHOLE_CLIENTS_PACKET_H
#define SIM_WHOLE_CLIENTS_PACKET_H

#include "codec/mqtt.h"
#include "sim/whole/clients/fields.h"

/* A packet from the broker.  Its strings point into the input. */
struct packet {
    enum mqtt_type type;
    uint16_t       id;
    uint8_t        reason; /* of a SUBACK or UNSUBACK: the highest of its codes */
    uint8_t        qos;
    bool           is_dup, is_retained, has_session;
    struct str     topic, payload, properties;
};

/* Returns MQTT_WILL if no packet type has this name. */
enum mqtt_type packet_type_of(struct str name);

/* Appends the packet that `f` describes, and marks the fields that it used.  `id` is the packet id
 * unless `f` has one. */
void packet_encode(struct buf *out, uint8_t version, struct fields *f, uint16_t id);

/* Decodes the packet at the start of `in`.  OK sets *p and *used.  MORE means that the packet is
 * incomplete, and PROTO that no broker may send it. */
MUST_USE enum err packet_decode(struct str in, uint8_t version, struct packet *p, size_t *used);

/* Returns the payload without the dots of `pad`. */
struct str packet_text(const struct packet *p);

/* Returns the packet as a line of text, which is valid until the next call. */
const char *packet_describe(const struct packet *p);

#endif
