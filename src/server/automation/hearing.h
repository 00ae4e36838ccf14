/* hearing.h - decides whether this broker would hear a device that reports.
 *
 * A broker whose cable is pulled, or whose disk is full, gets no readings, and no device is to
 * blame.  Such a broker is *deaf*, and its time does not count as silence.  A broker cannot tell a
 * pulled cable from dead peers, except by a message that a client sends after the last peer is
 * lost.  If no such message comes, each alarm reports one device after a long wait (task.c).
 *
 * A broker that misses some peer hears only a *part* of the devices, since the others may report to
 * that peer.  But the peer may as well be dead, so an alarm waits only for a limited time. */
#ifndef SERVER_AUTOMATION_HEARING_H
#define SERVER_AUTOMATION_HEARING_H

#include "base/instant.h"
#include "server/automation/uptime.h"

struct server;

enum hearing_range { HEARING_ALL, HEARING_PART, HEARING_DEAF };

/* A zeroed struct is the initial state. */
struct hearing {
    enum hearing_range range;
    uint64_t           faults;        /* a hash of the members' troubles; 0: there are none */
    struct mono        steady_at;     /* the devices have adapted to the last change of these */
    uint64_t           publish_count; /* of clients, when a peer was last heard */
    struct mono        since;         /* the end of the last deafness */
    struct uptime      earlier;       /* the times of this process before that deafness */
};

/* Call it once a second, and before a decision. */
void hearing_update(struct hearing *h, struct server *s);
/* Adds the times in which this process was not deaf. */
void hearing_add_uptime(const struct hearing *h, const struct server *s, struct uptime *u);

#endif
