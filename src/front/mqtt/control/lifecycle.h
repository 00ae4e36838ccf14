/* lifecycle.h - carries out the events of a session: its connection ends, its will becomes due,
 * it expires, or the state machine of image/ownership.h has made a decision.
 *
 * When a client disconnects, mqtt_session_detach() records its position in the log and computes two
 * deadlines: will_at, when the will is published (MQTT-3.1.2-8), and ends_at, when the session
 * expires.  One timer serves both.  If the session expires first, the will is published at that
 * moment. */
#ifndef FRONT_MQTT_CONTROL_LIFECYCLE_H
#define FRONT_MQTT_CONTROL_LIFECYCLE_H

#include "core/types/session_copy.h"
#include "front/mqtt/mqtt.h"

/* Reports a fact to the session's state machine, and carries out the decision.  The function fills
 * in `has_spoken`.  It leaves DO_CLOSE and the three answers to a TAKE to the caller, and so
 * returns the decision.  It publishes nothing and frees no session, so it may be called during
 * core's effects, except with ON_REVIEW. */
enum ownership_decision mqtt_session_report(struct mqtt_session *s, struct ownership_fact fact);

/* Reports ON_REVIEW if a rival is known and the broker has caught up.  The session may lose its
 * connection and become a lent copy, but is not freed before the next turn. */
void mqtt_session_review(struct mqtt_session *s);

/* Takes the session out of its shares.  Call this before packing a session for a handover, because
 * it may overwrite the scratch memory. */
void mqtt_session_quit_shares(struct mqtt_session *s);

/* Has mqtt_session_run_timers() called at the time `at`, instead of any earlier choice. */
void mqtt_session_schedule(struct mqtt_session *s, struct mono at);

/* Returns the time `seconds` after the client disconnected, by the wall clock as it is now. Returns
 * the current time if that has passed, and MONO_NEVER for MQTT_NEVER_ENDS. */
struct mono mqtt_session_after_disconnect(const struct mqtt_session *s, uint32_t seconds);

/* Detaches the conn from its session; does nothing if it has none.  The session remembers the
 * client's position in the log, and the conn loses its subscriptions at the server and its held
 * output.  The conn is not closed.
 *
 * If `sends_will` is false, the will is discarded.  The function then sets the deadlines of the
 * will and of the session, and calls mqtt_session_run_timers().  So before it returns, a will
 * without a delay may be published, and a session with an expiry of 0 may be freed. */
void mqtt_session_detach(struct conn *c, struct mqtt_conn *m, bool sends_will);

/* Calls mqtt_session_detach() for a connected session, which may free it, and closes the connection
 * with this reason. */
void mqtt_session_close(struct mqtt_session *s, uint8_t reason, bool sends_will);

/* For the session of an offline client: publishes the will and ends the session if they are due,
 * and otherwise sets the timer that calls this function again.  A session that ends publishes its
 * will first, even if the will's delay is not over.  If the log is too busy for the will, the timer
 * retries after 20 ms.  Returns false if the session was freed. */
bool mqtt_session_run_timers(struct mqtt_session *s);

/* Frees a session that has no conn, and schedules the deletion of its saved state.  The will and
 * the will's record are discarded, as by mqtt_session_drop_will().  The records of the session and
 * its subscriptions stay, so it ends at this broker only. */
void mqtt_session_forget(struct mqtt_session *s);

/* Ends the connection because of an error.  If the conn has a session, this logs the reason, sends
 * DISCONNECT (MQTT 5.0 only), and calls mqtt_session_detach() so that the will is published.  The
 * session may then be freed.  Always returns PROTO.  The function does not close the conn: the
 * caller passes the result on to the server, or calls conn_finish(). */
MUST_USE enum err mqtt_fail(struct conn *c, struct mqtt_conn *m, uint8_t reason);

/* Like mqtt_fail(), but logs `why` as the cause and remedy (explain.h). */
MUST_USE enum err mqtt_fail_with_text(struct conn *c, struct mqtt_conn *m, uint8_t reason,
                                      const char *why);

/* Frees a session that is no longer in the table, or whose server is being freed. */
void mqtt_session_free(struct mqtt_session *s);

#endif
