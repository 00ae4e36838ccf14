/* cells.c - the aggregates that need constant memory for an interval.
 *
 * The statistics give one topic after another for each day, and the log follows, so readings come
 * in any order.  Only integral() depends on the order; it notices if that is wrong. */
#include "history/influx/run.h"

#include "base/hash.h"
#include "base/mem.h"

#include <stdlib.h>

/* ---- the list ---- */

int64_t
cells_start_ms(struct influx_run *r, int64_t ns)
{
    return r->grid.step_ms > 0 ? grid_step_at(&r->grid, time_index(ns, MS_NS)).from : 0;
}

static uint64_t
hash_time(int64_t ms)
{
    return hash64((struct str){(const uint8_t *)&ms, sizeof ms});
}

/* Returns the number of cells if there is none for the time. */
static uint32_t
find_index(struct influx_cells *cells, int64_t start_ms)
{
    for (uint32_t i = cells->recent; i < cells->count && i <= cells->recent + 1; i++)
        if (cells->at[i].start_ms == start_ms)
            return i;
    if (!cells->places && (cells->count == 0 || cells->at[cells->count - 1].start_ms < start_ms))
        return cells->count;
    if (!cells->places)
        cells->places = mem_new(sizeof *cells->places);
    for (size_t i = cells->places->count; i < cells->count; i++)
        map_add(cells->places, hash_time(cells->at[i].start_ms), (void *)(uintptr_t)(i + 1));
    uint32_t place = (uint32_t)(uintptr_t)map_get(cells->places, hash_time(start_ms));
    return place > 0 ? place - 1 : cells->count;
}

struct influx_cell *
cells_find(struct influx_run *r, struct influx_cells *cells, int64_t ns)
{
    int64_t start_ms = cells_start_ms(r, ns);
    cells->recent    = find_index(cells, start_ms);
    if (cells->recent < cells->count)
        return &cells->at[cells->recent];
    if (cells->count == cells->cap) {
        cells->cap += cells->cap / 2 + 1;
        cells->at = mem_resize(cells->at, cells->cap * sizeof *cells->at);
    }
    if (++r->query->shared->cell_count > INFLUX_VALUES_MAX)
        influx_fail(r,
                    "max-select-point limit exceeded: more than %d points; shorten the range, "
                    "choose fewer series, or use a longer GROUP BY time()",
                    INFLUX_VALUES_MAX);
    cells->at[cells->count] = (struct influx_cell){start_ms, start_ms, .sum = VALUE_INTEGER(0)};
    return &cells->at[cells->count++];
}

static int
compare_cells(const void *a, const void *b)
{
    const struct influx_cell *x = a, *y = b;
    return (x->start_ms > y->start_ms) - (x->start_ms < y->start_ms);
}

static void
forget_places(struct influx_cells *cells)
{
    if (cells->places)
        map_fini(cells->places);
    mem_free(cells->places);
    cells->places = NULL;
}

void
cells_sort(struct influx_cells *cells)
{
    if (cells->places)
        qsort(cells->at, cells->count, sizeof *cells->at, compare_cells);
    forget_places(cells);
}

void
cells_drop_unsettled(struct influx_run *r, struct influx_cells *cells)
{
    r->query->shared->cell_count -= cells->count - cells->settled_count;
    cells->count = cells->settled_count;
    forget_places(cells);
    if (cells->count == 0 && cells->settled.count == 0)
        cells_clear(r, cells);
}

void
cells_clear(struct influx_run *r, struct influx_cells *cells)
{
    r->query->shared->cell_count -= cells->count;
    forget_places(cells);
    mem_free(cells->at);
    stream_clear(&cells->settled);
    *cells = (struct influx_cells){0};
}

/* ---- one cell ---- */

/* `sign` is 1 for the maximum, and -1 for the minimum.  Of equal values, the earliest wins. */
static bool
pick_by_value(struct influx_reading *best, struct influx_reading reading, int sign)
{
    int order =
        best->value.type == TYPE_NONE ? 1 : sign * value_compare(reading.value, best->value);
    if (order < 0 || (order == 0 && reading.ns >= best->ns))
        return false;
    *best = reading;
    return true;
}

/* Messages of the same time keep their order.  Among points, InfluxDB picks the highest value. */
static bool
pick_by_time(struct influx_run *r, const struct influx_series *s, struct influx_reading *best,
             struct influx_reading reading, bool is_last)
{
    bool is_better = reading.ns != best->ns   ? (reading.ns > best->ns) == is_last
                     : s->input == INPUT_MQTT ? is_last
                                              : value_compare(reading.value, best->value) > 0;
    if (!is_better && best->value.type != TYPE_NONE)
        return false;
    *best = (struct influx_reading){reading.ns, names_keep_value(r, reading.value)};
    return true;
}

static void
add_area(struct influx_run *r, struct influx_cell *cell, struct influx_reading reading)
{
    if (cell->low.value.type == TYPE_NONE)
        cell->low = cell->high = reading;
    r->is_disordered |= reading.ns < cell->high.ns;
    double mean = (value_number(reading.value) + value_number(cell->high.value)) / 2;
    cell->sum =
        VALUE_FLOAT(value_number(cell->sum) + mean * influx_distance_ns(cell->high.ns, reading.ns));
    cell->high = reading;
}

