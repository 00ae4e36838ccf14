#include "cli/history/cell_number.h"

#include "history/decode/reading.h"

#include <ctype.h>
#include <float.h>
#include <stdio.h>
#include <stdlib.h>

enum { NUMBER_BYTES_MAX = 96, UNIT_BYTES_MAX = 16 };

int
word_find(const char *list, struct str word)
{
    for (int place = 1; *list != '\0'; place++) {
        const char *end = strchrnul(list, ',');
        if ((size_t)(end - list) == word.n &&
            str_eq_nocase((struct str){(const uint8_t *)list, word.n}, word))
            return place;
        list = end + (*end == ',');
    }
    return 0;
}

/* ---- units ---- */

struct scale {
    const char *name, *base;
    double      factor;
};

struct unit
unit_parse(struct str name)
{
    static const struct scale prefixes[] = {
        {"k", "", 1e3},     {"K", "", 1e3},    {"M", "", 1e6},     {"G", "", 1e9},
        {"T", "", 1e12},    {"h", "", 100},    {"c", "", 1e-2},    {"m", "", 1e-3},
        {"µ", "", 1e-6},    {"μ", "", 1e-6},   {"Ki", "", 0x1p10}, {"Mi", "", 0x1p20},
        {"Gi", "", 0x1p30}, {"Ti", "", 0x1p40}};
    static const struct scale others[] = {
        {"min", "s", 60},     {"mins", "s", 60},     {"h", "s", 3600},      {"sec", "s", 1},
        {"kwh", "Wh", 1e3},   {"KWH", "Wh", 1e3},    {"kw", "W", 1e3},      {"l", "L", 1},
        {"ml", "L", 1e-3},    {"m³", "L", 1e3},      {"m3", "L", 1e3},      {"C", "°C", 1},
        {"℃", "°C", 1},       {"hour", "s", 3600},   {"hours", "s", 3600},  {"day", "s", 86400},
        {"days", "s", 86400}, {"week", "s", 604800}, {"weeks", "s", 604800}};
    for (size_t i = 0; name.n > 0 && i < sizeof others / sizeof *others; i++)
        if (name.p[0] == (uint8_t)others[i].name[0] && str_eq(name, str_of(others[i].name)))
            return (struct unit){name, str_of(others[i].base), others[i].factor};
    for (size_t i = 0; name.n > 1 && i < sizeof prefixes / sizeof *prefixes; i++) {
        const struct str prefix = str_of(prefixes[i].name), base = str_cut(name, prefix.n, name.n);
        if (str_starts(name, prefix) &&
            word_find("W,Wh,V,A,Ah,VA,VAh,var,varh,J,Hz,Ω,Pa,bar,g,m,L,s,B,B/s,bit,bit/s,bps",
                      base))
            return (struct unit){name, base, prefixes[i].factor};
    }
    return (struct unit){name, name, 1};
}

bool
unit_is_synonym(struct str a, struct str b)
{
    static const char *const groups[] = {"hPa,mbar",
                                         "lx,lux",
                                         "%,%RH,percent",
                                         "°C,C,℃,degC,Celsius",
                                         "°F,F,℉,degF,Fahrenheit",
                                         "€,EUR",
                                         "$,USD",
                                         "km/h,kmh,kph",
                                         "Ω,Ω,Ohm",
                                         "m²,m2",
                                         "lb,lbs",
                                         "W,watt,watts",
                                         "V,volt,volts",
                                         "µg/m³,μg/m³,ug/m³,µg/m3,μg/m3,ug/m3"};
    if (a.n == 0 || b.n == 0 || str_eq(a, b))
        return false;
    for (size_t i = 0; i < sizeof groups / sizeof *groups; i++)
        if (word_find(groups[i], a) && word_find(groups[i], b))
            return true;
    return false;
}

bool
unit_is_known(struct str name)
{
    uint8_t text[UNIT_BYTES_MAX + 2] = "1 ";
    double  value;
    if (name.n == 0 || name.n > UNIT_BYTES_MAX)
        return false;
    memcpy(text + 2, name.p, name.n);
    return word_find("kWh,kW,GW,GWh,µs,mins,b/s,kb/s,Mb/s,Gb/s,therms,ccf,£", name) ||
           reading_parse((struct str){text, name.n + 2}, &value);
}

