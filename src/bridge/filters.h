/* filters.h - chooses the filters to which a bridge subscribes for its `in` rules.
 *
 * A broker may send a message once for each subscription that matches it.  With the rules
 * "site/alarm" and "site/#", each alarm would then be stored twice.  So the bridge subscribes only
 * to "site/#", and applies its rules to the incoming messages.
 *
 * "a/+/x" and "a/b/#" overlap, but neither covers the other.  Subscription identifiers tell their
 * copies apart.  A far side that has none gets the joint filter "a/+/#". */
#ifndef SERVER_BRIDGE_FILTERS_H
#define SERVER_BRIDGE_FILTERS_H

#include "server/sections/rule.h"

enum filters_merge { MERGE_NOTHING, MERGE_COVERED, MERGE_OVERLAPPING };

enum filter_state { FILTER_ACTIVE, FILTER_AWAITED, FILTER_REFUSED };

struct bridge_filter {
    struct buf        text;
    uint8_t           qos;       /* the highest of its rules */
    bool              is_merged; /* it stands for several rules */
    uint32_t          id;        /* a subscription identifier if it overlaps another, or else 0 */
    enum filter_state state;
};

/* A zeroed struct has no filters. */
struct bridge_filters {
    struct bridge_filter *at;
    uint32_t              count;
};

void bridge_filters_choose(struct bridge_filters *all, const struct bridge_rules *rules,
                           enum filters_merge merge);
void bridge_filters_free(struct bridge_filters *all);

#endif
