/* heirs.h - finds the series that lose readings when those of another name are deleted.
 *
 * A rename (renames.h) moves no data, so the new name's past still lies under the old name.  An
 * *heir* of some readings is each later name of their chain of renames. */
#ifndef SERIES_HEIRS_H
#define SERIES_HEIRS_H

#include "history/series/renames.h"

/* The name borrows its texts from the part and from the renames.  It has no field if the whole
 * topic has inherited the part. */
typedef void heir_visitor(void *ctx, struct series_name heir);

/* Visits the heirs of the part's readings, each after those from which it has inherited them, and
 * perhaps more than once.  A part without a field stands for all fields.  `all` may be NULL. */
void heirs_visit(const struct renames *all, struct series_part part, heir_visitor *visit,
                 void *ctx);

#endif
