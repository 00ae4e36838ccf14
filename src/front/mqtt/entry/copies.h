/* copies.h - holds acknowledgements back until other brokers have the messages.
 *
 * With the option mqtt-acks, PUBACK and PUBREC promise that several brokers have the message on
 * disk.  If the copies do not arrive within COPIES_WAIT_MS, the broker closes the connection
 * without an acknowledgement, and the client sends the message again.  A reason code would be
 * wrong here: it would tell the client that the message is not stored, and free its packet id.
 *
 * The same wait keeps messages in order when the broker closes a connection because it could not
 * store a message.  The client may resend that message at another broker, which must have the
 * earlier ones by then.  So the broker first waits for its linked peers, for up to
 * MQTT_PEER_WAIT_MS.
 *
 * A peer stores this broker's messages in their order, so a copy of the newest one implies copies
 * of all earlier ones.  A connection therefore has one wait at a time, for all of its messages that
 * are stored by then.  The waits of all connections form a queue, and a turn checks only its head:
 * 100,000 waiting clients cost no more than one. */
#ifndef FRONT_MQTT_ENTRY_COPIES_H
#define FRONT_MQTT_ENTRY_COPIES_H

#include "front/front.h"

struct mqtt_conn;

enum { COPIES_WAIT_MS = 5000 };

/* What a queued acknowledgement waits for, once the outcome of its publish is known. */
enum ack_wait {
    ACK_WAITS_NOT,
    ACK_WAITS_FOR_COPIES,
    ACK_WAITS_TO_CLOSE, /* the publish has failed; the conn is closed instead of answered */
};

struct mqtt_copies {
    struct list           requested;            /* waits that begin at the end of this turn */
    struct list           for_copies, to_close; /* running waits, the oldest first */
    struct outcome        newest; /* the last message that an MQTT client has stored here */
    struct loop_timer     timeout;
    struct lifecycle_hook hook;
    struct mono           warn_at; /* the next warning about missing copies is not logged earlier */
};

/* Initialises mqtt->copies, which owns no memory once all conns are closed. */
void mqtt_copies_init(struct mqtt_server *mqtt);
/* Returns true if mqtt-acks applies to a message with QoS 1 or 2 and these properties. */
bool mqtt_copies_are_wanted(const struct conn *c, struct str topic, bool is_retained);
/* Returns true if enough brokers are linked for the copies that mqtt-acks demands.  Otherwise it
 * logs a warning, at most once a minute. */
bool mqtt_copies_are_possible(const struct conn *c);
/* Starts the wait for the conn's first queued acknowledgement, unless the conn is waiting already.
 * mqtt_on_wait_over() follows, but never inside this call. */
void mqtt_copies_wait(struct conn *c, struct mqtt_conn *m);
/* Begins the waits that were requested in this turn, and ends those that are over. */
void mqtt_copies_turn(struct mqtt_server *mqtt);
/* Cancels the conn's wait, if it has one.  Call it before the conn's state is freed. */
void mqtt_copies_cancel(struct mqtt_conn *m);

/* Reports the end of a wait, which was for the acknowledgements with numbers below `ack_end`.  The
 * function is in publish.c. */
void mqtt_on_wait_over(struct conn *c, uint64_t ack_end, bool has_copies);

#endif
