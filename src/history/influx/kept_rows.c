/* kept_rows.c - lists of single samples.  The size of a row depends on the statement's fields. */
#include "history/influx/run.h"

#include <stdlib.h>

static size_t
row_bytes(const struct influx_run *r)
{
    return sizeof(struct influx_row) + r->field_count * sizeof(struct influx_value);
}

size_t
kept_rows_count(const struct influx_run *r, const struct buf *rows)
{
    return rows->n / row_bytes(r);
}

struct influx_row *
kept_rows_at(const struct influx_run *r, const struct buf *rows, size_t index)
{
    return (void *)(rows->p + index * row_bytes(r));
}

size_t
kept_rows_bytes_of(const struct influx_run *r, const struct influx_value *values)
{
    size_t bytes = row_bytes(r);
    for (uint32_t i = 0; i < r->field_count; i++)
        if (values[i].type == TYPE_TEXT)
            bytes += 2 * sizeof(struct influx_name) + values[i].text_bytes;
    return bytes;
}

const struct influx_row *
kept_rows_select(struct influx_run *r, const struct influx_row *row)
{
    struct influx_row *copy = memcpy(arena_take(&r->selected_rows, row_bytes(r)), row, sizeof *row);
    for (uint32_t i = 0; i < r->field_count; i++)
        copy->value[i] = names_keep_value(r, row->value[i]);
    r->settled_bytes += row_bytes(r);
    return copy;
}

void
kept_rows_append(struct influx_run *r, struct buf *rows, const struct influx_row *head,
                 const struct influx_value *values)
{
    CHECK(buf_add(rows, (struct str){(const uint8_t *)head, sizeof *head}) == ERR_OK);
    for (uint32_t i = 0; i < r->field_count; i++) {
        struct influx_value kept = values[i];
        if (kept.type == TYPE_TEXT)
            kept = value_of_text(names_add(r, &r->row_texts, STR(""), value_text(kept))->text);
        CHECK(buf_add(rows, (struct str){(const uint8_t *)&kept, sizeof kept}) == ERR_OK);
    }
    r->row_bytes += row_bytes(r);
    r->query->shared->kept_count += r->field_count;
    if (r->query->shared->kept_count > INFLUX_KEPT_MAX)
        influx_fail(r,
                    "max-select-point limit exceeded: more than %d points; shorten the range, "
                    "choose fewer series, or use a shorter GROUP BY time()",
                    INFLUX_KEPT_MAX);
}

static void
shorten_list(struct influx_run *r, struct buf *rows, size_t count)
{
    r->query->shared->kept_count -= (kept_rows_count(r, rows) - count) * r->field_count;
    r->row_bytes -= rows->n - count * row_bytes(r);
    rows->n = count * row_bytes(r);
}

static int
compare_rows(const void *a, const void *b)
{
    const struct influx_row *x = a, *y = b;
    if (x->ns != y->ns && (x->series == y->series || !x->series->is_sorted_by_name))
        return x->ns < y->ns ? -1 : 1;
    int order = str_compare(x->series->name, y->series->name);
    return order != 0 ? order : (x->serial > y->serial) - (x->serial < y->serial);
}

size_t
kept_rows_sort(struct influx_run *r, struct buf *rows)
{
    size_t count = kept_rows_count(r, rows), sorted = 1, kept = count > 0;
    while (sorted < count &&
           compare_rows(kept_rows_at(r, rows, sorted - 1), kept_rows_at(r, rows, sorted)) < 0)
        sorted++;
    if (sorted < count)
        qsort(rows->p, count, row_bytes(r), compare_rows);
    for (size_t i = 1; i < count; i++) {
        struct influx_row *last = kept_rows_at(r, rows, kept - 1), *row = kept_rows_at(r, rows, i);
        if (!row->is_part || !last->is_part || row->ns != last->ns || row->series != last->series) {
            memmove(kept_rows_at(r, rows, kept++), row, row_bytes(r));
            continue;
        }
        for (uint32_t k = 0; k < r->field_count; k++)
            if (row->value[k].type != TYPE_NONE)
                last->value[k] = row->value[k];
    }
    shorten_list(r, rows, kept);
    return kept;
}

size_t
kept_rows_needed(const struct influx_run *r)
{
    return r->call_count == 0 && r->statement->limit > 0
               ? (size_t)r->statement->limit + r->statement->offset
               : 0;
}

void
kept_rows_trim(struct influx_run *r, struct influx_group *g)
{
    struct buf *rows   = g->rows;
    size_t      needed = kept_rows_needed(r);
    size_t      count =
        needed > 0 && kept_rows_count(r, rows) / 2 >= needed ? kept_rows_sort(r, rows) : 0;
    if (count <= needed)
        return;
    if (r->statement->is_descending)
        memmove(rows->p, kept_rows_at(r, rows, count - needed), needed * row_bytes(r));
    shorten_list(r, rows, needed);
    const struct influx_row *cut =
        kept_rows_at(r, rows, r->statement->is_descending ? 0 : needed - 1);
    g->cut_series = cut->series;
    g->cut_ns     = cut->ns;
}

void
kept_rows_clear(struct influx_run *r, struct buf *rows)
{
    shorten_list(r, rows, 0);
    buf_fini(rows);
    *rows = (struct buf){0};
}
