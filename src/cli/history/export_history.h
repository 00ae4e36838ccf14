/* export_history.h - `hearsay export --history`: writes the readings that GET /readings yields. */
#ifndef CLI_DATA_EXPORT_HISTORY_H
#define CLI_DATA_EXPORT_HISTORY_H

#include "cli/cli.h"
#include "cli/data/sink.h"

/* Reads only the times of the range, and returns the exit code. */
int export_history(const struct options *o, struct hearsay *h, const struct hearsay_range *range,
                   struct sink *to);

#endif
