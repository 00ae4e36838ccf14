#include "base/text.h"

#include <string.h>

#define NO_BREAK_SPACE "\xc2\xa0"

bool
text_is_wide(struct str s)
{
    if (str_starts(s, STR("\xff\xfe")) || str_starts(s, STR("\xfe\xff")) ||
        str_starts(s, STR("\0\0\xfe\xff")))
        return true;
    /* An ASCII character next to a zero byte: no text in UTF-8 begins like that. */
    return s.n >= 2 && (s.p[0] == 0) != (s.p[1] == 0) && (s.p[0] | s.p[1]) < 0x80;
}

const char *
text_skip_bom(struct str *text)
{
    if (text_is_wide(*text))
        return "it is in UTF-16: save it as UTF-8";
    if (str_starts(*text, STR(TEXT_BOM)))
        *text = str_cut(*text, sizeof TEXT_BOM - 1, text->n);
    return NULL;
}

bool
text_next_line(struct str *rest, struct str *line)
{
    if (rest->n == 0)
        return false;
    size_t lf = str_index(*rest, '\n'), cr = str_index(str_cut(*rest, 0, lf), '\r');
    size_t end = cr < lf ? cr : lf;
    *line      = str_cut(*rest, 0, end);
    *rest      = str_cut(*rest, end + (cr < lf && cr + 1 == lf ? 2 : 1), rest->n);
    return true;
}

/* ---- values ---- */

static size_t
blank_at_front(struct str s)
{
    if (s.n > 0 && strchr(" \t\r\n", s.p[0]) && s.p[0] != 0)
        return 1;
    return str_starts(s, STR(NO_BREAK_SPACE)) ? sizeof NO_BREAK_SPACE - 1 : 0;
}

static bool
ends_in(struct str s, struct str end)
{
    return s.n >= end.n && str_eq(str_cut(s, s.n - end.n, s.n), end);
}

static size_t
blank_at_end(struct str s)
{
    if (s.n > 0 && blank_at_front(str_cut(s, s.n - 1, s.n)) > 0)
        return 1;
    return ends_in(s, STR(NO_BREAK_SPACE)) ? sizeof NO_BREAK_SPACE - 1 : 0;
}

struct str
text_clean_value(struct str s)
{
    static const struct {
        const char *open, *close;
    } quotes[] = {
        {"\"", "\""}, {"'", "'"}, {"\u201c", "\u201d"}, {"\u201e", "\u201c"}, {"\u2018", "\u2019"},
    };
    for (size_t n; (n = blank_at_front(s)) > 0;)
        s = str_cut(s, n, s.n);
    for (size_t n; (n = blank_at_end(s)) > 0;)
        s.n -= n;
    for (size_t i = 0; i < sizeof quotes / sizeof *quotes; i++) {
        struct str open = str_of(quotes[i].open), close = str_of(quotes[i].close);
        struct str inner = str_cut(s, open.n, s.n > close.n ? s.n - close.n : 0);
        if (s.n >= open.n + close.n && str_starts(s, open) && ends_in(s, close) &&
            !str_holds(inner, open) && !str_holds(inner, close)) /* "a", "b" is two values */
            return inner;
    }
    return s;
}

bool
text_next_item(struct str *list, struct str *item)
{
    while (list->p) {
        size_t comma = str_index(*list, ','), line = str_index(*list, '\n');
        size_t end = comma < line ? comma : line;
        *item      = text_clean_value(str_cut(*list, 0, end));
        *list      = end < list->n ? str_cut(*list, end + 1, list->n) : (struct str){NULL, 0};
        if (item->n > 0 || end == comma)
            return true; /* the caller rejects an empty item; empty lines are skipped */
    }
    return false;
}

bool
text_looks_like_list(struct str s)
{
    bool have_slashes = str_holds(s, STR(","));
    for (struct str rest = s; rest.n > 0; rest = str_cut(rest, str_index(rest, ',') + 1, rest.n))
        have_slashes &= str_index(rest, '/') < str_index(rest, ',');
    return have_slashes || str_holds(s, STR(", "));
}

/* ---- values with units ---- */

struct unit {
    const char *name; /* all spellings: "sec secs second seconds" */
    uint64_t    size;
};

static bool
is_letter(uint8_t b)
{
    return (b | 0x20) >= 'a' && (b | 0x20) <= 'z';
}

