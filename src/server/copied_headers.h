/* copied_headers.h - the headers of a message that a broker publishes as a copy of another one.
 *
 * A copy is a new message, so it lacks the idempotency key and the MQTT packet id of the original.
 * With them, brokers would take it for that client's publish, and would refuse or drop the client's
 * next message with the same key or id. */
#ifndef SERVER_COPIED_HEADERS_H
#define SERVER_COPIED_HEADERS_H

#include "base/buf.h"

/* Appends the lines of `headers` that a copy keeps to `to`, which must have no limit.  A line that
 * begins with `except` is left out as well, unless `except` is empty. */
void copied_headers_write(struct buf *to, struct str headers, struct str except);

#endif
