#include "cli/history/cell_time.h"

#include "cli/history/cell_number.h"
#include "cli/history/history_input.h"
#include "io/zone.h"

#include <ctype.h>
#include <stdio.h>
#include <time.h>

enum { TIME_BYTES_MAX = 100, EXCEL_DAY_OF_1970 = 25569, OFFSET_HOURS_MAX = 14 };

static const char *const order_names[DATE_ORDERS] = {"dmy", "mdy", "ymd"};

/* Ignores the case.  Inlined, a miss costs one comparison, and each time has dozens of misses. */
static inline __attribute__((always_inline)) bool
take_text(struct str *at, const char *text)
{
    const size_t n = strlen(text);
    if (at->n < n || (at->p[0] | 0x20) != ((uint8_t)text[0] | 0x20) ||
        (!(n == 1 && at->p[0] == (uint8_t)text[0]) &&
         !str_eq_nocase((struct str){at->p, n}, (struct str){(const uint8_t *)text, n})))
        return false;
    *at = (struct str){at->p + n, at->n - n};
    return true;
}

static inline bool
has_digit_at(struct str text, size_t index)
{
    return index < text.n && text.p[index] >= '0' && text.p[index] <= '9';
}

static inline __attribute__((always_inline)) void
skip_blanks(struct str *at)
{
    while (at->n > 0 && (at->p[0] == ' ' || at->p[0] >= 0xc2) &&
           (take_text(at, " ") || take_text(at, "\xc2\xa0") || take_text(at, "\xe2\x80\xaf")))
        continue;
}

/* Returns the number of digits. */
static inline size_t
take_digits(struct str *at, size_t digits_max, int *number)
{
    size_t n = 0;
    for (*number = 0; n < at->n && n < digits_max && at->p[n] >= '0' && at->p[n] <= '9'; n++)
        *number = *number * 10 + (at->p[n] - '0');
    *at = str_cut(*at, n, at->n);
    return n;
}

/* Takes a name, or at least its first three letters.  Returns its place from 1, or 0. */
static int
take_name(struct str *at, struct str names)
{
    size_t     n = 0;
    struct str name;
    while (n < at->n && (isalpha(at->p[n]) || at->p[n] >= 0x80))
        n++;
    for (int place = 1; n >= 3 && str_next_item(&names, &name); place++)
        if (str_eq_nocase(str_cut(name, 0, n), str_cut(*at, 0, n))) {
            *at = str_cut(*at, n, at->n);
            return place;
        }
    return 0;
}

/* ---- dates ---- */

static int32_t
count_days(int year, int month, int day)
{
    if (month < 1 || month > 12 || day < 1)
        return NO_DAY;
    year += year < 70 ? 2000 : year < 100 ? 1900 : 0;
    int64_t months = (year - 1970) * 12 + month - 1, days = calendar_first_day(months) + day - 1;
    return day <= 28 || days < calendar_first_day(months + 1) ? (int32_t)days : NO_DAY;
}

static bool
set_day(struct cell_time *t, int32_t day)
{
    t->day[ORDER_DMY] = t->day[ORDER_MDY] = t->day[ORDER_YMD] = day;
    return day != NO_DAY;
}

