/* plan.c - checks a SELECT, and finds its intervals, columns, fields and calls.
 *
 * A statement has either aggregates, which a set of series answers, or single readings.  Both may
 * go through transformations and arithmetic.  An error has InfluxDB's text if InfluxDB has one. */
#include "front/influx/run.h"

#include "base/mem.h"

enum { STEPS_A_BYTE = 16, STEPS_A_SORTED_NAME = 20 };

static const struct influx_function functions[] = {
    {"mean", FUNCTION_MEAN, false},
    {"min", FUNCTION_MIN, false},
    {"max", FUNCTION_MAX, false},
    {"sum", FUNCTION_SUM, false},
    {"count", FUNCTION_COUNT, false},
    {"last", FUNCTION_LAST, false},
    {"spread", FUNCTION_SPREAD, false},
    {"difference", FUNCTION_DIFFERENCE, false},
    {"non_negative_difference", FUNCTION_DIFFERENCE, true},
    {"derivative", FUNCTION_DERIVATIVE, false},
    {"non_negative_derivative", FUNCTION_DERIVATIVE, true},
    {"moving_average", FUNCTION_MOVING_AVERAGE, false},
    {"cumulative_sum", FUNCTION_CUMULATIVE_SUM, false},
};

uint32_t
plan_add_field(struct influx_run *r, struct str name)
{
    for (uint32_t i = 0; i < r->field_count; i++)
        if (str_eq(r->field[i], name))
            return i;
    if (r->field_count == SERIES_SET_FIELDS_MAX)
        return influx_fail(
            r,
            "a statement may have 256 fields: name the ones that you need, or choose fewer topics");
    r->field[r->field_count] = name;
    return r->field_count++;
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
    if (r->grid.step_ms > 0)
        return influx_fail(r, "multiple time dimensions not allowed");
    if (length->kind != NODE_DURATION && length->kind != NODE_OPERATION)
        return influx_fail(r, "time dimension must have duration argument");
    if (!condition_compute_ns(r, length, &length_ns) ||
        (offset && !condition_compute_ns(r, offset, &offset_ns)))
        return false;
    if (length_ns <= 0 || length_ns % MS_NS != 0)
        return influx_fail(r,
                           "an interval must be a whole number of milliseconds, and at least 1ms");
    r->grid = (struct grid){.step_ms             = length_ns / MS_NS,
                            .zone                = r->zone,
                            .offset_ms           = offset_ns % length_ns / MS_NS,
                            .has_weeks_from_1970 = true};
    if (r->range.until == INFLUX_TIMES.until)
        r->range.until = r->query->request.now.ms + 1;
    return true;
}

bool
plan_dimensions(struct influx_run *r)
{
    for (struct influx_node *n = r->statement->dimensions; n && condition_compile(r, n);
         n                     = n->next)
        if (n->kind == NODE_CALL)
            plan_interval(r, n);
        else if (n->kind == NODE_NAME && str_eq_nocase(n->text, STR("time")))
            influx_fail(r, "time() is a function and expects at least one argument");
        else if (n->kind == NODE_NAME || n->kind == NODE_STAR || n->kind == NODE_PATTERN)
            r->is_by_topic |= condition_node_matches(r, n, TOPIC_TAG);
        else
            influx_fail(r, "only time and tag dimensions allowed");
    return !influx_has_failed(r);
}

/* ---- calls ---- */

static bool
find_function(struct influx_run *r, struct influx_node *call)
{
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++)
        if (str_eq(call->text, str_of(functions[i].name))) {
            call->function = &functions[i];
            return true;
        }
    return influx_fail(r,
                       "function %.*s() is not supported by Hearsay, which has mean, min, max, "
                       "sum, count, last, spread, difference, derivative, their non_negative_ "
                       "forms, cumulative_sum and moving_average",
                       STR_ARG(str_cut(call->text, 0, 40)));
}

