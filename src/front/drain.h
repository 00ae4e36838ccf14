/* drain.h - handles the input that the broker has received, before its connection ends.
 *
 * Input waits for `client-rate`, for room in the log, or just for its turn.  Its sender may long be
 * gone by then, and never repeats a message with QoS 0.  So the end of a connection has to wait:
 *
 *   the socket breaks   The conn stays, and its output is discarded.  `client-rate` still limits
 * the remaining input, because no other connection is waiting. a takeover, a stop  The conn
 * *drains*: it handles what had arrived until then, ahead of `client-rate`.  The client's debt
 * grows, so its next connection waits.
 *
 * A kick, a changed user and a protocol error end a connection at once. */
#ifndef FRONT_DRAIN_H
#define FRONT_DRAIN_H

#include "front/front.h"

enum drain_cause {
    DRAIN_FOR_RECONNECT, /* the client has a new connection to this broker */
    DRAIN_FOR_MOVE,      /* it has one to another broker */
    DRAIN_FOR_STOP,
};

/* Begins or continues a drain.  Returns true if the conn may be closed, because its input is
 * handled or has waited too long for the log.  Otherwise, call it again within some milliseconds.
 * A drain lapses if nobody asks any more. */
bool conn_drain(struct conn *c, enum drain_cause cause);
/* Returns true if the broker stops, and accepts no further publish of this conn. */
bool conn_is_stopped(const struct conn *c);
/* Returns true if output no longer reaches the client, which should thus be given no messages. */
bool conn_is_broken(const struct conn *c);

#endif
