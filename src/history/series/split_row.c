#include "history/series/split_row.h"

#include "base/mem.h"

/* Each piece begins either a row or a step. */
enum { PIECES_A_POINT = 3 };

void
split_row_add(struct split_row *row, struct series_set *set, const struct sample *s, double value)
{
    struct summary reading = summary_of(value, s->ms);
    reading.last_ns        = s->ns;
    row->found_count++;
    row->found_sum += value;
    if (row->is_single || !series_has_time(set, s->ms, s->ns))
        return;
    int64_t start_ms =
        row->field == SERIES_MESSAGES ? row->times.from : grid_step_at(&set->grid, s->ms).from;
    if (series_merge_point(&row->pieces, start_ms, &reading) &&
        ++set->piece_count > PIECES_A_POINT * series_points_max(set))
        set->outcome = SERIES_TOO_MANY_POINTS;
}

void
split_row_reset(struct split_row *row, struct series_set *set)
{
    set->piece_count -= row->pieces.count;
    mem_free(row->pieces.at);
    row->pieces      = (struct series_points){0};
    row->found_count = 0;
    row->found_sum   = 0;
}

static void
pass_bare_row_on(const struct split_row *row, struct series_set *set, struct str topic)
{
    struct series_sum sum = {SUM_BARE, row->field, row->times, row->values, row->shape};
    if (!span_has(set->range, row->times.from)) {
        sum.values = (struct summary){0};
    } else if (row->is_single && row->found_count > 0) {
        sum.kind = SUM_REST;
        sum.values.count -= row->found_count;
        sum.values.sum -= row->found_sum;
    }
    set->on_sum(set->ctx, topic, &sum);
}

void
split_row_settle(struct split_row *row, struct series_set *set, struct str topic)
{
    if (split_row_is_bare(row) && set->on_sum)
        pass_bare_row_on(row, set, topic);
    else if (split_row_is_bare(row) && !row->is_single && span_has(set->range, row->times.from))
        series_add_summary(set, topic, row->field, row->times.from, &row->values);
    for (uint32_t i = 0; !split_row_is_bare(row) && i < row->pieces.count; i++) {
        const struct summary *piece = &row->pieces.at[i].values;
        series_add_summary(set, topic, row->field, piece->last_ms, piece);
    }
    split_row_reset(row, set);
}
