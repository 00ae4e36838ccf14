/* delete_preview.h - shows what a deletion would remove from the statistics. */
#ifndef CLI_DELETE_PREVIEW_H
#define CLI_DELETE_PREVIEW_H

#include "cli/print/view.h"

#include <stdio.h>

/* Prints the series and times that the answer to a dry run names.  Brokers that could not tell get
 * a warning on standard error.  Returns true if any broker would lose rows. */
bool delete_preview_print(FILE *to, const struct view *answer);
/* Does the same for the dry run of --readings.  A line with their number goes to `to`, and the
 * series go to `details`.  `verb` is "will" or "would". */
void delete_preview_print_readings(FILE *to, FILE *details, const struct view *answer,
                                   const char *verb);

#endif
