/* plan.c - checks a SELECT, and finds its intervals, columns, fields and calls.
 *
 * A statement has either aggregates or single readings.  Both may go through transformations and
 * arithmetic.  An error has InfluxDB's text if InfluxDB has one. */
#include "history/influx/run.h"

enum { STEPS_A_SORTED_NAME = 20, CAPACITY_MIN = 512, COLUMNS_A_NAME = 4 };

static const struct influx_function functions[] = {
    {"mean", FUNCTION_MEAN, GIVES_FLOAT, NULL},
    {"min", FUNCTION_MIN, IS_SELECTOR, NULL},
    {"max", FUNCTION_MAX, IS_SELECTOR, NULL},
    {"sum", FUNCTION_SUM, 0, NULL},
    {"count", FUNCTION_COUNT, TAKES_TEXTS | GIVES_INTEGER, NULL},
    {"last", FUNCTION_LAST, TAKES_TEXTS | IS_SELECTOR, NULL},
    {"spread", FUNCTION_SPREAD, 0, NULL},
    {"first", FUNCTION_FIRST, TAKES_TEXTS | IS_SELECTOR, NULL},
    {"integral", FUNCTION_INTEGRAL, TAKES_UNIT | GIVES_FLOAT, NULL},
    {"median", FUNCTION_MEDIAN, GIVES_FLOAT, NULL},
    {"percentile", FUNCTION_PERCENTILE, NEEDS_NUMBER | IS_SELECTOR, NULL},
    {"stddev", FUNCTION_STDDEV, GIVES_FLOAT, NULL},
    {"mode", FUNCTION_MODE, TAKES_TEXTS, NULL},
    {"distinct", FUNCTION_DISTINCT, TAKES_TEXTS | GIVES_SEVERAL, NULL},
    {"top", FUNCTION_TOP, NEEDS_NUMBER | GIVES_SEVERAL | IS_SELECTOR, NULL},
    {"bottom", FUNCTION_BOTTOM, NEEDS_NUMBER | GIVES_SEVERAL | IS_SELECTOR, NULL},
    {"increase", FUNCTION_INCREASE, GIVES_FLOAT, NULL},
    {"average", FUNCTION_AVERAGE, GIVES_FLOAT, NULL},
    {"difference", FUNCTION_DIFFERENCE, 0, NULL},
    {"non_negative_difference", FUNCTION_DIFFERENCE, IS_NON_NEGATIVE, NULL},
    {"derivative", FUNCTION_DERIVATIVE, TAKES_UNIT | GIVES_FLOAT, NULL},
    {"non_negative_derivative", FUNCTION_DERIVATIVE, TAKES_UNIT | GIVES_FLOAT | IS_NON_NEGATIVE,
     NULL},
    {"elapsed", FUNCTION_ELAPSED, TAKES_TEXTS | TAKES_UNIT | GIVES_INTEGER, NULL},
    {"moving_average", FUNCTION_MOVING_AVERAGE, NEEDS_NUMBER | GIVES_FLOAT, NULL},
    {"exponential_moving_average", FUNCTION_EXPONENTIAL_AVERAGE, NEEDS_NUMBER | GIVES_FLOAT, NULL},
    {"cumulative_sum", FUNCTION_CUMULATIVE_SUM, 0, NULL},
    {"abs", FUNCTION_ABS, 0, NULL},
    {"round", FUNCTION_MATH, 0, round},
    {"floor", FUNCTION_MATH, 0, floor},
    {"ceil", FUNCTION_MATH, 0, ceil},
    {"sqrt", FUNCTION_MATH, GIVES_FLOAT, sqrt},
    {"exp", FUNCTION_MATH, GIVES_FLOAT, exp},
    {"ln", FUNCTION_MATH, GIVES_FLOAT, log},
    {"log10", FUNCTION_MATH, GIVES_FLOAT, log10},
    {"log2", FUNCTION_MATH, GIVES_FLOAT, log2},
    {"sin", FUNCTION_MATH, GIVES_FLOAT, sin},
    {"cos", FUNCTION_MATH, GIVES_FLOAT, cos},
    {"tan", FUNCTION_MATH, GIVES_FLOAT, tan},
    {"asin", FUNCTION_MATH, GIVES_FLOAT, asin},
    {"acos", FUNCTION_MATH, GIVES_FLOAT, acos},
    {"atan", FUNCTION_MATH, GIVES_FLOAT, atan},
    {"pow", FUNCTION_POW, NEEDS_NUMBER | GIVES_FLOAT, NULL},
    {"log", FUNCTION_LOG, NEEDS_NUMBER | GIVES_FLOAT, NULL},
    {"atan2", FUNCTION_ATAN2, NEEDS_NUMBER | GIVES_FLOAT, NULL},
};
static const struct influx_function count_distinct = {"count", FUNCTION_COUNT_DISTINCT,
                                                      TAKES_TEXTS | GIVES_INTEGER, NULL};

