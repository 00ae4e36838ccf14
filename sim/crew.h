/* crew.h - workers at several brokers that share a work group, while brokers, links and workers
 * fail at random: core/groups/groups.h in virtual time, with a log and an election that are simpler
 * than the real ones.
 *
 * S24  once the cluster was whole for a while, nothing that was acknowledged is given again,
 *      on whichever side of a cut that was
 * S25  unless a link was cut lately, no message is leased to two workers at a time, whoever dies:
 *      a new coordinator respects what the workers of other brokers hold
 * S26  in a whole cluster, workers do not wait while there is work: 1 s after a worker has died,
 * and 10 s after a coordinator S27  as S25: of messages that are to be done in order, each waits
 * until those of its stream before it are done, and no other is leased L13  every message is
 * acknowledged in the end */
#ifndef SIM_CREW_H
#define SIM_CREW_H

#include "sim/sim.h"

/* Adds what it looked at.  A violation ends the program, as in swarm.h. */
void crew_run(uint64_t seed, bool story, struct sim_checks *checks);

#endif
