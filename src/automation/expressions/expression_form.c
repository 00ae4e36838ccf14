#include "automation/expressions/expression_form.h"

#include <ctype.h>

enum { DEPTH_MAX = 32, WIDTH_DIGITS_MAX = 3 };

/* An open bracket, the word before it, and the index of the present argument. */
struct call {
    struct str name;
    uint32_t   argument;
};

/* Returns the length of the quoted text at the start of `rest`, or 0 if its quote stays open. */
static size_t
measure_literal(struct str rest)
{
    for (size_t at = 1; at < rest.n; at++)
        if (rest.p[at] == '\'' && (++at == rest.n || rest.p[at] != '\''))
            return at;
    return 0;
}

/* Returns the argument at the start of `rest` if it is one quoted text, and else an empty text. */
static struct str
find_fixed_argument(struct str rest)
{
    rest             = str_trim(rest);
    size_t     bytes = str_starts(rest, STR("'")) ? measure_literal(rest) : 0;
    struct str after = str_trim(str_cut(rest, bytes, rest.n));
    return str_cut(rest, 0, str_starts(after, STR(",")) || str_starts(after, STR(")")) ? bytes : 0);
}

static bool
has_small_widths(struct str format)
{
    bool     is_in_conversion = false;
    uint32_t digits           = 0;
    for (size_t i = 0; i < format.n; i++) {
        uint8_t c = format.p[i];
        digits    = isdigit(c) ? digits + 1 : 0;
        if (is_in_conversion && (c == '*' || digits > WIDTH_DIGITS_MAX))
            return false;
        is_in_conversion = c == '%' ? !is_in_conversion : is_in_conversion && !isalpha(c);
    }
    return true;
}

static bool
is_call_of(const struct call *call, const char *names, uint32_t argument)
{
    return call->argument == argument && str_lists_nocase(str_of(names), call->name);
}

static const char *
check_argument(const struct call *call, struct str rest)
{
    struct str fixed = find_fixed_argument(rest);
    if (is_call_of(call, "printf, format", 0) && (fixed.n == 0 || !has_small_widths(fixed)))
        return "the format must be one text in single quotes, with widths below 1000, as in "
               "printf('%s has %.1f', topic, value('temperature'))";
    if (is_call_of(call, "trim, ltrim, rtrim", 1) && fixed.n == 0)
        return "the characters to trim must be one text in single quotes";
    return NULL;
}

static struct str
last_word(struct str text)
{
    text         = str_trim(text);
    size_t begin = text.n;
    while (begin > 0 && (isalnum(text.p[begin - 1]) || text.p[begin - 1] == '_'))
        begin--;
    return str_cut(text, begin, text.n);
}

const char *
expression_form_problem(struct str text)
{
    struct call call[DEPTH_MAX];
    uint32_t    depth   = 0;
    const char *problem = str_trim(text).n == 0 ? "it needs an expression" : NULL;
    for (size_t at = 0; !problem && at < text.n; at++) {
        uint8_t    c    = text.p[at];
        struct str rest = str_cut(text, at, text.n);
        if (c == '\'' && measure_literal(rest) == 0)
            return "a quote is not closed; within a text, write '' for one quote";
        if (c == '"' || str_starts(rest, STR("“")) || str_starts(rest, STR("‘")))
            return "write texts and names of fields in single quotes, as in value('temperature')";
        if (c == ')' && depth == 0)
            return "a bracket is closed that was not opened";
        if (c == '(' && depth == DEPTH_MAX)
            return "it has more than 32 levels of brackets: make it simpler";
        if (c == '\'')
            at += measure_literal(rest) - 1;
        else if (c == '(')
            call[depth++] = (struct call){last_word(str_cut(text, 0, at)), 0};
        else if (c == ',' && depth > 0)
            call[depth - 1].argument++;
        else if (c == ')')
            depth--;
        if ((c == '(' || c == ',') && depth > 0)
            problem = check_argument(&call[depth - 1], str_cut(rest, 1, rest.n));
    }
    return !problem && depth > 0 ? "a bracket is not closed" : problem;
}

static bool
is_word_byte(uint8_t c)
{
    return isalnum(c) || c == '_' || c == '.';
}

bool
expression_form_is_prose(struct str text)
{
    for (size_t at = 1; at < text.n; at++)
        if (text.p[at] == '(' &&
            (is_word_byte(text.p[at - 1]) || str_starts(str_cut(text, at, text.n), STR("('"))))
            return false;
    return !str_starts(text, STR("'")) && !str_starts(text, STR("CASE ")) &&
           !str_holds(text, STR("||"));
}

struct str
expression_form_token(struct str *rest)
{
    struct str text = str_trim(*rest);
    while (str_starts(text, STR("/*"))) {
        for (text = str_cut(text, 2, text.n); text.n > 0 && !str_starts(text, STR("*/"));)
            text = str_cut(text, 1, text.n);
        text = str_trim(str_cut(text, 2, text.n));
    }
    if (str_starts(text, STR("--")))
        text.n = 0;
    size_t bytes = 0;
    while (bytes < text.n && is_word_byte(text.p[bytes]))
        bytes++;
    if (str_starts(text, STR("'")))
        bytes = measure_literal(text);
    static const char signs[][4] = {"->>", "->", "||", "==", "!=", "<>", "<=", ">=", "<<", ">>"};
    for (size_t i = 0; bytes == 0 && text.n > 0 && i < sizeof signs / sizeof *signs; i++)
        if (signs[i][0] == (char)text.p[0] && str_starts(text, str_of(signs[i])))
            bytes = strlen(signs[i]);
    bytes += bytes == 0;
    *rest = str_cut(text, bytes, text.n);
    return str_cut(text, 0, bytes);
}
