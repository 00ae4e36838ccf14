/* history_list.h - the series that a broker has statistics of, page by page. */
#ifndef CLI_HISTORY_LIST_H
#define CLI_HISTORY_LIST_H

#include "cli/cli.h"
#include "cli/print/view.h"

/* Prints the broker's warning that readings may be missing, if the answer has one. */
void history_show_warning(const struct options *o, const struct view *answer);
/* Calls `visit` with the JSON object of each series that the filter matches, and returns the exit
 * code.  It prints the reason of a failure. */
int history_visit_series(struct hearsay *h, const struct options *o, const char *filter,
                         void (*visit)(void *ctx, struct str object), void *ctx);
/* `hearsay history --list`.  Returns the exit code. */
int history_list(struct hearsay *h, const struct options *o);

#endif
