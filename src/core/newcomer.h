/* newcomer.h - a broker that starts empty waits until it has the records of its cluster.
 *
 * The users of a cluster are records.  A broker whose disk was replaced has none, and cannot tell
 * whether the cluster has none or whether they have yet to arrive.  If it served clients meanwhile,
 * a stranger could add an administrator whom all brokers would then accept.  So such a broker, a
 * newcomer, is not ready, and the server admits only its local administrator.  The server decides
 * who is a newcomer (server/access/gate.h): a broker without a cluster key never is, and one that
 * restarts during its wait goes on waiting.
 *
 * The wait ends in one of three ways:
 *  1. The newcomer has compared all records (compare.h) with a peer that is not waiting itself.
 *  2. The whole cluster is new.  The newcomer is linked with every member and has compared all
 *     records with each, and neither it nor any of them is still looking for another broker.  A
 *     newcomer is looking while a name in its options has no address, while a member is
 *     unreachable, and during its first NEWCOMER_LISTEN_MS, in which brokers that its options do
 *     not name have time to dial it.
 *  3. The operator sets the option accept-empty, at the start or with SIGHUP.
 *
 * A RECORDS frame, the answer in a comparison, says whether its sender is waiting and looking, and
 * a newcomer repeats its comparisons to learn of changes.  For example, A and B are empty, and the
 * options of each name the other.  A's options also name C, which is down.  B has compared its
 * records with A, the only broker that B's options name.  But A is still looking for C, so both go
 * on waiting.
 *
 * A peer of an older release, without the capability CAN_NEWCOMER, never says that it waits, so one
 * comparison with it ends the wait.  A linked peer without CAN_RECORDS keeps no records and thus no
 * users; it counts as compared for the second way only. */
#ifndef CORE_NEWCOMER_H
#define CORE_NEWCOMER_H

#include "core/members/roster.h"

enum {
    /* Longer than the longest pause before a running broker dials one of its members again. */
    NEWCOMER_LISTEN_MS = ROSTER_DIAL_MAX_MS + 500,
    NEWCOMER_REPEAT_MS = 500, /* longest pause between two rounds of comparisons */
};

struct broker;

struct newcomer {
    bool is_waiting;
    bool has_all_addresses; /* each broker that the options name has an address */
    /* The end of the first NEWCOMER_LISTEN_MS; MONO_NEVER once newcomer_tick() has seen it pass. */
    struct mono listens_until;
};

/* Initialises *n, which owns no memory.  `is_waiting` says whether the broker is a newcomer, and
 * `names` is the number of seeds in the peers file and in --join, whether they are host names or
 * numeric addresses.  Unless `names` is 0, the caller must set n->has_all_addresses once every seed
 * has an address. */
void newcomer_init(struct newcomer *n, bool is_waiting, uint32_t names, struct mono now);
/* Ends the wait of b->newcomer if one of the three ways applies, with a warning in the log if only
 * the third does.  When the wait ends, it tells the roster whether the broker can accept publishes
 * now.  While the wait goes on, it schedules more comparisons.  In both cases it updates the flags
 * that RECORDS frames carry.  Call it in each turn.  It does nothing if the broker is not
 * waiting. */
void newcomer_tick(struct broker *b);
/* Returns when newcomer_tick() must run even without input: at the end of the first
 * NEWCOMER_LISTEN_MS.  Returns MONO_NEVER if a tick has already seen that time pass, or if the
 * broker is not waiting.  The repeated comparisons have their own deadline, compare_deadline(). */
struct mono newcomer_deadline(const struct newcomer *n);

/* Returns true if the broker started as a newcomer and is still waiting.  Once the wait has ended,
 * it never begins again while the process runs. */
bool broker_is_newcomer(const struct broker *b);

#endif
