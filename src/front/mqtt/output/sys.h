/* sys.h - statistics in the topics below $SYS/broker/, with the names that Mosquitto uses.
 *
 * Monitoring tools for MQTT subscribe to topics such as $SYS/broker/clients/connected.  The values
 * describe this broker, not the cluster, so they are never written to the log.  A new subscriber
 * receives the current values as retained messages with QoS 0.  After that, subscribers receive the
 * changed values every ten seconds; a subscriber whose socket is full misses that round. */
#ifndef FRONT_MQTT_OUTPUT_SYS_H
#define FRONT_MQTT_OUTPUT_SYS_H

#include "base/list.h"
#include "front/front.h"

struct mqtt_server;
struct mqtt_session;

enum { SYS_TOPICS_MAX = 64, SYS_VALUE_BYTES = 64 };

/* Totals since the process started. */
struct mqtt_traffic {
    uint64_t messages_received, messages_sent; /* packets of all types */
    uint64_t publishes_received, publishes_sent;
    uint64_t publish_bytes_received, publish_bytes_sent; /* payloads only */
    uint64_t bytes_received, bytes_sent;
    uint64_t connections; /* accepted CONNECT packets */
    uint64_t clients_maximum, sessions_expired;
};

/* The number of totals that have load averages, and the number of averages for each. */
enum { SYS_LOADS = 8, SYS_SPANS = 3 };

struct mqtt_sys {
    struct list         readers; /* sessions with a filter that begins with "$SYS/" */
    struct loop_timer   timer;
    struct mqtt_traffic traffic;

    /* Moving averages of the rate per minute, over 1, 5 and 15 minutes. */
    double load[SYS_LOADS][SYS_SPANS];

    /* The totals at the previous tick, ten seconds ago. */
    uint64_t last_totals[SYS_LOADS];

    /* Each topic's value in the previous round, to detect changes. */
    char last_sent[SYS_TOPICS_MAX][SYS_VALUE_BYTES];
};

/* Starts the timer that ticks every ten seconds. */
void mqtt_sys_init(struct mqtt_server *mqtt);

/* Called for each filter that a session subscribes to or is restored with.  If the filter begins
 * with "$SYS/", the session becomes a reader.  If `wants_retained` is also set and the client is
 * connected, it receives the matching values at once. */
void mqtt_sys_subscribe(struct mqtt_session *s, struct str filter, bool wants_retained);

/* The next three functions count outgoing packets in the `_sent` totals of struct mqtt_traffic.
 * They send nothing.  Each packet must be counted by only one of them.
 *
 * mqtt_sys_count_sent() counts the encoded packets in `packets`.  These must be complete, valid
 * MQTT packets, without WebSocket frames.  `version` is their protocol version, MQTT_3_1 to
 * MQTT_5. */
void mqtt_sys_count_sent(struct mqtt_server *mqtt, uint8_t version, struct str packets);

/* Counts one outgoing PUBLISH that a connection thread will encode later (draft.h).  `bytes` is the
 * size of the whole packet, and `body_bytes` the size of its payload. */
void mqtt_sys_count_publish(struct mqtt_server *mqtt, size_t bytes, size_t body_bytes);

/* Counts the packets in a piece of cached output (front/encoded_output.h).  They are parsed only
 * for the first client, and their counts are kept in *output for the other clients. */
void mqtt_sys_count_cached(struct mqtt_server *mqtt, uint8_t version,
                           struct encoded_output *output);

#endif
