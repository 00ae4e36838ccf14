/* awaited.h - QoS 2 messages in flight that have not reached the session's new broker yet.
 *
 * A client may move to a broker that is still catching up.  The takeover waits only a short time
 * for the messages in flight, and then moves the session's position back before the missing ones,
 * so that they are delivered when they arrive.  But the client may have such a message already, and
 * recognises a repeat only by its packet id.
 *
 * The flight therefore stays, as an "awaited" flight (flight_is_awaited()).  When the delivery
 * reaches its message, deliver.c sends the message with the old packet id and the DUP flag.
 *
 * The broker gives an awaited flight up if no broker in reach has the message, or if the delivery
 * has passed the message without finding it.  The client then gets PUBREL.  If the message arrives
 * after all, it is delivered as a new one, so it may be repeated but is not lost. */
#ifndef FRONT_MQTT_DELIVER_AWAITED_H
#define FRONT_MQTT_DELIVER_AWAITED_H

#include "core/types/types.h"

struct flight;
struct handover;
struct mqtt_session;

/* Call this when `s` has the position and the flights of `handover`.  It moves the position back
 * before the messages in flight that this broker lacks.  If one of them belongs to a share, the
 * client may have finished later messages of its ordinary subscriptions; s->finished then keeps
 * the delivery from repeating those. */
void mqtt_awaited_rewind(struct mqtt_session *s, const struct handover *handover);
/* Call this when a session has come from another broker, and has its vector.  Of the flights whose
 * messages this broker lacks, it gives up those that cannot be awaited. */
void mqtt_awaited_on_arrival(struct mqtt_session *s);
/* For the resend of a session that resumes by vector.  Returns true if the flight's message,
 * `mark`, lies after that position, so that the delivery will reach it anyway.  The flight is then
 * awaited or given up, and must not be resent.  That happens if the flight was awaited at the
 * previous broker, or if the session was merged with one that had not come as far. */
bool mqtt_awaited_defer(struct mqtt_session *s, struct flight *f, struct mark mark);
/* Call this when the client has connected, before the resend, which sends PUBREL for the flights
 * that this function gives up. */
void mqtt_awaited_on_connect(struct mqtt_session *s);
/* Call this each second for a connected session. */
void mqtt_awaited_tick(struct mqtt_session *s);
/* Returns an awaited flight of this message, or NULL.  `is_shared` chooses between the flights of
 * shared subscriptions and the others. */
struct flight *mqtt_awaited_find(const struct mqtt_session *s, struct mark mark, bool is_shared);

#endif
