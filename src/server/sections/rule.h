/* rule.h - a rule of a bridge or a republish section: its topics, and their names afterwards.
 *
 * In "sensors/+/# -> site7/+/raw/#", each wildcard on the right stands for the levels that the
 * corresponding wildcard on the left has matched.  So "sensors/a/b/c" becomes "site7/a/raw/b/c". */
#ifndef SERVER_BRIDGE_RULE_H
#define SERVER_BRIDGE_RULE_H

#include "base/buf.h"

/* As the QoS of a rule: each message keeps its own, or the option `qos` decides. */
enum { BRIDGE_QOS_KEEP = 3, BRIDGE_QOS_UNSET };

struct bridge_rule {
    struct str from, to; /* valid filters */
    struct str name;     /* the rule as it is written, without its QoS */
    uint8_t    qos;
};

struct bridge_rules {
    struct bridge_rule *at;
    uint32_t            count;
};

/* Parses "FILTER" or "FILTER -> FILTER", perhaps followed by " qos=N", into slices of `text`.
 * Returns NULL, or what is wrong. */
const char *bridge_rule_parse(struct str text, struct bridge_rule *rule);

/* Sets `out` to the new name of a topic that matches rule->from.  Returns false if rule->to would
 * not match that name, because it is empty, or because a wildcard has put a '$' at its start. */
bool bridge_rule_map(const struct bridge_rule *rule, struct str topic, struct buf *out);

/* Sets `out` to a filter for the new names of all topics that match both `filter` and the rule.
 * Returns false if there is no such topic. */
bool bridge_rule_map_filter(const struct bridge_rule *rule, struct str filter, struct buf *out);

/* Changes a filter so that it matches its topics with `count` more levels at their ends. */
void bridge_rule_add_levels(struct buf *filter, uint32_t count);

/* Returns the first rule that matches the topic, or NULL. */
const struct bridge_rule *bridge_rules_match(const struct bridge_rules *rules, struct str topic);

#endif
