/* import_lines.h - `hearsay import FILE`: publishes the messages in a file from `hearsay export`.
 *
 * The file has one JSON object on each line, or is a table (import_table.h), in UTF-8 or UTF-16.
 * If an error or a signal stops the import, the command
 * prints the value of --skip with which a second run continues, unless that value is 0. */
#ifndef CLI_DATA_IMPORT_LINES_H
#define CLI_DATA_IMPORT_LINES_H

#include "cli/cli.h"

/* Publishes the lines of the file that the first operand in `o` names to the broker `h`, which
 * stays open.  Without an operand, or with "-", it reads standard input.  It leaves out the
 * first --skip lines, empty lines, and the gap reports of `hearsay subscribe --json`.  Errors go
 * to standard error.  Unless --quiet is given, so do the totals and, on a terminal, the progress.
 *
 * Returns the exit code.  A line that the broker refuses permanently, or that is longer than 32
 * MiB, does not stop the import, but makes the result EXIT_ERROR.  The import stops at a read
 * error, at a failed request, and if the broker is stopping or its disk is full.  It publishes
 * nothing if the file is of another kind, or is a table with a damaged row.
 *
 * Once the input is open, the function calls stop_catch() (cli/stop.h).  After a SIGINT, SIGTERM or
 * SIGHUP that is caught, it sends the lines that it has collected, and then ends the process with
 * that signal instead of returning. */
int import_lines(const struct options *o, struct hearsay *h);

#endif
