/* condition.c - takes WHERE apart, decides which series and samples count, and computes
 * expressions.
 *
 * As in InfluxDB, all comparisons with `time` must hold, wherever they stand, and a tag that does
 * not exist is the empty text.  A name that no source has is a tag if it is compared with a text.
 */
#include "history/influx/run.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/when.h"
#include "history/influx/pattern.h"

#include <stdckdint.h>

enum { VERDICTS_MAX = 100000 }; /* further topics are judged each time */

/* ---- names and patterns ---- */

bool
condition_compile(struct influx_run *r, struct influx_node *n)
{
    if (n->kind != NODE_PATTERN || n->pattern || influx_has_failed(r))
        return !influx_has_failed(r);
    struct influx_shared *shared = r->query->shared;
    if (shared->pattern_count == INFLUX_PATTERNS_MAX)
        return influx_fail(r, "a statement may have 100 regular expressions: join them with |");
    n->pattern = influx_pattern_new(n->text, shared->problem, sizeof shared->problem);
    n->index   = shared->pattern_count;
    if (n->pattern)
        shared->pattern[shared->pattern_count++] = n->pattern;
    return n->pattern != NULL;
}

bool
condition_node_matches(struct influx_run *r, const struct influx_node *n, struct str text)
{
    bool matches =
        n->kind == NODE_STAR ||
        (n->kind == NODE_PATTERN ? influx_pattern_matches(n->pattern, text, &r->query->steps)
                                 : n->kind == NODE_NAME && str_eq(n->text, text));
    return influx_charge(r, 1) && matches;
}

bool
condition_list_matches(struct influx_run *r, const struct influx_node *list, struct str text)
{
    while (list && !condition_node_matches(r, list, text))
        list = list->next;
    return list != NULL;
}

/* ---- times ---- */

static int64_t
add_saturating(int64_t a, int64_t b)
{
    int64_t sum;
    return !ckd_add(&sum, a, b) ? time_max(sum, -INT64_MAX) : b > 0 ? INT64_MAX : -INT64_MAX;
}

static int64_t
multiply_saturating(int64_t a, int64_t b)
{
    int64_t product;
    return !ckd_mul(&product, a, b) ? time_max(product, -INT64_MAX)
           : (a > 0) == (b > 0)     ? INT64_MAX
                                    : -INT64_MAX;
}

/* A time without an offset belongs to the zone of tz(), or else to UTC. */
static bool
parse_time(struct influx_run *r, struct str text, int64_t *ns)
{
    char         room[WALL_TEXT_BYTES];
    struct wall  now     = r->query->request.now, time;
    struct zone *utc     = r->zone ? NULL : zone_open(STR("UTC"));
    bool         is_date = text.n > 4 && text.p[4] == '-';
    struct str   full    = is_date ? zone_fix_time(utc ? utc : r->zone, text, now, room) : text;
    mem_free(utc);
    if (!is_date || !when_has_zone(full) || !when_parse(full, now, &time))
        return influx_fail(r,
                           "invalid timestamp string: write a time such as '2026-01-02T03:04:05Z'");
    *ns             = multiply_saturating(time.ms, MS_NS);
    int64_t unit_ns = 100 * MS_NS;
    for (size_t i = str_index(text, '.') + 1; i < text.n && text.p[i] >= '0' && text.p[i] <= '9';
         i++, unit_ns /= 10)
        *ns = add_saturating(*ns, unit_ns < MS_NS ? (text.p[i] - '0') * unit_ns : 0);
    return true;
}

bool
condition_compute_ns(struct influx_run *r, const struct influx_node *n, int64_t *ns)
{
    int64_t left = 0, right = 0;
    *ns = n->integer;
    if (n->kind == NODE_NUMBER || n->kind == NODE_DURATION)
        return true;
    if (n->kind == NODE_STRING)
        return parse_time(r, n->text, ns);
    if (n->kind == NODE_CALL && str_eq(n->text, STR("now")) && !n->left) {
        *ns = multiply_saturating(r->query->request.now.ms, MS_NS);
        return true;
    }
    if (n->kind != NODE_OPERATION || n->op < OP_ADD || n->op >= OP_REMAINDER)
        return influx_fail(r, "invalid operation: a time is a date in single quotes, a number with "
                              "a unit, or now() - 1h");
    if (!condition_compute_ns(r, n->left, &left) || !condition_compute_ns(r, n->right, &right))
        return false;
    *ns = n->op == OP_MULTIPLY ? multiply_saturating(left, right)
          : n->op == OP_DIVIDE ? (right == 0 ? 0 : left / right)
                               : add_saturating(left, n->op == OP_ADD ? right : -right);
    return true;
}

