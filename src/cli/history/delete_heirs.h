/* delete_heirs.h - names the heirs (history/series/heirs.h) that a deletion takes readings from.
 *
 * It needs only GET /renames and the answer to a dry run, so it also works with older brokers.
 * Both need the admin role, like the deletion.  A request that fails is no error. */
#ifndef CLI_HISTORY_DELETE_HEIRS_H
#define CLI_HISTORY_DELETE_HEIRS_H

#include "base/buf.h"
#include "cli/layers.h"

/* Returns false if no rename leads from a topic of the filter.  NULL stands for any topic. */
bool delete_heirs_are_possible(struct hearsay *h, const char *filter);
/* Appends a line for each heir that is not deleted itself.  It sends requests, so d->preview is
 * invalid afterwards. */
void delete_heirs_describe(struct hearsay *h, const struct layer_deletion *d, struct buf *out);

#endif