/* ---- names and types ---- */

static void *
allocate_array(struct influx_run *r, size_t item_bytes)
{
    r->query->shared->array_bytes += r->capacity * item_bytes;
    return arena_take(&r->arrays, r->capacity * item_bytes);
}

void
plan_begin(struct influx_run *r)
{
    int64_t name_count = (int64_t)r->fields.count + r->keys.count;
    r->capacity =
        (uint32_t)time_min(INFLUX_COLUMNS_MAX, CAPACITY_MIN + COLUMNS_A_NAME * name_count);
    r->field       = allocate_array(r, sizeof *r->field);
    r->field_type  = allocate_array(r, sizeof *r->field_type);
    r->is_selected = allocate_array(r, sizeof *r->is_selected);
    r->column      = allocate_array(r, sizeof *r->column);
    r->call        = allocate_array(r, sizeof *r->call);
    r->stream      = allocate_array(r, sizeof *r->stream);
    r->value       = allocate_array(r, sizeof *r->value);
    r->output      = allocate_array(r, sizeof *r->output);
}

static bool
has_only_subqueries(const struct influx_run *r)
{
    return r->child_count > 0 && r->measurements.count == 0 && !r->filter[INPUT_MQTT].p;
}

static uint32_t
find_field(const struct influx_run *r, struct str name)
{
    for (uint32_t i = 0; i < r->field_count; i++)
        if (str_eq(r->field[i], name))
            return i;
    return SERIES_NO_FIELD;
}

/* The fields of MQTT topics are seldom listed first, and count as floats. */
void
plan_name(struct influx_run *r, struct influx_node *name)
{
    unsigned kinds   = sources_field_kinds(r, name->text);
    bool     is_mqtt = r->filter[INPUT_MQTT].p && r->measurements.count == 0;
    if (name->type == NAME_ANY)
        name->type = (kinds == 0 || is_mqtt) && names_find(&r->keys, STR(""), name->text)
                         ? NAME_TAG
                         : NAME_FIELD;
    if ((kinds & KIND_TAG) && has_only_subqueries(r))
        name->type = NAME_FIELD;
    if (name->type == NAME_TAG) {
        sources_use_tag(r, name->text);
    } else if (find_field(r, name->text) != SERIES_NO_FIELD) {
        name->index = find_field(r, name->text);
    } else if (r->field_count == r->capacity) {
        influx_fail(
            r,
            "a statement may have %u fields: name the ones that you need, or choose fewer topics",
            r->capacity);
    } else {
        name->index                = r->field_count++;
        r->field[name->index]      = name->text;
        r->field_type[name->index] = is_mqtt ? TYPE_FLOAT : sources_type_of(kinds);
        if (kinds == 0 && r->child_count > 0 && names_find(&r->keys, STR(""), name->text))
            r->field_type[name->index] = TYPE_TEXT; /* a function can take a tag of a subquery */
    }
    if (name->is_integer && r->field_type[name->index] == TYPE_FLOAT)
        influx_warn(
            r, WARNING_CAST,
            "Hearsay ignores ::integer, so \"%.*s\" keeps its decimals: use floor() or round()",
            STR_ARG(influx_shorten(name->text)));
}

