/* takeover.h - fetches a connecting client's session from the other brokers.
 *
 * In a cluster, the session may be at any broker, or its broker may have died.  So CONNECT waits
 * while the other brokers are asked (core/takeover/takeover.h).  This broker uses their best answer
 * if that is more recent than its own session, or if it has none.  If no answer is usable, and this
 * broker has no session or only a lent copy, it builds the session from the replicated records
 * (records.h).  A local session that the records show to be stale has become a lent copy (rival.h).
 * CONNECT then continues as if the client had always used this broker.  handover.c is the answering
 * side. */
#ifndef FRONT_MQTT_CONTROL_TAKEOVER_H
#define FRONT_MQTT_CONTROL_TAKEOVER_H

#include "front/mqtt/mqtt.h"

/* Starts or continues the takeover for the CONNECT `k`, whose client id is not empty.
 * `m` is the state of `c`, and the user has logged in.  *is_clean is the packet's Clean Start flag.
 *
 * The session may belong to another user.  The table in front/mqtt/owner.h then decides whether the
 * connecting user may replace the session, as an administrator may.  If so, the function sets
 * *is_clean to true; otherwise it returns DENIED.  The caller must already have applied that table
 * to a session at this broker.  Returns:
 *
 *   OK      finished; a further call returns OK and sets *is_clean again, but does nothing more
 *   BUSY    not finished: leave the CONNECT unconsumed, and call again when the conn is resumed
 *   STALE   another connection with this client id, here or at another broker, wins; or the
 *           client has abandoned this CONNECT, and may be connected elsewhere by now
 *   DENIED  another broker has, or had when it died, a session that this user may neither resume
 *           nor replace; the function logs the denial, at a limited rate
 *
 * After a start, a CONNECT without Clean Start first waits until the broker has caught up, and for
 * the progress of the shares whose messages its session has in flight (share/custody.h).
 * The wait for the other brokers lasts at most 3.5 s, plus the time to read the records
 * (server_take()).  Back-pressure on the publishing of wills can prolong BUSY.  The caller refuses
 * the connection with MQTT_SERVER_BUSY after STALE, and with MQTT_NOT_AUTHORIZED after DENIED.
 *
 * Before it returns OK, the function sends or drops the wills that the client has left at dead
 * brokers.  Without *is_clean, mqtt_session_find() then finds the client's session, unless none
 * could be recovered or the limit of sessions is reached.  This may be a new struct in place of an
 * older local session, so look it up again.  With *is_clean, the function schedules the deletion of
 * the records of the client's other sessions, and the caller ends the local one.
 *
 * In these cases the first call returns OK at once, and fetches no session, record or will: the
 * client is still connected to this broker; the cluster has no other member, nor sessions of a
 * former one; a reachable broker is too old for takeovers; TAKES_MAX takeovers are running; or the
 * engine is `jetstream`.  If the other brokers are merely unreachable, CONNECT still waits while
 * the records are read.  Whatever the result, mqtt_takeover_finish() must follow. */
MUST_USE enum err mqtt_takeover_run(struct conn *c, struct mqtt_conn *m,
                                    const struct mqtt_connect *k, bool *is_clean);
/* Call this whenever the login of a CONNECT with a client id has to wait.  After a long wait,
 * mqtt_takeover_run() first lets the server read the socket, in case the client has given up. */
void mqtt_takeover_on_login_wait(struct conn *c, struct mqtt_conn *m);
/* Drains the client's older connection to this broker, if it has one (front/drain.h).  Returns OK,
 * BUSY until that is done, or STALE if the client has given up its CONNECT meanwhile. */
MUST_USE enum err mqtt_takeover_await_drain(struct conn *c, struct mqtt_conn *m, struct str client);
/* Is the client with this hash connected here, or does it still wait for the other brokers?  A
 * client that has hung up does not count.  If it has abandoned its CONNECT, that will be refused,
 * because the broker that asks keeps the session. */
bool mqtt_takeover_has_client(struct mqtt_server *mqtt, uint64_t key);
/* Returns true if a CONNECT of the client with this hash has the answers of the other brokers, but
 * is not accepted yet.  Core no longer speaks for that connection, and its session does not yet. So
 * another broker's request for the client has to wait, or both connections would stay open. */
bool mqtt_takeover_delays_handover(struct mqtt_server *mqtt, uint64_t key);
/* Resumes the connections whose CONNECT waits for the log, or until the broker has caught up. */
void mqtt_takeover_resume_waiting(struct mqtt_server *mqtt);
/* Frees the state that mqtt_takeover_run() keeps in `m`.  Call it with the client's session `s`
 * when the CONNECT is accepted, and with NULL when the connection closes.  The function does
 * nothing if mqtt_takeover_run() was never called, or if the state has been freed already.
 *
 * Given a session, the function reports ON_CONNECT to its state machine (image/ownership.h).  It
 * also chooses the session's packet ids (cluster/packet_ids.h), and arranges for the session's
 * record and QoS 2 replica to be sent.
 *
 * The function does not cancel a takeover that is still waiting for answers, so never pass NULL
 * while the connection is open.  The server cancels the takeover when the connection closes
 * (server_take_drop()).  A broker that has handed the session over by then keeps its lent copy for
 * a minute, as usual. */
void mqtt_takeover_finish(struct mqtt_conn *m, struct mqtt_session *s);
/* Returns true if the client has hung up during its takeover.  Its session has moved all the same,
 * but the connection must get no will, which could outrank the state of a later connection. */
bool mqtt_takeover_is_abandoned(const struct conn *c, const struct mqtt_conn *m);
/* The end of an abandoned connection may be lost.  Returns how long ago the client may have given
 * up, if its CONNECT has waited through a stall, and otherwise 0. */
uint64_t mqtt_takeover_doubtful_ms(const struct conn *c, const struct mqtt_conn *m);

#endif
