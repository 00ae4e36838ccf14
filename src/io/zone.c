#include "io/zone.h"

#include "base/big_endian.h"
#include "base/mem.h"
#include "base/when.h"
#include "io/file.h"
#include "base/span.h"

#include <stdio.h>
#include <time.h>

#define ZONE_FOLDER "/usr/share/zoneinfo/"

enum {
    NAME_BYTES_MAX = 64,
    FILE_BYTES_MAX = 64 << 10,
    HEAD_BYTES     = 44,
    COUNTS_AT      = 20,
    TYPE_BYTES     = 6,
    OFFSET_S_MAX   = 24 * 3600 - 1,
    THURSDAY       = 4, /* the weekday of 1970-01-01 */
};

/* A yearly change, such as "M3.5.0/2": in month 3, on its last Sunday, at 2 o'clock. */
struct change_rule {
    int64_t month, week, weekday, time_s;
};

struct change {
    int64_t at_s, offset_s;
};

struct zone {
    int64_t            first_s;              /* the offset before the first change */
    int64_t            standard_s, summer_s; /* the offsets after the last one */
    struct change_rule begin, end;           /* of summer time; month 0: there is none */
    uint32_t           count;
    struct change      change[];
};

/* ---- the calendar ---- */

/* Both functions count years from March, which puts the leap day at their end. */
enum { DAYS_OF_400_YEARS = 146097, DAYS_BEFORE_1970 = 719468, MONTHS_BEFORE_1970 = 1970 * 12 - 2 };

int64_t
calendar_first_day(int64_t month)
{
    int64_t year = time_index(month + MONTHS_BEFORE_1970, 12);
    int64_t rest = month + MONTHS_BEFORE_1970 - 12 * year;
    return 365 * year + time_index(year, 4) - time_index(year, 100) + time_index(year, 400) +
           (153 * rest + 2) / 5 - DAYS_BEFORE_1970;
}

int64_t
calendar_month_of(int64_t day)
{
    int64_t month = time_index(day * 4800, DAYS_OF_400_YEARS) + 1;
    while (calendar_first_day(month) > day)
        month--;
    return month;
}

/* ---- rules ---- */

static bool
skip(struct str *text, uint8_t c)
{
    bool is_next = text->n > 0 && text->p[0] == c;
    *text        = str_cut(*text, is_next, text->n);
    return is_next;
}

static bool
read_number(struct str *text, int64_t max, int64_t *number)
{
    size_t length = 0;
    for (*number = 0;
         length < text->n && length < 3 && text->p[length] >= '0' && text->p[length] <= '9';
         length++)
        *number = 10 * *number + (text->p[length] - '0');
    *text = str_cut(*text, length, text->n);
    return length > 0 && *number <= max;
}

/* Reads [+-]hh[:mm[:ss]]. */
static bool
read_clock(struct str *text, int64_t hours_max, int64_t *seconds)
{
    int64_t sign = skip(text, '+') || !skip(text, '-') ? 1 : -1, hours, minutes = 0, rest = 0;
    if (!read_number(text, hours_max, &hours) ||
        (skip(text, ':') && !read_number(text, 59, &minutes)) ||
        (skip(text, ':') && !read_number(text, 59, &rest)))
        return false;
    *seconds = sign * (3600 * hours + 60 * minutes + rest);
    return true;
}

static bool
skip_abbreviation(struct str *text)
{
    size_t end = 0;
    if (text->n > 0 && text->p[0] == '<')
        end = str_index(*text, '>') + 1;
    while (end < text->n && (text->p[end] | 0x20) >= 'a' && (text->p[end] | 0x20) <= 'z')
        end++;
    *text = str_cut(*text, end, text->n);
    return end > 0;
}

static bool
read_change_rule(struct str *text, struct change_rule *r)
{
    r->time_s = 2 * 3600;
    return skip(text, ',') && skip(text, 'M') && read_number(text, 12, &r->month) &&
           skip(text, '.') && read_number(text, 5, &r->week) && skip(text, '.') &&
           read_number(text, 6, &r->weekday) &&
           (!skip(text, '/') || read_clock(text, 167, &r->time_s));
}

/* The offsets of a rule count westwards. */
static void
read_rule(struct zone *z, struct str text)
{
    int64_t west_s;
    if (!skip_abbreviation(&text) || !read_clock(&text, 23, &west_s))
        return;
    z->standard_s = -west_s;
    if (!skip_abbreviation(&text))
        return;
    z->summer_s = read_clock(&text, 23, &west_s) ? -west_s : z->standard_s + 3600;
    if (!read_change_rule(&text, &z->begin) || !read_change_rule(&text, &z->end))
        z->begin.month = 0;
}

