/* restart.h - what happens to the sessions of a cluster when their broker stops in good order, and
 * when it has started again (front/lifecycle.h).
 *
 * A broker that stops first sends no new messages to clients with a persistent session, and waits
 * for their outstanding acknowledgements.  Then it writes each session's exact position into its
 * record, and sends the peers a replica of each session with unfinished handshakes, whether or not
 * the client is connected.  So a client that continues at another broker misses nothing, and gets
 * nothing again that it has acknowledged.
 *
 * After a start, the saved sessions may be stale, because their clients may have moved.  Until the
 * broker has caught up, it resumes none of them, hands none over, lets none expire, and writes no
 * record.  By then it has noticed the stale ones (rival.h). */
#ifndef FRONT_MQTT_CONTROL_RESTART_H
#define FRONT_MQTT_CONTROL_RESTART_H

#include "base/list.h"
#include "front/front.h"

struct mqtt_server;

struct mqtt_restart {
    struct lifecycle_hook hook;
    /* The takeovers whose CONNECT waits until the broker has caught up, or for the log, and the
     * timer that resumes the latter (takeover.c). */
    struct list       waiting;
    struct loop_timer retry;
    /* The takeovers that wait for the other brokers' answers, and those that have them. */
    struct list asking, answered;
    /* During a stop: the serial of the last replica that was sent, and the end of the wait for its
     * acknowledgement. */
    uint64_t    awaited_serial;
    struct mono awaited_until;
    bool        has_begun_stop;
};

/* Initialises mqtt->restart, which must be zeroed, and registers its hook with the server. */
void mqtt_restart_init(struct mqtt_server *mqtt);

#endif
