/* error_tail.h - passes the standard error of commands on, and remembers its end.
 *
 * All commands of a worker write to one pipe, and a thread copies from there to the worker's own
 * standard error.  So neither a slow broker holds up a command, nor does a process that a command
 * leaves behind lose its standard error. */
#ifndef CLI_PUBSUB_ERROR_TAIL_H
#define CLI_PUBSUB_ERROR_TAIL_H

#include "base/buf.h"

/* Starts the thread, which runs until the process ends.  Returns the descriptor that commands get
 * as their standard error.  After a failure, that is STDERR_FILENO, and all tails are empty. */
int error_tail_open(void);
/* Appends the last lines, at most 400 bytes, that were written since the previous call. */
void error_tail_take(struct buf *out);

#endif
