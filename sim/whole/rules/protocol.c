/* The rules about single packets.  The clients try them with scripted exchanges, called probes, and
 * also record each packet that they cannot accept as a failed probe that takes no time. */
#include "sim/whole/rules/judge.h"

void
judge_protocol(struct judge *j)
{
    EACH_ROW(probe, p, j->history, probes) {
        if (p->failure[0] == '\0')
            continue;
        /* A fault may end an exchange, and a broker whose disk fails may drop one of its messages.
         */
        if (p->is_interrupted ? !timeline_was_calm(j->timeline, p->began_at, p->ended_at)
                              : p->ended_at > p->began_at &&
                                    timeline_was_disturbed(j->timeline, p->broker, SITE_OUTSIDE,
                                                           p->began_at, p->ended_at))
            continue;
        judge_violate(j, p->rule, "%c at %.3f: %s", LETTER(p->broker), SECONDS(p->ended_at),
                      p->failure);
    }
}