static bool
is_time(const struct influx_node *n)
{
    return n->kind == NODE_NAME && str_eq_nocase(n->text, STR("time"));
}

/* Both bounds of `ns` are inclusive. */
static void
narrow_times(struct influx_run *r, const struct influx_node *n, struct span *ns)
{
    int64_t bound;
    bool    is_strict = n->op == OP_LESS || n->op == OP_GREATER;
    bool    is_lower  = (n->op == OP_GREATER || n->op == OP_AT_LEAST) == is_time(n->left);
    if (n->op != OP_EQUAL && n->op < OP_LESS)
        influx_fail(r, "invalid time comparison operator: use =, <, <=, > or >=");
    if (!condition_compute_ns(r, is_time(n->left) ? n->right : n->left, &bound))
        return;
    if (is_lower || n->op == OP_EQUAL)
        ns->from = time_max(ns->from, add_saturating(bound, is_strict));
    if (!is_lower || n->op == OP_EQUAL)
        ns->until = time_min(ns->until, add_saturating(bound, -is_strict));
}

/* ---- planning ---- */

static bool
is_comparison(const struct influx_node *n)
{
    return n->kind == NODE_OPERATION && n->op >= OP_EQUAL && n->op < OP_ADD;
}

bool
condition_is_about_text(const struct influx_node *n)
{
    return is_comparison(n) && n->left->kind == NODE_NAME &&
           (n->right->kind == NODE_STRING || n->right->kind == NODE_PATTERN);
}

bool
condition_is_about_time(const struct influx_node *n)
{
    return is_comparison(n) && (is_time(n->left) || is_time(n->right));
}

static bool
is_topic(const struct influx_node *n)
{
    return n->kind == NODE_NAME && n->type != NAME_FIELD && str_eq(n->text, TOPIC_TAG);
}

static void
plan_comparison(struct influx_run *r, struct influx_node *n)
{
    if (n->left->kind == NODE_STRING && n->op <= OP_UNEQUAL) {
        struct influx_node *text = n->left;
        n->left                  = n->right;
        n->right                 = text;
    }
    if (is_topic(n->left) && n->right->kind == NODE_NAME)
        influx_fail(r, "invalid condition: a text needs single quotes, as in topic = 'home/hall'");
    if (r->statement->kind != STATEMENT_SELECT && n->op >= OP_LESS)
        influx_fail(r, "invalid tag comparison operator: compare tags, with =, !=, =~ or !~");
    else if (r->statement->kind == STATEMENT_MEASUREMENTS && n->left->kind == NODE_NAME &&
             n->right->kind == NODE_NUMBER)
        influx_fail(r, "SHOW compares tags, and their values need single quotes");
    if (r->statement->kind == STATEMENT_MEASUREMENTS)
        n->index = r->condition_node_count++;
    condition_compile(r, n->right);
    n->has_fields = !condition_is_about_text(n) || !is_topic(n->left);
    r->compares_texts |= condition_is_about_text(n) && n->has_fields;
}

/* Returns the condition without its times, or NULL if nothing else is left. */
static struct influx_node *
plan_condition(struct influx_run *r, struct influx_node *n, struct span *ns)
{
    if (n->kind == NODE_OPERATION && n->op <= OP_AND) {
        n->left  = plan_condition(r, n->left, ns);
        n->right = plan_condition(r, n->right, ns);
        return !n->left ? n->right : !n->right ? n->left : n;
    }
    if (condition_is_about_time(n)) {
        narrow_times(r, n, ns);
        return NULL;
    }
    if (is_comparison(n))
        plan_comparison(r, n);
    else if (n->kind != NODE_NUMBER)
        influx_fail(
            r, "invalid condition expression: it needs a comparison, such as topic = 'home/hall'");
    return n;
}

struct str
condition_find_literal(struct influx_run *r, const struct influx_node *n)
{
    if (n->kind != NODE_PATTERN)
        return n->text;
    return influx_pattern_literal(n->text, influx_script_new(r->query->script, n->text.n));
}

struct str
condition_find_topic(struct influx_run *r, const struct influx_node *n)
{
    if (!n || n->kind != NODE_OPERATION)
        return (struct str){0};
    if ((n->op == OP_EQUAL || n->op == OP_MATCHES) && condition_is_about_text(n) &&
        is_topic(n->left))
        return condition_find_literal(r, n->right);
    struct str topic = n->op == OP_AND ? condition_find_topic(r, n->left) : (struct str){0};
    return topic.p || n->op != OP_AND ? topic : condition_find_topic(r, n->right);
}

