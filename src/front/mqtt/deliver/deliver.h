/* deliver.h - sends messages to an MQTT client, and handles the client's acknowledgements.
 *
 * A slow client must not make the broker buffer messages without limit.  The broker therefore pulls
 * a message from the log only when the socket has room and the client's window is open.  The window
 * is the number of messages with QoS 1 or 2 that may be unacknowledged (MQTT-3.3.4-9).
 *
 * mqtt_deliver() sends in this order:
 *
 *     1. after a reconnect, the messages that were in flight (the "resend")
 *     2. retained messages for new subscriptions (retained.h)
 *     3. history for new subscriptions (history.h)
 *     4. new messages from the log
 *     5. at the end of the log, the winners of outranked messages (winners.h)
 *
 * output/send.h writes each of these messages.
 *
 * To "send" is to queue a packet in the conn's output.  `m` is always conn_state(c). */
#ifndef FRONT_MQTT_DELIVER_DELIVER_H
#define FRONT_MQTT_DELIVER_DELIVER_H

#include "codec/mqtt.h"
#include "front/front.h"

struct flight;
struct mqtt_conn;
struct subscription;

/* Sends messages until there are no more, the socket is full, the window is closed, or too much
 * output is held (see mqtt_may_send()).  Does nothing if the conn has no session, or while the
 * filters of a resumed session are still being passed to the server (mqtt_conn.resubscribe).
 * Shared subscriptions have their own delivery (share/share.h), which this function starts when the
 * resend is complete.  Like the mqtt_send_*() functions, it overwrites the scratch memory.
 *
 * Call it whenever sending may have become possible: from the front's ready() and resume()
 * (front.h), after new subscriptions, and when a page of retained messages arrives.  mqtt_on_ack()
 * calls it when an acknowledgement opens the window. */
void mqtt_deliver(struct conn *c, struct mqtt_conn *m);

/* Sends `e` again under the packet id of `flight`; m->quota must be above 0.  If `e` is NULL, the
 * function gives the flight up instead. */
void mqtt_resend(struct conn *c, struct mqtt_conn *m, struct flight *flight, const struct entry *e);

/* Handles PUBACK, PUBREC or PUBCOMP from the client.  The conn must have a session.  A PUBREC
 * without an error is answered with PUBREL, even for an unknown packet id, and its flight stays.  A
 * PUBACK, a PUBCOMP, or a PUBREC with an error ends the flight that has the same packet id, and is
 * ignored if no flight has that id.  If the end of the flight opens the window, the function sends
 * further messages before it returns.
 *
 * Returns OK, or PROTO if the acknowledgement is of the wrong kind for its flight.  The flight
 * then stays, and the caller ends the connection. */
MUST_USE enum err mqtt_on_ack(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p);

/* Prepares the resend; mqtt_deliver() carries it out.  Call this once, when the conn has just been
 * attached to its session, even if there are no flights.  Returns the lsn from which the caller
 * must subscribe to the log.  Returns 0 if the session's position is a cursor instead of an lsn, as
 * it is after a takeover; the caller then subscribes after mqtt_session.seen (mqtt.h). */
uint64_t mqtt_begin_resend(struct mqtt_conn *m);

#endif