static bool
check_arguments(struct influx_run *r, const struct influx_node *call)
{
    const struct influx_function *f            = call->function;
    const struct influx_node     *second       = call->left ? call->left->next : NULL;
    bool                          needs_second = f->id == FUNCTION_MOVING_AVERAGE,
         takes_second                          = needs_second || f->id == FUNCTION_DERIVATIVE;
    if (!call->left || (second ? second->next || !takes_second : needs_second))
        return influx_fail(r, "invalid number of arguments for %s, expected %s", f->name,
                           needs_second   ? "2"
                           : takes_second ? "1 or 2"
                                          : "1");
    if (needs_second && (second->kind != NODE_NUMBER || second->number != (double)second->integer ||
                         second->integer < 2))
        return influx_fail(r, "moving_average window must be an integer greater than 1");
    if (second && !needs_second && (second->kind != NODE_DURATION || second->integer <= 0))
        return influx_fail(r, "second argument to %s must be a positive duration, such as 1h",
                           f->name);
    return true;
}

static void
select_field(struct influx_run *r, struct influx_node *name)
{
    name->index                 = plan_add_field(r, name->text);
    r->is_selected[name->index] = true;
}

/* Returns true if the call has an aggregate. */
static bool
plan_call(struct influx_run *r, struct influx_node *call, uint32_t reach)
{
    if (!find_function(r, call) || !check_arguments(r, call))
        return false;
    struct influx_node *argument = call->left;
    r->read_reach_max =
        time_max(r->read_reach_max,
                 call->function->id == FUNCTION_MOVING_AVERAGE ? argument->next->integer : 1);
    const char *name = call->function->name;
    if (argument->kind == NODE_CALL && find_function(r, argument) && !influx_is_aggregate(call)) {
        if (r->grid.step_ms == 0)
            return influx_fail(r, "%s aggregate requires a GROUP BY interval", name);
        if (reach + influx_looks_back(call) > INFLUX_REACH_MAX)
            return influx_fail(r, "at most 4 transformations may be nested");
        return plan_call(r, argument, reach + influx_looks_back(call));
    }
    if (argument->kind != NODE_NAME)
        return influx_fail(r, "expected field argument in %s()", name);
    if (!influx_is_aggregate(call) && r->grid.step_ms > 0)
        return influx_fail(r, "aggregate function required inside the call to %s", name);
    select_field(r, argument);
    r->has_reach[reach] = true;
    return influx_is_aggregate(call);
}

/* ---- columns ---- */

/* Counts the plain fields and the aggregates in the columns, since a statement may not mix them. */
struct parts {
    uint32_t names, aggregates;
};

