/* alarm_topic.h - the topics and headers with which alarms publish their states.
 *
 * The state of the alarm NAME for TOPIC lies at "$alarms/NAME/TOPIC".  TOPIC is the state's
 * *subject*.  A state may quote a reading, so it has the rights of its subject, and is deleted
 * together with the reading.  Clients may use "$alarms/" for their own purposes, so these rules
 * apply only to names that an alarm has had. */
#ifndef CORE_TOPICS_ALARM_TOPIC_H
#define CORE_TOPICS_ALARM_TOPIC_H

#include "core/topics/filter.h"
#include "core/topics/filters.h"

#define ALARM_TOPICS "$alarms/"
/* Each state has the Lamport time of the reading that has caused it, and the id of that reading if
 * it is stored.  No client can write these lines. */
#define ALARM_STAMP_HEADER "alarm-stamp: "
#define ALARM_CAUSE_HEADER "alarm-cause: "
/* A state has this line for each other topic that its sentence may quote. */
#define ALARM_QUOTES_HEADER "alarm-quotes: "

/* Removes the first two levels from a topic or filter. */
static inline struct str
alarm_topic_strip(struct str topic)
{
    bool has_more;
    filter_level(&topic, &has_more);
    filter_level(&topic, &has_more);
    return topic;
}

/* `alarms` has the filter "$alarms/NAME/+/#" for each name, or is NULL. */
static inline bool
alarm_topic_is_of(const struct filters *alarms, struct str topic)
{
    return alarms && topic.n > 0 && topic.p[0] == '$' && filters_match(alarms, topic);
}

/* Returns the topic whose rights count: the subject of a state, and otherwise the topic itself. */
static inline struct str
alarm_topic_subject(const struct filters *alarms, struct str topic)
{
    bool has_subject = alarm_topic_is_of(alarms, topic) && alarm_topic_strip(topic).n > 0;
    return has_subject ? alarm_topic_strip(topic) : topic;
}

#endif