enum influx_type
plan_type_of(const struct influx_run *r, const struct influx_node *n)
{
    if (n->kind == NODE_NAME)
        return n->type == NAME_TAG ? TYPE_TEXT : r->field_type[n->index];
    if (n->kind == NODE_NUMBER)
        return n->is_integer ? TYPE_INTEGER : TYPE_FLOAT;
    enum influx_type type = plan_type_of(r, n->left);
    if (n->kind == NODE_OPERATION && n->op >= OP_BIT_AND)
        return type == TYPE_BOOLEAN ? type : TYPE_INTEGER;
    if (n->kind == NODE_OPERATION)
        return n->op != OP_DIVIDE && type == TYPE_INTEGER ? plan_type_of(r, n->right) : TYPE_FLOAT;
    unsigned traits = n->function->traits;
    if ((traits & GIVES_INTEGER) ||
        (type == TYPE_BOOLEAN && !(traits & (GIVES_FLOAT | TAKES_TEXTS | IS_SELECTOR))))
        return TYPE_INTEGER;
    return traits & GIVES_FLOAT ? TYPE_FLOAT : type;
}

struct influx_value
plan_fill_value(const struct influx_run *r, enum influx_type type)
{
    return type == TYPE_NONE
               ? VALUE_NONE
               : value_cast(type == TYPE_BOOLEAN ? 0 : r->statement->fill_value, type);
}

/* ---- GROUP BY ---- */

static bool
plan_interval(struct influx_run *r, const struct influx_node *call)
{
    const struct influx_node *length = call->left, *offset = length ? length->next : NULL;
    int64_t                   length_ns, offset_ns         = 0;
    if (!str_eq(call->text, STR("time")))
        return influx_fail(r, "only time() calls allowed in dimensions");
    if (!length || (offset && offset->next))
        return influx_fail(r, "time dimension expected 1 or 2 arguments");
    if (r->has_own_interval)
        return influx_fail(r, "multiple time dimensions not allowed");
    if (length->kind != NODE_DURATION && length->kind != NODE_OPERATION)
        return influx_fail(r, "time dimension must have duration argument");
    if (!condition_compute_ns(r, length, &length_ns) ||
        (offset && !condition_compute_ns(r, offset, &offset_ns)))
        return false;
    if (length_ns <= 0 || length_ns % MS_NS != 0)
        return influx_fail(r,
                           "an interval must be a whole number of milliseconds, and at least 1ms");
    r->grid             = (struct grid){.step_ms             = length_ns / MS_NS,
                                        .zone                = r->zone,
                                        .offset_ms           = offset_ns % length_ns / MS_NS,
                                        .has_weeks_from_1970 = true};
    r->has_own_interval = true;
    return true;
}

bool
plan_dimensions(struct influx_run *r)
{
    if (r->parent) {
        r->grid      = r->parent->grid;
        r->grid.zone = r->zone;
        for (uint32_t i = 0; i < r->parent->dimensions.count; i++)
            names_add(r, &r->dimensions, STR(""), r->parent->dimensions.at[i]->text);
    }
    for (struct influx_node *n = r->statement->dimensions; n && condition_compile(r, n);
         n                     = n->next)
        if (n->kind == NODE_CALL)
            plan_interval(r, n);
        else if (n->kind == NODE_NAME && str_eq_nocase(n->text, STR("time")))
            influx_fail(r, "time() is a function and expects at least one argument");
        else if (n->kind == NODE_NAME)
            names_add(r, &r->dimensions, STR(""), n->text);
        else if (n->kind != NODE_STAR && n->kind != NODE_PATTERN)
            influx_fail(r, "only time and tag dimensions allowed");
    return !influx_has_failed(r);
}

static void
expand_dimensions(struct influx_run *r)
{
    for (uint32_t i = 0; i < r->dimensions.count; i++)
        sources_use_tag(r, r->dimensions.at[i]->text);
    for (uint32_t i = 0; i < r->keys.count && !influx_has_failed(r); i++)
        if (condition_list_matches(r, r->statement->dimensions, r->keys.at[i]->text))
            names_add(r, &r->dimensions, STR(""), r->keys.at[i]->text);
    names_sort(&r->dimensions);
    r->is_one_mqtt_group = !r->has_topic_sources && !names_find(&r->dimensions, STR(""), TOPIC_TAG);
}

