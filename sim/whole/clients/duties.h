/* duties.h - checks, while faults last, that one broker that is well keeps the cluster working.
 *
 * Every few seconds, each broker that is well gets an errand for each duty: a job, a message for a
 * hook, a reading that raises an alarm, a delayed message, a device that soon loses its connection,
 * and a message for a share.  Workers and members of the share wait at all brokers, so an ill
 * broker has the chance to claim work that it cannot do.
 *
 * The rule duties_resume: a broker that is well accepts each errand, and has its result within
 * 30 s.  That time starts again whenever a broker falls ill or recovers.  A broker is ill while it
 * is down, paused, cut off from a peer or at the far end of a slow link, or has any trouble with
 * its disk.  It is well once it has not been ill for CALM_MS.  If the broker that accepted an
 * errand falls ill, the others still owe the result, provided that there was time to replicate the
 * errand.
 *
 * There are three exceptions.  A broker that has joined late or has lost its log owes nothing,
 * since only ill brokers may have the users and groups.  Once a clock was set, the brokers disagree
 * on when a delayed message is due.  And a retention of seconds may remove an errand before its
 * deadline.
 *
 * Both random runs and scenarios use these clients. */
#ifndef SIM_WHOLE_CLIENTS_DUTIES_H
#define SIM_WHOLE_CLIENTS_DUTIES_H

#include "base/buf.h"

enum { DUTIES_RESUME_MS = 30000 };

/* Appends the sections that all brokers need. */
void duties_configure(struct buf *sections);
/* Starts the clients in a cluster that is whole.  They make errands until the run is finishing.
 * Call it after any other web_set_handler(). */
void troupe_duties(void);
/* Replaces DUTIES_RESUME_MS, for a fault that the promise does not cover. */
void duties_set_bound(uint32_t ms);
/* Lets these brokers count as ill between their crashes or stalls, too.  It has a bit for each. */
void duties_set_wavering(uint32_t brokers);
/* Reports the first missed errand of each duty as a violation.  Returns how many errands had their
 * deadline while a broker was ill, for the duty with the fewest. */
uint32_t duties_judge(void);

#endif