/* Returns the local seconds since 1970 at which the rule applies in the year. */
static int64_t
apply_change_rule(const struct change_rule *r, int64_t years_since_1970)
{
    int64_t month = 12 * years_since_1970 + r->month - 1, first = calendar_first_day(month);
    int64_t day = time_floor(first + THURSDAY - r->weekday + 6, 7) - THURSDAY + r->weekday;
    day += 7 * (r->week - 1);
    if (day >= calendar_first_day(month + 1))
        day -= 7;
    return day * (DAY_MS / 1000) + r->time_s;
}

static int64_t
find_offset_by_rule(const struct zone *z, int64_t s)
{
    if (z->begin.month == 0)
        return z->standard_s;
    int64_t year  = time_index(calendar_month_of(time_index(s + z->standard_s, DAY_MS / 1000)), 12);
    int64_t begin = apply_change_rule(&z->begin, year) - z->standard_s;
    int64_t end   = apply_change_rule(&z->end, year) - z->summer_s;
    bool    is_summer = begin < end ? s >= begin && s < end : s >= begin || s < end;
    return is_summer ? z->summer_s : z->standard_s;
}

/* ---- files ---- */

enum { UT_FLAGS, STANDARD_FLAGS, LEAP_SECONDS, CHANGES, TYPES, NAME_BYTES, COUNTS };

/* Reads a header, and returns the length of the block after it, or 0 if the file is too short. */
static uint64_t
read_head(struct str *file, uint64_t time_bytes, uint64_t count[COUNTS])
{
    if (file->n < HEAD_BYTES || !str_starts(*file, STR("TZif")))
        return 0;
    for (size_t i = 0; i < COUNTS; i++)
        count[i] = be_get(file->p + COUNTS_AT + 4 * i, 4);
    *file          = str_cut(*file, HEAD_BYTES, file->n);
    uint64_t bytes = count[CHANGES] * (time_bytes + 1) + count[TYPES] * TYPE_BYTES +
                     count[NAME_BYTES] + count[LEAP_SECONDS] * (time_bytes + 4) + count[UT_FLAGS] +
                     count[STANDARD_FLAGS];
    return bytes <= file->n && count[TYPES] > 0 ? bytes : 0;
}

static int64_t
read_offset(const uint8_t *types, size_t index)
{
    int64_t offset_s = (int32_t)(uint32_t)be_get(types + TYPE_BYTES * index, 4);
    return time_max(-OFFSET_S_MAX, time_min(offset_s, OFFSET_S_MAX));
}

/* A file has its changes twice, first with times of 32 bits. */
struct zone *
zone_parse(struct str file)
{
    uint64_t count[COUNTS], bytes = read_head(&file, 4, count);
    file = str_cut(file, (size_t)bytes, file.n);
    if (bytes == 0 || (bytes = read_head(&file, 8, count)) == 0)
        return NULL;
    struct zone   *z       = mem_new(sizeof *z + (size_t)count[CHANGES] * sizeof *z->change);
    const uint8_t *indexes = file.p + 8 * count[CHANGES], *types = indexes + count[CHANGES];
    z->first_s = z->standard_s = read_offset(types, 0);
    for (; z->count < count[CHANGES] && indexes[z->count] < count[TYPES]; z->count++) {
        z->standard_s = read_offset(types, indexes[z->count]);
        z->change[z->count] =
            (struct change){(int64_t)be_get(file.p + 8 * (size_t)z->count, 8), z->standard_s};
    }
    read_rule(z, str_cut(file, (size_t)bytes + 1, file.n));
    return z;
}

/* A name has no dots, so it cannot lead out of the folder. */
static bool
is_zone_name(struct str name)
{
    for (size_t i = 0; i < name.n; i++) {
        uint8_t c = name.p[i];
        if (((c | 0x20) < 'a' || (c | 0x20) > 'z') && (c < '/' || c > '9') && c != '_' &&
            c != '+' && c != '-')
            return false;
    }
    return name.n > 0 && name.n <= NAME_BYTES_MAX;
}

