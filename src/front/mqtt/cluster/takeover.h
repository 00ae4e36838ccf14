/* takeover.h - fetches a connecting client's session from the other brokers.
 *
 * In a cluster, the session may be at any broker, or its broker may have died.  So CONNECT waits
 * while the other brokers are asked (core/takeover/takeover.h).  Their best answer becomes a local
 * session, and CONNECT then continues as if the client had always used this broker.  handover.c is
 * the answering side. */
#ifndef FRONT_MQTT_CLUSTER_TAKEOVER_H
#define FRONT_MQTT_CLUSTER_TAKEOVER_H

#include "front/mqtt/mqtt.h"

/* Starts or continues the takeover for a CONNECT with the client id `client`, which is not empty.
 * `m` is the state of `c`, and the user has logged in.  *is_clean is the packet's Clean Start flag;
 * the function sets it to true if this user replaces the session of another user.  Returns:
 *
 *   OK      finished; a further call returns OK again and does nothing more
 *   BUSY    not finished: leave the CONNECT unconsumed, and call again when the conn is resumed
 *   STALE   the client has connected again meanwhile, and that connection wins
 *   DENIED  a session at another broker belongs to another user; the denial has been logged
 *
 * After STALE or DENIED, the caller refuses the connection.  Before it returns OK, the function
 * sends or drops the wills that the client has left at dead brokers.  Without *is_clean,
 * mqtt_session_find() then finds the client's session, unless none could be recovered or the limit
 * of sessions is reached.  This may be a new struct in place of an older local session, so look it
 * up again.  With *is_clean, the function schedules the end of the client's sessions at other
 * brokers, and the caller ends the local one.
 *
 * If no broker can be asked, as in a cluster of one, the first call finishes at once.  Whatever the
 * result, mqtt_takeover_finish() must follow. */
MUST_USE enum err mqtt_takeover_run(struct conn *c, struct mqtt_conn *m, struct str client,
                                    bool *is_clean);
/* Frees the state that mqtt_takeover_run() keeps in `m`.  Call it with the client's session `s`
 * when the CONNECT is accepted, and with NULL when the connection closes.  A session gets the stamp
 * of this connection, and is passed to mqtt_will_on_connect().  The function does nothing if
 * mqtt_takeover_run() was never called, or if the state has been freed already. */
void mqtt_takeover_finish(struct mqtt_conn *m, struct mqtt_session *s);

#endif