/* ---- calls ---- */

static bool
is_top(const struct influx_node *n)
{
    return n->kind == NODE_CALL && n->function &&
           (n->function->id == FUNCTION_TOP || n->function->id == FUNCTION_BOTTOM);
}

static bool
check_arguments(struct influx_run *r, const struct influx_node *call)
{
    const struct influx_function *f            = call->function;
    const struct influx_node     *last         = call->left ? call->left->next : NULL;
    bool                          needs_second = f->traits & NEEDS_NUMBER,
         takes_second = (f->traits & (NEEDS_NUMBER | TAKES_UNIT)) || f->id == FUNCTION_INCREASE;
    while (is_top(call) && last && last->kind == NODE_NAME)
        last = last->next;
    if (!call->left || (last ? last->next || !takes_second : needs_second))
        return influx_fail(r, "invalid number of arguments for %s, expected %s", f->name,
                           needs_second   ? "2"
                           : takes_second ? "1 or 2"
                                          : "1");
    if (!last || f->id == FUNCTION_INCREASE)
        return true;
    bool is_whole = last->kind == NODE_NUMBER && last->number == (double)last->integer;
    if (f->id == FUNCTION_MOVING_AVERAGE && (!is_whole || last->integer < 2))
        return influx_fail(r, "moving_average window must be an integer greater than 1");
    if ((is_top(call) || f->id == FUNCTION_EXPONENTIAL_AVERAGE) && (!is_whole || last->integer < 1))
        return influx_fail(r, "the last argument to %s must be an integer of at least 1", f->name);
    if (f->id == FUNCTION_PERCENTILE && last->kind != NODE_NUMBER)
        return influx_fail(r, "expected float argument in percentile()");
    if (!needs_second && (last->kind != NODE_DURATION || last->integer <= 0))
        return influx_fail(r, "second argument to %s must be a positive duration, such as 1h",
                           f->name);
    return true;
}

bool
plan_function(struct influx_run *r, struct influx_node *call)
{
    struct buf known = {0};
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++)
        if (str_eq(call->text, str_of(functions[i].name))) {
            call->function = &functions[i];
            return check_arguments(r, call);
        }
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++)
        buf_sayf(&known, "%s%s", i > 0 ? ", " : "", functions[i].name);
    influx_fail(r, "function %.*s() is not supported by Hearsay, which has %.*s",
                STR_ARG(influx_shorten(call->text)), STR_ARG(buf_str(&known)));
    buf_fini(&known);
    return false;
}

/* A word ends a number for last(), but not inside a transformation: difference(last(x)) should
 * give the daily yield of an inverter that is "unavailable" each night. */
static bool
plan_innermost_call(struct influx_run *r, struct influx_call *call, const struct influx_node *n)
{
    const struct influx_function *f = n->function;
    if (n->left->kind != NODE_NAME)
        return influx_fail(r, "expected field argument in %s()", f->name);
    if (!influx_is_aggregate(n) && r->has_own_interval)
        return influx_fail(r, "aggregate function required inside the call to %s", f->name);
    n->left->type = NAME_FIELD;
    for (struct influx_node *name = n->left; name && name->kind == NODE_NAME; name = name->next)
        plan_name(r, name);
    call->field = n->left->index;
    if (r->field_type[call->field] == TYPE_TEXT && !(f->traits & TAKES_TEXTS))
        return influx_fail(r, "%s() needs numbers, but the field \"%.*s\" has texts", f->name,
                           STR_ARG(influx_shorten(n->left->text)));
    call->aggregate    = influx_is_aggregate(n) ? n : NULL;
    call->uses_courses = f->id == FUNCTION_INCREASE || f->id == FUNCTION_AVERAGE;
    if (call->uses_courses)
        return meters_check_call(r, n);
    call->uses_rows = f->id >= FUNCTION_MEDIAN;
    call->types     = 1u << TYPE_FLOAT | 1u << TYPE_INTEGER | 1u << TYPE_BOOLEAN;
    if ((f->traits & TAKES_TEXTS) &&
        ((call->node->function->traits & TAKES_TEXTS) || (f->traits & GIVES_INTEGER)))
        call->types |= 1u << TYPE_TEXT;
    if (f->id == FUNCTION_LAST && n == call->node)
        call->types |= 1u << TYPE_ENDED;
    r->has_reach[call->reach] = true;
    return true;
}

