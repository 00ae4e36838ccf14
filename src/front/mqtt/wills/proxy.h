/* proxy.h - lets the coordinator publish the wills that this broker's disk does not take.
 *
 * The peers publish the wills of a dead broker from its records (wills.h).  But a broker with a
 * full or hanging disk still has its clients, and only that broker sees them die.  So it sends each
 * will that it owes to the coordinator, twice a second, until the coordinator answers that the will
 * is stored.  The coordinator makes the will a last word of its own (states.h), and recognises a
 * repeat or an outdated will by its rank.
 *
 * A will waits for the broker's own disk if no member is able, if the coordinator runs 0.4.0 or an
 * earlier release, or if the will does not fit into a frame.  docs/internals/PEER.md has the
 * format. */
#ifndef FRONT_MQTT_WILLS_PROXY_H
#define FRONT_MQTT_WILLS_PROXY_H

#include "front/mqtt/wills/states.h"

/* The requests of one run of the timer in states.c. */
struct will_proxy {
    struct addr coordinator;
    size_t      bytes_left; /* 0: no further request is sent */
};

/* Sends the answers that this broker owes, and finds out whether it needs a proxy itself. */
struct will_proxy will_proxy_begin(struct mqtt_server *mqtt);
/* Passes on a last word that is not stored, unless it is a birth. */
void will_proxy_request(struct mqtt_server *mqtt, struct will_proxy *proxy,
                        const struct last_word *w);

#endif
