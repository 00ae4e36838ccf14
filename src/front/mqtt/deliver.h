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
 *
 * The mqtt_send_*() functions write one message that another module has chosen.  Except for
 * mqtt_send_sys(), they require that mqtt_may_send() is true.  They drop a message that has expired
 * (MQTT-3.3.2-5), that exceeds the client's Maximum Packet Size (MQTT-3.1.2-25), or that is a will
 * which was published by mistake (cluster/wills.h).  Unless stated otherwise, the QoS is the lower
 * of the message's and the subscription's, and a message with QoS 1 or 2 gets a flight (flight.h).
 * These functions need a conn with a session, and overwrite the scratch memory of struct
 * mqtt_server.
 *
 * To "send" is to queue a packet in the conn's output.  `m` is always conn_state(c). */
#ifndef FRONT_MQTT_DELIVER_H
#define FRONT_MQTT_DELIVER_H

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

/* Returns true if the client may be sent one more message.  The conn must have a session.  The room
 * in the socket is not checked, but all of these must hold:
 *
 *     - The client's Receive Maximum allows another unacknowledged message.
 *     - The session has fewer flights than mqtt_flights_max(), not counting the awaited ones
 *       (cluster/awaited.h), and a free packet id.
 *     - The held output (persist/save.h) is less than 256 KiB, and includes no large payload. */
bool mqtt_may_send(const struct conn *c, const struct mqtt_conn *m);

/* Returns true if the conn is not closing, has a session, has no flights left to resend, and
 * mqtt_may_send() is true. */
bool mqtt_is_ready_for_new(const struct conn *c);

/* Sends `e` again under the packet id of `flight`; m->quota must be above 0.  If `e` is NULL, the
 * function gives the flight up instead. */
void mqtt_resend(struct conn *c, struct mqtt_conn *m, struct flight *flight, const struct entry *e);

/* Sends the retained message `e` with the RETAIN flag set, using the QoS and Subscription
 * Identifier of `subscription` alone.  The caller has checked that the topic matches. */
void mqtt_send_retained(struct conn *c, struct mqtt_conn *m, const struct entry *e,
                        const struct subscription *subscription);

/* Sets m->wants_id and m->wants_time if the properties of a CONNECT or SUBSCRIBE have the user
 * property "with", and its list names "id" or "time".  Other words are ignored. */
void mqtt_read_wanted_properties(struct mqtt_conn *m, struct str properties);

/* Sends `e` as a message of history, if subscriptions_match_history() finds a subscription of the
 * session for it.  Otherwise does nothing.  `e` must be a stored message, not a gap.  If several
 * subscriptions match, the message is sent once, and the highest of their QoS values applies.  The
 * client receives an ordinary PUBLISH; only the flight is marked as history.  RETAIN is set only
 * for a retained message whose subscription has Retain As Published. */
void mqtt_send_history(struct conn *c, struct mqtt_conn *m, const struct entry *e);

/* Sends a $SYS value (sys.h) with QoS 0, if a subscription matches the topic and the user may read
 * it.  `is_retained` sets the RETAIN flag.  The value is not a message of the log. */
void mqtt_send_sys(struct conn *c, struct str topic, struct str value, bool is_retained);

/* Sends a message of a share to the member whose conn is `c`.  `subscription` is the member's
 * subscription to the share.  `share` is the share's number, which the flight remembers.  Returns
 * that flight, or NULL if the message was sent with QoS 0 or dropped. */
const struct flight *mqtt_send_shared(struct conn *c, const struct entry *e,
                                      const struct subscription *subscription, uint32_t share);

/* Sends a message of a work group, with QoS 1 unless the subscription has QoS 0.  `group` is the
 * group's id.  `attempt` counts the deliveries of the message; a client of MQTT 5.0 receives it as
 * the user property "attempt".  The flight is not resent after a reconnect.
 *
 *     OK      the message was sent; with QoS 1, a flight now waits for PUBACK
 *     STALE   not sent: the message has expired, or is a will that was published by mistake
 *     LIMIT   not sent: the message exceeds the client's Maximum Packet Size */
MUST_USE enum err mqtt_send_work(struct conn *c, const struct entry *e,
                                 const struct subscription *subscription, uint64_t group,
                                 uint32_t attempt);

/* Handles PUBACK, PUBREC or PUBCOMP from the client.  The conn must have a session.  A PUBREC
 * without an error is answered with PUBREL, even for an unknown packet id, and its flight stays.  A
 * PUBACK, a PUBCOMP, or a PUBREC with an error ends the flight that has the same packet id, and is
 * ignored if no flight has that id.  If the end of the flight opens the window, the function sends
 * further messages before it returns.
 *
 * Returns OK, or the result of mqtt_fail() if the acknowledgement is of the wrong kind for its
 * flight.  The flight then stays. */
MUST_USE enum err mqtt_on_ack(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p);

/* Prepares the resend; mqtt_deliver() carries it out.  Call this once, when the conn has just been
 * attached to its session, even if there are no flights.  Returns the lsn from which the caller
 * must subscribe to the log.  Returns 0 if the session's position is a cursor instead of an lsn, as
 * it is after a takeover; the caller then subscribes after mqtt_session.seen (mqtt.h). */
uint64_t mqtt_begin_resend(struct mqtt_conn *m);

#endif