bool
cells_add(struct influx_run *r, const struct influx_call *call, const struct influx_series *s,
          struct influx_cell *cell, struct influx_reading reading)
{
    enum influx_function_id id = call->aggregate->function->id;
    cell->count++;
    if (id == FUNCTION_FIRST || id == FUNCTION_LAST)
        return pick_by_time(r, s, id == FUNCTION_LAST ? &cell->high : &cell->low, reading,
                            id == FUNCTION_LAST);
    if (id == FUNCTION_INTEGRAL)
        add_area(r, cell, reading);
    if (id == FUNCTION_INTEGRAL || id == FUNCTION_COUNT)
        return false;
    cell->sum       = value_combine(OP_ADD, cell->sum, reading.value);
    bool is_lowest  = pick_by_value(&cell->low, reading, -1);
    bool is_highest = pick_by_value(&cell->high, reading, 1);
    return id == FUNCTION_MIN ? is_lowest : is_highest;
}

/* A row that reaches beyond the interval or the range is one point, with its average. */
static void
add_area_of_row(struct influx_run *r, const struct influx_call *call, struct influx_cell *cell,
                const struct series_sum *sum, struct series_shape shape)
{
    int64_t first_ns = influx_ns_of(shape.first_ms), last_ns = influx_ns_of(sum->values.last_ms);
    const struct influx_value average = VALUE_FLOAT(shape.average);
    if (last_ns > fetch_times_ns(r, call->reach).until ||
        cells_start_ms(r, last_ns) != cell->start_ms) {
        add_area(r, cell, (struct influx_reading){influx_ns_of(sum->times.from), average});
        return;
    }
    add_area(r, cell, (struct influx_reading){first_ns, VALUE_FLOAT(shape.first)});
    add_area(r, cell, (struct influx_reading){first_ns, average});
    add_area(r, cell, (struct influx_reading){last_ns, average});
    add_area(r, cell, (struct influx_reading){last_ns, VALUE_FLOAT(sum->values.last)});
}

/* first() and integral() get only bare rows.  Without a shape, the mean stands for the readings. */
void
cells_add_sum(struct influx_run *r, const struct influx_call *call, const struct influx_series *s,
              struct influx_cell *cell, const struct series_sum *sum)
{
    const struct summary   *v       = &sum->values;
    enum influx_function_id id      = call->aggregate->function->id;
    enum influx_type        type    = r->field_type[sum->field];
    int64_t                 from_ns = influx_ns_of(sum->times.from),
            last_ns                 = influx_ns_of(v->last_ms) + v->last_ns;
    if (s->input == INPUT_MQTT || type == TYPE_TEXT)
        type = TYPE_FLOAT;
    const struct series_shape shape =
        sum->shape.is_known
            ? sum->shape
            : (struct series_shape){false, sum->times.from, summary_mean(v), summary_mean(v)};
    cell->count += v->count;
    if (id == FUNCTION_LAST) {
        pick_by_time(r, s, &cell->high, (struct influx_reading){last_ns, value_cast(v->last, type)},
                     true);
    } else if (id == FUNCTION_FIRST) {
        pick_by_time(
            r, s, &cell->low,
            (struct influx_reading){influx_ns_of(shape.first_ms), value_cast(shape.first, type)},
            false);
    } else if (id == FUNCTION_INTEGRAL) {
        add_area_of_row(r, call, cell, sum, shape);
    } else {
        cell->sum = value_combine(OP_ADD, cell->sum,
                                  value_cast(v->sum, type == TYPE_BOOLEAN ? TYPE_INTEGER : type));
        pick_by_value(&cell->low, (struct influx_reading){from_ns, value_cast(v->min, type)}, -1);
        pick_by_value(&cell->high, (struct influx_reading){from_ns, value_cast(v->max, type)}, 1);
    }
}

struct influx_reading
cells_result(const struct influx_call *call, const struct influx_cell *cell)
{
    enum influx_function_id id = call->aggregate->function->id;
    struct influx_reading   result =
        id == FUNCTION_MIN || id == FUNCTION_FIRST ? cell->low : cell->high;
    if (id == FUNCTION_COUNT)
        result.value = VALUE_INTEGER((int64_t)cell->count);
    else if (call->uses_courses)
        result.value = meters_result(call, cell);
    else if (id == FUNCTION_SPREAD)
        result.value = value_combine(OP_SUBTRACT, cell->high.value, cell->low.value);
    else if (id == FUNCTION_SUM || (id == FUNCTION_MEAN && value_is_null(cell->sum)))
        result.value = cell->sum;
    else if (id == FUNCTION_MEAN)
        result.value = VALUE_FLOAT(summary_mean(
            &(struct summary){value_number(cell->low.value), value_number(cell->high.value),
                              value_number(cell->sum), .count = cell->count}));
    return result;
}
