/* units.h - converts the numbers of an import to the unit in which the broker stores their series.
 *
 * A label (labels.h) keeps that unit.  But a rename with a factor (history/series/renames.h) says
 * that the unit depends on the name and on the time.  After `rename m m --factor 1000 --at noon`,
 * the chart of m multiplies what is stored before noon, so 2 kWh are stored as 2 in the morning,
 * and as 2000 in the afternoon.
 *
 * One known unit therefore gives all others of a chain of renames.  A label has no time, so it
 * counts for the first reading of its import, which the broker is asked for.  Numbers without a
 * unit are stored as they are. */
#ifndef CLI_HISTORY_UNITS_H
#define CLI_HISTORY_UNITS_H

#include "cli/history/history_input.h"

/* Settles the unit of a series that has been read, unless a factor concerns it. */
void units_settle_constant(struct history_input *in, const struct spool_name *field);
/* Settles those of the other series.  Call it once the spool has only the readings that will be
 * sent.  Returns false after refusing the file. */
bool units_settle_changing(struct history_input *in, struct hearsay *h);

#endif
