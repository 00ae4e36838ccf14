/* uses.h - finds the sections, boards and names that a rename leaves behind, and moves them.
 *
 * Boards and names are retained messages in formats that only clients know
 * (docs/operation/PAGE.md). */
#ifndef CLI_HISTORY_USES_H
#define CLI_HISTORY_USES_H

#include "cli/cli.h"
#include "cli/print/view.h"

/* `rename` is an item of GET /renames.  Prints a line for each use of its old name, moves that use
 * if the options have --move, and returns the exit code. */
int uses_report(struct hearsay *h, const struct options *o, const struct view *rename);

#endif
