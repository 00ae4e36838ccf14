/* retained.h - the retained messages of a filter: what a newcomer is told of its topics. */
#ifndef CLI_PUBSUB_RETAINED_H
#define CLI_PUBSUB_RETAINED_H

#include "base/buf.h"
#include "hearsay.h"

#include <stdbool.h>

/* What is done with each; false: no more of them.  It makes no call on the handle. */
typedef bool retained_handler(void *data, const struct hearsay_message *m);

/* Asks the broker, page by page.  OK: `cursor`, zero-terminated, is where to go on reading for what
 * is published since; "" at a broker that knows no retained messages.  Else hearsay_text(). */
enum hearsay_status retained_read(struct hearsay *h, const char *filter, retained_handler *handler,
                                  void *data, struct buf *cursor);

#endif
