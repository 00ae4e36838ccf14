/* import_report.h - what `hearsay import --history` has understood, and how to undo it. */
#ifndef CLI_DATA_IMPORT_REPORT_H
#define CLI_DATA_IMPORT_REPORT_H

#include "cli/history/history_input.h"

/* Prints the readers' notes, and two lines for each series. */
void import_report_series(const struct history_input *in, FILE *to);
/* Prints the command that deletes the import's messages.  In `ids`, a comma follows each id.  If
 * there are many, they go to a file in the spool's folder. */
void import_report_undo(const struct options *o, struct str ids);

#endif
