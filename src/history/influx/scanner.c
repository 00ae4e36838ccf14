#include "history/influx/scanner.h"

#include "history/decode/body_fields.h"

#define SECOND_NS INT64_C(1000000000)

static uint8_t
peek(const struct influx_scanner *s, size_t ahead)
{
    return s->at + ahead < s->in.n ? s->in.p[s->at + ahead] : 0;
}

static struct str
rest_of(const struct influx_scanner *s)
{
    return str_cut(s->in, s->at, s->in.n);
}

static bool
is_letter(uint8_t c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
}

static struct influx_token
make_invalid(size_t at, const char *why)
{
    return (struct influx_token){TOKEN_INVALID, str_of(why), .at = at};
}

static void
skip_blanks(struct influx_scanner *s)
{
    for (;;) {
        uint8_t c = peek(s, 0);
        if (c == ' ' || c == '\t' || c == '\n' || c == '\r') {
            s->at++;
        } else if (c == '-' && peek(s, 1) == '-') {
            s->at += str_index(rest_of(s), '\n');
        } else if (c == '/' && peek(s, 1) == '*') {
            for (s->at += 2; s->at < s->in.n && !str_starts(rest_of(s), STR("*/"));)
                s->at++;
            s->at += s->at < s->in.n ? 2 : 0;
        } else {
            return;
        }
    }
}

/* Begins after the opening quote or slash.  A pattern keeps its escapes, except that of a slash. */
static struct influx_token
scan_quoted(struct influx_scanner *s, enum influx_token_kind kind)
{
    size_t   start = s->at - 1, bytes = 0;
    uint8_t *text  = s->room + start;
    uint8_t  quote = s->in.p[start];
    for (uint8_t c; (c = peek(s, 0)) != quote; s->at++) {
        uint8_t next = peek(s, 1);
        if (c == 0 || c == '\n')
            return make_invalid(start, kind == TOKEN_PATTERN
                                           ? "a regular expression without its closing /"
                                           : "a text without its closing quote");
        if (c == '\\' && kind == TOKEN_PATTERN && next == '/') {
            c = s->in.p[++s->at];
        } else if (c == '\\' && kind != TOKEN_PATTERN) {
            if (next != 'n' && next != '\\' && next != '"' && next != '\'')
                return make_invalid(s->at, "an unknown escape: write \\\\ for a backslash");
            c = next == 'n' ? '\n' : next;
            s->at++;
        }
        text[bytes++] = c;
    }
    s->at++;
    return (struct influx_token){kind, {text, bytes}, .at = start};
}

/* Returns false if the digits overflow; the result is then the largest number. */
static bool
scan_digits(struct influx_scanner *s, int64_t *number)
{
    bool fits = true;
    for (*number = 0; byte_is_digit(peek(s, 0)); s->at++) {
        fits    = fits && *number <= (INT64_MAX - (peek(s, 0) - '0')) / 10;
        *number = fits ? *number * 10 + (peek(s, 0) - '0') : INT64_MAX;
    }
    return fits;
}

/* Returns 0 if no unit follows.  InfluxDB has no years, but Grafana may send them. */
static int64_t
scan_unit(struct influx_scanner *s)
{
    static const struct {
        const char *name;
        int64_t     ns;
    } units[] = {{"ns", 1},
                 {"u", 1000},
                 {"µ", 1000},
                 {"ms", 1000000},
                 {"s", SECOND_NS},
                 {"m", 60 * SECOND_NS},
                 {"h", 3600 * SECOND_NS},
                 {"d", 86400 * SECOND_NS},
                 {"w", 86400 * SECOND_NS * 7},
                 {"y", 86400 * SECOND_NS * 365}};
    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
        if (str_starts(rest_of(s), str_of(units[i].name))) {
            s->at += strlen(units[i].name);
            return units[i].ns;
        }
    return 0;
}

static struct influx_token
scan_number(struct influx_scanner *s)
{
    struct influx_token t     = {.kind = TOKEN_NUMBER, .at = s->at};
    bool                fits  = scan_digits(s, &t.integer);
    int64_t             count = t.integer, unit = scan_unit(s);
    if (unit > 0) {
        t.kind    = TOKEN_DURATION;
        t.integer = 0;
    } else if (peek(s, 0) == '.') {
        s->at++;
        (void)scan_digits(s, &count);
    }
    while (unit > 0) {
        if (!fits || count > (INT64_MAX - t.integer) / unit)
            return make_invalid(t.at, "a duration of more than 292 years");
        t.integer += count * unit;
        if (!byte_is_digit(peek(s, 0)))
            break;
        fits = scan_digits(s, &count);
        unit = scan_unit(s);
    }
    t.text = str_cut(s->in, t.at, s->at);
    if (is_letter(peek(s, 0)) || (t.kind == TOKEN_DURATION && unit == 0))
        return make_invalid(t.at, "an invalid duration: write one such as 500ms, 90s, 1h30m or 7d");
    if (t.kind == TOKEN_NUMBER && !body_field_parse(t.text, &t.number))
        return make_invalid(t.at, "a number with too many digits");
    return t;
}

struct influx_token
influx_scan(struct influx_scanner *s)
{
    static const char *const pairs[] = {"!=", "<>", "<=", ">=", "=~", "!~", "::"};
    skip_blanks(s);
    size_t  start = s->at;
    uint8_t c     = peek(s, 0);
    if (start == s->in.n)
        return (struct influx_token){TOKEN_END, STR("EOF"), .at = start};
    if (byte_is_digit(c) || (c == '.' && byte_is_digit(peek(s, 1))))
        return scan_number(s);
    s->at++;
    if (c == '"' || c == '\'')
        return scan_quoted(s, c == '"' ? TOKEN_QUOTED : TOKEN_STRING);
    if (is_letter(c) || c == '$') {
        while (is_letter(peek(s, 0)) || byte_is_digit(peek(s, 0)))
            s->at++;
        return (struct influx_token){c == '$' ? TOKEN_PARAMETER : TOKEN_WORD,
                                     str_cut(s->in, start + (c == '$'), s->at), .at = start};
    }
    if (c <= ' ' || c > '~')
        return make_invalid(start, "a character that needs double quotes around its name");
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++)
        if (str_eq(str_cut(s->in, start, start + 2), str_of(pairs[i])))
            s->at++;
    return (struct influx_token){TOKEN_SYMBOL, str_cut(s->in, start, s->at), .at = start};
}

struct influx_token
influx_scan_pattern(struct influx_scanner *s)
{
    return scan_quoted(s, TOKEN_PATTERN);
}
