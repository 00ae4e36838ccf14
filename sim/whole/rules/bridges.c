/* The rule about the retained messages at both ends of a bridge (clients/bridges.c). */
#include "sim/whole/rules/losses.h"

/* Did a bit flip in this state at a broker that was short of peers?  The history does not show
 * which brokers had the state, so the absence of any one counts, from before the broker's restart
 * on. */
static bool
was_beyond_repair(const struct judge *j, const char *topic, const char *state)
{
    const struct timeline *t       = j->timeline;
    uint32_t               members = 0, damaged = 0;
    bool                   lacked_peer = false;
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++) {
        int64_t at = losses_damaged_at(j, topic, state, broker, 0),
                to = at + BOUND_damaged_without_peer;
        members += j->history->started_at[broker] != NEVER;
        if (at == NEVER)
            continue;
        damaged++;
        lacked_peer |=
            timeline_were_apart_from(t, 1u << broker, ANY_BROKER, at - CALM_MS, to) ||
            timeline_lasted(t, CRASHES | STOPS, ANY_BROKER & ~(1u << broker), at - CALM_MS, to) ||
            timeline_began(t, NEW_DISKS, ANY_BROKER, at, NEVER);
    }
    return lacked_peer || damaged == members;
}

/* Returns the mirror's states as they were before a bit flipped in the first broker's file.  The
 * mirror was read from that file, in which a message stays damaged until the broker reads it. */
static struct mirror
undo_flip(const struct judge *j, const struct mirror *m)
{
    struct mirror intact = *m;
    if (m->ours[0] == '\0' || strcmp(m->ours, m->theirs) == 0)
        return *m;
    intact.ours[strlen(m->ours) - 1] ^= 1;
    return losses_damaged_at(j, m->topic, intact.ours, 0, 0) != NEVER ? intact : *m;
}

/* Retention never removes a retained message, but it does remove the empty one that ends it. */
static bool
is_end_removed(const struct judge *j, const struct mirror *m)
{
    const struct history *h = j->history;
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++)
        if (h->started_at[broker] != NEVER &&
            timeline_after(j->timeline, m->emptied_at, h->retention_ms[broker]) <= h->ended_at)
            return true;
    return false;
}

/* The bridge may send a deferred message before it is on a disk. */
static bool
may_be_lost_here(const struct judge *j, const struct switching *s)
{
    const struct timeline *t = j->timeline;
    if (timeline_began(t, NEW_DISKS, ANY_BROKER, s->sent_at, NEVER))
        return true;
    if (!s->is_deferred)
        return false;
    int64_t taken_by = judge_find_commit_end(j, s->broker, s->sent_at + LATENCY_MS);
    int64_t stored_by =
        judge_find_commit_end(j, s->broker, taken_by + BOUND_deferred_lost_in_crash);
    return timeline_crashed(t, 1u << s->broker, s->sent_at, stored_by) ||
           timeline_lasted(t, DISK_REFUSALS, 1u << s->broker,
                           s->sent_at - BOUND_delivered_without_disk, stored_by);
}

/* Has the sending end no state, for a reason that concerns the state of the receiving end? */
static bool
is_absence_unseen(const struct judge *j, const struct mirror *m)
{
    bool comes_in = m->topic[strlen("bridged/")] == 'i';
    if ((comes_in ? m->theirs : m->ours)[0] != '\0')
        return false;
    EACH_ROW(switching, s, j->history, switchings) {
        if (s->mirror != m || strcmp(s->state, comes_in ? m->ours : m->theirs) != 0)
            continue;
        bool may_have_won = m->emptied_at != NEVER && m->emptied_at >= s->sent_at &&
                            timeline_were_apart(j->timeline, s->sent_at, j->history->ended_at);
        if (comes_in ? s->is_erased_at_far_side || may_have_won
                     : may_be_lost_here(j, s) || is_end_removed(j, m))
            return true;
    }
    return false;
}

void
judge_bridges(struct judge *j)
{
    EACH_ROW(mirror, m, j->history, mirrors) {
        struct mirror intact = undo_flip(j, m);
        if (strcmp(intact.ours, m->theirs) == 0 ||
            judge_excuses(j, EXCEPTION_damaged_without_peer,
                          was_beyond_repair(j, m->topic, intact.ours) ||
                              was_beyond_repair(j, m->topic, m->theirs)) ||
            judge_excuses(j, EXCEPTION_absence_is_unseen, is_absence_unseen(j, m)))
            continue;
        judge_violate(j, RULE_far_side_has_our_state,
                      "%s is \"%s\" here, and \"%s\" at the far side", m->topic, m->ours,
                      m->theirs);
    }
}
