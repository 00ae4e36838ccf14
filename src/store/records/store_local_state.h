/* store_local_state.h - writes the broker's local state to the table `notes`.
 *
 * Local state is a set of keys and bodies that one broker keeps across restarts and does not
 * replicate, such as saved MQTT sessions.  Each row has a hash, and a start skips rows whose hash
 * is wrong.  Only src/store includes this header. */
#ifndef STORE_RECORDS_STORE_LOCAL_STATE_H
#define STORE_RECORDS_STORE_LOCAL_STATE_H

#include "core/types/types_local_state.h"
#include "store/store_private.h"

/* Returns the value of the column `hash` for a row. */
uint64_t local_state_hash(struct str key, struct str body);
/* Applies the list's writes and deletions in order.  It stops at the first SQLite error, and
 * returns that as FULL, CORRUPT, BUSY or IO.  Call it inside a transaction, and roll back after an
 * error. */
enum err local_state_write(struct store *s, const struct local_state_list *list);

#endif