static bool
plan_call(struct influx_run *r, struct influx_call *call, struct influx_node *n)
{
    struct influx_node     *argument = n->left;
    enum influx_function_id id       = n->function->id;
    bool has_window   = id == FUNCTION_MOVING_AVERAGE || id == FUNCTION_EXPONENTIAL_AVERAGE;
    r->read_reach_max = time_max(r->read_reach_max, has_window ? argument->next->integer : 1);
    call->reach += r->grid.step_ms > 0 && !influx_is_aggregate(n) && id != FUNCTION_CUMULATIVE_SUM;
    if (call->reach > INFLUX_REACH_MAX)
        return influx_fail(r, "at most 4 transformations may be nested");
    if (argument->kind != NODE_CALL || !plan_function(r, argument))
        return plan_innermost_call(r, call, n);
    if (id == FUNCTION_COUNT && argument->function->id == FUNCTION_DISTINCT) {
        n->function = &count_distinct;
        n->left     = argument->left;
    }
    if (influx_is_aggregate(n) || influx_is_math(argument))
        return plan_innermost_call(r, call, n);
    if (r->grid.step_ms == 0)
        return influx_fail(r, "%s aggregate requires a GROUP BY interval", n->function->name);
    return plan_call(r, call, argument);
}

bool
plan_has_only(const struct influx_run *r, enum influx_function_id id)
{
    uint32_t i = 0;
    while (i < r->call_count && r->call[i].node->function->id == id)
        i++;
    return i > 0 && i == r->call_count && r->grid.step_ms == 0;
}

/* ---- columns ---- */

/* Counts the plain names and the aggregates in the columns, which only a selector may mix. */
struct parts {
    uint32_t names, aggregates;
};

static void
plan_expression(struct influx_run *r, struct influx_node *n, struct parts *parts)
{
    r->node_count++;
    if (n->kind == NODE_CALL && !plan_function(r, n))
        return;
    if (n->kind == NODE_NAME) {
        /* As in InfluxDB, a tag of a subquery gives rows even without a field beside it. */
        if (has_only_subqueries(r) && sources_field_kinds(r, n->text) == 0 &&
            names_find(&r->keys, STR(""), n->text))
            n->type = NAME_FIELD;
        plan_name(r, n);
        r->is_selected[n->index] |= n->type == NAME_FIELD;
        parts->names++;
    } else if (influx_is_math(n)) {
        for (struct influx_node *argument = n->left; argument; argument = argument->next)
            plan_expression(r, argument, parts);
    } else if (n->kind == NODE_CALL && r->call_count < r->capacity) {
        struct influx_call *call = &r->call[r->call_count];
        n->index                 = r->call_count++;
        call->node               = n;
        parts->aggregates += plan_call(r, call, n) && call->aggregate;
    } else if (n->kind == NODE_OPERATION && n->op >= OP_ADD) {
        plan_expression(r, n->left, parts);
        plan_expression(r, n->right, parts);
    } else if (n->kind == NODE_CALL) {
        influx_fail(r, "a statement may have %u calls", r->capacity);
    } else if (n->kind != NODE_NUMBER) {
        influx_fail(
            r, n->kind == NODE_STRING
                   ? "field must contain at least one variable: a name needs double quotes"
                   : "a column may have fields, numbers, calls and the operators + - * / %% & | ^");
    }
}

/* InfluxDB names a column after the fields and calls in it. */
static void
append_name(struct buf *name, const struct influx_node *n)
{
    if (n->kind == NODE_OPERATION) {
        append_name(name, n->left);
        append_name(name, n->right);
    } else if (n->kind == NODE_NAME || n->kind == NODE_CALL) {
        buf_sayf(name, "%s%.*s", name->n > 0 ? "_" : "", STR_ARG(n->text));
    }
}

