/* packets.h - the handlers of a client's packets, and the other functions that the files of this
 * folder offer each other. */
#ifndef FRONT_MQTT_ENTRY_PACKETS_H
#define FRONT_MQTT_ENTRY_PACKETS_H

#include "front/mqtt/mqtt.h"

/* ---- connection.c ---- */

/* Handles the next bytes of the client's MQTT stream, and copies those that cannot be handled yet
 * to m->in.  If a packet has to wait, this pauses the conn and still returns OK; resume() continues
 * with that packet.  On any result but OK, the server closes the conn:
 *
 *     PROTO     a packet is malformed, not allowed, or longer than the limit
 *     REFUSED   the broker refused CONNECT, or the client sent DISCONNECT
 *     LIMIT     m->in is full, because input kept arriving while the conn was paused */
MUST_USE enum err mqtt_receive(struct conn *c, struct str s);

/* The finishing() callback of struct front, called before the conn closes.  If the broker is
 * shutting down and the conn has a session, this sends DISCONNECT (MQTT 5.0 only) and detaches the
 * session, keeping its will.  Otherwise it does nothing. */
void mqtt_on_finishing(struct conn *c);

/* ---- web.c: callbacks of struct front for MQTT over WebSocket (MQTT 5.0, section 6) ---- */

/* Unwraps the WebSocket frames in `s`, passes their payload to mqtt_receive(), and answers control
 * frames.  Returns the error of mqtt_receive() if there is one, and otherwise the result of
 * websocket_receive().  On any result but OK, the server closes the conn. */
MUST_USE enum err mqtt_web_receive(struct conn *c, struct str s);

/* The leaving() callback, called just before the conn's output is sent.  Wraps each packet in
 * conn_out() in a frame, except for packets that must be held (persist/save.h).  `out` is not
 * used. */
void mqtt_web_on_flush(struct conn *c, struct buf *out);

/* Calls mqtt_on_finishing(), frames the remaining output, and ends the WebSocket. */
void mqtt_web_on_finishing(struct conn *c);

/* ---- connect.c ---- */

/* Handles a CONNECT packet.  The conn must not have a session.  This may close an older connection
 * of the same client, and publish its will.
 *
 *     OK        The conn is attached to its session, and CONNACK is written.
 *     BUSY      The packet has to wait for the login, for other brokers or for the log.  The
 *               caller leaves it in the input, and calls again from resume().
 *     REFUSED   The conn must close.  A CONNACK with the reason is written, unless the reason is
 *               that CONNACK exceeds the client's Maximum Packet Size. */
MUST_USE enum err mqtt_connect(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p);

/* Counts a refused CONNECT, and writes a CONNACK with this reason, or with the closest return code
 * before MQTT 5.0.  Writes nothing if k->version is 0, which means unknown.  `why` becomes the
 * Reason String, and may be NULL.  The text, or the whole packet, is left out if it would exceed
 * the client's Maximum Packet Size.  The caller closes the conn. */
void mqtt_refuse_connect(struct conn *c, const struct mqtt_connect *k, uint8_t reason,
                         const char *why);

/* ---- publish.c ---- */

/* Handles a PUBLISH packet: passes the message to the server, and queues its acknowledgement, which
 * is sent once its own outcome and all earlier ones are known.  The conn must have a session.
 *
 *     OK      The packet is handled.  This includes a refused message, a repeated one with
 *             QoS 2, which is acknowledged but not stored again, and one that is ignored because
 *             the broker is stopping or is about to close the conn.
 *     BUSY    The server applies back-pressure, or 16384 acknowledgements are queued.  The caller
 *             leaves the packet in the input, and calls again from resume().
 *     PROTO   The topic alias is invalid, or a client of MQTT 5.0 has exceeded the broker's
 *             Receive Maximum.  mqtt_fail() was called, and the conn must close. */
MUST_USE enum err mqtt_publish(struct conn *c, struct mqtt_conn *m, const struct mqtt_packet *p);

/* Handles a PUBREL packet: frees the packet id, and answers with PUBCOMP.  If the session outlives
 * its connection, PUBCOMP is held until the session is saved.  An unknown id is answered with
 * MQTT_PACKET_ID_UNKNOWN.  The conn must have a session. */
void mqtt_pubrel(struct conn *c, struct mqtt_conn *m, uint16_t id);

/* The answer() callback of struct front.  `ref` is the number of the publish's queued
 * acknowledgement.  Sends all acknowledgements that no longer wait for an earlier one.  Before MQTT
 * 5.0, an acknowledgement cannot report an error, so a failed publish with QoS 1 or 2 makes a
 * later resume() close the conn instead. */
void mqtt_on_publish_outcome(struct conn *c, uint64_t ref, const struct outcome *o);

/* Appends an acknowledgement to the queue, and sends nothing.  It gets the number m->ack_next,
 * which then rises by one.  So pass m->ack_next as the `ref` of server_publish(), and call this
 * afterwards.  Every publish of the conn needs an acknowledgement in the queue, even a will or a
 * publish with QoS 0, for which no packet is sent. */
void mqtt_queue_ack(struct mqtt_conn *m, struct queued_ack ack);

#endif
