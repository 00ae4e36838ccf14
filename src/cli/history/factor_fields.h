/* factor_fields.h - tells the user which fields the factor of a topic's rename multiplies.
 *
 * A factor is usually meant for one field, such as a plug's energy, but it also multiplies the
 * voltage in the same messages. */
#ifndef CLI_HISTORY_FACTOR_FIELDS_H
#define CLI_HISTORY_FACTOR_FIELDS_H

#include "cli/cli.h"
#include "cli/print/view.h"

/* `rename` is the answer to POST /renames, and must outlast further requests.  Prints only on
 * standard error.  The rename is made, so a request that fails is no error. */
void factor_fields_report(struct hearsay *h, const struct options *o, const struct view *rename);

#endif
