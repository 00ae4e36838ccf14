#include "automation/expressions/expression_types.h"

#include "history/decode/reading.h"
#include "automation/expressions/expression_form.h"

#include <ctype.h>

enum type { TYPE_UNKNOWN, TYPE_NULL, TYPE_NUMBER, TYPE_TEXT };

/* How tightly an operator binds. */
enum bond { BOND_NONE, BOND_OR, BOND_AND, BOND_EQUAL, BOND_LESS, BOND_MATH, BOND_JOIN, BOND_SIGN };

struct operand {
    struct str text;
    enum type  type;
    enum bond  bond;         /* of its outermost operator, unless that stands in brackets */
    bool       is_condition; /* the result of a comparison, or a text that `||` has made of one */
};

struct parser {
    struct str     token, rest;
    const uint8_t *end; /* of the token before this one */
    bool           is_secret, has_flaw;
    struct buf    *advice;
};

#define OR_ADVICE "|| joins texts: write OR for \"or\", as in value('t') < 5 OR value('t') > 30"

/* The list is in lower case. */
static bool
is_among(struct str word, const char *list)
{
    char lower[32] = ""; /* no listed word is longer */
    if (word.n == 0 || word.n >= sizeof lower)
        return false;
    for (size_t i = 0; i < word.n; i++)
        lower[i] = (char)tolower(word.p[i]);
    return strstr(list, lower) && str_lists_nocase(str_of(list), word);
}

static struct str
take_token(struct parser *p)
{
    struct str token = p->token;
    p->end           = token.n > 0 ? token.p + token.n : p->end;
    p->token         = expression_form_token(&p->rest);
    return token;
}

static bool
skip_token(struct parser *p, const char *word)
{
    return str_eq_nocase(p->token, str_of(word)) && take_token(p).n > 0;
}

static struct str
text_since(const struct parser *p, struct str first)
{
    return (struct str){first.p, first.n > 0 ? (size_t)(p->end - first.p) : 0};
}

/* ---- the mistakes ---- */

/* Returns true if this is the first mistake, to which the caller may add. */
static bool
report_flaw(struct parser *p, const char *advice)
{
    if (p->has_flaw)
        return false;
    buf_sayf(p->advice, "%s", advice);
    return p->has_flaw = true;
}

static void
check_condition(struct parser *p, struct operand x)
{
    if (x.type == TYPE_TEXT)
        report_flaw(p, x.bond == BOND_JOIN || x.is_condition
                           ? OR_ADVICE
                           : "a text is not a condition: compare it, as in text('state') = 'ON', "
                             "or read it as a number, as in value('leak')");
}

static bool
is_call_of(struct operand x, const char *names)
{
    return x.bond == BOND_NONE && is_among(expression_form_token(&x.text), names);
}

/* Appends the comparison `whole`, in which the operands have been given the same type. */
static void
suggest_spelling(struct parser *p, struct str whole, struct operand text, struct operand number)
{
    struct str inside     = str_cut(text.text, 1, text.text.n - 1), wrong, right;
    bool       is_literal = text.bond == BOND_NONE && str_starts(text.text, STR("'"));
    double     value;
    if (is_literal && inside.n > 0 && isdigit(inside.p[inside.n - 1]) &&
        body_field_parse(inside, &value))
        wrong = text.text, right = inside;
    else if (is_call_of(text, "text, text_of"))
        wrong = str_cut(text.text, 0, strlen("text")), right = STR("value");
    else if (is_call_of(text, "body"))
        wrong = text.text, right = STR("value()");
    else if (is_call_of(number, "value, value_of"))
        wrong = str_cut(number.text, 0, strlen("value")), right = STR("text");
    else {
        buf_sayf(p->advice, "write CAST(%.*s AS REAL)", STR_ARG(text.text));
        return;
    }
    size_t at = (size_t)(wrong.p - whole.p);
    buf_sayf(p->advice, "write %.*s%.*s%.*s", STR_ARG(str_cut(whole, 0, at)), STR_ARG(right),
             STR_ARG(str_cut(whole, at + wrong.n, whole.n)));
}

/* Call it when the parser has just passed `b`. */
static void
check_comparison(struct parser *p, struct operand a, struct operand b)
{
    struct operand text = a.type == TYPE_TEXT ? a : b, number = a.type == TYPE_TEXT ? b : a;
    if (text.type != TYPE_TEXT || number.type != TYPE_NUMBER)
        return;
    if (text.bond == BOND_JOIN)
        report_flaw(p, OR_ADVICE);
    if (!report_flaw(p, "it compares a text with a number, which always gives the same result: "))
        return;
    if (p->is_secret)
        buf_sayf(p->advice,
                 "write text('state') = 'ON' for a text, and value('t') > 30 for a number");
    else
        suggest_spelling(p, text_since(p, a.text), text, number);
}

