/* readable.h - the topics that a client may read, in a form that other threads can use. */
#ifndef CORE_TOPICS_READABLE_H
#define CORE_TOPICS_READABLE_H

#include "core/topics/filters.h"

/* A zeroed struct allows all topics. */
struct readable {
    struct filters *allowed;       /* NULL: all that `denied` does not deny */
    struct filters *denied;        /* see deny.h */
    struct filters *alarms;        /* see alarm_topic.h */
    bool            allows_dollar; /* `allowed` has the rule FILTER_DOLLAR_TOPICS */
};

/* Returns true if FILTER_DOLLAR_TOPICS covers a topic or filter.  That rule leaves out the broker's
 * own topics, and the names that Mosquitto reserves. */
bool readable_is_dollar_name(struct str name);
/* Returns true if one of these allow rules covers "#".  `allowed` may be NULL, which has none. */
bool readable_has_widest_rule(const struct filters *allowed);

bool readable_has(const struct readable *r, struct str topic);
/* Returns true if a deny rule covers the topic, or the topic from which it stems. */
bool readable_is_denied(const struct readable *r, struct str topic);
/* Drops a reference of each member. */
void readable_drop(struct readable *r);

#endif
