/* The rule about the retained messages at both ends of a bridge (clients/bridges.c). */
#include "sim/whole/rules/judge.h"

/* A crash loses deferred messages, which the bridge may have sent already. */
enum {
    LOSSES = DISK_LOSSES | CRASHES | 1 << INCIDENT_FULL_DISK | 1 << INCIDENT_FAILING_DISK |
             1 << INCIDENT_FLIPPED_BIT
};

void
judge_bridges(struct judge *j)
{
    bool has_lost        = timeline_began(j->timeline, LOSSES, ANY_BROKER, 0, NEVER);
    bool has_two_runners = timeline_were_apart(j->timeline, 0, j->history->ended_at);
    bool is_damaged = timeline_began(j->timeline, 1 << INCIDENT_FLIPPED_BIT, ANY_BROKER, 0, NEVER);
    EACH_ROW(mirror, m, j->history, mirrors) {
        char way       = m->topic[strlen("bridged/")];
        bool is_unseen = m->ours[0] == '\0'
                             ? way != 'i' && (has_lost || j->history->has_retention)
                             : way == 'i' && m->theirs[0] == '\0' &&
                                   (j->history->has_emptied_far_side || has_two_runners);
        if (strcmp(m->ours, m->theirs) == 0 ||
            judge_excuses(j, EXCEPTION_damaged_without_peer, is_damaged) ||
            judge_excuses(j, EXCEPTION_absence_is_unseen, is_unseen))
            continue;
        judge_violate(j, RULE_far_side_has_our_state,
                      "%s is \"%s\" here, and \"%s\" at the far side", m->topic, m->ours,
                      m->theirs);
    }
}
