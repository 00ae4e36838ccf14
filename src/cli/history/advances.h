/* advances.h - tells the user which advances of a meter a new rename leaves out.
 *
 * The figures come from GET /series, so they are those that make a later total doubtful. */
#ifndef CLI_HISTORY_ADVANCES_H
#define CLI_HISTORY_ADVANCES_H

#include "cli/cli.h"
#include "cli/print/view.h"

/* `rename` is the answer to POST /renames, and must outlast further requests.  Prints only on
 * standard error.  The rename is made, so a request that fails is no error. */
void advances_report(struct hearsay *h, const struct options *o, const struct view *rename);

#endif
