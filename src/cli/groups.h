/* groups.h - the parts of `hearsay groups` that other commands use. */
#ifndef CLI_GROUPS_H
#define CLI_GROUPS_H

#include "cli/cli.h"

/* Prints the table of these JSON objects, sorted by name, and their warnings below it. */
void cli_print_groups(struct str items);
/* Retries the group's dead letters, and returns the exit code.  With `names_each`, it reports the
 * topic of each letter instead of their number. */
int cli_retry_dead(struct hearsay *h, const char *command, const char *group, bool names_each);

#endif
