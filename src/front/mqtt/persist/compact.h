/* compact.h - shortens a list of changes of the local state without changing its effect.
 *
 * While the disk refuses writes, the rows of sessions and wills wait in memory (save.h).  A device
 * that reconnects every second would add its will and a deletion each time, although only the
 * newest change of each key matters. */
#ifndef FRONT_MQTT_PERSIST_COMPACT_H
#define FRONT_MQTT_PERSIST_COMPACT_H

#include "base/buf.h"

/* Removes each change from `list` (core/types/types_local_state.h) that a later one overrides, and
 * keeps the order of the others.  The key of a LOCAL_STATE_DROP_ALL must have no zero byte before
 * its last.  Returns the number of bytes that the remaining deletions take up. */
size_t mqtt_rows_compact(struct buf *list);

#endif
