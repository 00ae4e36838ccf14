/* export_history.h - `hearsay export --history`: writes the readings that GET /readings yields. */
#ifndef CLI_DATA_EXPORT_HISTORY_H
#define CLI_DATA_EXPORT_HISTORY_H

#include "base/buf.h"
#include "cli/cli.h"

/* The output of an export. */
struct sink {
    const struct new_file *file; /* NULL for standard output */
    bool                   is_terminal;
    struct buf             out;
    /* Writes and empties `out`.  On failure, it prints the reason and returns false. */
    bool (*flush)(struct sink *s);
};

/* Reads only the times of the range, and returns the exit code. */
int export_history(const struct options *o, struct hearsay *h, const struct hearsay_range *range,
                   struct sink *to);

#endif
