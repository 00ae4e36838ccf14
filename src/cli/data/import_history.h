/* import_history.h - `hearsay import --history`: adds old readings to a broker's statistics.
 *
 * Of two rows for the same time, the broker keeps the one with more readings, which is why a second
 * import changes nothing.  The broker never adds two rows, so each row must include all of its
 * readings.  Since the file may have them in any order, the command sums up the whole file first.
 */
#ifndef CLI_DATA_IMPORT_HISTORY_H
#define CLI_DATA_IMPORT_HISTORY_H

#include "cli/cli.h"

/* Imports the file that the first operand names, or standard input, and returns the exit code.  A
 * line that cannot be used does not stop the import, but makes the result EXIT_ERROR. */
int import_history(const struct options *o, struct hearsay *h);

#endif
