/* import_lines.h - `hearsay import FILE`: publishes what `hearsay export` wrote. */
#ifndef CLI_DATA_IMPORT_LINES_H
#define CLI_DATA_IMPORT_LINES_H

#include "cli/cli.h"

/* The operand, or standard input, from behind line --skip on.  The exit code; the reason was said.
 */
int import_lines(const struct options *o, struct hearsay *h);

#endif
