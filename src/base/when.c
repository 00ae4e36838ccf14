#include "base/when.h"

#include "base/text.h"

#include <time.h>

enum { MS = 1000 };

/* If *at begins with `word`, in upper or lower case, removes the word and returns true. */
static bool
take_word(struct str *at, struct str word)
{
    if (!str_eq_nocase(str_cut(*at, 0, word.n), word))
        return false;
    *at = str_cut(*at, word.n, at->n);
    return true;
}

/* Parses a number of exactly `digits` digits that is no larger than `most`. */
static bool
take_number(struct str *at, size_t digits, uint64_t most, int *number)
{
    uint64_t n;
    if (at->n < digits || !str_to_u64(str_cut(*at, 0, digits), &n) || n > most)
        return false;
    *number = (int)n;
    *at     = str_cut(*at, digits, at->n);
    return true;
}

/* 2026-01-02 */
static bool
take_date(struct str *at, struct tm *day)
{
    int year, month;
    if (!take_number(at, 4, 9999, &year) || !take_word(at, STR("-")) ||
        !take_number(at, 2, 12, &month) || !take_word(at, STR("-")) ||
        !take_number(at, 2, 31, &day->tm_mday))
        return false;
    day->tm_year   = year - 1900;
    day->tm_mon    = month - 1;
    struct tm same = *day;
    return timegm(&same) != -1 && same.tm_mon == day->tm_mon && same.tm_mday == day->tm_mday;
}

/* Drops what is less than a millisecond. */
static bool
take_fraction(struct str *at, int *ms)
{
    size_t digits = 0;
    for (int unit = 100; digits < at->n && at->p[digits] >= '0' && at->p[digits] <= '9'; unit /= 10)
        *ms += unit * (at->p[digits++] - '0');
    *at = str_cut(*at, digits, at->n);
    return digits > 0;
}

/* 14:30, 14:30:05, 14:30:05.678.  A leap second counts as the first second of the next minute. */
static bool
take_time(struct str *at, struct tm *day, int *ms)
{
    if (!take_number(at, str_index(*at, ':'), 23, &day->tm_hour) || !take_word(at, STR(":")) ||
        !take_number(at, 2, 59, &day->tm_min))
        return false;
    if (!take_word(at, STR(":")))
        return true;
    if (!take_number(at, 2, 60, &day->tm_sec))
        return false;
    return !take_word(at, STR(".")) || take_fraction(at, ms);
}

/* Parses Z or an offset such as +01:00.  An offset is stored in *offset_s, as seconds ahead of
 * UTC.  A blank stands for the '+', because the query of a URL turns it into one. */
static bool
take_zone(struct str *at, int *offset_s)
{
    int  hours, minutes;
    bool west = at->n > 0 && at->p[0] == '-';
    if (take_word(at, STR("Z")))
        return true;
    if (!(west ? take_word(at, STR("-")) : take_word(at, STR("+")) || take_word(at, STR(" "))) ||
        !take_number(at, 2, 23, &hours))
        return false;
    take_word(at, STR(":"));
    if (!take_number(at, 2, 59, &minutes))
        return false;
    *offset_s = (hours * 60 + minutes) * 60 * (west ? -1 : 1);
    return true;
}

bool
when_parse(struct str s, struct wall now, struct wall *when)
{
    time_t    seconds = (time_t)(now.ms / MS);
    int       ms = 0, offset_s = 0;
    struct tm day;
    if (when_is_now(s)) {
        *when = now;
        return true;
    }
    localtime_r(&seconds, &day);
    day.tm_hour = day.tm_min = day.tm_sec = 0;
    day.tm_isdst                          = -1;

    bool has_day = take_word(&s, STR("today"));
    if (!has_day && take_word(&s, STR("yesterday"))) {
        day.tm_mday--;
        has_day = true;
    }
    if (!has_day && s.n > 4 && s.p[4] == '-') {
        if (!take_date(&s, &day))
            return false;
        has_day = true;
    }
    bool has_time = !has_day || s.n > 0;
    if (has_day && has_time && !take_word(&s, STR(" ")) && !take_word(&s, STR("T")))
        return false;
    if (has_time && !take_time(&s, &day, &ms))
        return false;
    bool is_local = s.n == 0;
    if (!is_local && (!take_zone(&s, &offset_s) || s.n > 0))
        return false;
    seconds = is_local ? mktime(&day) : timegm(&day) - offset_s;
    *when   = (struct wall){(int64_t)seconds * MS + ms};
    return true;
}

bool
when_has_zone(struct str text)
{
    bool has_zone = text.n > 0 && (text.p[text.n - 1] | 0x20) == 'z';
    for (size_t i = sizeof "2026-01-02T"; i < text.n; i++)
        has_zone = has_zone || text.p[i] == '+' || text.p[i] == '-' || text.p[i] == ' ';
    return when_is_now(text) || (has_zone && text.n > 10 && text.p[4] == '-');
}

bool
when_is_now(struct str text)
{
    return str_eq_nocase(text, STR("now"));
}

bool
when_parse_past(struct str s, struct wall now, struct wall *when)
{
    uint64_t ago_ms;
    if (!text_to_ms(s, &ago_ms))
        return when_parse(s, now, when);
    when->ms = ago_ms < (uint64_t)now.ms ? now.ms - (int64_t)ago_ms : 0;
    return true;
}
