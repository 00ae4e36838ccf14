#include "cli/args/from.h"

#include "base/check.h"
#include "base/text.h"
#include "base/when.h"

#include <ctype.h>
#include <stdio.h>
#include <time.h>

/* Returns true if `s` looks like a cursor, even a truncated one; the broker checks it properly.
 * The shortest cursor is that of an empty broker. */
static bool
may_be_cursor(struct str s)
{
    enum { SHORTEST = 15 };
    for (size_t i = 0; i < s.n; i++)
        if (!isalnum(s.p[i]) && s.p[i] != '-' && s.p[i] != '_')
            return false;
    return s.n >= SHORTEST && s.p[0] == 'A'; /* version 1 begins with 'A' */
}

/* Parses an age such as "10m" or "2 weeks ago". */
static bool
read_age(struct str s, uint64_t *ms_ago)
{
    size_t before = s.n > 4 ? s.n - 4 : 0;
    if (str_eq_nocase(str_cut(s, before, s.n), STR(" ago")))
        s = str_cut(s, 0, before);
    return text_to_ms(s, ms_ago);
}

/* Parses an age or a past moment, and returns it as an age.  Brokers of every release accept an age
 * in milliseconds, and an age is right even if the broker's clock differs from ours. */
static bool
read_time(struct str s, uint64_t *ms_ago)
{
    struct timespec t;
    struct wall     when;
    if (read_age(s, ms_ago))
        return true;
    clock_gettime(CLOCK_REALTIME, &t);
    struct wall now = {(int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000};
    if (!when_parse(s, now, &when) || when.ms > now.ms)
        return false;
    *ms_ago = (uint64_t)(now.ms - when.ms);
    return true;
}

bool
from_parse(struct buf *from, const char *given)
{
    struct str s = text_clean_value(str_of(given));
    uint64_t   ms;
    buf_reset(from);
    if (str_eq_nocase(s, STR("earliest")))
        CHECK(buf_add(from, STR("earliest")) == ERR_OK);
    else if (str_eq_nocase(s, STR("latest")) || str_eq_nocase(s, STR("now")))
        CHECK(buf_add(from, STR("latest")) == ERR_OK);
    else if (read_time(s, &ms))
        CHECK(buf_addf(from, "%llums", (unsigned long long)ms) == ERR_OK);
    else if (may_be_cursor(s))
        CHECK(buf_add(from, s) == ERR_OK);
    else
        return false;
    CHECK(buf_add(from, STR("\0")) == ERR_OK);
    return true;
}

bool
from_parse_bound(char text[FROM_BOUND_BYTES], const char *given)
{
    struct str  s  = text_clean_value(str_of(given));
    uint64_t    ms = 0;
    struct wall when;
    if (str_eq_nocase(s, STR("now")) || read_age(s, &ms))
        snprintf(text, FROM_BOUND_BYTES, "%llums", (unsigned long long)ms);
    else if (when_parse(s, (struct wall){(int64_t)time(NULL) * 1000}, &when))
        wall_text(when, text);
    else
        return false;
    return true;
}
