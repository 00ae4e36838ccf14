#include "core/members/health.h"

static bool
has_much_faster_peer(const struct health_facts *f)
{
    uint64_t factor = f->was_slow ? HEALTH_RETURN_FACTOR : HEALTH_YIELD_FACTOR;
    return f->has_steady_peer && factor * f->peer_sync_ms <= f->sync_ms;
}

static enum illness
find_illness(const struct health_facts *f)
{
    if (f->disk != HEALTH_DISK_WORKS || f->disk_hangs)
        return ILLNESS_NO_STORE;
    if (f->is_behind_able_peer)
        return ILLNESS_BEHIND;
    if (f->keeps_stalling && f->has_steady_peer)
        return ILLNESS_STALLING;
    return f->has_slow_syncs && has_much_faster_peer(f) ? ILLNESS_SLOW : ILLNESS_NONE;
}

/* Disk problems come first, because missing messages cannot be stored without a disk.  A load
 * balancer cuts the clients of a broker that is not ready.  So a hanging disk is a reason only if
 * they can do better: at the member to which this broker has given way, or perhaps at one that is
 * out of its reach or has just started. */
static enum readiness_kind
find_readiness(const struct health_facts *f)
{
    bool is_full = f->disk == HEALTH_DISK_FULL;
    if (f->is_stopping)
        return READINESS_STOPPING;
    if (f->disk == HEALTH_DISK_FAILS || (f->disk_hangs && (is_full || f->has_member_in_doubt)))
        return READINESS_DISK;
    if (is_full && (!f->has_caught_up || f->has_able_peer))
        return READINESS_FULL;
    if (f->is_newcomer)
        return READINESS_NEWCOMER;
    if (!f->has_caught_up)
        return f->has_link ? READINESS_CATCHING_UP : READINESS_SEEKING;
    if (f->lacks_stream)
        return READINESS_STREAMS;
    return f->is_behind_able_peer ? READINESS_BEHIND : READINESS_READY;
}

struct health
health_judge(const struct health_facts *f)
{
    struct health h         = {.kind = find_readiness(f), .illness = find_illness(f)};
    bool          can_store = f->disk == HEALTH_DISK_WORKS && !f->is_newcomer && !f->lacks_stream;
    h.is_able               = f->has_caught_up && can_store && h.illness == ILLNESS_NONE;
    h.accepts_publishes     = can_store && !f->is_stopping && h.kind != READINESS_DISK;
    h.is_overdue            = f->is_overdue && f->has_slow_syncs && has_much_faster_peer(f);
    bool must_hand_over = f->is_behind_able_peer || h.illness == ILLNESS_STALLING || h.is_overdue;
    h.is_relieved       = f->disk == HEALTH_DISK_WORKS ? must_hand_over : f->has_able_peer;
    return h;
}
