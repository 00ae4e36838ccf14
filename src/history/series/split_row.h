/* split_row.h - a row of the statistics that a step, or an end of the range, cuts into pieces.
 *
 * The answer needs the single readings of such a row.  The query keeps a sum for each piece
 * here, and uses these sums only if no reading is missing.  Otherwise the row is *bare*, and counts
 * as a whole in the step in which it begins. */
#ifndef SERIES_SPLIT_ROW_H
#define SERIES_SPLIT_ROW_H

#include "history/series/series.h"

/* Zero it, and set the first three members.  With a count of 0, it only asks for the readings. */
struct split_row {
    struct span          times;
    struct summary       values;
    uint32_t             field;       /* as for series_add_summary() */
    uint64_t             found_count; /* also of the readings outside the range */
    struct series_points pieces;
    bool                 is_single; /* on_sample() gets its readings, so it has no pieces */
    double               found_sum;
    struct series_shape  shape;
};

static inline bool
split_row_is_bare(const struct split_row *row)
{
    return row->found_count < row->values.count;
}

/* Adds a reading that has been found. */
void split_row_add(struct split_row *row, struct series_set *set, const struct sample *s,
                   double value);
/* Forgets the readings, and frees their memory. */
void split_row_reset(struct split_row *row, struct series_set *set);
/* Adds either the row or its pieces to the set, and resets the row. */
void split_row_settle(struct split_row *row, struct series_set *set, struct str topic);

#endif