/* Returns the contents of a quoted text, or an empty text for any other operand. */
static struct str
literal_of(struct operand x)
{
    bool is_literal = x.bond == BOND_NONE && x.text.n >= 2 && x.text.p[0] == '\'';
    return is_literal ? str_cut(x.text, 1, x.text.n - 1) : STR("");
}

/* SQLite adds the number at the beginning of a text, so only a text without one is a mistake. */
static void
check_summand(struct parser *p, struct operand x)
{
    struct str text = literal_of(x);
    size_t     at   = 0;
    while (at < text.n && strchr(" +-.", text.p[at]))
        at++;
    if (text.n > 0 && (at == text.n || !isdigit(text.p[at])))
        report_flaw(p, "+ adds numbers: write || to join texts, as in 'Warm: ' || text('t')");
}

const char *
expression_types_path_flaw(struct str path)
{
    return str_starts(path, STR("$.")) || str_starts(path, STR("$["))
               ? "a path begins with its first key or index: leave out the $ and its dot, as in "
                 "ENERGY.Power"
               : NULL;
}

/* ---- the grammar ---- */

static struct operand parse_above(struct parser *p, enum bond bond);

/* Returns the type of a choice between two operands. */
static enum type
merge_types(enum type a, enum type b)
{
    return a == b || b == TYPE_NULL ? a : a == TYPE_NULL ? b : TYPE_UNKNOWN;
}

/* A CAST also converts the operand that it is compared with, so it counts as unknown. */
static enum type
parse_call(struct parser *p, struct str name)
{
    enum type common = TYPE_NULL;
    for (uint32_t i = 0; p->token.n > 0 && !skip_token(p, ")"); i++) {
        struct operand argument   = parse_above(p, BOND_NONE);
        const char    *wrong_path = expression_types_path_flaw(literal_of(argument));
        if (wrong_path && is_among(name, i == 0 ? "value, text" : "value_of, text_of"))
            report_flaw(p, wrong_path);
        if (i == 0 && is_among(name, "iif"))
            check_condition(p, argument);
        else if (common != TYPE_TEXT || !is_among(name, "ifnull, coalesce, nullif"))
            common = merge_types(common, argument.type); /* no default makes a text a number */
        skip_token(p, ",");
    }
    if (is_among(name, "iif, ifnull, coalesce, nullif, min, max"))
        return common;
    if (is_among(name, "cast, json_extract, json_quote"))
        return TYPE_UNKNOWN;
    return is_among(name, "text, text_of, level, typeof, lower, upper, substr, substring, replace,"
                          "trim, ltrim, rtrim, printf, format, hex, char, date, time, datetime,"
                          "strftime, json, json_object, json_array, json_type, json_set,"
                          "json_insert, json_replace, json_remove")
               ? TYPE_TEXT
               : TYPE_NUMBER;
}

static enum type
parse_case(struct parser *p)
{
    bool           has_base = !is_among(p->token, "when");
    struct operand base     = has_base ? parse_above(p, BOND_NONE) : (struct operand){0};
    enum type      common   = TYPE_NULL;
    while (is_among(p->token, "when, then, else")) {
        bool           is_result = !is_among(take_token(p), "when");
        struct operand x         = parse_above(p, BOND_NONE);
        if (is_result)
            common = merge_types(common, x.type);
        else if (has_base)
            check_comparison(p, base, x);
        else
            check_condition(p, x);
    }
    skip_token(p, "end");
    return common;
}

static struct operand
parse_operand(struct parser *p)
{
    struct str     first = take_token(p);
    struct operand x     = {.type = TYPE_NUMBER};
    if (is_among(first, "(")) {
        x      = parse_above(p, BOND_NONE);
        x.bond = BOND_NONE;
        for (; skip_token(p, ","); x.type = TYPE_UNKNOWN)
            parse_above(p, BOND_NONE);
        skip_token(p, ")");
    } else if (is_among(first, "not"))
        check_condition(p, parse_above(p, BOND_AND));
    else if (is_among(first, "+"))
        x.type = parse_above(p, BOND_SIGN).type;
    else if (is_among(first, "-, ~"))
        parse_above(p, BOND_SIGN);
    else if (is_among(first, "case"))
        x.type = parse_case(p);
    else if (skip_token(p, "("))
        x.type = parse_call(p, first);
    else if (str_starts(first, STR("'")) || is_among(first, "topic, body, time"))
        x.type = TYPE_TEXT;
    else if (first.n == 0 ||
             !(isdigit(first.p[0]) || first.p[0] == '.' || is_among(first, "true, false")))
        x.type = is_among(first, "null") ? TYPE_NULL : TYPE_UNKNOWN;
    x.text = text_since(p, first);
    return x;
}

