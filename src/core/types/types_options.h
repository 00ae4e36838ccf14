/* types_options.h - the options of core that the operator may change while a broker runs. */
#ifndef CORE_TYPES_TYPES_OPTIONS_H
#define CORE_TYPES_TYPES_OPTIONS_H

#include "core/types/types.h"

/* Core gets the first values in struct broker_config, and later ones with FACT_OPTIONS. */
struct broker_options {
    /* Limit of the memory for the journal's tail, which holds the newest batches of the log. */
    size_t tail_bytes;
    /* Longest wait for a missing earlier message that no peer has; 0 means 10 s. */
    uint64_t causal_wait_ms;
    /* An array of `rule_count` rules that say which topics are stored and when their messages
     * expire (rules.h).  There may be at most TOPIC_RULES_MAX, and their filters must be valid.
     * Core copies them. */
    const struct topic_rule *rule;
    uint32_t                 rule_count;
    /* If set, a broker that started empty does not wait for the messages and records of its peers:
     * see ready.h and newcomer.h. */
    bool accept_empty;
};

#endif
