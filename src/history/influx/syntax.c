/* syntax.c - a recursive descent parser.  After the first problem, the current token is always the
 * end, so all loops stop, and no caller has to check. */
#include "history/influx/syntax.h"

#include "base/mem.h"
#include "base/utf8.h"
#include "codec/json.h"
#include "history/influx/scanner.h"
#include "history/decode/body_fields.h"
#include "history/decode/influx_topic.h"

#include <stdio.h>

enum { SHOWN_BYTES = 40 }; /* of a token in a message */

struct parser {
    struct influx_script *script;
    struct influx_scanner scanner;
    struct influx_token   token;
    struct json_members   parameters;
    struct str            parameter_text[JSON_MEMBERS_MAX];
    uint32_t              node_count, nesting, subquery_count;
    enum { PARSING, HAS_FAILED, HAS_REFUSED } state;
};

void *
influx_script_new(struct influx_script *script, size_t bytes)
{
    void *memory = mem_new(bytes + 1);
    CHECK(buf_add(&script->owned, (struct str){(const uint8_t *)&memory, sizeof memory}) == ERR_OK);
    return memory;
}

void
influx_script_fini(struct influx_script *script)
{
    void **owned = (void **)(void *)script->owned.p;
    for (size_t i = 0; i < script->owned.n / sizeof *owned; i++)
        mem_free(owned[i]);
    buf_fini(&script->owned);
}

/* ---- problems ---- */

struct str
influx_shorten(struct str text)
{
    size_t bytes = text.n < SHOWN_BYTES ? text.n : SHOWN_BYTES;
    while (!utf8_is_valid(str_cut(text, 0, bytes)))
        bytes--;
    return str_cut(text, 0, bytes);
}

static void
stop_parsing(struct parser *p, bool is_refusal, const char *text)
{
    size_t line = 1, column = 1;
    if (p->state != PARSING)
        return;
    for (size_t i = 0; i < p->token.at; i++) {
        line += p->scanner.in.p[i] == '\n';
        column = p->scanner.in.p[i] == '\n' ? 1 : column + 1;
    }
    if (is_refusal)
        snprintf(p->script->problem, INFLUX_PROBLEM_BYTES, "%s", text);
    else
        snprintf(p->script->problem, INFLUX_PROBLEM_BYTES,
                 "error parsing query: %s at line %zu, char %zu", text, line, column);
    p->state = is_refusal ? HAS_REFUSED : HAS_FAILED;
    p->token = (struct influx_token){TOKEN_END, STR("EOF"), .at = 0};
}

static void
fail_expecting(struct parser *p, const char *expected)
{
    char text[INFLUX_PROBLEM_BYTES / 2];
    snprintf(text, sizeof text, "found %.*s, expected %s", STR_ARG(influx_shorten(p->token.text)),
             expected);
    stop_parsing(p, false, text);
}

/* ---- tokens ---- */

static void
bind_parameter(struct parser *p)
{
    struct influx_token *t = &p->token;
    char                 text[INFLUX_PROBLEM_BYTES / 2];
    for (uint32_t i = 0; i < p->parameters.count; i++) {
        const struct json_value *value = &p->parameters.at[i].value;
        if (!str_eq(p->parameters.at[i].key, t->text))
            continue;
        t->kind = value->kind == JSON_KIND_STRING ? TOKEN_STRING : TOKEN_NUMBER;
        t->text = p->parameter_text[i];
        if (t->kind == TOKEN_STRING)
            return;
        if (!body_field_parse(value->raw, &t->number) || t->number > 9e18 || t->number < -9e18)
            stop_parsing(p, false, "a parameter that is neither a text nor a number");
        else
            t->integer = (int64_t)t->number;
        return;
    }
    snprintf(text, sizeof text, "missing parameter: %.*s", STR_ARG(influx_shorten(t->text)));
    stop_parsing(p, false, text);
}

