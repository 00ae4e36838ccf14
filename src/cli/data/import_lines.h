/* import_lines.h - `hearsay import FILE`: publishes the messages in a file from `hearsay export`.
 *
 * The file has one JSON object on each line.  If the import fails or is interrupted after the first
 * line, it prints the value of --skip with which a second run continues. */
#ifndef CLI_DATA_IMPORT_LINES_H
#define CLI_DATA_IMPORT_LINES_H

#include "cli/cli.h"

/* Publishes the lines of the file that the first operand in `o` names to the broker `h`, which
 * stays open.  Without an operand, or with "-", it reads standard input.  It leaves out the
 * first --skip lines, empty lines, and the gap reports of `hearsay subscribe --json`.  Errors go
 * to standard error, and so do the progress and the totals unless --quiet is given.
 *
 * Returns the exit code.  A line that the broker refuses permanently, or that is longer than 32
 * MiB, does not stop the import, but makes the result EXIT_ERROR.  A read error, a failed
 * request or a full disk at the broker stops it.
 *
 * The function calls stop_catch().  After SIGINT, SIGTERM or SIGHUP, it sends the current batch
 * and then ends the process with that signal, instead of returning. */
int import_lines(const struct options *o, struct hearsay *h);

#endif
