/* ranks.c - the aggregates that need all readings of an interval at once, such as median(). */
#include "history/influx/run.h"

#include "base/mem.h"

#include <stdlib.h>

/* The rows are sorted, so their addresses give their order in time. */
struct ranked {
    const struct influx_value *value;
    const struct influx_row   *row;
    size_t                     place; /* only for give_readings() */
};

/* The readings of one interval; there is at least one. */
struct interval {
    struct influx_run        *run;
    const struct influx_call *call;
    struct influx_stream     *results;
    struct ranked            *at;
    size_t                    count;
};

static int
compare_times(const void *a, const void *b)
{
    const struct ranked *x = a, *y = b;
    return (x->row > y->row) - (x->row < y->row);
}

static int
compare_for_answer(const void *a, const void *b)
{
    const struct ranked *x = a, *y = b;
    if (x->row->ns != y->row->ns)
        return x->row->ns < y->row->ns ? -1 : 1;
    return (x->place > y->place) - (x->place < y->place);
}

static int
compare_rising(const void *a, const void *b)
{
    int order =
        value_compare(*((const struct ranked *)a)->value, *((const struct ranked *)b)->value);
    return order != 0 ? order : compare_times(a, b);
}

static int
compare_falling(const void *a, const void *b)
{
    int order =
        value_compare(*((const struct ranked *)b)->value, *((const struct ranked *)a)->value);
    return order != 0 ? order : compare_times(a, b);
}

static void
give_value(const struct interval *v, struct influx_value value)
{
    stream_append(v->run, v->results, (struct influx_point){v->at->row->ns, value, NULL});
}

/* Readings of the same time keep their order, so top() ranks the rows of a subquery. */
static void
give_readings(const struct interval *v, struct ranked *first, size_t count)
{
    for (size_t i = 0; i < count; i++)
        first[i].place = i;
    qsort(first, count, sizeof *first, compare_for_answer);
    for (const struct ranked *p = first; p < first + count; p++)
        stream_append(v->run, v->results, (struct influx_point){p->row->ns, *p->value, p->row});
}

/* A selector such as max() uses rows if other columns show the rest of its sample. */
static void
give_selected(const struct interval *v)
{
    struct influx_cell cell = {0};
    struct ranked     *best = v->at;
    for (struct ranked *p = v->at; p < v->at + v->count; p++)
        if (cells_add(v->run, v->call, p->row->series, &cell,
                      (struct influx_reading){p->row->ns, *p->value}))
            best = p;
    give_readings(v, best, 1);
}

static void
give_deviation(const struct interval *v)
{
    double mean = 0, squares = 0;
    for (size_t i = 0; i < v->count; i++) { /* Welford's method */
        double x = value_number(*v->at[i].value), distance = x - mean;
        mean += distance / (double)(i + 1);
        squares += distance * (x - mean);
    }
    give_value(v, v->count > 1 ? VALUE_FLOAT(sqrt(squares / (double)(v->count - 1)))
                               : (struct influx_value){.type = TYPE_ENDED});
}

/* These functions get the readings in the order of their values. */
static void
give_distinct(const struct interval *v, enum influx_function_id id)
{
    size_t kept = 0, most_frequent = 0, count_max = 0;
    for (size_t i = 0, end = 0; i < v->count; i = end) {
        while (end < v->count && value_compare(*v->at[i].value, *v->at[end].value) == 0)
            end++;
        if (end - i > count_max) {
            count_max     = end - i;
            most_frequent = kept;
        }
        v->at[kept++] = v->at[v->run->statement->is_descending ? end - 1 : i];
    }
    if (id == FUNCTION_DISTINCT)
        give_readings(v, v->at, kept);
    else
        give_value(v, id == FUNCTION_MODE ? *v->at[most_frequent].value
                                          : VALUE_INTEGER((int64_t)kept));
}

/* top(x, room, 3) gives at most one reading for each room. */
static void
give_top(const struct interval *v)
{
    const struct influx_node *tags = v->call->aggregate->left->next, *limit = tags;
    struct influx_names       seen = {0};
    struct buf                key  = {0};
    size_t                    kept = 0;
    while (limit->next)
        limit = limit->next;
    for (size_t i = 0; i < v->count && (int64_t)kept < limit->integer; i++) {
        const struct influx_scope scope = {v->at[i].row->series, v->at[i].row->value, NULL};
        buf_reset(&key);
        for (const struct influx_node *n = tags; n != limit && influx_charge(v->run, 10);
             n                           = n->next) {
            answer_value(&key, condition_compute(n, &scope));
            buf_sayf(&key, ",");
        }
        names_add(v->run, &seen, STR(""), buf_str(&key));
        if (tags == limit || seen.count > kept)
            v->at[kept++] = v->at[i];
    }
    names_clear(v->run, &seen);
    buf_fini(&key);
    give_readings(v, v->at, kept);
}

static void
give_results(const struct interval *v)
{
    enum influx_function_id id = v->call->aggregate->function->id;
    if (id >= FUNCTION_MEDIAN && id != FUNCTION_STDDEV)
        qsort(v->at, v->count, sizeof *v->at,
              id == FUNCTION_TOP ? compare_falling : compare_rising);
    if (id < FUNCTION_MEDIAN) {
        give_selected(v);
    } else if (id == FUNCTION_STDDEV) {
        give_deviation(v);
    } else if (id == FUNCTION_MEDIAN) {
        double low = value_number(*v->at[(v->count - 1) / 2].value);
        give_value(v, VALUE_FLOAT(low + (value_number(*v->at[v->count / 2].value) - low) / 2));
    } else if (id == FUNCTION_PERCENTILE) {
        double rank = floor((double)v->count * v->call->aggregate->left->next->number / 100 + 0.5);
        if (rank >= 1 && rank <= (double)v->count)
            give_readings(v, &v->at[(size_t)rank - 1], 1);
    } else if (id == FUNCTION_TOP || id == FUNCTION_BOTTOM) {
        give_top(v);
    } else {
        give_distinct(v, id);
    }
}

void
ranks_compute(struct influx_run *r, const struct influx_call *call, const struct buf *rows,
              struct influx_stream *s)
{
    size_t          count = kept_rows_count(r, rows);
    struct interval v     = {r, call, s, mem_new((count + 1) * sizeof *v.at), 0};
    for (size_t i = 0; i < count && !influx_has_failed(r); v.count = 0) {
        int64_t start_ms = cells_start_ms(r, kept_rows_at(r, rows, i)->ns);
        for (; i < count && cells_start_ms(r, kept_rows_at(r, rows, i)->ns) == start_ms; i++) {
            const struct influx_row *row = kept_rows_at(r, rows, i);
            if (influx_takes(call, row->value[call->field]))
                v.at[v.count++] = (struct ranked){&row->value[call->field], row, 0};
        }
        if (v.count > 0)
            give_results(&v);
    }
    mem_free(v.at);
}