struct str
unit_find_in_title(struct str title)
{
    struct str found = STR("");
    for (size_t from = 0, to = 0; from < title.n; from = ++to) {
        while (to < title.n && !strchr(" ()[]_", title.p[to]))
            to++;
        const struct str word = str_cut(title, from, to);
        /* A single letter often names a phase, as in "Energy Wh (A)" and "Phase A". */
        bool is_enclosed =
            from > 0 && strchr("([", title.p[from - 1]) && to < title.n && title.p[to] != ' ';
        if (unit_is_known(word) &&
            (is_enclosed || !word_find("A,B,C,F,K,L,T,H,M,S,G,in,min", word)) &&
            (found.n == 0 || word.n > 1))
            found = word;
    }
    return found;
}

double
unit_scale(double value, double factor)
{
    char   text[32];
    double product = value * factor;
    if (factor == 1 || (product > -1e15 && product < 1e15 && product == (double)(int64_t)product))
        return product;
    snprintf(text, sizeof text, "%.15g", product);
    return strtod(text, NULL);
}

/* ---- numbers ---- */

/* Takes one of the texts in a list with bars between them, and returns it. */
static struct str
take_any(struct str *at, const char *list)
{
    if (at->n == 0 || (at->p[0] >= '0' && at->p[0] <= '9') || at->p[0] == '\0')
        return STR("");
    for (const char *next = list; (next = strchr(next, at->p[0])); next++) {
        size_t n = 0;
        while (next[n] != '|' && next[n] != '\0' && n < at->n && (uint8_t)next[n] == at->p[n])
            n++;
        if (n > 0 && (next == list || next[-1] == '|') && (next[n] == '|' || next[n] == '\0')) {
            const struct str head = str_cut(*at, 0, n);
            *at                   = str_cut(*at, n, at->n);
            return head;
        }
    }
    return STR("");
}

static size_t
count_digits(struct str text)
{
    size_t count = 0;
    while (count < text.n && isdigit(text.p[count]))
        count++;
    return count;
}

static size_t
move_digits(struct str *at, uint8_t **to)
{
    size_t count = str_copy(to, str_cut(*at, 0, count_digits(*at))).n;
    *at          = str_cut(*at, count, at->n);
    return count;
}

#define DURATIONS "hour,hours,day,days,week,weeks" /* units in a cell, but not in a title */
#define FULL_WIDTH "\xef\xbc"                      /* the first bytes of such digits */
#define BLANKS " |\xc2\xa0|\xe2\x80\xaf|\xe2\x80\x89"

/* Reads an unsigned number, and leaves its unit in *at. */
static bool
take_number(struct str *at, enum decimal_mark mark, double *value)
{
    uint8_t plain[NUMBER_BYTES_MAX], *end = plain;
    size_t  first = move_digits(at, &end);
    for (struct str rest = *at;
         first >= 1 && first <= 3 && plain[0] != '0' &&
         take_any(&rest, mark == MARK_POINT ? ",|'|’|" BLANKS : ".|'|’|" BLANKS).n > 0 &&
         count_digits(rest) == 3;
         *at = rest)
        move_digits(&rest, &end);
    if (take_any(at, mark == MARK_POINT ? "." : ",").n > 0) {
        *end++ = '.';
        move_digits(at, &end);
    }
    if (at->n > 1 && !isalpha(at->p[1])) {
        if (str_copy(&end, take_any(at, "e-|E-|e+|E+|e|E")).n > 0)
            move_digits(at, &end);
    }
    take_any(at, BLANKS);
    *at        = str_trim(*at);
    bool is_id = first > 1 && plain[0] == '0'; /* such as 007A */
    return (at->n == 0 || (!is_id && at->p[0] != '.' && at->p[0] != ',' &&
                           (unit_is_known(*at) || word_find(DURATIONS, *at)))) &&
           body_field_parse((struct str){plain, (size_t)(end - plain)}, value);
}

