/* types_statistics.h - decides whether the topics of a [topic] section have statistics. */
#ifndef CORE_TYPES_TYPES_STATISTICS_H
#define CORE_TYPES_TYPES_STATISTICS_H

#include "core/types/types.h"

/* A topic whose messages are to vanish early may be private. */
static inline bool
topic_rule_has_statistics(const struct topic_rule *rule)
{
    if (rule->statistics != TOPIC_STATISTICS_UNSAID)
        return rule->statistics == TOPIC_STATISTICS_YES;
    return rule->omits_lines || rule->readings_s > 0 ||
           (rule->retention_ms == 0 && rule->expire_s == 0);
}

#endif
