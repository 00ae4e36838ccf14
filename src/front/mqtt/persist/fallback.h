/* fallback.h - remembers the ends of sessions while the disk refuses the batches of save.h.
 *
 * A Clean Start is served even on a full disk.  The rows and records of the old session then stay
 * there, so a restart would bring that session back, and tell its client that it is present.
 *
 * The broker therefore lists each ended session until a batch has stored the end.  When a batch
 * fails, it writes the list to the fallback file (core/types/types_local_state.h), which needs no
 * free space.  The next start ends the listed sessions again.  An id names one session for good, so
 * an entry that outlives its purpose does no harm.
 *
 * An entry has the hash of the client id and the session's id, each in 8 bytes, little-endian. */
#ifndef FRONT_MQTT_PERSIST_FALLBACK_H
#define FRONT_MQTT_PERSIST_FALLBACK_H

#include "base/buf.h"

struct mqtt_server;

struct mqtt_fallback {
    struct buf ends; /* the entries, oldest first */
    /* So many bytes at the start of `ends` are covered by the batch that is being written, and by
     * the file. */
    size_t sent_bytes, written_bytes;
};

/* Lists a session whose deletion goes into the next batch. */
void mqtt_fallback_add_end(struct mqtt_server *mqtt, uint64_t client, uint64_t id);
/* Writes the file if it lacks entries.  Call it when the disk refuses batches. */
void mqtt_fallback_write(struct mqtt_server *mqtt);
/* Drops the entries of the batch that was stored.  It empties the file once that has no others, and
 * after the first batch of a process, which creates the file while there is room. */
void mqtt_fallback_on_saved(struct mqtt_server *mqtt);
/* Takes the first entry from the contents of the file.  Returns false at their end. */
bool mqtt_fallback_next(struct str *contents, uint64_t *client, uint64_t *id);

#endif
