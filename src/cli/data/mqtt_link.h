/* mqtt_link.h - a small, blocking MQTT client for `hearsay import --from`.
 *
 * The command uses one link to read the retained messages of another broker, such as Mosquitto, and
 * a second link to publish them to Hearsay.  A link tries MQTT 5.0 first, and reconnects with 3.1.1
 * if the broker does not speak 5.0.
 *
 * Timeouts (`ms`) are in milliseconds.  The functions print nothing; after a failure, `text` holds
 * the reason. */
#ifndef CLI_DATA_MQTT_LINK_H
#define CLI_DATA_MQTT_LINK_H

#include "cli/args/credentials.h"
#include "cli/args/broker_address.h"
#include "codec/mqtt.h"
#include "io/dial_blocking.h"

struct mqtt_link {
    struct dial       dial;
    struct tls_trust *trust; /* trusted certificates; NULL without TLS */
    /* Bytes received, and bytes waiting to be sent.  The caller may append packets to `out`. */
    struct buf in, out;
    size_t     taken;   /* bytes of `in` that the last returned packet occupies */
    uint8_t    version; /* MQTT_5 or MQTT_3_1_1 */
    /* `is_reached` is true once a CONNACK has arrived, even one that refuses the connection.
     * `wants_login` is true if the CONNACK said that the login is missing or wrong. */
    bool is_reached, wants_login;
    char text[DIAL_TEXT_BYTES + 200]; /* why the last call failed, for the user */
};

/* Initialises `l`, connects with a clean session and without a keep-alive, and waits for the
 * CONNACK.  It logs in unless login->password is NULL.  `ms` limits each attempt to connect and
 * each wait for a CONNACK separately.  Returns false on failure.  The caller must call
 * mqtt_link_close() in either case.
 *
 * `address` is borrowed until the link is closed.  If it has no port, the port is 8883 for the
 * scheme mqtts://, and otherwise 1883, even with TLS.
 *
 * `authority` is the path of a CA certificate to trust, and turns TLS on.  If it is NULL and the
 * address asks for TLS, the system's certificates are trusted. */
bool mqtt_link_open(struct mqtt_link *l, const struct broker_address *address,
                    const char *authority, const struct credentials *login, uint64_t ms);
/* Closes the connection and frees the link's buffers.  If l->out is empty, it sends DISCONNECT and
 * waits up to a second for the broker to close.  Otherwise it discards those bytes. */
void mqtt_link_close(struct mqtt_link *l);

/* A received packet.  The slices are valid until the next call on the link. */
struct mqtt_link_packet {
    uint8_t    first; /* the first byte: packet type and flags */
    struct str body;  /* the bytes after the fixed header */
    struct str whole; /* the complete packet, with its fixed header */
};
/* Waits for the next packet from the broker, and returns OK with the packet in *a.  While it waits,
 * it sends the packets that the caller has appended to l->out.  It returns as soon as it has a
 * packet, so part of l->out may remain for the next call.  If `ms` is 0, it only reads and sends
 * what it can without waiting.
 *
 * Returns TIMEOUT if no packet arrives within `ms`; the link is then still usable.  The other
 * errors make it unusable: STALE if the broker closed the connection, IO if the connection broke,
 * PROTO if a packet's length is malformed, and LIMIT if l->in is full.  That buffer grows to 64 KiB
 * more than the largest packet that MQTT allows (256 MiB). */
MUST_USE enum err mqtt_link_next(struct mqtt_link *l, uint64_t ms, struct mqtt_link_packet *a);

/* Subscribes to the `count` filters with QoS 0, and appends the raw PUBLISH packet of each matching
 * retained message to `packets`, which must be initialised.  The packets have the format of
 * l->version.  If filters overlap, the broker may send a message more than once, and each copy is
 * appended.  Messages that are not retained are discarded, and the subscription stays in place
 * afterwards.  All messages are collected before the caller processes any, because a broker may
 * drop some of them if its client reads slowly.
 *
 * MQTT does not mark the last retained message.  The function therefore sends a PINGREQ after the
 * SUBSCRIBE, and returns true once the PINGRESP has arrived and no retained message has followed
 * for a second.
 *
 * It returns false if the broker refuses a filter, if the connection fails, if `packets` reaches
 * its limit, or if, before the PINGRESP, `ms` passes without a retained message.  `packets` may
 * then hold some of the messages, and the caller should close the link. */
bool mqtt_link_read_retained(struct mqtt_link *l, const char *const *filter, unsigned count,
                             uint64_t ms, struct buf *packets);

#endif
