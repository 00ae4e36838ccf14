#include "core/topics/readable.h"

#include "base/blob.h"
#include "core/topics/alarm_topic.h"
#include "core/topics/deny.h"

bool
readable_is_denied(const struct readable *r, struct str topic)
{
    if (!r->denied)
        return false;
    struct str original = deny_original(topic);
    return deny_matches(r->denied, topic) || (alarm_topic_is_of(r->alarms, original) &&
                                              deny_matches(r->denied, alarm_topic_strip(original)));
}

bool
readable_has(const struct readable *r, struct str topic)
{
    return (!r->allowed || filters_match(r->allowed, alarm_topic_subject(r->alarms, topic))) &&
           !readable_is_denied(r, topic);
}

void
readable_drop(struct readable *r)
{
    blob_drop(r->allowed);
    blob_drop(r->denied);
    blob_drop(r->alarms);
}
