/* condition.c - takes WHERE and FROM apart, and decides which topics and messages count.
 *
 * As in InfluxDB, all comparisons with `time` must hold, wherever they stand, and a tag that does
 * not exist is the empty text.  A name is a field if it is compared with a number, and else a tag.
 */
#include "front/influx/run.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/when.h"
#include "core/topics/filter.h"
#include "front/influx/pattern.h"

enum { VERDICTS_MAX = 100000 }; /* further topics are judged each time */

/* ---- names and patterns ---- */

bool
condition_compile(struct influx_run *r, struct influx_node *n)
{
    if (n->kind != NODE_PATTERN || n->pattern || influx_has_failed(r))
        return !influx_has_failed(r);
    if (r->pattern_count == INFLUX_PATTERNS_MAX)
        return influx_fail(r, "a statement may have 100 regular expressions: join them with |");
    n->pattern = influx_pattern_new(n->text, r->problem, sizeof r->problem);
    n->index   = r->pattern_count;
    if (n->pattern)
        r->pattern[r->pattern_count++] = n->pattern;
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

bool
condition_has_measurement(struct influx_run *r, struct str name)
{
    return !r->statement->sources || condition_list_matches(r, r->statement->sources, name);
}

/* ---- times ---- */

static int64_t
add_saturating(int64_t a, int64_t b)
{
    int64_t sum;
    return !__builtin_add_overflow(a, b, &sum) ? time_max(sum, -INT64_MAX)
           : b > 0                             ? INT64_MAX
                                               : -INT64_MAX;
}

static int64_t
multiply_saturating(int64_t a, int64_t b)
{
    int64_t product;
    return !__builtin_mul_overflow(a, b, &product) ? time_max(product, -INT64_MAX)
           : (a > 0) == (b > 0)                    ? INT64_MAX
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
    if (n->kind != NODE_OPERATION || n->op < OP_ADD || n->op == OP_REMAINDER)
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

static bool
is_about_tag(const struct influx_node *comparison)
{
    return comparison->right->kind == NODE_STRING || comparison->right->kind == NODE_PATTERN;
}

static void
plan_arithmetic(struct influx_run *r, struct influx_node *n)
{
    if (n->kind == NODE_NAME) {
        n->index               = plan_add_field(r, n->text);
        r->has_field_condition = true;
    } else if (n->kind == NODE_OPERATION && n->op >= OP_ADD) {
        plan_arithmetic(r, n->left);
        plan_arithmetic(r, n->right);
    } else if (n->kind == NODE_CALL) {
        influx_fail(r, "invalid function call in condition: %.*s()", STR_ARG(n->text));
    } else if (n->kind != NODE_NUMBER) {
        influx_fail(r, "invalid condition: compare topic with a text or a regular expression, or a "
                       "field with a number");
    }
}

/* Hearsay has numbers for words such as 'ON', so a field can be compared with them. */
static void
plan_comparison(struct influx_run *r, struct influx_node *n)
{
    if (n->left->kind == NODE_STRING && n->op <= OP_UNEQUAL) {
        struct influx_node *text = n->left;
        n->left                  = n->right;
        n->right                 = text;
    }
    struct influx_node *name = n->left, *value = n->right;
    bool                is_tag = name->kind == NODE_NAME && name->type != NAME_FIELD &&
                  (name->type == NAME_TAG || str_eq(name->text, TOPIC_TAG));
    bool is_word = value->kind == NODE_STRING && value->text.n > 0 && value->text.p[0] > '9';
    if (!is_tag && value->kind == NODE_STRING && (is_word || name->type == NAME_FIELD) &&
        reading_parse(value->text, &value->number))
        value->kind = NODE_NUMBER;
    if (is_tag && value->kind == NODE_NAME)
        influx_fail(r, "invalid condition: a text needs single quotes, as in topic = 'home/hall'");
    if (is_about_tag(n) && name->kind == NODE_NAME) {
        condition_compile(r, value);
        return;
    }
    plan_arithmetic(r, name);
    plan_arithmetic(r, value);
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
    if (is_comparison(n) && (is_time(n->left) || is_time(n->right))) {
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

/* Returns the only text that the name, string or pattern stands for; otherwise p is NULL. */
static struct str
find_literal(struct influx_run *r, const struct influx_node *n)
{
    if (n->kind != NODE_PATTERN)
        return n->text;
    return influx_pattern_literal(n->text, influx_script_new(r->query->script, n->text.n));
}

static struct str
find_only_topic(struct influx_run *r, const struct influx_node *n)
{
    if (!n || n->kind != NODE_OPERATION)
        return (struct str){0};
    if ((n->op == OP_EQUAL || n->op == OP_MATCHES) && is_about_tag(n) &&
        str_eq(n->left->text, TOPIC_TAG))
        return find_literal(r, n->right);
    struct str topic = n->op == OP_AND ? find_only_topic(r, n->left) : (struct str){0};
    return topic.p || n->op != OP_AND ? topic : find_only_topic(r, n->right);
}

bool
condition_plan(struct influx_run *r)
{
    const struct influx_statement *s  = r->statement;
    struct span                    ns = {-INT64_MAX, INT64_MAX};
    if (s->zone.p && !(r->zone = zone_open(s->zone)))
        return influx_fail(r, "unable to find time zone: write one such as 'Europe/Berlin'; the "
                              "broker's system needs the package tzdata");
    r->has_topic_sources = !s->sources;
    for (struct influx_node *source = s->sources; source && condition_compile(r, source);
         source                     = source->next)
        r->has_topic_sources |= !str_eq(find_literal(r, source), CONSUMER);
    for (struct influx_node *key = s->keys; key; key = key->next)
        condition_compile(r, key);
    r->condition = s->condition ? plan_condition(r, s->condition, &ns) : NULL;
    if (influx_has_failed(r))
        return false;
    r->has_consumer      = condition_has_measurement(r, CONSUMER);
    r->start_ns          = ns.from == -INT64_MAX ? 0 : ns.from;
    const struct span ms = {-time_index(-ns.from, MS_NS), time_index(ns.until, MS_NS) + 1};
    r->range             = span_common(INFLUX_TIMES, ms);
    r->from_lead_ns      = (uint32_t)((MS_NS - r->start_ns % MS_NS) % MS_NS);
    r->until_lead_ns =
        ms.until >= INFLUX_TIMES.until ? 0 : (uint32_t)((MS_NS - 1 - ns.until % MS_NS) % MS_NS);
    r->filter = find_only_topic(r, r->condition);
    if (!r->has_consumer && s->sources && !s->sources->next && !r->filter.p)
        r->filter = find_literal(r, s->sources);
    if (!r->filter.p || client_topic_problem(r->filter))
        r->filter = STR("#");
    return true;
}

/* ---- deciding ---- */

double
condition_compute(const struct influx_node *n, const double *values)
{
    if (n->kind != NODE_OPERATION)
        return n->kind == NODE_NUMBER ? n->number : values[n->index];
    double left = condition_compute(n->left, values), right = condition_compute(n->right, values);
    if (n->op == OP_ADD || n->op == OP_SUBTRACT)
        return n->op == OP_ADD ? left + right : left - right;
    if (n->op == OP_DIVIDE) /* in InfluxDB, a division by zero gives 0 */
        return right == 0 && !isnan(left) ? 0 : left / right;
    return n->op == OP_MULTIPLY ? left * right : fmod(left, right);
}

static bool
is_in_order(enum influx_operator op, double left, double right)
{
    return left < right ? op == OP_UNEQUAL || op == OP_LESS || op == OP_AT_MOST
           : left > right
               ? op == OP_UNEQUAL || op == OP_GREATER || op == OP_AT_LEAST
               : left == right && (op == OP_EQUAL || op == OP_AT_MOST || op == OP_AT_LEAST);
}

/* Each pass of a read asks about the same topics again.  With a condition on fields, each message
 * does so, too.  A map cannot hold a bool, so it has `r` for yes, and its own address for no. */
static bool
keep_verdict(struct influx_run *r, uint64_t key, bool is_yes)
{
    if (r->verdicts.count < VERDICTS_MAX)
        map_add(&r->verdicts, key, is_yes ? (void *)r : &r->verdicts);
    return is_yes;
}

static bool
matches_with_cache(struct influx_run *r, const struct influx_node *pattern, struct str tag)
{
    uint64_t    key     = hash64(tag) + 1 + pattern->index;
    const void *verdict = map_get(&r->verdicts, key);
    return verdict ? verdict == r : keep_verdict(r, key, condition_node_matches(r, pattern, tag));
}

/* Without values, each comparison of fields counts as true. */
static bool
evaluate(struct influx_run *r, const struct influx_node *n, struct str topic, const double *values)
{
    if (n->kind == NODE_NUMBER)
        return n->number != 0;
    if (n->op == OP_AND)
        return evaluate(r, n->left, topic, values) && evaluate(r, n->right, topic, values);
    if (n->op == OP_OR)
        return evaluate(r, n->left, topic, values) || evaluate(r, n->right, topic, values);
    if (!is_about_tag(n))
        return !values || is_in_order(n->op, condition_compute(n->left, values),
                                      condition_compute(n->right, values));
    struct str tag = str_eq(n->left->text, TOPIC_TAG) ? topic : STR("");
    if (n->right->kind == NODE_PATTERN)
        return n->op <= OP_MATCHES_NOT &&
               (values ? matches_with_cache : condition_node_matches)(r, n->right, tag) ==
                   (n->op == OP_MATCHES || n->op == OP_EQUAL);
    if (!values) /* only the choice of topics is charged, and not each message */
        r->query->steps--;
    return n->op <= OP_UNEQUAL && str_eq(tag, n->right->text) == (n->op == OP_EQUAL);
}

bool
condition_holds(struct influx_run *r, struct str topic, const double *values)
{
    return !r->condition || evaluate(r, r->condition, topic, values);
}

bool
condition_wants_topic(struct influx_run *r, struct str topic)
{
    uint64_t    hash    = hash64(topic);
    const void *verdict = map_get(&r->verdicts, hash);
    if (verdict || !influx_charge(r, 1))
        return verdict == r;
    return keep_verdict(r, hash,
                        (r->has_consumer || condition_has_measurement(r, topic)) &&
                            condition_holds(r, topic, NULL));
}

void
condition_fini(struct influx_run *r)
{
    for (uint32_t i = 0; i < r->pattern_count; i++)
        influx_pattern_free(r->pattern[i]);
    map_fini(&r->verdicts);
    mem_free(r->zone);
}
