/* import_lines.h - `hearsay import FILE`: publishes the messages in a file from `hearsay export`.
 *
 * The file has one JSON object on each line.  If the import fails or is interrupted, it prints the
 * value of --skip with which a second run continues. */
#ifndef CLI_DATA_IMPORT_LINES_H
#define CLI_DATA_IMPORT_LINES_H

#include "cli/cli.h"

/* Publishes the lines of the file that the command's operand names, or of standard input, to the
 * broker `h`.  The first --skip lines are left out.  Prints any errors, and returns the exit code.
 * After Ctrl-C, it finishes the current batch and then ends the process with that signal. */
int import_lines(const struct options *o, struct hearsay *h);

#endif
