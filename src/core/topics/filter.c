#include "core/topics/filter.h"

#include "base/check.h"
#include "base/limits.h"
#include "base/utf8.h"
#include "core/types/types_record.h"

#include <string.h>

/* Control characters of ASCII and of Latin-1 (U+0080..U+009F), the latter as UTF-8. */
static bool
has_control(struct str s)
{
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] < 0x20 || s.p[i] == 0x7f)
            return true;
        if (s.p[i] == 0xc2 && i + 1 < s.n && s.p[i + 1] < 0xa0)
            return true;
    }
    return false;
}

static size_t
level_count(struct str s)
{
    size_t n = 1;
    for (size_t i = 0; i < s.n; i++)
        n += s.p[i] == '/';
    return n;
}

/* Printable ASCII without wildcards, and too short for too many levels: one pass for most topics.
 */
static bool
is_simple(struct str topic)
{
    return topic.n > 0 && topic.n < TOPIC_LEVELS_MAX && utf8_is_ascii_from(topic, '+' + 1);
}

const char *
topic_problem(struct str topic)
{
    if (is_simple(topic))
        return NULL;
    if (topic.n == 0)
        return "a topic must have at least one character";
    if (topic.n > TOPIC_BYTES_MAX)
        return "a topic may have at most 512 bytes";
    if (!utf8_is_valid(topic))
        return "a topic must be UTF-8";
    if (has_control(topic))
        return "a topic must not contain control characters";
    if (level_count(topic) > TOPIC_LEVELS_MAX)
        return "a topic may have at most 32 levels";
    if (str_index(topic, '+') < topic.n || str_index(topic, '#') < topic.n)
        return "publish to a topic without '+' and '#': these are for subscriptions";
    return NULL;
}

struct str
filter_level(struct str *rest, bool *more)
{
    size_t     n     = str_index(*rest, '/');
    struct str level = str_cut(*rest, 0, n);
    *more            = n < rest->n;
    *rest            = str_cut(*rest, n + 1, rest->n);
    return level;
}

static const char *
wildcard_problem(struct str filter)
{
    for (bool more = true; more;) {
        struct str level = filter_level(&filter, &more);
        if (filter_level_is(level, '#') && more)
            return "'#' may only be the last level of a filter";
        if (level.n <= 1)
            continue;
        if (str_index(level, '#') < level.n)
            return "'#' must be a level of its own in a filter";
        if (str_index(level, '+') < level.n)
            return "'+' must be a level of its own in a filter";
    }
    return NULL;
}

const char *
filter_problem(struct str filter)
{
    if (filter.n == 0)
        return "a filter must have at least one character";
    if (filter.n > TOPIC_BYTES_MAX)
        return "a filter may have at most 512 bytes";
    if (!utf8_is_valid(filter))
        return "a filter must be UTF-8";
    if (has_control(filter))
        return "a filter must not contain control characters";
    if (level_count(filter) > TOPIC_LEVELS_MAX)
        return "a filter may have at most 32 levels";
    return wildcard_problem(filter);
}

static const char internal[] =
    "topics that begin with $hearsay/ are for brokers alone: choose another one";

const char *
client_topic_problem(struct str topic)
{
    return topic_is_internal(topic) ? internal : topic_problem(topic);
}

const char *
client_filter_problem(struct str filter)
{
    return topic_is_internal(filter) ? internal : filter_problem(filter);
}

bool
filter_is_literal(struct str filter)
{
    return str_index(filter, '+') == filter.n && str_index(filter, '#') == filter.n;
}

static size_t
count_same_bytes(struct str a, struct str b)
{
    size_t same = 0, n = a.n < b.n ? a.n : b.n;
    while (same + sizeof(uint64_t) <= n && memcmp(a.p + same, b.p + same, sizeof(uint64_t)) == 0)
        same += sizeof(uint64_t);
    while (same < n && a.p[same] == b.p[same])
        same++;
    return same;
}

/* A wildcard fills a whole level, and a topic has none.  So a matching filter can differ from the
 * topic only at a wildcard, and there is no need to split the two into levels. */
bool
filter_match(struct str filter, struct str topic)
{
    if (topic.n > 0 && topic.p[0] == '$' && (filter.p[0] == '+' || filter.p[0] == '#'))
        return false;
    for (;;) {
        size_t same = count_same_bytes(filter, topic);
        if (same == filter.n)
            return same == topic.n;
        bool begins_level = same == 0 || filter.p[same - 1] == '/';
        filter            = str_cut(filter, same, filter.n);
        if (filter.p[0] == '#')
            return begins_level && filter.n == 1;
        if (filter.p[0] != '+' || !begins_level) /* "a/#" also matches "a" */
            return same == topic.n && str_eq(filter, STR("/#"));
        if (filter.n > 1 && filter.p[1] != '/')
            return false;
        while (same < topic.n && topic.p[same] != '/')
            same++;
        filter = str_cut(filter, 1, filter.n);
        topic  = str_cut(topic, same, topic.n);
    }
}

/* ---- in a sorted list ---- */

static enum names_next
go_on(struct buf *from, struct str front, struct str rest)
{
    CHECK(buf_add(from, front) == ERR_OK && buf_add(from, rest) == ERR_OK); /* without a limit */
    return NAMES_FROM;
}

/* Behind all names that begin with `front`, which ends with '/': that is followed by '0'. */
static enum names_next
go_behind(struct buf *from, struct str front)
{
    return front.n > 0 ? go_on(from, str_cut(front, 0, front.n - 1), STR("0")) : NAMES_END;
}

/* The filter wants `want` behind `front`, where the topic goes on with `rest`, which is not it. */
static enum names_next
go_to_level(struct buf *from, struct str front, struct str want, struct str rest)
{
    if (str_compare(rest, want) < 0)
        return go_on(from, front, want);
    /* "a-b" comes before "a/", though "a" is wanted.  The rest is longer: it is not `want`. */
    if (str_starts(rest, want) && rest.p[want.n] < '/') {
        go_on(from, front, want);
        return go_on(from, STR("/"), STR(""));
    }
    return go_behind(from, front);
}

enum names_next
filter_next(const void *ctx, struct str topic, struct buf *from)
{
    struct str filter = *(const struct str *)ctx, rest = topic;
    bool       filter_more = true, topic_more = true;
    if (filter_match(filter, topic))
        return NAMES_WANTED;
    if (topic.n > 0 && topic.p[0] == '$' && (filter.p[0] == '+' || filter.p[0] == '#'))
        return go_on(from, STR("%"), STR("")); /* '$' + 1 */
    while (filter_more && topic_more) {
        struct str front = str_cut(topic, 0, topic.n - rest.n), here = rest;
        struct str want = filter_level(&filter, &filter_more);
        struct str have = filter_level(&rest, &topic_more);
        if (!filter_level_is(want, '+') && !str_eq(want, have))
            return go_to_level(from, front, want, here);
    }
    if (!filter_more) /* the topic has more levels, as all have that begin so */
        return go_behind(from, str_cut(topic, 0, topic.n - rest.n));
    return go_on(from, topic, STR(" ")); /* too few levels: the next name may have more */
}