static void
take_token(struct parser *p, struct influx_token token)
{
    p->token = token;
    if (token.kind == TOKEN_INVALID)
        stop_parsing(p, false, (const char *)token.text.p);
    else if (token.kind == TOKEN_PARAMETER)
        bind_parameter(p);
}

static void
advance(struct parser *p)
{
    if (p->state == PARSING)
        take_token(p, influx_scan(&p->scanner));
}

static bool
is_at(const struct parser *p, const char *word)
{
    return (p->token.kind == TOKEN_WORD || p->token.kind == TOKEN_SYMBOL) &&
           str_eq_nocase(p->token.text, str_of(word));
}

static bool
is_at_any(const struct parser *p, const char *const *words)
{
    while (*words && !is_at(p, *words))
        words++;
    return *words != NULL;
}

static bool
skip(struct parser *p, const char *word)
{
    bool is_there = is_at(p, word);
    if (is_there)
        advance(p);
    return is_there;
}

static void
expect(struct parser *p, const char *word)
{
    if (!skip(p, word))
        fail_expecting(p, word);
}

static bool
is_at_name(const struct parser *p)
{
    static const char *const keywords[] = {"SELECT", "FROM",   "WHERE",  "GROUP",   "ORDER", "BY",
                                           "LIMIT",  "OFFSET", "SLIMIT", "SOFFSET", "AND",   "OR",
                                           "AS",     "INTO",   "WITH",   NULL};
    return p->token.kind == TOKEN_QUOTED ||
           (p->token.kind == TOKEN_WORD && !is_at_any(p, keywords));
}

/* ---- expressions ---- */

/* Makes a node with the current token's values, and moves on. */
static struct influx_node *
take_node(struct parser *p, enum influx_node_kind kind)
{
    struct influx_node *n = influx_script_new(p->script, sizeof *n);
    *n = (struct influx_node){kind, .text = p->token.text, .number = p->token.number,
                              .integer = p->token.integer};
    n->is_integer =
        kind == NODE_NUMBER && n->number == (double)n->integer && !str_holds(n->text, STR("."));
    if (++p->node_count > INFLUX_NODES_MAX)
        stop_parsing(p, false, "more than 10000 names, values and operators: split the query");
    advance(p);
    return n;
}

static struct influx_node *
parse_name(struct parser *p)
{
    if (!is_at_name(p))
        fail_expecting(p, "identifier");
    return take_node(p, NODE_NAME);
}

static struct influx_node *
parse_name_or_pattern(struct parser *p)
{
    if (!is_at(p, "/"))
        return parse_name(p);
    take_token(p, influx_scan_pattern(&p->scanner));
    return take_node(p, NODE_PATTERN);
}

static struct influx_node *
parse_list(struct parser *p, struct influx_node *(*parse_item)(struct parser *p))
{
    struct influx_node *first = parse_item(p);
    for (struct influx_node *last = first; skip(p, ","); last = last->next)
        last->next = parse_item(p);
    return first;
}

static struct influx_node *
parse_type(struct parser *p, struct influx_node *n)
{
    static const char *const field_types[] = {"field",  "float",    "integer", "boolean",
                                              "string", "unsigned", NULL};
    if (!skip(p, "::"))
        return n;
    n->type       = is_at(p, "tag") ? NAME_TAG : NAME_FIELD;
    n->is_integer = is_at(p, "integer");
    if (n->type == NAME_FIELD && !is_at_any(p, field_types))
        fail_expecting(p, "field or tag");
    advance(p);
    return n;
}

static struct influx_node *parse_expression(struct parser *p);
static struct influx_node *parse_operand(struct parser *p);

static void
join_operands(struct parser *p, struct influx_node *n, struct influx_node *left,
              struct influx_node *right)
{
    n->left   = left;
    n->right  = right;
    n->height = 1 + (left->height > right->height ? left->height : right->height);
    if (n->height > INFLUX_HEIGHT_MAX)
        stop_parsing(p, false, "more than 1000 operators in a row: use a regular expression");
}

