/* wills.h - wills of connected clients as records, in case their broker dies.
 *
 *     mqtt-will/CLIENT/STAMP
 * {"client":"plant-7","topic":"plant/7","delay":0,"user":"","headers":"retain: 1\n","body":"b2Zm"}
 *
 * CLIENT is the hash of the client identifier, ID random for each connection.  The client's broker
 * deletes the record when it sends or drops the will.  If that broker cannot be reached for
 * LOST_MS and the delay of the will, the coordinator publishes it; so does the broker to which the
 * client connects next, at once, if it would have sent the will of an earlier connection.
 *
 * After a network cut, a will may have been sent though its client was connected all the time. It
 * says whose it is (headers.h), so brokers that can reach the client's one neither deliver it nor
 * show it to new subscribers, and that one publishes again what the client said last on that topic.
 * If the client has left since, its will is not sent once more.
 *
 * A cluster of one broker has no such records. */
#ifndef FRONT_MQTT_CLUSTER_WILLS_H
#define FRONT_MQTT_CLUSTER_WILLS_H

#include "base/list.h"
#include "base/map.h"
#include "core/types/types_compare.h"
#include "front/front.h"

struct mqtt_server;
struct mqtt_session;
struct mqtt_meta;

/* Of a client that is connected to another broker. */
struct known_will {
    uint64_t    client, id; /* as in the key */
    uint64_t    origin;     /* of that broker: mqtt_origin() */
    struct mono ends;       /* its record was deleted; it is remembered until then */
    struct list ending;     /* in mqtt_wills.ending */
};

struct mqtt_wills {
    uint64_t    start_stamp; /* the highest in the log when this process began */
    struct map  known;       /* by client */
    struct list ending;      /* the first to be forgotten first */
    struct list due;         /* sessions whose wills are to be written */
    uint32_t    scan_wait_s; /* seconds until the next look for those of lost brokers */
    bool        is_scanning;
    struct mono ticked_at;  /* when this process looked at them last */
    struct mono not_before; /* no will is sent before: others may know better */
    uint32_t    verify_s; /* seconds for which wills of connected clients may be found to be sent */
    bool        had_lost; /* a broker was out of reach */
    bool        had_unreachable; /* ... perhaps for a moment */
    bool        had_others;
};

void mqtt_wills_init(struct mqtt_server *h);
void mqtt_wills_fini(struct mqtt_server *h);
/* Its client is connected, and has a will. */
void mqtt_will_replicate(struct mqtt_session *s);
/* The will was sent, or is not to be. */
void mqtt_will_delete_record(struct mqtt_session *s, bool is_sent);
/* When a will may be sent at the earliest. */
struct mono mqtt_wills_earliest_send(struct mqtt_server *h);
/* Its client connected to another broker at this Lamport time, which had not heard of all that the
 * client had said here: that could stand above what it says there. */
bool mqtt_will_is_ahead(const struct mqtt_session *s, uint64_t stamp);
/* Its client has connected. */
void mqtt_will_on_connect(struct mqtt_session *s, bool is_alone);
/* The client published to the topic of its will. */
void mqtt_will_keep_birth(struct mqtt_session *s, struct str headers, struct str body);
/* Was this sent for a client that is connected here, or to a broker in reach? */
bool mqtt_will_is_false(const struct mqtt_server *h, const struct mqtt_meta *meta);
/* Those of earlier connections of a client, whose brokers did not answer.  BUSY: try again soon. */
MUST_USE enum err mqtt_wills_resolve_old(struct mqtt_server *h, const struct record_set *records,
                                         bool is_clean);
/* Writes what is due.  False: some are left. */
bool mqtt_wills_write(struct mqtt_server *h, uint32_t *left);
/* Each second. */
void mqtt_wills_tick(struct mqtt_server *h);

#endif
