/* absence.h - with mqtt-queue-qos0 = no, a client skips the QoS 0 messages that it has missed.
 *
 * A session is a position in the log, so a returning client normally gets everything that was
 * published meanwhile.  A gate that keeps its session would then carry out old commands.
 *
 * The broker therefore notes at CONNECT which messages exist already: those in its log, and those
 * that linked peers have announced.  The connection skips them if it would get them with QoS 0.
 * Nothing has to be saved or handed over, so this also holds after a restart and at another broker.
 * Messages from the other side of a network cut are unknown at CONNECT, and count as new.
 *
 * Most clients subscribe again when they return, and must then learn the current retained messages,
 * even those that the connection skips in the log. */
#ifndef FRONT_MQTT_ABSENCE_H
#define FRONT_MQTT_ABSENCE_H

#include "front/front.h"

/* Describes the messages that a client has missed.  A zeroed struct skips nothing.  The functions
 * that may change the struct take the address of a lazy part (base/lazy.h). */
struct mqtt_absence {
    uint64_t      end_lsn;     /* the first lsn after CONNECT */
    struct vector announced;   /* the heads at CONNECT of the streams in which this broker lagged */
    uint64_t      arrived_lsn; /* the announced messages are all below this lsn; 0: not known yet */
    uint64_t retained_wait_lsn; /* retained messages wait until the connection reads at this lsn */
};

/* Call this when a CONNECT resumes a session.  It does nothing with mqtt-queue-qos0 = yes. */
void mqtt_absence_on_connect(const struct mqtt_absence **part, const struct server *s);
void mqtt_absence_fini(const struct mqtt_absence **part);

/* Returns true if the connection skips this message, provided that it would get it with QoS 0. */
bool mqtt_absence_skips(const struct mqtt_absence *a, const struct entry *e, bool is_retained);
/* Returns true if `reader` has passed all messages that the connection skips. */
bool mqtt_absence_is_passed(const struct mqtt_absence **part, const struct server *s,
                            const struct sub *reader);

/* Call this when a repeated subscription asks for retained messages while the connection reads at
 * `lsn`.  Returns the lsn below which they have to come from the store, and not through the log.
 * The session also skips the QoS 0 messages below `qos0_from_lsn`, because of a crash. */
uint64_t mqtt_absence_on_subscribe(const struct mqtt_absence **part, uint64_t lsn,
                                   uint64_t qos0_from_lsn);
/* Returns true while these retained messages have to wait, because an older message with QoS 1 or 2
 * could follow them from the log. */
bool mqtt_absence_delays_retained(const struct mqtt_absence *a, const struct sub *reader);

#endif
