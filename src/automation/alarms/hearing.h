/* hearing.h - decides whether this broker would hear of a device that reports.
 *
 * A broker's hearing is *impaired* while its disk is full, or while a peer that may be running is
 * out of reach or cannot serve.  A peer that has announced its stop, or whose machine refuses
 * connections, does not run (front/calm.h).  Each new fault of this kind is a *loss*.  The
 * invariant is:
 *
 *     A topic's silence counts only while the hearing is whole, or if the topic has had a message
 *     since the last loss.
 *
 * For example, the link between A and B breaks at 12:00:
 *
 *     the freezer reports to A at 12:01, and dies   A raises the alarm on time
 *     the door reports to B from 12:00 on           A suspends the door's timer
 *
 * A cannot tell this from a power cut that has hit both B and the door.  So an alarm does not blame
 * the door, but says that it is blind (blindness.h). */
#ifndef SERVER_AUTOMATION_HEARING_H
#define SERVER_AUTOMATION_HEARING_H

#include "base/instant.h"
#include "automation/alarms/uptime.h"

struct server;

/* A zeroed struct is the initial state. */
struct hearing {
    bool          is_impaired;
    uint64_t      loss_count;
    struct mono   lost_at; /* the time of the last loss */
    struct mono   since;   /* the end of the last impairment */
    struct uptime earlier; /* the times of this process before that impairment */
};

/* Call it once a second, and before a decision. */
void hearing_update(struct hearing *h, struct server *s);
/* Adds the times in which the hearing of this process was whole. */
void hearing_add_uptime(const struct hearing *h, const struct server *s, struct uptime *u);

#endif
