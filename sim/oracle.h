/* oracle.h - what must hold, whatever happened.
 *
 * S invariants hold at every event, L invariants after the faults have stopped, within the time
 * given.
 *
 *   S1   the same (stream, seq) has the same bytes at every broker
 *   S2   what a broker holds of a stream is contiguous, or a named gap
 *   S3   vector, floor, epoch and stamp never fall
 *   S4   whatever was acknowledged, advertised or delivered is on disk
 *   S5   an acknowledged message survives a crash
 *   S6   acks=k means that k disks have the whole message
 *   S7   a stream belongs to one process lifetime
 *   S8   whatever is stored was published once, and was not refused
 *   S9   a broker holds everything that the messages it holds depend on
 *   S10  messages are delivered in causal order
 *   S11  numbers rise within each subscription
 *   S12  no gap is passed over in silence; a subscriber from `latest` is owed no older message
 *   S13  a cursor survives its text form; merging cursors is commutative, associative and
 *        idempotent; its size is bounded
 *   S14  Lamport stamps rise along streams and dependencies
 *   S15  brokers with equal vectors and floors have equal content and equal newest messages
 *   S16  an election token is claimed once
 *   S17  no broker acts on a token below the highest one that it accepted
 *   S18  memory budgets hold, nothing is lost from the accounts, and a step has a bounded number of
 *        effects
 *   S19  a refused frame changes nothing
 *   S20  no broker is ready before it holds what its peers announced, or gave up on it
 *   S21  a narrow uplink carries one copy
 *   S22  a deleted record does not come back
 *   S23  an acknowledged record is among the records
 *   L1   all vectors become equal: 12 s after all brokers are linked, 15 s more for what died with
 *        a disk; only a message at or below a head at which its stream has retired may be missing
 *   L2   every subscriber has everything 6 s later
 *   L3   a publish is acknowledged within 1 s, whatever the peers do
 *   L4   there is one coordinator, the highest address; a restart changes it twice at most
 *   L5   an idle cluster sends only pings, rows and HEADS at their normal rate
 *   L6   an emptied broker is rebuilt
 *   L7   nothing stays held back or waiting
 *   L8   what died with every disk that had it is named by a gap
 *   L9   after brokers have moved, all brokers that run are members, and no other address is
 *   L10  all brokers have the same records
 *
 * Checked by the simulator itself, as things are stored, answered, told to peers, delivered and
 * kept in memory: S1 - S14, S16 - S18, S20, L3.  Below: what can be told at the end alone, and what
 * is promised once faults have stopped.  A violation ends the program with the story so far and a
 * line "violated at A: S9: ...". */
#ifndef SIM_ORACLE_H
#define SIM_ORACLE_H

#include "sim/sim.h"

void oracle_check(struct sim *s);
/* L1, S15: all disks of brokers that are up hold the same. */
void oracle_level(struct sim *s);
/* S15: all brokers that are up know the newest message of a topic of all that their vectors
 * hold, also where that is gone. */
void oracle_all_newest(struct sim *s, const char *topic, bool stands);
/* S15: above their floors all that are up, and level, hold the same, or name a gap. */
void oracle_content(struct sim *s);
/* S5: what was answered OK is on that broker's disk, or retention took it. */
void oracle_acked_here(struct sim *s);
/* S15: all brokers that are up know the same newest message of a topic, this one. */
void oracle_newest(struct sim *s, const char *topic, const char *body);
/* L1 where retention differs: all that are up have the same heads with the same chains. */
void oracle_heads(struct sim *s);
/* S4: once all links are good, what is believed of peers is on their disks. */
void oracle_beliefs(struct sim *s);
/* Each publish that was answered OK is on every disk of a broker that is up, once. */
void oracle_all_acked_everywhere(struct sim *s);
/* L2, S12: a subscriber to everything was given, or told to be gone, all its broker has. */
void oracle_told_all(struct sim *s, uint32_t sub);
/* L2: a subscriber to everything from the earliest on got all that is stored, once. */
void oracle_got_everything(struct sim *s, uint32_t sub);
/* L2: all who are there and want it got it, if its broker does not store it. */
void oracle_live_everywhere(struct sim *s, uint32_t publish);
/* The subscriber got each of these bodies once: "a b c", in any order. */
void oracle_got_all(struct sim *s, uint32_t sub, const char *bodies);

/* ---- faults have stopped ---- */

/* L1, L4: runs until all are linked, level, and follow one coordinator; each within its bound. */
void oracle_settles(struct sim *s);
/* L9: runs until each broker that is up has for members those that are up, and nobody else. */
void oracle_members(struct sim *s);
/* L7: once all is level, nothing waits for anything. */
void oracle_nothing_waits(struct sim *s);
/* L4, L5: runs for 20 s, in which nothing moves and traffic is that of an idle cluster. */
void oracle_quiet(struct sim *s);
/* L4: one broker is restarted. */
void oracle_restart(struct sim *s, uint32_t i);
/* L6: one broker comes back with nothing. */
void oracle_rebuild(struct sim *s, uint32_t i);
/* L10, and S22 where no disk was lost: `deleted`. */
void oracle_records(struct sim *s, bool deleted, bool retains);
/* L8: all are linked, and what none of them has is told as a gap by each. */
void oracle_names_lost(struct sim *s);
/* S13: a cursor of who has seen all is no larger than it must be. */
void oracle_cursor_at_head(struct sim *s, uint32_t sub);

/* S19: a link of broker i brings what no sound peer says; `dice` says what. */
bool sim_bad_frame(struct sim *s, uint32_t i, uint64_t dice);

#endif
