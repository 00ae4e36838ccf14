/* types_options.h - what the operator may change while a broker runs. */
#ifndef CORE_TYPES_TYPES_OPTIONS_H
#define CORE_TYPES_TYPES_OPTIONS_H

#include "core/types/types.h"

/* By FACT_OPTIONS. */
struct broker_options {
    size_t   tail_bytes;     /* newest messages kept in memory */
    uint64_t causal_wait_ms; /* what nobody can supply holds up so long; 0: 10 s */
    /* Which topics are stored: see rules.h.  TOPIC_RULES_MAX at most, of valid filters; copied. */
    const struct topic_rule *rule;
    uint32_t                 rule_count;
    bool                     accept_empty; /* see ready.h */
};

#endif
