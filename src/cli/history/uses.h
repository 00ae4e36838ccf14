/* uses.h - finds the sections, boards and names that a rename leaves behind, and moves them.
 *
 * The broker rewrites the sections (POST /uses), as it does for the web UI.  Boards and names are
 * retained messages in formats that only clients know (docs/operation/PAGE.md). */
#ifndef CLI_HISTORY_USES_H
#define CLI_HISTORY_USES_H

#include "cli/cli.h"

/* Both names are TOPIC, or both are TOPIC#FIELD.  Prints a line for each use, moves it if the
 * options have --move, and returns the exit code. */
int uses_report(struct hearsay *h, const struct options *o, struct str from, struct str to);

#endif
