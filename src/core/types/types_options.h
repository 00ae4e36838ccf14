/* types_options.h - the options of core that the operator may change while a broker runs. */
#ifndef CORE_TYPES_TYPES_OPTIONS_H
#define CORE_TYPES_TYPES_OPTIONS_H

#include "core/types/types.h"

/* Core gets the first values in struct broker_config, and later ones with FACT_OPTIONS. */
struct broker_options {
    /* Limit of the memory for the journal's tail, which holds the newest batches of the log.  The
     * very newest batch stays even if it exceeds the limit. */
    size_t tail_bytes;
    /* How long a batch waits for a missing earlier message that no peer supplies; 0 means 10 s.  It
     * also limits how long a subscriber waits for the repair of a damaged message. */
    uint64_t causal_wait_ms;
    /* An array of `rule_count` rules that say which topics are stored and when their messages
     * expire (rules.h).  Their filters must be valid, and more than TOPIC_RULES_MAX rules fail a
     * CHECK.  Core copies them. */
    const struct topic_rule *rule;
    uint32_t                 rule_count;
    /* If set, a broker that started empty, or replaced a corrupt store, does not wait for the
     * messages and records of its peers: see ready.h and newcomer.h.  Clearing it later does not
     * resume the wait. */
    bool accept_empty;
    /* The interval of deferred commits (log/deferral.h); 0 means that nothing is deferred. */
    uint64_t sync_interval_ms;
};

#endif