static bool
take_date(struct str *at, struct cell_time *t)
{
    const struct str months =
        STR("january,february,march,april,may,june,july,august,september,october,november,december,"
            "januar,februar,märz,april,mai,juni,juli,august,september,oktober,november,dezember");
    int    part[3];
    size_t digits[3], count = 0; /* a month's name has no digits */
    bool   has_weekday =
        !has_digit_at(*at, 0) &&
        take_name(at, STR("monday,tuesday,wednesday,thursday,friday,saturday,sunday")) > 0;
    for (; count < 3 && at->n > 0; count++) {
        t->has_dots |= count == 1 && at->p[0] == '.';
        if (count > 0 || has_weekday)
            (void)(take_text(at, "-") || take_text(at, "/") || take_text(at, ".") ||
                   take_text(at, ","));
        skip_blanks(at);
        digits[count] = take_digits(at, 9, &part[count]);
        if (count == 0 && digits[0] == 8)
            return part[0] >= 19700000 &&
                   set_day(t, count_days(part[0] / 10000, part[0] / 100 % 100, part[0] % 100));
        if (digits[count] == 0)
            part[count] = (take_name(at, months) - 1) % 12 + 1;
        else if (at->n > 0 && at->p[0] >= 'A')
            (void)(take_text(at, "st") || take_text(at, "nd") || take_text(at, "rd") ||
                   take_text(at, "th"));
        if (digits[count] == 3 || digits[count] > 4 || (digits[count] == 0 && part[count] == 0))
            return false;
    }
    if (count == 2 && digits[0] == 0 && digits[1] == 4)
        return set_day(t, count_days(part[1], part[0], 1));
    if (count < 3 || digits[2] == 0 || digits[0] + digits[1] == 0)
        return false;
    if (digits[0] == 4)
        return set_day(t, count_days(part[0], part[1], part[2]));
    t->day[ORDER_DMY] = count_days(part[2], part[1], part[0]);
    t->day[ORDER_MDY] = count_days(part[2], part[0], part[1]);
    t->day[ORDER_YMD] = digits[0] == 2 ? count_days(part[0], part[1], part[2]) : NO_DAY;
    if (digits[0] == 0 || digits[1] == 0)
        set_day(t, t->day[digits[0] == 0 ? ORDER_MDY : ORDER_DMY]);
    return digits[2] > 1 && (t->day[0] != NO_DAY || t->day[1] != NO_DAY || t->day[2] != NO_DAY);
}

/* ---- times of day ---- */

/* Takes the fraction of a second, if there is one, and returns its nanoseconds. */
static inline int
take_fraction(struct str *at)
{
    static const int factor[] = {0, 100000000, 10000000, 1000000, 100000, 10000, 1000, 100, 10, 1};
    int              digits, ignored;
    if (!take_text(at, ".") && !take_text(at, ","))
        return 0;
    const size_t count = take_digits(at, 9, &digits);
    while (has_digit_at(*at, 0))
        take_digits(at, 9, &ignored);
    return digits * factor[count];
}

static bool
take_clock(struct str *at, struct cell_time *t)
{
    int hour, minute = 0, second = 0, ns = 0;
    if (take_digits(at, 2, &hour) == 0)
        return false;
    bool has_colon = take_text(at, ":") || take_text(at, ".");
    if (take_digits(at, 2, &minute) != 2 && (has_colon || minute > 0))
        return false;
    if (take_text(at, ":") || (!has_colon && at->n > 0 && isdigit(at->p[0]))) {
        if (take_digits(at, 2, &second) != 2)
            return false;
        ns = take_fraction(at);
    }
    skip_blanks(at);
    bool is_pm = take_text(at, "pm") || take_text(at, "p.m.");
    if (is_pm ||
        (!str_starts(*at, STR("America")) && (take_text(at, "am") || take_text(at, "a.m."))))
        hour = hour > 12 ? 99 : hour % 12 + 12 * is_pm;
    (void)take_text(at, "uhr");
    t->has_clock = true;
    t->clock_ns  = ((hour * 60 + minute) * 60 + second) * 1000 * NS_PER_MS + ns;
    return minute < 60 && second <= 60 && (hour < 24 || t->clock_ns == DAY_MS * NS_PER_MS);
}

