/* decimal.h - writes the numbers of a chart.
 *
 * Most readings have few decimals.  Those need no printf(), which would take most of a query's
 * time. */
#ifndef FRONT_DECIMAL_H
#define FRONT_DECIMAL_H

#include "base/buf.h"

/* Writes a finite number so that reading it gives the same number again. */
void decimal_write_exact(struct buf *out, double value);
/* Writes the same text as the format "%.15g". */
void decimal_write_rounded(struct buf *out, double value);

#endif
