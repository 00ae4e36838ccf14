/* sys.h - the topics below $SYS/broker/ that programs know from Mosquitto.
 *
 * Their values are facts of this broker, not of the cluster.  They are never written to the log: a
 * new subscriber gets them as retained messages with QoS 0, and every ten seconds all subscribers
 * get those that changed. */
#ifndef FRONT_MQTT_SYS_H
#define FRONT_MQTT_SYS_H

#include "base/list.h"
#include "front/front.h"

struct mqtt_server;
struct mqtt_session;

enum { SYS_TOPICS_MAX = 64, SYS_VALUE_BYTES = 64 };

/* What came and went since the start. */
struct mqtt_traffic {
    uint64_t messages_received, messages_sent; /* packets of all kinds */
    uint64_t publishes_received, publishes_sent;
    uint64_t publish_bytes_received, publish_bytes_sent; /* payloads */
    uint64_t bytes_received, bytes_sent;
    uint64_t connections; /* CONNECT that was accepted */
    uint64_t clients_maximum, sessions_expired;
};

enum { SYS_LOADS = 8, SYS_SPANS = 3 };

struct mqtt_sys {
    struct list         readers; /* sessions with such a filter */
    struct loop_timer   timer;
    struct mqtt_traffic traffic;
    double              load[SYS_LOADS][SYS_SPANS]; /* a minute, over 1, 5 and 15 minutes */
    uint64_t            last_totals[SYS_LOADS];     /* the totals of ten seconds ago */
    char                last_sent[SYS_TOPICS_MAX][SYS_VALUE_BYTES];
};

void mqtt_sys_init(struct mqtt_server *mqtt);
/* The client has this filter, perhaps since now: it gets what there is. */
void mqtt_sys_subscribe(struct mqtt_session *s, struct str filter, bool wants_retained);
/* Packets that are about to leave. */
void mqtt_sys_count_sent(struct mqtt_server *mqtt, uint8_t version, struct str packets);
/* The same of one PUBLISH that is not encoded yet. */
void mqtt_sys_count_publish(struct mqtt_server *mqtt, size_t bytes, size_t body_bytes);
/* The same of a run, whose packets are counted only for the first client. */
void mqtt_sys_count_cached(struct mqtt_server *mqtt, uint8_t version,
                           struct encoded_output *output);

#endif
