/* readable.h - the topics that a client may read, in a form that other threads can use. */
#ifndef CORE_TOPICS_READABLE_H
#define CORE_TOPICS_READABLE_H

#include "core/topics/filters.h"

/* A zeroed struct allows all topics. */
struct readable {
    struct filters *allowed; /* NULL: all that `denied` does not deny */
    struct filters *denied;  /* see deny.h */
    struct filters *alarms;  /* see alarm_topic.h */
};

bool readable_has(const struct readable *r, struct str topic);
/* Returns true if a deny rule covers the topic, or the topic from which it stems. */
bool readable_is_denied(const struct readable *r, struct str topic);
/* Drops a reference of each member. */
void readable_drop(struct readable *r);

#endif
