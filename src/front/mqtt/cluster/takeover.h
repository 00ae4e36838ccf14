/* takeover.h - fetches a connecting client's session from the other brokers.
 *
 * In a cluster, the session may be at any broker, or its broker may have died.  So CONNECT waits
 * while the other brokers are asked (core/takeover/takeover.h).  Their best answer becomes a local
 * session, and CONNECT then continues as if the client had always used this broker.  handover.c is
 * the answering side. */
#ifndef FRONT_MQTT_CLUSTER_TAKEOVER_H
#define FRONT_MQTT_CLUSTER_TAKEOVER_H

#include "front/mqtt/mqtt.h"

/* Starts or continues the takeover for the CONNECT of `client`. *is_clean is the packet's Clean
 * Start flag; the function sets it if this user replaces the session of another user.  Returns:
 *
 *   OK      the session, if the cluster has one, is now local; mqtt_session_find() finds it
 *   BUSY    not finished: leave the CONNECT unconsumed, and call again when the conn is resumed
 *   STALE   the client has connected again meanwhile, and that connection wins
 *   DENIED  a session at another broker belongs to another user; the denial has been logged */
MUST_USE enum err mqtt_takeover_run(struct conn *c, struct mqtt_conn *m, struct str client,
                                    bool *is_clean);
/* Frees the state of the takeover, if there is one, and stamps the session with the time of this
 * connection.  `s` is the session of the accepted CONNECT, or NULL if there is none. */
void mqtt_takeover_finish(struct mqtt_conn *m, struct mqtt_session *s);

#endif
