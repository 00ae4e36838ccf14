/* row_walk.h - goes through the rows of a series, and compares each with its readings.
 *
 * The walk yields the finest rows that have all readings: the steps of an hour if they add up to
 * it, and otherwise the hour.  It loads a day at a time, so the times should ascend. */
#ifndef STORE_STATISTICS_ROW_WALK_H
#define STORE_STATISTICS_ROW_WALK_H

#include "history/store/keeper.h"

struct deletion;

struct walked_row {
    struct span times;
    uint64_t    count;      /* 0: these times have no row */
    uint64_t    kept_count; /* the readings in the blocks, as derive.c counts them */
    uint64_t    left_count; /* those that the deletion leaves */
};

/* Zero it, and set the first three members.  Call rows_flush() before the walk. */
struct row_walk {
    const struct kept_series *series;   /* NULL: it has no rows */
    struct span               times;    /* the walk asks for no others */
    const struct deletion    *deletion; /* by id, or NULL */

    struct span       loaded;
    struct walked_row step[HOURS_A_DAY * STEPS_AN_HOUR]; /* an hour's row is at its first step */
};

static inline bool
walked_row_is_bare(const struct walked_row *row)
{
    return row->count > row->kept_count;
}

/* Returns the row around this time. */
struct walked_row row_walk_get(struct statistics *st, struct row_walk *w, int64_t ms);

#endif