bool
condition_plan(struct influx_run *r)
{
    const struct influx_statement *s = r->statement;
    r->zone = s->zone.p ? zone_open(s->zone) : r->parent ? r->parent->zone : NULL;
    if (s->zone.p && !r->zone)
        return influx_fail(r, "unable to find time zone: write one such as 'Europe/Berlin'; the "
                              "broker's system needs the package tzdata");
    for (struct influx_node *key = s->keys; key && condition_compile(r, key); key = key->next)
        if (key->kind == NODE_NAME && !s->has_other_keys)
            sources_use_tag(r, key->text);
    r->own_ns    = (struct span){-INT64_MAX, INT64_MAX};
    r->condition = s->condition ? plan_condition(r, s->condition, &r->own_ns) : NULL;
    if (s->kind == STATEMENT_MEASUREMENTS) {
        r->measurement_condition = r->condition;
        r->condition             = NULL;
    }
    return !influx_has_failed(r);
}

/* ---- telling tags from fields ---- */

/* Returns true if the expression has a field. */
static bool
resolve_arithmetic(struct influx_run *r, struct influx_node *n)
{
    bool has_fields = false;
    r->condition_node_count++;
    if (n->kind == NODE_NAME) {
        plan_name(r, n);
        has_fields = n->type != NAME_TAG;
    } else if (n->kind == NODE_OPERATION && n->op >= OP_ADD) {
        has_fields = resolve_arithmetic(r, n->left);
        has_fields |= resolve_arithmetic(r, n->right);
    } else if (n->kind == NODE_CALL && plan_function(r, n) && influx_is_math(n)) {
        for (struct influx_node *argument = n->left; argument; argument = argument->next)
            has_fields |= resolve_arithmetic(r, argument);
    } else if (n->kind == NODE_CALL) {
        influx_fail(r, "invalid function call in condition: %.*s()", STR_ARG(n->text));
    } else if (n->kind != NODE_NUMBER && n->kind != NODE_STRING) {
        influx_fail(r, "invalid condition: compare a tag or a field with a number, a text or a "
                       "regular expression");
    }
    return has_fields;
}

/* MQTT topics have numbers for words such as 'ON', so their fields can be compared with them. */
static void
resolve_text_comparison(struct influx_run *r, struct influx_node *name, struct influx_node *text)
{
    unsigned kinds  = sources_field_kinds(r, name->text);
    bool     is_key = names_find(&r->keys, STR(""), name->text) != NULL;
    text->is_word   = text->kind == NODE_STRING && text->text.n > 0 &&
                    (text->text.p[0] > '9' || name->type == NAME_FIELD) &&
                    reading_parse(text->text, &text->number);
    bool is_field = r->filter[INPUT_MQTT].p ? text->is_word || (kinds & KIND_TEXT) : kinds != 0;
    is_field &= r->statement->kind == STATEMENT_SELECT;
    /* Within one written measurement, a field hides a tag of the same name. */
    bool prefers_field = r->measurements.count == 1 && !r->filter[INPUT_MQTT].p;
    if (name->type == NAME_ANY)
        name->type = is_field && (!is_key || prefers_field) ? NAME_FIELD : NAME_TAG;
}

static bool
resolve(struct influx_run *r, struct influx_node *n)
{
    if (n->kind != NODE_OPERATION)
        return false;
    if (n->op <= OP_AND) {
        n->has_fields = resolve(r, n->left);
        n->has_fields |= resolve(r, n->right);
        return n->has_fields;
    }
    if (condition_is_about_text(n))
        resolve_text_comparison(r, n->left, n->right);
    /* Grafana puts the value of a variable into a condition such as '$room' =~ /All/. */
    bool matches_text = condition_is_about_text(n) ||
                        (n->left->kind == NODE_STRING && n->right->kind == NODE_PATTERN);
    n->has_fields = resolve_arithmetic(r, n->left);
    n->has_fields |= !matches_text && resolve_arithmetic(r, n->right);
    return n->has_fields;
}

void
condition_resolve(struct influx_run *r)
{
    if (r->condition)
        resolve(r, r->condition);
}

/* ---- computing ---- */