static struct influx_node *
parse_signed(struct parser *p)
{
    int                 sign    = is_at(p, "-") ? -1 : 1;
    struct influx_node *factor  = take_node(p, NODE_NUMBER);
    struct influx_node *operand = parse_operand(p);
    if (operand->kind == NODE_NUMBER || operand->kind == NODE_DURATION) {
        operand->number *= sign;
        operand->integer *= sign;
        return operand;
    }
    struct influx_node *product = influx_script_new(p->script, sizeof *product);
    *product                    = (struct influx_node){NODE_OPERATION, .op = OP_MULTIPLY};
    factor->number              = sign;
    factor->integer             = sign;
    join_operands(p, product, factor, operand);
    return product;
}

static struct influx_node *
parse_name_or_call(struct parser *p)
{
    struct influx_node *n = take_node(p, NODE_NAME);
    if (str_eq_nocase(n->text, STR("distinct")) && is_at_name(p)) {
        *n = (struct influx_node){NODE_CALL, .text = STR("distinct"), .left = parse_name(p)};
        return n;
    }
    if (!skip(p, "("))
        return parse_type(p, n);
    uint8_t *name = influx_script_new(p->script, n->text.n);
    for (size_t i = 0; i < n->text.n; i++)
        name[i] = n->text.p[i] >= 'A' && n->text.p[i] <= 'Z' ? n->text.p[i] | 0x20 : n->text.p[i];
    n->kind   = NODE_CALL;
    n->text.p = name;
    n->left   = is_at(p, ")") ? NULL : parse_list(p, parse_expression);
    for (const struct influx_node *argument = n->left; argument; argument = argument->next)
        n->height = argument->height < n->height ? n->height : argument->height + 1;
    expect(p, ")");
    return n;
}

static struct influx_node *
parse_unnested_operand(struct parser *p)
{
    if (skip(p, "(")) {
        struct influx_node *inner = parse_expression(p);
        expect(p, ")");
        return inner;
    }
    if (is_at(p, "-") || is_at(p, "+"))
        return parse_signed(p);
    if (is_at(p, "/"))
        return parse_name_or_pattern(p);
    if (is_at(p, "*"))
        return parse_type(p, take_node(p, NODE_STAR));
    if (is_at(p, "true") || is_at(p, "false")) {
        p->token.number = is_at(p, "true");
        return take_node(p, NODE_NUMBER);
    }
    if (is_at_name(p))
        return parse_name_or_call(p);
    enum influx_token_kind kind = p->token.kind;
    if (kind != TOKEN_STRING && kind != TOKEN_NUMBER && kind != TOKEN_DURATION)
        fail_expecting(p, "identifier, string, number, bool");
    return take_node(p, kind == TOKEN_STRING     ? NODE_STRING
                        : kind == TOKEN_DURATION ? NODE_DURATION
                                                 : NODE_NUMBER);
}

static struct influx_node *
parse_operand(struct parser *p)
{
    if (++p->nesting > INFLUX_NESTING_MAX)
        stop_parsing(p, false, "more than 32 nested parentheses and calls");
    struct influx_node *operand = parse_unnested_operand(p);
    p->nesting--;
    return operand;
}

