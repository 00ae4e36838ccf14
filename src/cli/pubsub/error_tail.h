/* error_tail.h - passes the standard error of commands on, and remembers its end.
 *
 * All commands of a worker write to one pipe, and a process, the relay, copies from there to the
 * worker's own standard error.  So a slow broker holds up no command.  The relay ends when the last
 * writer has closed the pipe, so a process that outlives the worker keeps its standard error.
 *
 * If the worker's standard output and standard error go to the same log, as with `> log 2>&1`, the
 * commands write both to the pipe, because the log would otherwise lose the order of their lines.
 *
 * A command cannot see the errors of the relay's writes.  So after the relay has failed to write
 * standard output, or has died, all later commands write directly, and their tails are empty. */
#ifndef CLI_PUBSUB_ERROR_TAIL_H
#define CLI_PUBSUB_ERROR_TAIL_H

#include "base/buf.h"
#include "cli/pubsub/execute.h"

struct error_tail {
    struct execute_streams streams; /* for the next command */
    int                    relay;   /* a socket to the relay, or -1 without one */
};

/* Starts the relay, if the system allows it.  The relay inherits all descriptors, so call this
 * function before connecting to a broker. */
struct error_tail error_tail_open(void);
/* Lets all commands write directly, so that their tails are empty. */
struct error_tail error_tail_none(void);
/* Appends the last lines, at most 400 bytes, that were written since the previous call.  Returns
 * false if the relay has failed since then, so that the command's exit status may be wrong.  That
 * happens at most once. */
bool error_tail_take(struct error_tail *t, struct buf *out);

#endif
