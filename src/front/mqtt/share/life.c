#include "front/mqtt/share/life.h"

#include "front/mqtt/image/fields.h"

bool
share_life_is_older(const struct share_life *a, const struct share_life *b)
{
    return a->born_ms < b->born_ms || (a->born_ms == b->born_ms && a->id < b->id);
}

enum share_life_verdict
share_life_judge(const struct share_life *ours, bool has_our_sessions,
                 const struct share_life *theirs, bool has_their_sessions)
{
    if (theirs->state == SHARE_UNKNOWN || theirs->state < ours->state)
        return SHARE_LIFE_KEEP;
    if (theirs->state > ours->state)
        return SHARE_LIFE_REPLACE;
    if (ours->state == SHARE_PROPOSED)
        return SHARE_LIFE_COMBINE;
    if (ours->id == theirs->id)
        return SHARE_LIFE_MERGE;
    bool                     is_ours_older = share_life_is_older(ours, theirs);
    const struct share_life *younger       = is_ours_older ? theirs : ours;
    bool                     is_older_used = is_ours_older ? has_our_sessions : has_their_sessions;
    bool is_younger_used                   = is_ours_older ? has_their_sessions : has_our_sessions;
    bool has_older_ended                   = !is_older_used && younger->may_be_successor;
    /* Brokers without members leave the decision to those that have some.  Otherwise they could
     * pass the losing life back and forth. */
    if (has_older_ended && !is_younger_used)
        return SHARE_LIFE_KEEP;
    return is_ours_older != has_older_ended ? SHARE_LIFE_KEEP : SHARE_LIFE_REPLACE;
}

void
share_life_encode(const struct share_life *life, struct buf *b)
{
    mqtt_field_put(b, life->state);
    mqtt_field_put(b, life->born_ms);
    mqtt_field_put(b, life->id);
    mqtt_field_put(b, life->may_be_successor);
}

bool
share_life_decode(struct share_life *life, struct str *text)
{
    uint64_t state = mqtt_field_get(text);
    if (state > SHARE_ESTABLISHED)
        return false;
    life->state            = (enum share_life_state)state;
    life->born_ms          = mqtt_field_get(text);
    life->id               = mqtt_field_get(text);
    life->may_be_successor = mqtt_field_get(text) != 0;
    return true;
}