/* Parses operands that are joined by operators of at least this precedence. */
static struct influx_node *
parse_operations(struct parser *p, int precedence)
{
    static const struct {
        const char          *text;
        enum influx_operator op;
        int                  precedence;
    } operators[] = {{"OR", OP_OR, 1},          {"AND", OP_AND, 2},     {"=", OP_EQUAL, 3},
                     {"!=", OP_UNEQUAL, 3},     {"<>", OP_UNEQUAL, 3},  {"=~", OP_MATCHES, 3},
                     {"!~", OP_MATCHES_NOT, 3}, {"<", OP_LESS, 3},      {"<=", OP_AT_MOST, 3},
                     {">", OP_GREATER, 3},      {">=", OP_AT_LEAST, 3}, {"+", OP_ADD, 4},
                     {"-", OP_SUBTRACT, 4},     {"*", OP_MULTIPLY, 5},  {"/", OP_DIVIDE, 5},
                     {"%", OP_REMAINDER, 5},    {"&", OP_BIT_AND, 5},   {"|", OP_BIT_OR, 4},
                     {"^", OP_BIT_XOR, 4}};
    const size_t        count = sizeof operators / sizeof *operators;
    struct influx_node *left  = parse_operand(p);
    for (;;) {
        size_t i = 0;
        while (i < count && !is_at(p, operators[i].text))
            i++;
        if (i == count || operators[i].precedence < precedence)
            return left;
        struct influx_node *n = take_node(p, NODE_OPERATION);
        n->op                 = operators[i].op;
        if ((n->op == OP_MATCHES || n->op == OP_MATCHES_NOT) && !is_at(p, "/"))
            fail_expecting(p, "regex");
        join_operands(p, n, left, parse_operations(p, operators[i].precedence + 1));
        left = n;
    }
}

static struct influx_node *
parse_expression(struct parser *p)
{
    return parse_operations(p, 1);
}

/* ---- clauses ---- */

static struct influx_node *
parse_column(struct parser *p)
{
    struct influx_node *column = parse_expression(p);
    if (skip(p, "AS"))
        column->alias = parse_name(p)->text;
    return column;
}

/* Parses MEASUREMENT, POLICY.MEASUREMENT or DATABASE.[POLICY].MEASUREMENT. */
static struct influx_node *
parse_source(struct parser *p)
{
    struct influx_node *source = parse_name_or_pattern(p);
    for (int dots = 0; dots < 2 && source->kind == NODE_NAME && skip(p, "."); dots++) {
        const struct str database = source->policy, policy = source->text;
        if (dots == 0 && is_at(p, "."))
            source->text = STR("");
        else
            source = parse_name_or_pattern(p);
        source->database = database;
        source->policy   = policy;
    }
    return source;
}

static void parse_select(struct parser *p, struct influx_statement *s);

static struct influx_node *
parse_source_or_subquery(struct parser *p)
{
    if (!is_at(p, "("))
        return parse_source(p);
    if (++p->subquery_count > INFLUX_SUBQUERIES_MAX)
        stop_parsing(p, false, "more than 32 subqueries in a statement");
    struct influx_node *source = take_node(p, NODE_SUBQUERY);
    source->subquery           = influx_script_new(p->script, sizeof *source->subquery);
    expect(p, "SELECT");
    parse_select(p, source->subquery);
    expect(p, ")");
    return source;
}

static uint32_t
parse_count(struct parser *p, const char *keyword)
{
    if (!skip(p, keyword))
        return 0;
    if (p->token.kind != TOKEN_NUMBER || p->token.number < 0 || str_holds(p->token.text, STR(".")))
        fail_expecting(p, "integer");
    int64_t count = p->token.integer;
    advance(p);
    return count < INT32_MAX ? (uint32_t)count : INT32_MAX;
}

static void
parse_fill(struct parser *p, struct influx_statement *s)
{
    static const char *const names[] = {[FILL_NULL]     = "null",
                                        [FILL_NONE]     = "none",
                                        [FILL_PREVIOUS] = "previous",
                                        [FILL_LINEAR]   = "linear"};
    expect(p, "(");
    while (s->fill < FILL_NUMBER && !skip(p, names[s->fill]))
        s->fill++;
    if (s->fill == FILL_NUMBER) {
        const struct influx_node *value = parse_operand(p);
        s->fill_value                   = value->number;
        if (value->kind != NODE_NUMBER)
            stop_parsing(p, false, "fill() needs a number, null, none, previous or linear");
    }
    expect(p, ")");
}

