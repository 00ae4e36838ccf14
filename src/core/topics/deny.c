#include "core/topics/deny.h"

#include "core/topics/filter.h"
#include "core/topics/filter_cover.h"
#include "core/topics/side_record.h"

/* Removes "$dead/GROUP/", "$again/GROUP/" or the prefix of a side record from a topic or filter.
 * Returns false if it has none.  The result may have a prefix again, since a group may work on dead
 * letters. */
static bool
strip_copy_prefix(struct str *name)
{
    bool has_more;
    if (topic_is_side_record(*name)) {
        *name = side_record_subject(*name);
        return true;
    }
    if (!str_starts(*name, STR("$dead/")) && !str_starts(*name, STR("$again/")))
        return false;
    filter_level(name, &has_more);
    filter_level(name, &has_more);
    return true;
}

struct str
deny_original(struct str name)
{
    while (strip_copy_prefix(&name))
        continue;
    return name;
}

bool
deny_matches(const struct filters *rules, struct str topic)
{
    if (!rules)
        return false;
    do {
        if (topic.n == 0 || filters_match(rules, topic))
            return true;
    } while (strip_copy_prefix(&topic));
    return false;
}

const struct str *
deny_find_covering(const struct filters *rules, struct str filter)
{
    if (filter_is_literal(filter))
        return deny_find_overlapping(rules, filter);
    for (uint32_t i = 0; rules && i < rules->count; i++)
        if (filter_covers(rules->at[i], filter))
            return &rules->at[i];
    return NULL;
}

const struct str *
deny_find_overlapping(const struct filters *rules, struct str filter)
{
    if (!rules)
        return NULL;
    do {
        for (uint32_t i = 0; i < rules->count; i++)
            if (filter_overlaps(rules->at[i], filter))
                return &rules->at[i];
        if (!strip_copy_prefix(&filter))
            return NULL;
    } while (filter.n > 0 && filter.p[0] != '+' && filter.p[0] != '#');
    /* After the prefix, a wildcard also matches "$dead", and so the copy of any topic. */
    return &rules->at[0];
}