static struct cell_number
parse_any_cell(struct str text)
{
    struct cell_number n = {CELL_NUMBER, .is_digits = count_digits(text) == text.n};
    /* A long number or a word such as "on" has one meaning, unless a point may precede thousands.
     */
    if ((text.n < 5 || text.p[text.n - 4] != '.') && body_field_parse(text, n.value)) {
        n.value[MARK_COMMA] = n.value[MARK_POINT];
        n.fits[MARK_POINT]  = true;
        n.fits[MARK_COMMA]  = n.is_digits || str_index(text, '.') == text.n;
        return n;
    }
    struct str at          = text;
    bool       is_negative = take_any(&at, "-|−|–").n > 0;
    n.unit                 = take_any(&at, "$|€|£");
    take_any(&at, "+|" BLANKS);
    is_negative = is_negative || take_any(&at, "-|−").n > 0;
    for (int mark = 0;
         mark < DECIMAL_MARKS && at.n > 0 && !isalpha(at.p[0]) && text.n <= NUMBER_BYTES_MAX;
         mark++) {
        struct str rest = at;
        n.fits[mark]    = take_number(&rest, (enum decimal_mark)mark, &n.value[mark]);
        n.value[mark] *= is_negative ? -1 : 1;
        n.unit = n.fits[mark] && rest.n > 0 ? rest : n.unit;
    }
    /* An address such as 192.168.100.200 has no thousands. */
    if (!n.fits[MARK_POINT] && n.unit.n == 0 && text.n >= 13 && text.n <= 15 &&
        text.p[text.n - 12] == '.' && text.p[text.n - 4] == '.')
        n.fits[MARK_COMMA] = false;
    if (n.fits[MARK_POINT] || n.fits[MARK_COMMA])
        return n;
    if (reading_parse(text, n.value))
        return (struct cell_number){CELL_NUMBER, {true, true}, .value = {n.value[0], n.value[0]}};
    take_any(&at, "(|'");
    if (count_digits(at) > 0 || str_starts(at, STR(FULL_WIDTH)))
        return (struct cell_number){.kind = CELL_MALFORMED};
    bool is_missing = word_find(
        "-,--,---,----,–,—,?,NaN,null,none,n/a,na,#N/A,unavailable,unknown,undefined", text);
    return (struct cell_number){.kind = is_missing ? CELL_MISSING : CELL_TEXT};
}

/* Most cells have a few digits with at most one mark, and perhaps a unit.  The general parser gives
 * the same result for them, but takes several times as long.  The quotient is rounded correctly,
 * since a double holds both of its terms exactly. */
struct cell_number
cell_number_parse(struct str text)
{
    const size_t first = text.n > 0 && text.p[0] == '-';
    size_t       end = first, mark_at = 0;
    int64_t      whole = 0, divisor = 1;
    for (; end < text.n && end < DBL_DIG; end++) {
        const uint8_t c = text.p[end];
        if (c >= '0' && c <= '9') {
            whole = 10 * whole + (c - '0');
            divisor *= mark_at > 0 ? 10 : 1;
        } else if ((c == '.' || c == ',') && mark_at == 0 && end > first) {
            mark_at = end;
        } else {
            break;
        }
    }
    const struct str unit = str_cut(text, end + 1, text.n);
    if (end == first ||
        (end < text.n && (text.p[end] != ' ' || (text.p[first] == '0' && mark_at != first + 1) ||
                          unit.n == 0 || unit.p[0] == ' ' || !unit_is_known(unit))))
        return parse_any_cell(text);
    const double number = first ? -(double)whole : (double)whole;
    if (mark_at == 0)
        return (struct cell_number){
            CELL_NUMBER, {true, true}, first == 0 && unit.n == 0, {number, number}, unit};
    const bool   may_be_thousands = divisor == 1000 && mark_at - first <= 3 && text.p[first] != '0';
    const double decimal = number / (double)divisor, other = may_be_thousands ? number : decimal;
    if (text.p[mark_at] == ',')
        return (struct cell_number){
            CELL_NUMBER, {may_be_thousands, true}, false, {other, decimal}, unit};
    return (struct cell_number){
        CELL_NUMBER, {true, may_be_thousands}, false, {decimal, other}, unit};
}

bool
cell_number_is_misspelled(struct str text)
{
    if (text.n >= 3 && str_starts(text, STR(FULL_WIDTH)))
        return text.p[2] >= 0x90 && text.p[2] <= 0x99;
    const bool has_bracket = str_starts(text, STR("("));
    return text.n >= 2 && text.p[text.n - 1] == (has_bracket ? ')' : '-') &&
           cell_number_parse(str_cut(text, has_bracket, text.n - 1)).kind == CELL_NUMBER;
}
