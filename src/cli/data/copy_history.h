/* copy_history.h - tells the user of `hearsay copy` that the history stays behind.
 *
 * The command copies only messages, and gives them new times.  So the statistics of the new cluster
 * lack the old readings, and count those of the copies at the time of the copy. */
#ifndef CLI_DATA_COPY_HISTORY_H
#define CLI_DATA_COPY_HISTORY_H

#include "cli/cli.h"

/* Prints the commands that move the history on standard error, unless the copied topics have no
 * statistics at `from`.  `first_time` is the time of the oldest copy, or empty if there is none.  A
 * request that fails is no error. */
void copy_history_advise(const struct options *o, struct hearsay *from, struct hearsay *to,
                         const char *first_time);

#endif
