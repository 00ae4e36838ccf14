/* mqtt_link.h - a connection to an MQTT broker, this one or another, for a command that copies.
 *
 * MQTT 5.0 is tried first, then 3.1.1, which older brokers speak.  Every call waits. */
#ifndef CLI_DATA_MQTT_LINK_H
#define CLI_DATA_MQTT_LINK_H

#include "cli/args/credentials.h"
#include "cli/args/broker_address.h"
#include "codec/mqtt.h"
#include "io/dial_blocking.h"

struct mqtt_link {
    struct dial       dial;
    struct tls_trust *trust; /* NULL: without TLS */
    struct buf        in, out;
    size_t            taken; /* of `in`, by the packet that was returned last */
    uint8_t           version;
    bool              is_reached, wants_login;     /* it answered; it refuses whoever this is */
    char              text[DIAL_TEXT_BYTES + 200]; /* why the last call failed, for people */
};

/* For mqtt_link_close(), also if it fails.  `authority` NULL: that of the system. */
bool mqtt_link_open(struct mqtt_link *l, const struct broker_address *address,
                    const char *authority, const struct credentials *login, uint64_t ms);
void mqtt_link_close(struct mqtt_link *l);

struct mqtt_on_publish_outcome {
    uint8_t    first; /* type and flags */
    struct str body;  /* behind the length, until the next call */
    struct str whole;
};
/* Sends what is in `out` and takes the next packet.  TIMEOUT: none came in time.  Others end the
 * connection. */
MUST_USE enum err mqtt_link_next(struct mqtt_link *l, uint64_t ms,
                                 struct mqtt_on_publish_outcome *a);

/* Appends the PUBLISH packets of all retained messages that match to `packets`.  They are read at
 * once, since a broker drops some of them if its client is slow. */
bool mqtt_link_read_retained(struct mqtt_link *l, const char *const *filter, unsigned count,
                             uint64_t ms, struct buf *packets);

#endif
