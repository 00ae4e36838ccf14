/* blindness.h - makes an alarm say so when it cannot do its job.
 *
 * An alarm is *blind* while its broker's disk refuses readings, or while a topic is overdue whose
 * timer is suspended (hearing.h).  The status shows that at once.  But the owner of a freezer looks
 * at a phone, so an alarm that stays blind also publishes one state "on" about itself:
 *
 *     $alarms/NAME/$SYS/sections/alarm/NAME
 *
 * An unplugged spare publishes this state, too, since it cannot tell that it is not the last
 * broker.  Its readers need no right to the watched topics, so the state names only a filter. */
#ifndef SERVER_AUTOMATION_BLINDNESS_H
#define SERVER_AUTOMATION_BLINDNESS_H

#include <stdint.h>

#define BLINDNESS_FULL_DISK                                                                        \
    "readings are lost while the disk is full, fails or hangs, and the alarm cannot judge "        \
    "those that are refused: check the disk"
#define BLINDNESS_UNHEARD "may be reporting to a broker that is out of reach or cannot serve"

struct automaton;

/* A zeroed struct is the initial state. */
struct blindness {
    uint32_t seconds;
    char     reason[512]; /* empty unless the alarm is blind */
};

/* Call it each second while the alarm runs.  `lamport` is the broker's clock. */
void blindness_tick(struct blindness *b, struct automaton *a, uint64_t lamport);

#endif