/* CST, IST and BST are missing because each has several meanings. */
bool
cell_time_parse_zone(struct str text, struct cell_time *t)
{
    static const struct {
        const char *name;
        int         hours;
    } known[] = {{"CET", 1},  {"CEST", 2}, {"MEZ", 1},  {"MESZ", 2},  {"EET", 2},
                 {"EEST", 3}, {"EST", -5}, {"EDT", -4}, {"MST", -7},  {"MDT", -6},
                 {"PST", -8}, {"PDT", -7}, {"JST", 9},  {"AEST", 10}, {"AEDT", 11}};
    int hours, minutes, ignored;
    t->has_offset = take_text(&text, "Z") || take_text(&text, "utc") || take_text(&text, "gmt");
    skip_blanks(&text);
    bool is_west = take_text(&text, "-");
    if (is_west || take_text(&text, "+") || (text.n >= 4 && isdigit(text.p[0]))) {
        t->has_offset  = take_digits(&text, 2, &hours) > 0;
        bool has_colon = take_text(&text, ":");
        if (take_digits(&text, 2, &minutes) == 1 || minutes > 59 || hours > 24)
            return false;
        if (take_text(&text, ":"))
            take_digits(&text, 2, &ignored);
        int64_t ms        = (hours * 60 + minutes) * INT64_C(60000);
        int64_t length_ms = (ms + DAY_MS - t->clock_ns / NS_PER_MS) % DAY_MS;
        t->may_be_span    = is_west && has_colon && length_ms > 0 && length_ms <= HOUR_MS;
        t->offset_ms      = is_west ? -ms : ms;
        return t->has_offset && (hours <= OFFSET_HOURS_MAX || t->may_be_span) &&
               (text.n == 0 || text.p[0] == ' ' || text.p[0] == '[');
    }
    if (t->has_offset || text.n == 0)
        return text.n == 0;
    for (size_t i = 0; i < sizeof known / sizeof *known; i++)
        if (str_eq(text, str_of(known[i].name))) {
            t->offset_ms         = known[i].hours * HOUR_MS;
            return t->has_offset = true;
        }
    t->zone = text;
    return isupper(text.p[0]) && str_index(text, ' ') == text.n &&
           (str_index(text, '/') < text.n || (text.n <= 4 && text.p[text.n - 1] == 'T'));
}

/* Reads what follows the date. */
static bool
parse_clock_and_zone(struct str at, struct cell_time *t)
{
    bool is_iso = take_text(&at, "T");
    (void)(take_text(&at, ",") || take_text(&at, "_") || take_text(&at, " at "));
    if (!t->has_clock && str_index(at, ':') <= strlen(" - 00"))
        (void)take_text(&at, " - ");
    skip_blanks(&at);
    if (at.n > 0 && isdigit(at.p[0]) && (t->has_clock || !take_clock(&at, t)))
        return false;
    skip_blanks(&at);
    if (at.n == 0)
        return true;
    if (take_text(&at, "to ") || take_text(&at, "- ") || take_text(&at, "–") ||
        take_text(&at, "bis ")) {
        /* A zone after the end of the interval also applies to its start. */
        const uint8_t *blank = memrchr(at.p, ' ', at.n);
        at                   = blank ? str_cut(at, (size_t)(blank - at.p) + 1, at.n) : STR("");
        if (at.n < 3 || isdigit(at.p[0]))
            return true;
    }
    bool is_valid = (t->has_clock || isalpha(at.p[0])) && cell_time_parse_zone(at, t);
    t->may_be_span &= !is_iso;
    return is_valid;
}

struct str
cell_time_cut_span(struct str clock)
{
    size_t dash = str_index(clock, '-');
    return dash <= strlen("10:00") && str_index(clock, ':') < dash ? str_cut(clock, 0, dash)
                                                                   : clock;
}

bool
cell_time_is_clock(struct str text)
{
    return text.n >= 4 &&
           (str_index(text, ':') <= 2 || word_find("am,pm", str_cut(text, text.n - 2, text.n))) &&
           isdigit(text.p[0]) &&
           parse_clock_and_zone(cell_time_cut_span(text), &(struct cell_time){0});
}

/* ---- whole cells ---- */

static bool
parse_with_pattern(struct str text, const char *pattern, struct cell_time *t)
{
    char      copy[TIME_BYTES_MAX + 1];
    struct tm tm = {.tm_mday = 1, .tm_year = -1};
    snprintf(copy, sizeof copy, "%.*s", STR_ARG(text));
    const char *end = strptime(copy, pattern, &tm);
    t->clock_ns     = ((tm.tm_hour * 60 + tm.tm_min) * 60 + tm.tm_sec) * 1000 * NS_PER_MS;
    t->has_clock    = strpbrk(pattern, "HIRT") != NULL;
    t->has_offset   = strstr(pattern, "%z") != NULL;
    t->offset_ms    = tm.tm_gmtoff * INT64_C(1000);
    return end && tm.tm_year >= 0 &&
           set_day(t, count_days(tm.tm_year + 1900, tm.tm_mon + 1, tm.tm_mday)) &&
           parse_clock_and_zone(str_cut(text, (size_t)(end - copy), text.n), t);
}

