/* import_history.h - `hearsay import --history`: adds old readings to a broker's statistics.
 *
 * The command sorts the whole file (spool.h), and then sends it as points.  These hide the readings
 * that they repeat, which is why a second import changes nothing.  A broker of version 0.3.0 takes
 * only rows, so for it the command sums up the readings in temporary statistics. */
#ifndef CLI_DATA_IMPORT_HISTORY_H
#define CLI_DATA_IMPORT_HISTORY_H

#include "cli/cli.h"

/* Imports the file that the first operand names, or standard input, and returns the exit code.  A
 * line that cannot be used does not stop the import, but makes the result EXIT_ERROR. */
int import_history(const struct options *o, struct hearsay *h);
/* Returns the name of an option for tables that is on the command line, or NULL. */
const char *import_history_table_option(const struct options *o);

#endif