static void
plan_expression(struct influx_run *r, struct influx_node *n, struct parts *parts)
{
    r->node_count++;
    if (n->kind == NODE_NAME) {
        select_field(r, n);
        parts->names++;
    } else if (n->kind == NODE_CALL && r->call_count < INFLUX_COLUMNS_MAX) {
        n->index                 = r->call_count;
        r->call[r->call_count++] = n;
        parts->aggregates += plan_call(r, n, 0);
    } else if (n->kind == NODE_OPERATION && n->op >= OP_ADD) {
        plan_expression(r, n->left, parts);
        plan_expression(r, n->right, parts);
    } else if (n->kind != NODE_NUMBER) {
        influx_fail(r,
                    n->kind == NODE_CALL ? "a statement may have 512 calls"
                    : n->kind == NODE_STRING
                        ? "field must contain at least one variable: a name needs double quotes"
                        : "a column may have fields, numbers, calls and the operators + - * / %%");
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

/* This memory lasts as long as the request, so it is charged to the request's budget of steps. */
static void *
allocate(struct influx_run *r, size_t bytes)
{
    influx_charge(r, STEPS_A_BYTE * (int64_t)bytes);
    return influx_script_new(r->query->script, bytes);
}

static struct str
keep_text(struct influx_run *r, struct buf *text)
{
    uint8_t         *room = allocate(r, text->n);
    const struct str kept = str_copy(&room, buf_str(text));
    buf_fini(text);
    return kept;
}

static void
add_column(struct influx_run *r, struct influx_node *n, struct parts *parts)
{
    if (r->column_count == INFLUX_COLUMNS_MAX) {
        influx_fail(r, "a statement may have 512 columns: name the fields that you need");
        return;
    }
    r->column[r->column_count++] = (struct influx_column){n->alias, n};
    if (n->kind == NODE_NAME && n->type == NAME_ANY && str_eq(n->text, TOPIC_TAG))
        n->type = NAME_TAG;
    uint32_t before = parts->names + r->call_count;
    if (n->kind == NODE_NAME && n->type == NAME_TAG)
        parts->names++;
    else
        plan_expression(r, n, parts);
    if (parts->names + r->call_count == before)
        influx_fail(r, "field must contain at least one variable");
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
    struct influx_node *copy = allocate(r, sizeof *copy);
    *copy                    = *n;
    if (n->kind == NODE_CALL)
        copy->left = copy_with_name(r, n->left, name);
    else
        *copy = (struct influx_node){NODE_NAME, .text = name, .next = n->next};
    return copy;
}

static void
expand_wildcard(struct influx_run *r, struct influx_node *column, struct parts *parts)
{
    struct influx_node *wildcard = find_wildcard(column);
    struct str         *names    = mem_new((r->names.count + 1) * sizeof *names);
    uint32_t            count    = 0;
    for (; wildcard->type != NAME_TAG && count < r->names.count; count++)
        names[count] = r->names.at[count]->field;
    if (column == wildcard && wildcard->type != NAME_FIELD && !r->is_by_topic)
        names[count++] = TOPIC_TAG;
    count =
        influx_charge(r, STEPS_A_SORTED_NAME * (int64_t)count) ? names_sort_texts(names, count) : 0;
    for (uint32_t i = 0; i < count && condition_compile(r, wildcard); i++) {
        struct buf alias = {0};
        if (!condition_node_matches(r, wildcard, names[i]))
            continue;
        struct influx_node *copy = copy_with_name(r, column, names[i]);
        if (column != wildcard) {
            buf_sayf(&alias, "%.*s_%.*s", STR_ARG(column->alias.p ? column->alias : column->text),
                     STR_ARG(names[i]));
            copy->alias = keep_text(r, &alias);
        }
        add_column(r, copy, parts);
    }
    mem_free(names);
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
    column->name = keep_text(r, &name);
}

bool
plan_columns(struct influx_run *r)
{
    const struct influx_statement *s     = r->statement;
    struct parts                   parts = {0};
    r->time_name                         = STR("time");
    for (struct influx_node *n = s->columns; n && !influx_has_failed(r); n = n->next)
        if (n->kind == NODE_NAME && str_eq(n->text, STR("time")))
            r->time_name = n->alias.p ? n->alias : r->time_name;
        else if (!find_wildcard(n))
            add_column(r, n, &parts);
        else if (n->kind != NODE_CALL || find_function(r, n))
            expand_wildcard(r, n, &parts);
    for (uint32_t i = 0; i < r->column_count && !influx_has_failed(r); i++)
        if (!r->column[i].name.p)
            name_column(r, &r->column[i]);
    r->has_aggregates = parts.aggregates > 0;
    if (r->column_count == 0)
        return plan_has_wildcard(s) ? !influx_has_failed(r)
                                    : influx_fail(r, "at least 1 non-time field must be queried");
    if ((r->call_count > 0 && parts.names > 0) ||
        (r->has_aggregates && parts.aggregates < r->call_count))
        return influx_fail(r, "mixing aggregate and non-aggregate queries is not supported; for "
                              "the topic, use GROUP BY topic");
    if (r->call_count == 0 && (s->fill == FILL_NONE || s->fill == FILL_LINEAR))
        return influx_fail(r, "fill(%s) must be used with a function",
                           s->fill == FILL_NONE ? "none" : "linear");
    if (r->call_count == 0 && r->grid.step_ms > 0)
        return influx_fail(r, "GROUP BY requires at least one aggregate function");
    return !influx_has_failed(r);
}