static struct influx_value
compute_math(const struct influx_node *call, const struct influx_scope *scope)
{
    const struct influx_function *f = call->function;
    const struct influx_value     x = condition_compute(call->left, scope);
    const struct influx_value y = call->left->next ? condition_compute(call->left->next, scope) : x;
    if (!value_is_number(x) || !value_is_number(y))
        return value_is_null(x) ? x : VALUE_NONE;
    if (f->id == FUNCTION_ABS)
        return value_number(x) < 0 ? value_combine(OP_SUBTRACT, VALUE_INTEGER(0), x) : x;
    if (x.type == TYPE_INTEGER && !(f->traits & GIVES_FLOAT))
        return x;
    double first = value_number(x), second = value_number(y);
    double result = f->id == FUNCTION_POW     ? pow(first, second)
                    : f->id == FUNCTION_LOG   ? log(first) / log(second)
                    : f->id == FUNCTION_ATAN2 ? atan2(first, second)
                                              : f->compute(first);
    return isfinite(result) ? VALUE_FLOAT(result) : VALUE_NONE;
}

struct influx_value
condition_compute(const struct influx_node *n, const struct influx_scope *scope)
{
    if (n->kind == NODE_OPERATION)
        return value_combine(n->op, condition_compute(n->left, scope),
                             condition_compute(n->right, scope));
    if (n->kind == NODE_CALL)
        return influx_is_math(n) ? compute_math(n, scope)
               : scope->call     ? scope->call[n->index]
                                 : VALUE_NONE;
    if (n->kind == NODE_NUMBER)
        return n->is_integer ? VALUE_INTEGER(n->integer) : VALUE_FLOAT(n->number);
    if (n->kind != NODE_NAME)
        return value_of_text(n->text);
    if (n->type == NAME_FIELD)
        return scope->field ? scope->field[n->index] : VALUE_NONE;
    if (!scope->series)
        return VALUE_NONE;
    const struct str tag = str_eq(n->text, STR("_name")) ? scope->series->measurement
                                                         : sources_find_tag(scope->series, n->text);
    return tag.n > 0 ? value_of_text(tag) : VALUE_NONE;
}

/* ---- deciding ---- */

bool
condition_keep_verdict(struct influx_run *r, uint64_t key, bool is_yes)
{
    if (r->verdicts.count < VERDICTS_MAX)
        map_add(&r->verdicts, key, is_yes ? (void *)r : &r->verdicts);
    return is_yes;
}

static bool
matches_with_cache(struct influx_run *r, const struct influx_node *pattern, struct str text)
{
    uint64_t    key     = hash64(text) + 1 + pattern->index;
    const void *verdict = map_get(&r->verdicts, key);
    return verdict ? verdict == r
                   : condition_keep_verdict(r, key, condition_node_matches(r, pattern, text));
}

/* A field of an MQTT topic often was a tag in InfluxDB, so without a text it is empty, too. */
static bool
compare(struct influx_run *r, const struct influx_node *n, const struct influx_scope *scope)
{
    struct influx_value left  = condition_compute(n->left, scope);
    struct influx_value right = condition_compute(n->right, scope);
    if (n->right->kind == NODE_PATTERN && words_surround(r, n->left, scope)) {
        left                  = words_compute(r, n->left, scope);
        r->has_matched_a_word = true;
    }
    bool is_word = n->right->is_word && n->has_fields && scope->series->input != INPUT_WRITTEN;
    if (is_word && value_is_number(left))
        right = VALUE_FLOAT(n->right->number);
    else if (!is_word && condition_is_about_text(n) && left.type != TYPE_TEXT &&
             (!n->has_fields || scope->series->input == INPUT_MQTT))
        left = value_of_text(STR(""));
    if (value_is_null(left) || value_is_null(right) ||
        value_is_number(left) != value_is_number(right) ||
        (left.type == TYPE_TEXT && n->op >= OP_LESS))
        return false;
    if (n->right->kind == NODE_PATTERN)
        return (scope->field ? matches_with_cache : condition_node_matches)(
                   r, n->right, value_text(left)) == (n->op == OP_MATCHES || n->op == OP_EQUAL);
    int order = value_compare(left, right);
    if (order == 0)
        return n->op == OP_EQUAL || n->op == OP_AT_MOST || n->op == OP_AT_LEAST;
    return n->op == OP_UNEQUAL || (order < 0 ? n->op == OP_LESS || n->op == OP_AT_MOST
                                             : n->op == OP_GREATER || n->op == OP_AT_LEAST);
}

