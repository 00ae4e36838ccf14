/* types_delayed.h - the record in which a delayed message waits (server/dispatch/delays.h).
 *
 * Its body is "DUE TOPIC_BYTES HEADERS_BYTES ", followed by the message's topic, headers and body.
 */
#ifndef CORE_TYPES_TYPES_DELAYED_H
#define CORE_TYPES_TYPES_DELAYED_H

#include "core/types/types.h"

#define DELAY_RECORDS "delay/"

/* Parses the body of such a record; the texts of *m are slices of it.  Returns false if it is
 * malformed. */
bool delayed_parse(struct str text, int64_t *due_ms, struct msg *m);

#endif