static void
add_column(struct influx_run *r, struct influx_node *n, struct parts *parts)
{
    if (r->column_count == r->capacity) {
        influx_fail(r, "a statement may have %u columns: name the fields that you need",
                    r->capacity);
        return;
    }
    r->column[r->column_count++] = (struct influx_column){n->alias, n, SERIES_NO_FIELD};
    uint32_t before              = parts->names + r->call_count;
    plan_expression(r, n, parts);
    if (parts->names + r->call_count == before)
        influx_fail(r, "field must contain at least one variable");
    if (!is_top(n) || influx_has_failed(r))
        return;
    for (struct influx_node *tag = n->left->next; tag->next; tag = tag->next)
        add_column(r, tag, parts);
}

static struct influx_node *
find_wildcard(struct influx_node *n)
{
    while (n && n->kind == NODE_CALL)
        n = n->left;
    return n && (n->kind == NODE_STAR || n->kind == NODE_PATTERN) ? n : NULL;
}

bool
plan_has_wildcard(const struct influx_statement *s)
{
    struct influx_node *n = s->columns;
    while (n && !find_wildcard(n))
        n = n->next;
    return n != NULL;
}

/* Copies the calls, with a name in place of their wildcard. */
static struct influx_node *
copy_with_name(struct influx_run *r, const struct influx_node *n, struct str name)
{
    struct influx_node *copy = influx_allocate(r, sizeof *copy);
    *copy                    = *n;
    if (n->kind == NODE_CALL)
        copy->left = copy_with_name(r, n->left, name);
    else
        *copy = (struct influx_node){NODE_NAME, .text = name, .next = n->next};
    return copy;
}

/* In a call, a wildcard stands only for the fields that the function takes. */
static bool
fits_wildcard(const struct influx_function *f, unsigned kinds)
{
    enum influx_type type = sources_type_of(kinds);
    return !f || type >= TYPE_INTEGER || ((f->traits & TAKES_TEXTS) && !(kinds & KIND_TAG)) ||
           (type == TYPE_BOOLEAN && (f->id == FUNCTION_MIN || f->id == FUNCTION_MAX));
}

/* A written series may have a tag and a field of the same name, and `*` stands for both. */
static void
add_tag_beside_field(struct influx_run *r, const struct influx_node *field, struct parts *parts)
{
    if (field->type != NAME_FIELD || !names_find(&r->keys, STR(""), field->text) ||
        names_find(&r->dimensions, STR(""), field->text))
        return;
    struct influx_node *tag = copy_with_name(r, field, field->text);
    tag->type               = NAME_TAG;
    add_column(r, tag, parts);
}

static void
expand_wildcard(struct influx_run *r, struct influx_node *column, struct parts *parts)
{
    struct influx_node           *wildcard = column;
    const struct influx_function *function = NULL;
    struct influx_names           names    = {0};
    for (; wildcard->kind == NODE_CALL && plan_function(r, wildcard); wildcard = wildcard->left)
        function = wildcard->function;
    if (!influx_charge(r, STEPS_A_SORTED_NAME * ((int64_t)r->fields.count + r->keys.count)))
        return;
    for (uint32_t i = 0; wildcard->type != NAME_TAG && i < r->fields.count; i++)
        if (fits_wildcard(function, r->fields.at[i]->kinds))
            names_add(r, &names, STR(""), r->fields.at[i]->text);
    for (uint32_t i = 0; !function && wildcard->type != NAME_FIELD && i < r->keys.count; i++)
        if (!condition_list_matches(r, r->statement->dimensions, r->keys.at[i]->text))
            names_add(r, &names, STR(""), r->keys.at[i]->text);
    names_sort(&names);
    for (uint32_t i = 0; i < names.count && condition_compile(r, wildcard); i++) {
        struct buf alias = {0};
        if (!condition_node_matches(r, wildcard, names.at[i]->text))
            continue;
        const struct str name = value_text(names_keep_value(r, value_of_text(names.at[i]->text)));
        struct influx_node *copy = copy_with_name(r, column, name);
        if (column != wildcard) {
            buf_sayf(&alias, "%.*s_%.*s", STR_ARG(column->alias.p ? column->alias : column->text),
                     STR_ARG(name));
            copy->alias = influx_keep_text(r, &alias);
        }
        add_column(r, copy, parts);
        if (!function && wildcard->type == NAME_ANY && r->child_count == 0)
            add_tag_beside_field(r, copy, parts);
    }
    names_clear(r, &names);
}

