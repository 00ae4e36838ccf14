/* sink.h - the output of an export. */
#ifndef CLI_DATA_SINK_H
#define CLI_DATA_SINK_H

#include "base/buf.h"

struct sink {
    const struct new_file *file; /* NULL for standard output */
    bool                   is_terminal;
    struct buf             out;
    /* Writes and empties `out`.  On failure, it prints the reason and returns false. */
    bool (*flush)(struct sink *s);
};

#endif
