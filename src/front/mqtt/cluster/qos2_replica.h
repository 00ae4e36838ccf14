/* qos2_replica.h - QoS 2 across the death of a broker: another one keeps what each client is in the
 * middle of (core/takeover/takeover.h), as handover.c would hand it over.
 *
 * When a handshake goes on, the client is told once a peer has that: mqtt_save_now() holds back
 * what is written to the client until the note is on disk, and with mqtt_replica_mark_outdated()
 * until the spare is elsewhere, too.  A peer that does not answer delays clients by
 * REPLICA_WAIT_MS, and only once.
 */
#ifndef FRONT_MQTT_CLUSTER_QOS2_REPLICA_H
#define FRONT_MQTT_CLUSTER_QOS2_REPLICA_H

#include "core/types/types.h"
#include "io/loop.h"

struct mqtt_server;
struct mqtt_session;
struct handover_reply;

enum { REPLICA_WAIT_MS = 1000, REPLICAS_PER_TICK = 1000 };

/* Of a session. */
struct mqtt_replica {
    uint64_t    serial; /* its client waits for this one; 0: for none */
    struct mono until;
    struct mark after;       /* the client's last publish with QoS 2: the peer needs that as well */
    uint64_t    link_ups;    /* server_link_ups() when it was sent */
    bool        is_used;     /* its client uses QoS 2 */
    bool        is_outdated; /* a handshake went on since */
    bool        is_sent;     /* others may have one */
};
struct mqtt_replicas {
    uint64_t          serial;
    uint32_t          left;      /* for new peers, in this second */
    struct mono       probed_at; /* while is_silent: the last one was sent then */
    bool              is_silent; /* nobody answered in time: clients wait no more until one does */
    struct loop_timer timer;
};

/* What another broker needs to go on with it, but for its place, with messages by their lsns and
 * marks.  Borrowed until the next call. */
void mqtt_session_pack(struct mqtt_server *h, const struct mqtt_session *s,
                       struct handover_reply *reply);

void mqtt_replicas_init(struct mqtt_server *h);
/* A handshake went on. */
void mqtt_replica_mark_outdated(struct mqtt_session *s);
/* Send what is owed.  The client has to wait if spare.serial is not 0 then. */
void mqtt_replica_send(struct mqtt_session *s);
/* Each second, of a session whose client is connected: has a new peer heard of it? */
void mqtt_replica_tick(struct mqtt_session *s);
/* The session ends, or another broker has it. */
void mqtt_replica_end(struct mqtt_session *s);

#endif
