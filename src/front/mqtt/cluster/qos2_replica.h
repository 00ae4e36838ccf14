/* qos2_replica.h - keeps QoS 2 exactly-once when the client's broker dies.
 *
 * A client that resumes at a checkpoint gets recent messages again under new packet identifiers,
 * which is allowed for QoS 1 but not for QoS 2.  So whenever a QoS 2 handshake advances, the broker
 * sends its peers a replica of the session's unfinished handshakes.  The replica has the format of
 * a handover, and the peers keep it in memory (core/takeover/takeover.h).
 *
 * The client gets the next packet only when one peer has acknowledged the replica.  To achieve
 * this, the caller calls both mqtt_save_now(), which holds back the output until the session is on
 * the local disk, and mqtt_replica_mark_outdated(), which extends that wait to the replica.  Both
 * only schedule the work, so their order does not matter.
 *
 * If no peer answers within MQTT_PEER_WAIT_MS, the broker releases the waiting clients and regards
 * the peers as silent.  While they are silent, clients do not wait for replicas, so a peer that
 * hangs causes only one delay.  The next acknowledgement from a peer ends the silence, and so does
 * a new link.  While the peers are silent or none is linked, the handshakes may exist only at this
 * broker. */
#ifndef FRONT_MQTT_CLUSTER_QOS2_REPLICA_H
#define FRONT_MQTT_CLUSTER_QOS2_REPLICA_H

#include "core/types/types.h"
#include "io/loop.h"

struct mqtt_server;
struct mqtt_session;
struct handover_reply;

enum { REPLICAS_PER_TICK = 1000 };

/* The state that the replicas of all sessions share. */
struct mqtt_replicas {
    uint64_t serial;       /* numbers the replicas; a peer's acknowledgement repeats the number */
    uint64_t acked_serial; /* the highest serial that a peer has acknowledged */
    /* Number of replicas that mqtt_replica_tick() may still send in this second. */
    uint32_t left;
    /* While is_silent: when the last replica was sent to probe the peers. */
    struct mono probed_at;
    /* While is_silent: server_link_ups() when the unanswered replica was sent. */
    uint64_t silent_link_ups;
    /* The peers are silent: none answered in time, so waiting for replicas is switched off. */
    bool              is_silent;
    struct loop_timer timer;
    /* Until then, forked sessions wait for the replicas of their former brokers (packet_ids.h). */
    struct mono awaited_until;
};

/* Records that a QoS 2 handshake has advanced, so that the save that mqtt_save_now() schedules also
 * sends a replica.  It has no effect on a session that ends with its connection. */
void mqtt_replica_mark_outdated(struct mqtt_session *s);
/* Has a later tick send the replica again, as if a link to a peer had opened. */
void mqtt_replica_send_again(struct mqtt_session *s);
/* Sends a replica if the last one is outdated.  If s->replica->serial is not 0 afterwards, the
 * client must wait until mqtt_save_on_replica_done() is called.  While the peers are silent, the
 * broker sends only one replica in MQTT_PEER_WAIT_MS, as a probe. */
void mqtt_replica_send(struct mqtt_session *s);
/* Call this each second for each session that is not lent, connected or not.  If its replica is
 * outdated or a new peer has linked, the function sends one for which the client does not wait. */
void mqtt_replica_tick(struct mqtt_session *s);
/* Call this when a session has been restored or has come from another broker.  If it has unfinished
 * handshakes, the peers may have a replica of it, which this broker maintains from now on. */
void mqtt_replica_on_arrival(struct mqtt_session *s);
/* Call this before a session is lent because its client has turned up at a broker that could not
 * ask this one.  Sends a replica if the client may hold the id of a message that it has not
 * answered; see packet_ids.h. */
void mqtt_replica_on_late_takeover(struct mqtt_session *s);
/* For a broker that stops: sends a replica if the session has unfinished handshakes with QoS 1 or
 * 2, or pending or owed retained messages, or if the peers have an older replica.  Returns true if
 * one was sent, with the serial mqtt_replicas.serial. */
bool mqtt_replica_send_last(struct mqtt_session *s);
/* Tells the peers to delete the replica of a session that ends.  It does nothing for the lent copy
 * of a session that another broker has taken over, because that broker now maintains the
 * replica. */
void mqtt_replica_end(struct mqtt_session *s);

#endif