struct zone *
zone_open(struct str name)
{
    char        path[sizeof ZONE_FOLDER + NAME_BYTES_MAX];
    struct str  rest     = name;
    int64_t     offset_s = 0;
    struct buf  file;
    const char *why;
    bool        is_signed = name.n > 0 && (name.p[0] == '+' || name.p[0] == '-');
    if (str_eq(name, STR("UTC")) ||
        (is_signed && read_clock(&rest, 23, &offset_s) && rest.n == 0)) {
        struct zone *z = mem_new(sizeof *z);
        z->standard_s  = offset_s;
        return z;
    }
    if (!is_zone_name(name))
        return NULL;
    snprintf(path, sizeof path, ZONE_FOLDER "%.*s", STR_ARG(name));
    buf_init(&file, FILE_BYTES_MAX);
    struct zone *z = file_read(path, &file, &why) == ERR_OK ? zone_parse(buf_str(&file)) : NULL;
    buf_fini(&file);
    return z;
}

bool
zone_exists(struct str name)
{
    struct zone *z      = zone_open(name);
    bool         exists = z != NULL;
    mem_free(z);
    return exists;
}

size_t
zone_bytes(const struct zone *z)
{
    return sizeof *z + z->count * sizeof *z->change;
}

/* ---- converting ---- */

int64_t
zone_offset_ms(const struct zone *z, int64_t ms)
{
    int64_t  s   = time_index(ms, 1000);
    uint32_t low = 0, high = z ? z->count : 0;
    if (!z)
        return 0;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (z->change[middle].at_s <= s)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == z->count)
        return 1000 * find_offset_by_rule(z, s);
    return 1000 * (low == 0 ? z->first_s : z->change[low - 1].offset_s);
}

int64_t
zone_instant(const struct zone *z, int64_t local_ms)
{
    int64_t before = zone_offset_ms(z, local_ms - DAY_MS),
            after  = zone_offset_ms(z, local_ms + DAY_MS);
    if (zone_offset_ms(z, local_ms - before) == before)
        return local_ms - before;
    /* The clock was changed in between, and may have skipped this time. */
    int64_t low = local_ms - after, high = time_max(low, local_ms - before);
    while (low < high) {
        int64_t middle = low + (high - low) / 2;
        if (middle + zone_offset_ms(z, middle) >= local_ms)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

static int64_t
find_device_offset_ms(const struct zone *z, int64_t ms)
{
    time_t    seconds = (time_t)time_index(ms, 1000);
    struct tm local;
    if (z)
        return zone_offset_ms(z, ms);
    return localtime_r(&seconds, &local) ? 1000 * (int64_t)local.tm_gmtoff : 0;
}

int64_t
zone_instant_of_message(const struct zone *z, int64_t local_ms, int64_t sent_ms)
{
    int64_t before = find_device_offset_ms(z, local_ms - DAY_MS);
    int64_t after  = find_device_offset_ms(z, local_ms + DAY_MS);
    if (before == after)
        return local_ms - before;
    bool fits_before = find_device_offset_ms(z, local_ms - before) == before;
    bool fits_after  = find_device_offset_ms(z, local_ms - after) == after;
    if (fits_before != fits_after)
        return local_ms - (fits_before ? before : after);
    /* A message is late more often than a clock is fast, so the boundary is not in the middle. */
    int64_t early = local_ms - time_max(before, after), late = local_ms - time_min(before, after);
    return late - (late - early) / 4 <= sent_ms ? late : early;
}

/* The text is completed to a date and a time, and is read as UTC to get the local clock's number.
 */
struct str
zone_fix_time(const struct zone *z, struct str text, struct wall now, char room[WALL_TEXT_BYTES])
{
    char        full[NAME_BYTES_MAX];
    struct wall local;
    size_t      day_bytes = strlen("2026-01-02");
    if (!z || text.n == 0 || text.n > NAME_BYTES_MAX / 2 + 2 || when_has_zone(text))
        return text;
    bool is_yesterday = str_eq_nocase(str_cut(text, 0, strlen("yesterday")), STR("yesterday"));
    bool is_today     = str_eq_nocase(str_cut(text, 0, strlen("today")), STR("today"));
    bool has_date     = text.n >= day_bytes && text.p[4] == '-';
    wall_text((struct wall){now.ms + zone_offset_ms(z, now.ms) - (is_yesterday ? DAY_MS : 0)},
              room);
    size_t     used = has_date       ? day_bytes
                      : is_yesterday ? strlen("yesterday")
                      : is_today     ? strlen("today")
                                     : 0;
    struct str time = used == 0        ? text
                      : used == text.n ? STR("0:00")
                                       : str_cut(text, used + 1, text.n);
    snprintf(full, sizeof full, "%.10sT%.*sZ", has_date ? (const char *)text.p : room,
             STR_ARG(time));
    if (!when_parse(str_of(full), now, &local))
        return text;
    wall_text((struct wall){zone_instant(z, local.ms)}, room);
    return str_of(room);
}
