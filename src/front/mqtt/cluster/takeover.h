/* takeover.h - fetches a connecting client's session from the other brokers.
 *
 * In a cluster, the session may be at any broker, or its broker may have died.  So CONNECT waits
 * while the other brokers are asked (core/takeover/takeover.h).  The session is then built from
 * their best answer or from its replicated records (records.h), unless this broker's own is at
 * least as recent.  CONNECT continues as if the client had always used this broker.  handover.c is
 * the answering side. */
#ifndef FRONT_MQTT_CLUSTER_TAKEOVER_H
#define FRONT_MQTT_CLUSTER_TAKEOVER_H

#include "front/mqtt/mqtt.h"

/* Starts or continues the takeover for a CONNECT with the client id `client`, which is not empty.
 * `m` is the state of `c`, and the user has logged in.  *is_clean is the packet's Clean Start flag;
 * the function sets it to true if this user replaces the session of another user.  Returns:
 *
 *   OK      finished; a further call returns OK and sets *is_clean again, but does nothing more
 *   BUSY    not finished: leave the CONNECT unconsumed, and call again when the conn is resumed
 *   STALE   another connection with this client id, here or at another broker, wins
 *   DENIED  a session at another broker, alive or dead, belongs to another user; the function
 *           logs the denial, at a limited rate
 *
 * After STALE or DENIED, the caller refuses the connection.  Before it returns OK, the function
 * sends or drops the wills that the client has left at dead brokers.  Without *is_clean,
 * mqtt_session_find() then finds the client's session, unless none could be recovered or the limit
 * of sessions is reached.  This may be a new struct in place of an older local session, so look it
 * up again.  With *is_clean, the function schedules the deletion of the records of the client's
 * other sessions, and the caller ends the local one.
 *
 * In these cases the first call finishes at once, and fetches no session, record or will: the
 * client is still connected to this broker; the cluster has no other member; a reachable broker is
 * too old for takeovers; TAKES_MAX takeovers are running; or the engine is `jetstream`.  If the
 * other brokers are merely unreachable, CONNECT still waits while the records are read.  Whatever
 * the result, mqtt_takeover_finish() must follow. */
MUST_USE enum err mqtt_takeover_run(struct conn *c, struct mqtt_conn *m, struct str client,
                                    bool *is_clean);
/* Frees the state that mqtt_takeover_run() keeps in `m`.  Call it with the client's session `s`
 * when the CONNECT is accepted, and with NULL when the connection closes.  The session gets the
 * stamp of this connection, notes when the client connected and whether that was during a network
 * partition (wills.h), and will send its QoS 2 replica again.  The function does nothing if
 * mqtt_takeover_run() was never called, or if the state has been freed already. */
void mqtt_takeover_finish(struct mqtt_conn *m, struct mqtt_session *s);

#endif
