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
    struct buf        in, out;
    size_t            taken; /* bytes of `in` that the last returned packet occupies */
    uint8_t           version;
    bool              is_reached, wants_login;     /* a CONNACK arrived; it refused the login */
    char              text[DIAL_TEXT_BYTES + 200]; /* why the last call failed, for the user */
};

/* Connects with a clean session, logs in, and waits for the CONNACK.  Returns false on failure.
 * The caller must call mqtt_link_close() in either case.
 *
 * `authority` is the path of a CA certificate to trust, and turns TLS on.  If it is NULL and the
 * address asks for TLS, the system's certificates are trusted. */
bool mqtt_link_open(struct mqtt_link *l, const struct broker_address *address,
                    const char *authority, const struct credentials *login, uint64_t ms);
void mqtt_link_close(struct mqtt_link *l);

/* A received packet.  The slices are valid until the next call on the link. */
struct mqtt_link_packet {
    uint8_t    first; /* the first byte: packet type and flags */
    struct str body;  /* the bytes after the fixed header */
    struct str whole;
};
/* Sends the packets that the caller has written to l->out, and waits for the next packet from the
 * broker.  Returns ERR_TIMEOUT if none arrives within `ms`.  After any other error, the link is
 * unusable. */
MUST_USE enum err mqtt_link_next(struct mqtt_link *l, uint64_t ms, struct mqtt_link_packet *a);

/* Subscribes to the `count` filters, and appends the raw PUBLISH packet of each matching retained
 * message to `packets`.  All messages are collected before the caller processes any, because a
 * broker may drop some of them if its client reads slowly.
 *
 * MQTT does not mark the last retained message.  The function therefore sends a PINGREQ after the
 * SUBSCRIBE, and stops once the PINGRESP has arrived and no retained message has followed for a
 * second.  It returns false if the broker refuses a filter, if it is silent for `ms` before the
 * PINGRESP, if the connection fails, or if `packets` reaches its limit. */
bool mqtt_link_read_retained(struct mqtt_link *l, const char *const *filter, unsigned count,
                             uint64_t ms, struct buf *packets);

#endif