static enum bond
bond_of(struct str token)
{
    static const char *const operators[] = {
        [BOND_OR]    = "or",
        [BOND_AND]   = "and",
        [BOND_EQUAL] = "=, ==, <>, !=, is, not, in, between, like, glob, escape, isnull, notnull",
        [BOND_LESS]  = "<, <=, >, >=",
        [BOND_MATH]  = "+, -, *, /, %, &, |, <<, >>",
        [BOND_JOIN]  = "||, ->, ->>, collate"};
    enum bond bond = BOND_JOIN;
    while (bond > BOND_NONE && !is_among(token, operators[bond]))
        bond--;
    return bond;
}

static bool
is_word_pattern(struct operand x)
{
    for (size_t i = 0; x.bond == BOND_NONE && i < x.text.n && x.text.p[0] == '\''; i++)
        if (isalpha(x.text.p[i]))
            return true;
    return false;
}

/* Parses what follows the operator of a comparison. */
static void
parse_comparison(struct parser *p, struct operand left, struct str sign)
{
    enum bond bond = bond_of(sign);
    sign           = is_among(sign, "not") ? take_token(p) : sign;
    if (is_among(sign, "null, isnull, notnull"))
        return;
    if (is_among(sign, "in") && skip_token(p, "(")) {
        struct operand odd = {0};
        for (; p->token.n > 0 && !skip_token(p, ")"); skip_token(p, ",")) {
            struct operand item = parse_above(p, BOND_NONE);
            odd                 = item.type >= TYPE_NUMBER && item.type != left.type ? item : odd;
        }
        check_comparison(p, left, odd);
        return;
    }
    while (is_among(sign, "is") && is_among(p->token, "not, distinct, from"))
        take_token(p);
    struct operand right = parse_above(p, bond);
    if (is_among(sign, "between") && skip_token(p, "and"))
        check_comparison(p, left, parse_above(p, bond));
    bool is_followed =
        (bond_of(p->token) == bond && !is_among(p->token, "is, not, escape, isnull, notnull"));
    if (right.bond == BOND_JOIN && right.type == TYPE_TEXT && bond_of(p->token) >= BOND_EQUAL &&
        !is_among(p->token, "escape"))
        report_flaw(p, OR_ADVICE);
    if (is_followed)
        report_flaw(p,
                    "comparisons cannot be chained: join them with AND, as in value('t') > 5 AND "
                    "value('t') < 30, or write value('t') BETWEEN 5 AND 30");
    if ((left.type == TYPE_NULL || right.type == TYPE_NULL) && !is_among(sign, "is"))
        report_flaw(p, "a comparison with NULL is never true: write IS NULL or IS NOT NULL");
    if (!is_among(sign, "like, glob, escape") || is_word_pattern(right))
        check_comparison(p, left, right);
}

/* Parses an operand, and the operators after it that bind more tightly than `bond`. */
static struct operand
parse_above(struct parser *p, enum bond bond)
{
    struct operand x = parse_operand(p);
    while (bond_of(p->token) > bond) {
        struct str     sign = take_token(p);
        struct operand next = {.type = TYPE_NUMBER, .bond = bond_of(sign)};
        next.is_condition   = next.bond < BOND_MATH || x.is_condition;
        if (next.bond <= BOND_AND) {
            check_condition(p, x);
            check_condition(p, parse_above(p, next.bond));
        } else if (next.bond < BOND_MATH) {
            parse_comparison(p, x, sign);
        } else if (is_among(sign, "+")) {
            check_summand(p, x);
            check_summand(p, parse_above(p, next.bond));
        } else {
            parse_above(p, next.bond);
        }
        if (next.bond == BOND_JOIN && !is_among(sign, "||"))
            next.bond = BOND_SIGN; /* only `||` is mistaken for OR */
        if (next.bond >= BOND_JOIN)
            next.type = is_among(sign, "collate") ? x.type
                        : is_among(sign, "->>")   ? TYPE_UNKNOWN
                                                  : TYPE_TEXT;
        next.text = text_since(p, x.text);
        x         = next;
    }
    return x;
}

bool
expression_types_find_flaw(struct str text, unsigned use, struct buf *advice)
{
    struct parser p = {.rest = text, .is_secret = use & EXPRESSION_IS_SECRET, .advice = advice};
    take_token(&p);
    struct operand whole = parse_above(&p, BOND_NONE);
    if (use & EXPRESSION_IS_CONDITION && p.token.n == 0)
        check_condition(&p, whole);
    return p.has_flaw;
}
