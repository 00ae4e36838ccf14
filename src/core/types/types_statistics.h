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

/* Returns for how long the broker keeps single readings with these two options, which may be 0. */
static inline uint64_t
statistics_readings_ms(uint64_t readings_ms, uint64_t retention_ms)
{
    const uint64_t day_ms = 86400000, usual_ms = 30 * day_ms, endless_ms = 36500 * day_ms;
    if (readings_ms > 0)
        return readings_ms;
    return retention_ms == 0 ? endless_ms : retention_ms > usual_ms ? retention_ms : usual_ms;
}

#endif
