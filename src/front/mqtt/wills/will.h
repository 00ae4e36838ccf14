/* will.h - publishes or discards the will of a session at this broker (MQTT-3.1.2-8).
 *
 * control/lifecycle.h decides when a will is due.  The functions here publish the will, and remove
 * the will's row and record (wills.h). */
#ifndef FRONT_MQTT_WILLS_WILL_H
#define FRONT_MQTT_WILLS_WILL_H

#include "front/mqtt/mqtt.h"

/* Frees the will and the birth without publishing them, and schedules the deletion of the saved
 * will and of the will's record.  The session need not have a will. */
void mqtt_session_drop_will(struct mqtt_session *s);

/* Like mqtt_session_drop_will(), for a will that another broker has probably resolved.  If that
 * turns out to be wrong, and no later connection of the client is known, this broker still
 * publishes the will later: a restored will from its record, and any other as a last word. */
void mqtt_session_abandon_will(struct mqtt_session *s);

/* Publishes the session's will, which must not be NULL, calls mqtt_session_drop_will(), and returns
 * true.  The client may be connected or offline.  Returns false only if the log is busy: the will
 * stays, and the caller must retry.  The function does not wait for the disk; if the disk refuses
 * the will, the broker publishes it later (states.h).
 *
 * In three cases the result is true although nothing is published.  The will is lost with a warning
 * if its user may no longer publish to the topic.  It is dropped if a later connection of the
 * client is known.  It is abandoned if it was restored and the broker has not caught up yet. */
bool mqtt_session_send_will(struct mqtt_session *s);

/* Returns true if mqtt_session_send_will() would publish the session's will. */
bool mqtt_session_may_send_will(const struct mqtt_session *s);

/* Returns true if no will waits to be stored.  Otherwise the function publishes the will again if
 * that has failed, and schedules the claim. */
bool mqtt_held_settle_will(struct client_claim *claim);

/* Publishes the will, unless mqtt_session_may_send_will() is false, and returns the result.  It
 * frees the will after any result but BUSY.  If `c` is not NULL, the will counts as the next
 * publish of that conn, and the caller queues an acknowledgement for it after OK. */
enum err mqtt_session_publish_will(struct mqtt_session *s, struct conn *c);

/* Call this before a will is discarded because the client seems to be connected to another broker.
 * That connection may be the older one, and already dead.  So the broker publishes the will after
 * 5 s, unless it learns of a later connection, or that another broker has resolved the will. */
void mqtt_session_hold_will(struct mqtt_session *s);

/* Ranks the will of a new connection as if that had begun `age_ms` ago, until the client speaks. So
 * a CONNECT that its client gave up long ago cannot outrank the client's later connections.  With
 * 0, or without a will, nothing happens. */
void mqtt_will_backdate(struct mqtt_session *s, uint64_t age_ms);
/* Call this before the first packet after CONNECT is handled. */
void mqtt_will_on_first_packet(struct mqtt_session *s);
/* Call this when a client has connected, and s->will is set.  Has the will saved and replicated.
 * The last word of earlier connections (states.h) is forgotten, unless the new will has the same
 * topic; the first birth then does that. */
void mqtt_will_on_connect(struct mqtt_session *s);

#endif
