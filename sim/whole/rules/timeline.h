/* timeline.h - answers the checker's questions about the record of the faults.
 *
 * Most exceptions ask whether one broker could know what another one had done.  The timeline
 * therefore divides a run into steps of 50 ms, and notes for each step which brokers were in
 * contact: both ran, their disks worked, and no cut or delay lay between them.  Contact returns
 * some time after a cut, since TCP has to retransmit or a broker has to dial again.
 *
 * All spans of time include both ends. */
#ifndef SIM_WHOLE_RULES_TIMELINE_H
#define SIM_WHOLE_RULES_TIMELINE_H

#include "sim/whole/rules/history.h"

enum {
    /* Without a fault, a broker has handled a client's packet after this time. */
    LATENCY_MS = 200,
    /* The cluster is calm when all faults have been over for this long.  It covers the 10 s for
     * which a broker that starts may wait for its peers. */
    CALM_MS    = 12000,
    ANY_BROKER = (1 << WORLD_BROKERS_MAX) - 1, /* as a set of brokers */
};

/* Sets of kinds of incidents. */
enum {
    CRASHES       = 1 << INCIDENT_KILL | 1 << INCIDENT_POWER_CUT,
    STOPS         = 1 << INCIDENT_STOP,
    NEW_DISKS     = 1 << INCIDENT_EMPTY_DISK | 1 << INCIDENT_OLD_DISK,
    DISK_LOSSES   = NEW_DISKS | 1 << INCIDENT_FLIPPED_BIT,
    DISK_REFUSALS = 1 << INCIDENT_FULL_DISK | 1 << INCIDENT_FAILING_DISK | 1 << INCIDENT_HUNG_DISK,
    STALLS        = 1 << INCIDENT_PAUSE | 1 << INCIDENT_SLOW_DISK | 1 << INCIDENT_HUNG_DISK,
    DISK_TROUBLES = DISK_REFUSALS | 1 << INCIDENT_SLOW_DISK,
    CLOCK_STEPS   = 1 << INCIDENT_CLOCK_STEP,
};

struct timeline;

/* The history is borrowed, and must not change any more. */
struct timeline *timeline_new(const struct history *h);
void             timeline_free(struct timeline *t);

/* Did an incident of one of these kinds begin in the span, at one of these brokers? */
bool timeline_began(const struct timeline *t, uint32_t kinds, uint32_t brokers, int64_t from,
                    int64_t to);
/* Returns when the first such incident from `from` on began, or NEVER. */
int64_t timeline_next(const struct timeline *t, uint32_t kinds, uint32_t brokers, int64_t from);
/* As timeline_began(), for CRASHES.  If a paused process crashes without running again, its crash
 * also counts from the beginning of that pause. */
bool timeline_crashed(const struct timeline *t, uint32_t brokers, int64_t from, int64_t to);
/* As timeline_began(), for an incident that overlaps the span. */
bool timeline_lasted(const struct timeline *t, uint32_t kinds, uint32_t brokers, int64_t from,
                     int64_t to);

/* Returns when `ms` have passed since `from` on the brokers' clocks, which make the leaps. */
int64_t timeline_after(const struct timeline *t, int64_t from, int64_t ms);

/* Did one of these brokers go down or start in the span? */
bool timeline_has_changed(const struct timeline *t, uint32_t brokers, int64_t from, int64_t to);
/* Were two running brokers apart, as rules.def defines it, at some time in the span? */
bool timeline_were_apart(const struct timeline *t, int64_t from, int64_t to);
/* Likewise, for one of the `brokers` and one of the `others`. */
bool timeline_were_apart_from(const struct timeline *t, uint32_t brokers, uint32_t others,
                              int64_t from, int64_t to);
/* Returns the peers with which the broker was in contact at some time in the span. */
uint32_t timeline_contacts(const struct timeline *t, uint32_t broker, int64_t from, int64_t to);
/* Did faults part these two brokers during the whole span?  Others may have relayed between them.
 */
bool timeline_stayed_parted(const struct timeline *t, uint32_t broker, uint32_t other, int64_t from,
                            int64_t to);
/* Did the broker have peers, but no contact with any of them during the whole span? */
bool timeline_was_isolated(const struct timeline *t, uint32_t broker, int64_t from, int64_t to);
/* Returns the lowest number of peers with which the broker was in contact during the span. */
uint32_t timeline_fewest_contacts(const struct timeline *t, uint32_t broker, int64_t from,
                                  int64_t to);
/* Was this broker's disk copied in the span, to become the disk of another broker? */
bool timeline_was_cloned(const struct timeline *t, uint32_t broker, int64_t from, int64_t to);
/* Were two brokers down at once, or had one lost its disk and another one its memory?  In a
 * cluster of one, the loss of the disk is enough.  What they both knew is then out of reach. */
bool timeline_were_two_down(const struct timeline *t, int64_t from, int64_t to);
/* Did a cut or a delay lie between this broker and a client at this site? */
bool timeline_was_path_slow(const struct timeline *t, uint32_t broker, uint32_t site, int64_t from,
                            int64_t to);
/* Could a fault have kept this broker from serving a client at this site? */
bool timeline_was_disturbed(const struct timeline *t, uint32_t broker, uint32_t site, int64_t from,
                            int64_t to);

/* Was there no fault in the span, nor in the CALM_MS before it? */
bool timeline_was_calm(const struct timeline *t, int64_t from, int64_t to);
/* Returns the first time at which there has been no fault for `quiet_ms`, all of it after `from`.
 */
int64_t timeline_quiet_at(const struct timeline *t, int64_t from, int64_t quiet_ms);

enum spread {
    SPREAD_REACHED,
    SPREAD_UNDER_WAY, /* the brokers have been in contact ever since, but for less than the bound */
    SPREAD_HELD_UP,   /* by a fault */
};

/* A change, such as a message or the removal of a user, was made at broker `origin` at `made_at`.
 * Has it reached `broker` at the time `at`?  It reaches a broker in three ways: after `bound_ms` of
 * contact with a broker that has it; when such a broker stops in good order; and at the broker's
 * start, if all running brokers have it and are in contact.  The loss of a disk undoes this.  It
 * does not reach a broker that is stopping, which may have closed its links. */
enum spread timeline_spread(const struct timeline *t, uint32_t origin, int64_t made_at,
                            uint32_t broker, int64_t at, int64_t bound_ms);
/* Was every disk lost that such a change had reached? */
bool timeline_is_lost(const struct timeline *t, uint32_t origin, int64_t made_at, int64_t bound_ms);

#endif
