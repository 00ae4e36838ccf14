/* retained.h - fetches the retained messages that match a filter, with GET /retained/{filter}.
 *
 * Like mosquitto_sub, `hearsay sub` prints the retained messages before any new ones.  The commands
 * speak HTTP, where retained messages need a request of their own.  That request also returns a
 * cursor, so that the subscription can continue without missing a message. */
#ifndef CLI_PUBSUB_RETAINED_H
#define CLI_PUBSUB_RETAINED_H

#include "base/buf.h"
#include "hearsay.h"

#include <stdbool.h>

/* Receives each retained message, and returns false to stop reading.  `m` is valid only during the
 * call.  The function must not use the handle, which owns the page that is being read. */
typedef bool retained_handler(void *data, const struct hearsay_message *m);

/* Fetches the retained messages page by page, and calls `handler` with `data` for each.  On
 * HEARSAY_OK, `cursor` holds the zero-terminated cursor from which to read the messages that were
 * published since the first page.  An older broker without retained messages gives HEARSAY_OK and
 * the cursor "".
 *
 * Returns HEARSAY_INVALID if the filter is too long.  For any other status, hearsay_text() has the
 * reason. */
enum hearsay_status retained_read(struct hearsay *h, const char *filter, retained_handler *handler,
                                  void *data, struct buf *cursor);

#endif
