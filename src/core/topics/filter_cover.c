/* filter_cover.c - compares two topic filters level by level: see filter_cover.h. */
#include "core/topics/filter_cover.h"

#include "core/topics/filter.h"

/* A filter that begins with a wildcard matches no topic that begins with '$' (MQTT-4.7.2-1). */
static bool
misses_dollar(struct str filter, struct str other)
{
    return (filter.p[0] == '+' || filter.p[0] == '#') && other.p[0] == '$';
}

bool
filter_covers(struct str wide, struct str filter)
{
    bool wide_more = true, more = true;
    if (misses_dollar(wide, filter))
        return false;
    while (wide_more) {
        struct str want = filter_level(&wide, &wide_more);
        if (filter_level_is(want, '#'))
            return true;
        if (!more)
            return false;
        struct str have = filter_level(&filter, &more);
        if (filter_level_is(have, '#') || (!filter_level_is(want, '+') && !str_eq(want, have)))
            return false;
    }
    return !more;
}

/* A remaining "#" also matches no level at all: "a/#" matches "a". */
static bool
ends_or_matches_rest(struct str rest, bool more)
{
    return !more || str_eq(rest, STR("#"));
}

bool
filter_overlaps(struct str a, struct str b)
{
    bool a_more = true, b_more = true;
    if (misses_dollar(a, b) || misses_dollar(b, a))
        return false;
    while (a_more && b_more) {
        struct str x = filter_level(&a, &a_more), y = filter_level(&b, &b_more);
        if (filter_level_is(x, '#') || filter_level_is(y, '#'))
            return true;
        if (!filter_level_is(x, '+') && !filter_level_is(y, '+') && !str_eq(x, y))
            return false;
    }
    return ends_or_matches_rest(a, a_more) && ends_or_matches_rest(b, b_more);
}
