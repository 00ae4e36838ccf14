/* newcomer.c - an empty broker waits for the records of its cluster: see newcomer.h. */
#include "core/newcomer.h"

#include "base/trace.h"
#include "core/broker_part.h"

void
newcomer_init(struct newcomer *n, bool is_waiting, uint32_t names, struct mono now)
{
    *n = (struct newcomer){
        .is_waiting        = is_waiting,
        .has_all_addresses = names == 0,
        .listens_until     = mono_after(now, NEWCOMER_LISTEN_MS),
    };
}

struct mono
newcomer_deadline(const struct newcomer *n)
{
    return n->is_waiting ? n->listens_until : MONO_NEVER;
}

bool
broker_is_newcomer(const struct broker *b)
{
    return b->newcomer.is_waiting;
}

static bool
is_looking(const struct broker *b)
{
    uint32_t reachable = roster_reachable(&b->roster, b->now) | roster_linked(&b->roster);
    return b->newcomer.listens_until.ms != MONO_NEVER.ms || !b->newcomer.has_all_addresses ||
           (roster_members(&b->roster) & ~reachable) != 0;
}

static bool
has_records_of_cluster(const struct broker *b)
{
    uint32_t settled = 1u << ROSTER_SELF; /* members that have no more records to offer */
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        const struct compare_link *peer = &b->compare.at[i];
        if (b->link[i].state != LINK_UP)
            continue;
        if (peer->was_compared && !(peer->peer_flags & RECORDS_WAITING))
            return true;
        if (!peer->is_up || (peer->was_compared && !(peer->peer_flags & RECORDS_LOOKING)))
            settled |= 1u << b->link[i].member;
    }
    return !is_looking(b) && (roster_members(&b->roster) & ~settled) == 0;
}

void
newcomer_tick(struct broker *b)
{
    struct newcomer *n = &b->newcomer;
    if (!n->is_waiting)
        return;
    if (mono_reached(b->now, n->listens_until))
        n->listens_until = MONO_NEVER;

    if (has_records_of_cluster(b)) {
        n->is_waiting = false;
    } else if (b->ready.config.accept_empty) {
        n->is_waiting = false;
        tracef(TRACE_WARN, "accept-empty is set, so this new broker does not wait for the users of "
                           "its cluster. Take the option out again after the first start");
    }

    if (n->is_waiting) {
        b->compare.own_flags = RECORDS_WAITING | (is_looking(b) ? RECORDS_LOOKING : 0);
        compare_repeat(&b->compare, mono_after(b->now, NEWCOMER_REPEAT_MS));
    } else {
        b->compare.own_flags = 0;
        readiness_tell(b);
    }
}
