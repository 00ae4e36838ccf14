/* fallback.h - remembers the ends of sessions while the disk refuses the batches of save.h.
 *
 * A Clean Start is served even on a full disk.  The rows and records of the old session then stay
 * there, so a restart would bring that session back, and tell its client that it is present.
 *
 * The broker therefore lists a SAVED_DELETION row for each ended session, until a batch has stored
 * the end.  When a batch fails, the broker writes these rows to the fallback file
 * (core/types/types_local_state.h), which has room for the ends of all its sessions.  The next
 * start reads them like any other rows.  An id names one session for good, so a stale row does no
 * harm. */
#ifndef FRONT_MQTT_PERSIST_FALLBACK_H
#define FRONT_MQTT_PERSIST_FALLBACK_H

#include "base/buf.h"

struct mqtt_server;

struct mqtt_fallback {
    struct buf ends; /* the rows as changes of local state, oldest first */
    /* So many bytes at the start of `ends` are covered by the batch that is being written, and by
     * the file. */
    size_t sent_bytes, written_bytes;
    size_t room; /* the number of rows for which this process has set room aside */
};

/* Lists a session whose deletion goes into the next batch.  `line` is the header line of its end,
 * without the newline. */
void mqtt_fallback_add_end(struct mqtt_server *mqtt, struct str line);
/* Writes the file if it lacks rows.  Call it when the disk refuses batches. */
void mqtt_fallback_write(struct mqtt_server *mqtt);
/* Lets the file grow with the number of sessions. */
void mqtt_fallback_reserve(struct mqtt_server *mqtt);
/* Drops the rows of the batch that was stored, and empties the file once it has no others.  It also
 * calls mqtt_fallback_reserve(). */
void mqtt_fallback_on_saved(struct mqtt_server *mqtt);

#endif