static void
parse_order(struct parser *p, struct influx_statement *s)
{
    expect(p, "BY");
    if (!is_at(p, "ASC") && !is_at(p, "DESC") && !str_eq(parse_name(p)->text, STR("time")))
        stop_parsing(p, false, "only ORDER BY time supported");
    s->is_descending = !skip(p, "ASC") && skip(p, "DESC");
}

static void
parse_select(struct parser *p, struct influx_statement *s)
{
    s->columns = parse_list(p, parse_column);
    if (is_at(p, "INTO"))
        stop_parsing(p, true,
                     "SELECT INTO is not supported by Hearsay: query the original measurement");
    expect(p, "FROM");
    s->sources   = parse_list(p, parse_source_or_subquery);
    s->condition = skip(p, "WHERE") ? parse_expression(p) : NULL;
    if (skip(p, "GROUP")) {
        expect(p, "BY");
        s->dimensions = parse_list(p, parse_expression);
    }
    if (skip(p, "fill"))
        parse_fill(p, s);
    if (skip(p, "ORDER"))
        parse_order(p, s);
    s->limit         = parse_count(p, "LIMIT");
    s->offset        = parse_count(p, "OFFSET");
    s->series_limit  = parse_count(p, "SLIMIT");
    s->series_offset = parse_count(p, "SOFFSET");
    if (!skip(p, "tz"))
        return;
    expect(p, "(");
    if (p->token.kind != TOKEN_STRING)
        fail_expecting(p, "a time zone such as 'Europe/Berlin'");
    s->zone = take_node(p, NODE_STRING)->text;
    expect(p, ")");
}

/* Names the statement by its first words, but by none that could be a password. */
static void
refuse_statement(struct parser *p, const char *before, const char *why)
{
    char       text[INFLUX_PROBLEM_BYTES];
    struct str first = influx_shorten(p->token.text);
    if (p->token.kind != TOKEN_WORD) {
        fail_expecting(p, "MEASUREMENTS, FIELD KEYS, TAG KEYS, TAG VALUES, SERIES, DATABASES");
        return;
    }
    const struct influx_token second = influx_scan(&p->scanner);
    snprintf(text, sizeof text, "%s%.*s%s%.*s is not supported by Hearsay, %s", before,
             STR_ARG(first), second.kind == TOKEN_WORD ? " " : "",
             STR_ARG(second.kind == TOKEN_WORD ? influx_shorten(second.text) : STR("")), why);
    stop_parsing(p, true, text);
}

static void
parse_keys(struct parser *p, struct influx_statement *s)
{
    expect(p, "WITH");
    expect(p, "KEY");
    if (skip(p, "IN")) {
        expect(p, "(");
        s->keys = parse_list(p, parse_name);
        expect(p, ")");
        return;
    }
    s->has_other_keys = skip(p, "!=") || skip(p, "<>") || skip(p, "!~");
    if (!s->has_other_keys && !skip(p, "=~"))
        expect(p, "=");
    s->keys = parse_name_or_pattern(p);
}

