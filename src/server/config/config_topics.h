/* config_topics.h - the sections of the configuration file that say something of topics:
 *
 *     [topic "ticks/#"]
 *     store = no
 *
 * In the quotes \" and \\ stand for " and \. */
#ifndef SERVER_CONFIG_CONFIG_TOPICS_H
#define SERVER_CONFIG_CONFIG_TOPICS_H

#include "base/buf.h"
#include "core/types/types.h"

struct config_topics {
    struct topic_rule *rule; /* one for each section */
    bool              *said; /* something, of each */
    int               *line; /* of each section's head; 0: reload-guard keeps the rule */
    uint32_t           count;
    uint8_t           *text;        /* the filters */
    bool               has_senders; /* false: no rule has `sender = yes` */
    bool               has_events;  /* false: no rule has `cloudevents = yes` */
};

void config_topics_init(struct config_topics *t, size_t file_bytes);
/* Adds a rule for the filter of a header.  Returns NULL, or what is wrong with it. */
const char *config_topics_begin_section(struct config_topics *t, struct str escaped, int line);
/* NULL, or what is wrong with a line of section `number`. */
const char *config_topics_line(struct config_topics *t, uint32_t number, const char *name,
                               const char *value);
/* Sections that say nothing are no rules. */
void config_topics_settle(struct config_topics *t);
/* Inserts a copy of the rule at `index`.  There must be fewer than TOPIC_RULES_MAX. */
void config_topics_keep(struct config_topics *t, uint32_t index, const struct topic_rule *rule);
/* Returns the last rule that matches the topic, or NULL. */
const struct topic_rule *config_topics_find(const struct config_topics *t, struct str topic);
void                     config_topics_free(struct config_topics *t);

#endif
