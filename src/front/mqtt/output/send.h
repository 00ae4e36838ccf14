/* send.h - writes one PUBLISH to an MQTT client, and notes its flight.
 *
 * The mqtt_send_*() functions write one message that another module has chosen.  Except for
 * mqtt_send_sys(), they require that mqtt_may_send() or mqtt_is_ready_for_new() is true.  They drop
 * a message that has expired (MQTT-3.3.2-5), that exceeds the client's Maximum Packet Size
 * (MQTT-3.1.2-25), or that is a will which was published by mistake (wills/wills.h).  Unless stated
 * otherwise, the QoS is the lower of the message's and the subscription's, and a message with QoS 1
 * or 2 gets a flight (flight.h).  These functions need a conn with a session, and overwrite the
 * scratch memory of struct mqtt_server.
 *
 * To "send" is to queue a packet in the conn's output.  `m` is always conn_state(c). */
#ifndef FRONT_MQTT_OUTPUT_SEND_H
#define FRONT_MQTT_OUTPUT_SEND_H

#include "front/mqtt/mqtt.h"
#include "front/mqtt/output/quota.h"

/* Returns true if the client may be sent one more message.  The conn must have a session.  The room
 * in the socket is not checked, but all of these must hold:
 *
 *     - The client may have another unacknowledged message (quota.h).
 *     - The session has fewer flights than mqtt_flights_max(), not counting the awaited ones
 *       (deliver/awaited.h), and a free packet id.
 *     - The held output (persist/save.h) is less than 256 KiB, and includes no large payload. */
bool mqtt_may_send(const struct conn *c, const struct mqtt_conn *m);

/* Returns true if the conn is not closing, has a session, has no flights left to resend, and
 * mqtt_may_send() is true.  The window of window.h is not checked, because it is another one for a
 * share, and does not apply to a work group. */
bool mqtt_is_ready_for_new(const struct conn *c);

/* Sets m->wants_id and its like if the properties of a CONNECT or SUBSCRIBE have the user
 * property "with", and its list names "id", "time" or "sender".  Other words are ignored. */
void mqtt_read_wanted_properties(struct mqtt_conn *m, struct str properties);

/* Sends the retained message `e` with the RETAIN flag set, using the QoS and Subscription
 * Identifier of `subscription` alone.  The caller has checked that the topic matches. */
void mqtt_send_retained(struct conn *c, struct mqtt_conn *m, const struct entry *e,
                        const struct subscription *subscription);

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

/* ---- the steps of sending, for deliver/deliver.c ---- */

/* Everything that is needed to write one PUBLISH packet. */
struct sending {
    const struct entry      *entry;
    struct mqtt_meta         meta;
    const struct mqtt_match *match;
    uint32_t                 expiry_s, share, attempt;
    uint64_t                 group;
    uint16_t                 id;
    uint8_t                  qos;
    bool                     is_resend, is_retained, is_history, was_sent_elsewhere;
    bool                     is_winner; /* with is_retained: see deliver/winners.h */
};

/* Writes the PUBLISH.  Returns false, and writes nothing, if the packet would exceed the client's
 * Maximum Packet Size (MQTT-3.1.2-24). */
bool mqtt_write_publish(struct conn *c, struct mqtt_conn *m, const struct sending *s);

/* Returns false if the message has expired (MQTT-3.3.2-5).  If it has an expiry, sets *left_s to
 * the seconds that remain (MQTT-3.3.2-6). */
bool mqtt_is_unexpired(const struct server *s, const struct entry *e, const struct mqtt_meta *meta,
                       uint32_t *left_s);

/* Sends a message for the first time, and adds a flight if its QoS is above 0.  Returns false if
 * the message exceeds the client's Maximum Packet Size. */
bool mqtt_send_new(struct conn *c, struct mqtt_conn *m, struct sending *s);

/* A message keeps the QoS of its publish, unless the subscription's QoS is lower (MQTT-3.8.4-8). */
static inline uint8_t
mqtt_lower_qos(const struct mqtt_meta *meta, uint8_t match)
{
    return meta->qos < match ? meta->qos : match;
}

#endif