static bool
is_name_taken(const struct influx_run *r, struct str name)
{
    uint32_t i = 0;
    while (i < r->column_count && !(r->column[i].name.p && str_eq(r->column[i].name, name)))
        i++;
    return i < r->column_count;
}

/* A name that is taken gets the next free number: mean, mean_1, mean_2. */
static void
name_column(struct influx_run *r, struct influx_column *column)
{
    struct buf name = {0};
    append_name(&name, column->node);
    size_t bytes = name.n;
    for (uint32_t number = 1; influx_charge(r, r->column_count) && is_name_taken(r, buf_str(&name));
         number++) {
        name.n = bytes;
        buf_sayf(&name, "_%u", number);
    }
    column->name = influx_keep_text(r, &name);
}

/* A plain name beside a selector shows a value of the selected sample, and selects none itself. */
static bool
check_calls(struct influx_run *r, const struct parts *parts)
{
    const struct influx_function *first = r->call->node->function;
    r->is_one_selector =
        (first->traits & IS_SELECTOR) && (r->call_count == 1 || !(first->traits & NEEDS_NUMBER));
    memset(r->is_selected, 0, r->capacity * sizeof *r->is_selected);
    for (struct influx_call *c = r->call; c < r->call + r->call_count; c++) {
        if ((c->node->function->traits & GIVES_SEVERAL) && r->call_count > 1)
            return influx_fail(r, "function %s() cannot be combined with other functions",
                               c->node->function->name);
        r->is_one_selector &= c->node->function == first && c->field == r->call->field;
        r->is_selected[c->field] = true;
        c->uses_rows |= parts->names > 0;
    }
    if ((parts->names > 0 && !r->is_one_selector) ||
        (r->has_aggregates && parts->aggregates < r->call_count))
        return influx_fail(
            r,
            "mixing aggregate and non-aggregate queries is not supported; for a tag, use GROUP BY");
    return true;
}

bool
plan_columns(struct influx_run *r)
{
    const struct influx_statement *s     = r->statement;
    struct parts                   parts = {0};
    r->time_name                         = STR("time");
    expand_dimensions(r);
    for (struct influx_node *n = s->columns; n && !influx_has_failed(r); n = n->next)
        if (n->kind == NODE_NAME && str_eq(n->text, STR("time")))
            r->time_name = n->alias.p ? n->alias : r->time_name;
        else if (!find_wildcard(n))
            add_column(r, n, &parts);
        else
            expand_wildcard(r, n, &parts);
    for (uint32_t i = 0; i < r->column_count && !influx_has_failed(r); i++)
        if (!r->column[i].name.p)
            name_column(r, &r->column[i]);
    for (uint32_t i = 0; i < r->child_count; i++)
        for (uint32_t k = 0; k < r->child[i]->column_count; k++)
            r->child[i]->column[k].outer_field = find_field(r, r->child[i]->column[k].name);
    r->has_aggregates = parts.aggregates > 0;
    if (r->column_count == 0)
        return plan_has_wildcard(s) ? !influx_has_failed(r)
                                    : influx_fail(r, "at least 1 non-time field must be queried");
    if (r->call_count > 0)
        return !influx_has_failed(r) && check_calls(r, &parts);
    r->has_reach[0] = true;
    if (!r->parent && (s->fill == FILL_NONE || s->fill == FILL_LINEAR))
        return influx_fail(r, "fill(%s) must be used with a function",
                           s->fill == FILL_NONE ? "none" : "linear");
    if (r->has_own_interval)
        return influx_fail(r, "GROUP BY requires at least one aggregate function");
    return !influx_has_failed(r);
}