/* Returns true if `name` is one of the blank-separated `names`.  Unless `any_case` is set, names of
 * one or two letters must match in case, because M could mean months. */
static bool
is_named(struct str name, const char *names, bool any_case)
{
    for (struct str rest = str_of(names); rest.n > 0;) {
        struct str one = str_take_until(&rest, ' ');
        if (any_case || one.n > 2 ? str_eq_nocase(name, one) : str_eq(name, one))
            return true;
    }
    return false;
}

/* Parses a number and its unit, such as "1.5 hours", from the start of *s.  Sets *unit to the
 * unit's index in `table`, and *value to the quantity in the smallest unit.  Fails if that is not a
 * whole number, such as half a byte. */
static bool
take_quantity(struct str *s, const struct unit *table, unsigned count, bool any_case,
              unsigned *unit, uint64_t *value)
{
    size_t   n = 0, from;
    uint64_t whole, part = 0, parts = 1;
    while (n < s->n && byte_is_digit(s->p[n]))
        n++;
    if (!str_to_u64(str_cut(*s, 0, n), &whole))
        return false;
    if (n + 1 < s->n && s->p[n] == '.' && byte_is_digit(s->p[n + 1]))
        for (n++; n < s->n && byte_is_digit(s->p[n]); n++, parts *= 10) {
            if (parts > 100000)
                return false;
            part = part * 10 + s->p[n] - '0';
        }
    while (n < s->n && s->p[n] == ' ')
        n++;
    for (from = n; n < s->n && is_letter(s->p[n]);)
        n++;
    for (*unit = 0; *unit < count; ++*unit) {
        uint64_t size = table[*unit].size;
        if (!is_named(str_cut(*s, from, n), table[*unit].name, any_case))
            continue;
        if (whole > UINT64_MAX / size || part * size % parts != 0 ||
            whole * size > UINT64_MAX - part * size / parts)
            return false;
        *value = whole * size + part * size / parts;
        *s     = str_cut(*s, n, s->n);
        return true;
    }
    return false;
}

bool
text_to_ms(struct str s, uint64_t *ms)
{
    static const struct unit table[] = {
        {"y yr yrs year years", 31536000000}, {"mo month months", 2628000000},
        {"w week weeks", 604800000},          {"d day days", 86400000},
        {"h hr hrs hour hours", 3600000},     {"m min mins minute minutes", 60000},
        {"s sec secs second seconds", 1000},  {"ms msec msecs millisecond milliseconds", 1},
    };
    unsigned before = 0, unit;
    uint64_t one, sum = 0;
    do {
        /* Units must descend, as in 1h30m.  30m1h is either two durations or a typing error. */
        if (!take_quantity(&s, table, sizeof table / sizeof *table, false, &unit, &one) ||
            unit < before || one > UINT64_MAX - sum)
            return false;
        sum += one;
        before = unit + 1;
        while (s.n > 1 && s.p[0] == ' ')
            s = str_cut(s, 1, s.n);
    } while (s.n > 0);
    *ms = sum;
    return true;
}

bool
text_to_bytes(struct str s, uint64_t *bytes)
{
    static const struct unit table[] = {
        {"b byte bytes", 1},
        {"k kb kib", UINT64_C(1) << 10},
        {"m mb mib", UINT64_C(1) << 20},
        {"g gb gib", UINT64_C(1) << 30},
        {"t tb tib", UINT64_C(1) << 40},
    };
    unsigned unit;
    return str_to_u64(s, bytes) ||
           (take_quantity(&s, table, sizeof table / sizeof *table, true, &unit, bytes) && s.n == 0);
}

bool
text_is_unit(struct str number, struct str word)
{
    uint8_t    both[40];
    uint64_t   unused;
    struct str one = {both, number.n + 1 + word.n};
    if (one.n > sizeof both || number.n == 0 || word.n == 0 ||
        !byte_is_digit(number.p[number.n - 1]) || !is_letter(word.p[0]))
        return false;
    memcpy(both, number.p, number.n);
    both[number.n] = ' ';
    memcpy(both + number.n + 1, word.p, word.n);
    return text_to_ms(one, &unused) || text_to_bytes(one, &unused);
}

bool
text_to_flag(struct str s, bool *flag)
{
    *flag = is_named(s, "yes true on 1", true);
    return *flag || is_named(s, "no false off 0", true);
}