/* As in InfluxDB, SHOW reads no values, so it ignores a comparison with a number or of a field. */
static bool
is_ignored_by_list(const struct influx_run *r, const struct influx_node *n,
                   const struct influx_series *s)
{
    if (r->statement->kind == STATEMENT_SELECT || n->left->kind != NODE_NAME)
        return false;
    if (n->right->kind == NODE_NUMBER)
        return true;
    return s->input == INPUT_WRITTEN && condition_is_about_text(n) &&
           names_find(&r->fields, s->measurement, n->left->text) &&
           sources_find_tag(s, n->left->text).n == 0;
}

/* Without values, each comparison of fields counts as true. */
static bool
evaluate(struct influx_run *r, const struct influx_node *n, const struct influx_scope *scope)
{
    if (n->kind == NODE_NUMBER)
        return n->number != 0;
    if (n->op == OP_AND)
        return evaluate(r, n->left, scope) && evaluate(r, n->right, scope);
    if (n->op == OP_OR)
        return evaluate(r, n->left, scope) || evaluate(r, n->right, scope);
    if (!scope->field) /* only the choice of series is charged, and not each sample */
        r->query->steps -= n->height;
    return (n->has_fields && !scope->field) || is_ignored_by_list(r, n, scope->series) ||
           compare(r, n, scope);
}

bool
condition_allows(struct influx_run *r, const struct influx_series *s)
{
    return influx_charge(r, 1) &&
           (!r->condition || evaluate(r, r->condition, &(struct influx_scope){.series = s}));
}

bool
condition_contradicts(struct influx_run *r, const struct influx_node *n,
                      const struct influx_key *key)
{
    if (n->kind != NODE_OPERATION || !influx_charge(r, 1))
        return false;
    if (n->op == OP_AND)
        return condition_contradicts(r, n->left, key) || condition_contradicts(r, n->right, key);
    if (n->op == OP_OR)
        return condition_contradicts(r, n->left, key) && condition_contradicts(r, n->right, key);
    if (!condition_is_about_text(n) || n->left->type == NAME_FIELD ||
        (n->op != OP_EQUAL && n->op != OP_MATCHES) || str_eq(n->left->text, STR("_name")))
        return false;
    const struct str value = influx_key_find_tag(key, n->left->text);
    return value.n > 0 &&
           !(n->right->kind == NODE_PATTERN ? condition_node_matches(r, n->right, value)
                                            : str_eq(n->right->text, value));
}

enum { FOUND_KEY = 1, FOUND_VALUE = 2 };

void
condition_note_series(struct influx_run *r, const struct influx_node *n,
                      const struct influx_series *s, uint8_t *findings)
{
    if (n->kind != NODE_OPERATION || !influx_charge(r, 1))
        return;
    if (n->op <= OP_AND) {
        condition_note_series(r, n->left, s, findings);
        condition_note_series(r, n->right, s, findings);
    } else if (n->left->kind == NODE_NAME || n->left->kind == NODE_STRING) {
        const struct influx_value tag =
            condition_compute(n->left, &(struct influx_scope){.series = s});
        if (tag.type != TYPE_TEXT)
            return;
        bool matches = n->right->kind == NODE_PATTERN
                           ? condition_node_matches(r, n->right, value_text(tag))
                           : str_eq(n->right->text, value_text(tag));
        findings[n->index] |= matches ? FOUND_KEY | FOUND_VALUE : FOUND_KEY;
    }
}

/* As in InfluxDB, the measurement needs the tag, and for != and !~ none of its values may match. */
bool
condition_allows_measurement(const struct influx_node *n, const uint8_t *findings)
{
    if (n->kind == NODE_NUMBER)
        return n->number != 0;
    if (n->op > OP_AND)
        return findings[n->index] ==
               (n->op == OP_EQUAL || n->op == OP_MATCHES ? FOUND_KEY | FOUND_VALUE : FOUND_KEY);
    bool is_left_true = condition_allows_measurement(n->left, findings);
    return is_left_true == (n->op == OP_OR) ? is_left_true
                                            : condition_allows_measurement(n->right, findings);
}

/* Skips the parts that have to hold for the series as a whole. */
static bool
evaluate_fields(struct influx_run *r, const struct influx_node *n, const struct influx_scope *scope)
{
    if (n->has_fields && n->op == OP_AND)
        return evaluate_fields(r, n->left, scope) && evaluate_fields(r, n->right, scope);
    return !n->has_fields || evaluate(r, n, scope);
}

bool
condition_holds(struct influx_run *r, const struct influx_series *s,
                const struct influx_value *values)
{
    return !r->condition ||
           evaluate_fields(r, r->condition, &(struct influx_scope){s, values, NULL});
}
