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
 * which was published by mistake (cluster/wills.h). */
#ifndef FRONT_MQTT_DELIVER_H
#define FRONT_MQTT_DELIVER_H

#include "codec/mqtt.h"
#include "front/front.h"

struct mqtt_conn;
struct subscription;

/* Sends messages until there are no more, the socket is full, or the window is closed.  Does
 * nothing if the conn has no session. */
void mqtt_deliver(struct conn *c, struct mqtt_conn *m);

/* Returns true if the client's window has room for one more message, and not too much output is
 * held back for the disk.  The conn must have a session. */
bool mqtt_may_send(const struct conn *c, const struct mqtt_conn *m);

/* Returns true if the conn is open, has finished its resend, and mqtt_may_send() is true. */
bool mqtt_is_ready_for_new(const struct conn *c);

/* Sends a retained message with the RETAIN flag set, using the options of this subscription
 * alone. */
void mqtt_send_retained(struct conn *c, struct mqtt_conn *m, const struct entry *e,
                        const struct subscription *subscription);

/* Sends a message of history, if it matches a subscription whose history is being read. */
void mqtt_send_history(struct conn *c, struct mqtt_conn *m, const struct entry *e);

/* Sends a $SYS value (sys.h) with QoS 0, if a subscription matches the topic and the user may read
 * it.  The value is not a message of the log. */
void mqtt_send_sys(struct conn *c, struct str topic, struct str value, bool is_retained);

/* Sends a message of a shared subscription to this member.  `share` is the share's number, which
 * the flight remembers. */
void mqtt_send_shared(struct conn *c, const struct entry *e,
                      const struct subscription *subscription, uint32_t share);

/* Sends a message of a work group, with QoS 1 unless the subscription has QoS 0.  `group` is the
 * group's id, and `attempt` counts the deliveries of the message.
 *
 *     OK      the message was sent; with QoS 1, a flight now waits for PUBACK
 *     STALE   the message has expired, or is a will that was published by mistake
 *     LIMIT   the message exceeds the client's Maximum Packet Size */
MUST_USE enum err mqtt_send_work(struct conn *c, const struct entry *e,
                                 const struct subscription *subscription, uint64_t group,
                                 uint32_t attempt);

/* Handles PUBACK, PUBREC or PUBCOMP from the client, and continues delivery if that opens the
 * window. */
void mqtt_on_ack(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p);

/* Prepares the resend for a conn that has just been attached to its session.  Returns the lsn from
 * which the caller must subscribe to the log, or 0 to subscribe after the session's `seen`
 * cursor. */
uint64_t mqtt_begin_resend(struct mqtt_conn *m);

#endif