static bool
set_instant(struct cell_time *t, int64_t ns)
{
    t->clock_ns  = ns % (DAY_MS * NS_PER_MS);
    t->is_number = t->has_clock = true;
    return set_day(t, (int32_t)(ns / (DAY_MS * NS_PER_MS)));
}

/* Returns a negative number unless there are two digits at `index`. */
static inline int
read_pair(struct str text, size_t index)
{
    const unsigned tens = text.p[index] - (unsigned)'0', ones = text.p[index + 1] - (unsigned)'0';
    return tens <= 9 && ones <= 9 ? (int)(tens * 10 + ones) : -10000;
}

/* Large tables are written by programs, mostly as 2026-01-02 03:04:05.  The general parser gives
 * the same result for that form, but takes four times as long. */
static bool
parse_iso(struct str text, struct cell_time *t)
{
    const size_t   bytes = strlen("2026-01-02 03:04:05");
    const uint8_t *p     = text.p;
    if (text.n < bytes || p[4] != '-' || p[7] != '-' || (p[10] != ' ' && p[10] != 'T') ||
        p[13] != ':' || p[16] != ':')
        return false;
    const int year = read_pair(text, 0) * 100 + read_pair(text, 2), hour = read_pair(text, 11),
              minute = read_pair(text, 14), second = read_pair(text, 17);
    struct str rest = str_cut(text, bytes, text.n);
    if (year < 1000 || (hour | minute | second) < 0 || hour > 23 || minute > 59 || second > 59)
        return false;
    t->has_clock = true;
    t->clock_ns  = ((hour * 60 + minute) * 60 + second) * 1000 * NS_PER_MS + take_fraction(&rest);
    if (rest.n == 1 && rest.p[0] == 'Z')
        t->has_offset = true;
    else if (rest.n > 0 && (rest.p[0] != '+' || !cell_time_parse_zone(rest, t)))
        return false;
    return set_day(t, count_days(year, read_pair(text, 5), read_pair(text, 8)));
}

bool
cell_time_parse(struct str text, const char *format, struct cell_time *t)
{
    int64_t  ms;
    uint64_t whole;
    *t = (struct cell_time){0};
    if (text.n < 4 || text.n > TIME_BYTES_MAX)
        return false;
    if (!format && parse_iso(text, t))
        return true;
    *t = (struct cell_time){0};
    if (format && strchr(format, '%'))
        return parse_with_pattern(text, format, t);
    if (format && strcmp(format, "excel") == 0) {
        const struct cell_number n = cell_number_parse(text);
        double days = n.value[n.fits[MARK_POINT] ? MARK_POINT : MARK_COMMA] - EXCEL_DAY_OF_1970;
        return n.kind == CELL_NUMBER && days > 0 && days < 1e5 &&
               set_instant(t, (int64_t)(days * 86400 + 0.5) * 1000 * NS_PER_MS);
    }
    t->is_number = str_to_u64(text, &whole);
    /* As milliseconds, 202505061200 would be in 1976. */
    if (t->is_number && (text.n == 12 || text.n == 14) && str_starts(text, STR("20")) &&
        parse_with_pattern(text, text.n == 12 ? "%Y%m%d%H%M" : "%Y%m%d%H%M%S", t))
        return true;
    if (has_digit_at(text, 2) && text.n > 4 && text.p[4] != '-' && reading_parse_time(text, &ms))
        return t->has_offset = set_instant(t, history_time_ns(ms, text));
    if (text.n == strlen("2026-01") && text.p[4] == '-')
        return parse_with_pattern(text, "%Y-%m", t);
    if (!take_date(&text, t) || !parse_clock_and_zone(text, t))
        return false;
    for (int order = 0; format && order < DATE_ORDERS; order++)
        if (strcmp(format, order_names[order]) == 0)
            return set_day(t, t->day[order]);
    return true;
}

/* strptime() skips the zone of %Z, and converts the seconds of %s to local time. */
bool
cell_time_is_format(const char *format)
{
    for (int order = 0; order < DATE_ORDERS; order++)
        if (strcmp(format, order_names[order]) == 0)
            return true;
    return strcmp(format, "excel") == 0 ||
           (strchr(format, '%') && !strstr(format, "%Z") && !strstr(format, "%s"));
}
