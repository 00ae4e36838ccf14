/* events.h - publishes connects and disconnects to $SYS/clients/ID, with the option client-events.
 *
 * The events are ordinary stored messages, so the history of that topic says when a device was
 * offline.  A client never waits for its event: while the log is busy, events wait in a queue of up
 * to 4 MiB, and further ones are dropped. */
#ifndef FRONT_MQTT_EVENTS_H
#define FRONT_MQTT_EVENTS_H

#include "front/front.h"

struct mqtt_session;

#define MQTT_BROKER_STOPPED "broker_stopped" /* an end code (front/refusal.h) */

struct mqtt_events {
    struct buf            queue; /* a topic and a body for each event, as text fields */
    struct loop_timer     retry;
    struct mono           warning_at; /* the earliest time for the next warning of lost events */
    struct lifecycle_hook hook;

    /* A stopping broker can no longer publish when it closes its connections.  So it announces
     * their end beforehand, and publishes no events after that. */
    bool has_announced_stop;
};

void mqtt_events_init(struct mqtt_server *mqtt);

/* Publishes that the client has left with this end code, or has connected if `left_code` is NULL.
 * Does nothing without the option.  Do not call it while core's effects are being carried out. */
void mqtt_events_add(const struct mqtt_session *s, const char *left_code);

#endif