static void
parse_show(struct parser *p, struct influx_statement *s)
{
    static const struct {
        const char                *first, *second;
        enum influx_statement_kind kind;
    } forms[]                        = {{"DATABASES", NULL, STATEMENT_DATABASES},
                                        {"RETENTION", "POLICIES", STATEMENT_POLICIES},
                                        {"MEASUREMENTS", NULL, STATEMENT_MEASUREMENTS},
                                        {"MEASUREMENT", NULL, STATEMENT_MEASUREMENTS},
                                        {"FIELD", "KEY", STATEMENT_FIELD_KEYS},
                                        {"TAG", "KEY", STATEMENT_TAG_KEYS},
                                        {"SERIES", NULL, STATEMENT_SERIES},
                                        {"FIELD", "KEYS", STATEMENT_FIELD_KEYS},
                                        {"TAG", "KEYS", STATEMENT_TAG_KEYS},
                                        {"TAG", "VALUES", STATEMENT_TAG_VALUES}};
    struct influx_scanner     ahead  = p->scanner;
    const struct influx_token second = influx_scan(&ahead);
    size_t                    i      = 0;
    while (i < sizeof forms / sizeof *forms &&
           !(is_at(p, forms[i].first) &&
             (!forms[i].second || str_eq_nocase(second.text, str_of(forms[i].second)))))
        i++;
    if (i == sizeof forms / sizeof *forms) {
        refuse_statement(p, "SHOW ",
                         "which shows DATABASES, RETENTION POLICIES, MEASUREMENTS, SERIES, FIELD "
                         "KEYS, TAG KEYS and TAG VALUES");
        return;
    }
    s->kind = forms[i].kind;
    for (int words = forms[i].second ? 2 : 1; words > 0; words--)
        advance(p);
    bool is_exact = skip(p, "EXACT");
    s->listing    = skip(p, "CARDINALITY") ? LISTING_COUNTS : LISTING_ITEMS;
    if (is_exact && s->listing == LISTING_ITEMS)
        fail_expecting(p, "CARDINALITY");
    if (skip(p, "ON"))
        s->database = parse_name(p)->text;
    s->sources       = influx_script_new(p->script, sizeof *s->sources);
    s->sources->kind = NODE_STAR;
    if (influx_lists_databases(s)) /* a condition would let a writer guess tags */
        return;
    if (skip(p, "FROM"))
        s->sources = parse_list(p, parse_source);
    if (s->kind == STATEMENT_TAG_VALUES)
        parse_keys(p, s);
    if (s->kind == STATEMENT_MEASUREMENTS && skip(p, "WITH")) {
        expect(p, "MEASUREMENT");
        if (!skip(p, "=~"))
            expect(p, "=");
        s->sources = parse_source(p);
    }
    s->condition = skip(p, "WHERE") ? parse_expression(p) : NULL;
    if (s->listing == LISTING_COUNTS && !is_exact && !s->condition &&
        s->sources->kind == NODE_STAR &&
        (s->kind == STATEMENT_SERIES || s->kind == STATEMENT_MEASUREMENTS))
        s->listing = LISTING_TOTAL;
    if (skip(p, "ORDER")) /* InfluxDB ignores it, too */
        parse_order(p, s);
    s->limit  = parse_count(p, "LIMIT");
    s->offset = parse_count(p, "OFFSET");
}

/* Writers send these when they start.  The first word is CREATE or ALTER. */
static void
parse_create(struct parser *p, struct influx_statement *s)
{
    struct str policy = STR(INFLUX_DEFAULT_POLICY);
    s->kind           = STATEMENT_CREATE;
    advance(p);
    if (!skip(p, "DATABASE")) {
        expect(p, "RETENTION");
        expect(p, "POLICY");
        policy = parse_name(p)->text;
        expect(p, "ON");
    }
    s->database = parse_name(p)->text;
    (void)skip(p, "WITH");
    for (;;) {
        bool is_of_shard = skip(p, "SHARD");
        if (skip(p, "DURATION")) {
            if (p->token.kind != TOKEN_DURATION && !is_at(p, "INF"))
                fail_expecting(p, "duration");
            s->has_duration |= !is_of_shard && p->token.integer > 0;
            advance(p);
        } else if (skip(p, "NAME")) {
            s->default_policy = parse_name(p)->text;
        } else if (skip(p, "DEFAULT")) {
            s->default_policy = policy;
        } else if (parse_count(p, "REPLICATION") == 0) {
            return;
        }
    }
}

