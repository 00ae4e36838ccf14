#include "core/topics/readable.h"

#include "base/blob.h"
#include "core/topics/alarm_topic.h"
#include "core/topics/deny.h"
#include "core/topics/filter_cover.h"
#include "core/topics/side_record.h"

bool
readable_is_dollar_name(struct str name)
{
    return str_starts(name, STR("$")) && !str_starts(name, STR("$SYS")) &&
           !str_starts(name, STR("$hearsay")) && !str_starts(name, STR("$share")) &&
           !str_starts(name, STR("$CONTROL"));
}

bool
readable_has_widest_rule(const struct filters *allowed)
{
    for (uint32_t i = 0; allowed && i < allowed->count; i++)
        if (filter_covers(allowed->at[i], STR("#")))
            return true;
    return false;
}

static bool
is_allowed(const struct readable *r, struct str topic)
{
    topic = alarm_topic_subject(r->alarms, topic);
    if (!filters_match(r->allowed, topic) && !(r->allows_dollar && readable_is_dollar_name(topic)))
        return false;
    if (!topic_is_side_record(topic))
        return true;
    const struct str subject = side_record_subject(topic);
    return subject.n > 0 ? is_allowed(r, subject) : readable_has_widest_rule(r->allowed);
}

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
    return (!r->allowed || is_allowed(r, topic)) && !readable_is_denied(r, topic);
}

void
readable_drop(struct readable *r)
{
    blob_drop(r->allowed);
    blob_drop(r->denied);
    blob_drop(r->alarms);
}