/* The first word is DELETE or DROP.  As in InfluxDB, a deletion covers all policies. */
static void
parse_deletion(struct parser *p, struct influx_statement *s)
{
    s->kind = is_at(p, "DROP") ? STATEMENT_DROP : STATEMENT_DELETE;
    advance(p);
    if (s->kind == STATEMENT_DROP && !skip(p, "SERIES")) {
        expect(p, "MEASUREMENT");
        s->sources = parse_name(p);
        return;
    }
    if (!is_at(p, "FROM") && !is_at(p, "WHERE"))
        fail_expecting(p, "FROM, WHERE");
    s->sources       = influx_script_new(p->script, sizeof *s->sources);
    s->sources->kind = NODE_STAR;
    if (skip(p, "FROM"))
        s->sources = parse_list(p, parse_name_or_pattern);
    if (is_at(p, "."))
        stop_parsing(p, false, "a deletion cannot name a database or a retention policy");
    s->condition = skip(p, "WHERE") ? parse_expression(p) : NULL;
}

static void
parse_statement(struct parser *p, struct influx_statement *s)
{
    static const char *const others[] = {"CREATE", "DROP", "ALTER",  "GRANT",   "REVOKE",
                                         "SET",    "KILL", "INSERT", "EXPLAIN", NULL};
    struct influx_scanner    ahead    = p->scanner;
    const struct str         second   = influx_scan(&ahead).text;
    p->subquery_count                 = 0;
    if (skip(p, "SELECT"))
        parse_select(p, s);
    else if (str_eq_nocase(second, STR("CONTINUOUS")))
        stop_parsing(
            p, true,
            "continuous queries are not supported by Hearsay, which keeps hourly sums by itself: "
            "instead of a CONTINUOUS QUERY, use GROUP BY time() on the original measurement");
    else if (is_at(p, "from") || is_at(p, "import") || str_eq(second, STR("(")) ||
             str_eq(second, STR("=")))
        stop_parsing(p, false, INFLUX_NO_FLUX);
    else if ((is_at(p, "CREATE") && str_eq_nocase(second, STR("DATABASE"))) ||
             ((is_at(p, "CREATE") || is_at(p, "ALTER")) && str_eq_nocase(second, STR("RETENTION"))))
        parse_create(p, s);
    else if (is_at(p, "DELETE") ||
             (is_at(p, "DROP") &&
              (str_eq_nocase(second, STR("SERIES")) || str_eq_nocase(second, STR("MEASUREMENT")))))
        parse_deletion(p, s);
    else if (skip(p, "SHOW"))
        parse_show(p, s);
    else if (is_at_any(p, others))
        refuse_statement(p, "", "which has SELECT, SHOW, DELETE, DROP SERIES and DROP MEASUREMENT");
    else
        fail_expecting(p, "SELECT, SHOW");
    if (p->token.kind != TOKEN_END)
        expect(p, ";");
    if (p->state == HAS_REFUSED)
        *s = (struct influx_statement){.kind = STATEMENT_REFUSED};
}

static void
read_parameters(struct parser *p, struct str text)
{
    const char *why;
    if (text.n > 0 && json_parse(text, &p->parameters, &why) != ERR_OK) {
        p->parameters.count = 0;
        stop_parsing(p, false, "params must be a JSON object with at most 64 members");
    }
    for (uint32_t i = 0; i < p->parameters.count; i++) {
        const struct json_value *value = &p->parameters.at[i].value;
        if (!json_text(value, influx_script_new(p->script, value->raw.n), &p->parameter_text[i]))
            p->parameter_text[i] = value->raw;
    }
}

bool
influx_parse(struct influx_script *script, struct str text, struct str parameters)
{
    struct parser p = {script, .scanner = {text, 0, influx_script_new(script, text.n)}};
    if (text.n > INFLUX_QUERY_BYTES_MAX || !utf8_is_valid(text))
        stop_parsing(&p, false, "a query must be UTF-8, and have at most 64 KiB");
    read_parameters(&p, parameters);
    advance(&p);
    while (p.token.kind != TOKEN_END) {
        if (skip(&p, ";"))
            continue;
        if (script->count < INFLUX_STATEMENTS_MAX)
            parse_statement(&p, &script->statement[script->count++]);
        else
            stop_parsing(&p, false, "more than 100 statements: split the query");
    }
    return p.state != HAS_FAILED;
}
