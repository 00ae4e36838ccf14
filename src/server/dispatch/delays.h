/* delays.h - delayed messages: a client publishes now, and subscribers get the message later.
 *
 * Until it is due, a delayed message is stored as a replicated record with the key "delay/ID".
 * Every broker tracks the due times of all these records, but only the coordinator publishes the
 * messages and deletes their records. Fronts submit delayed messages through front/delays.h; this
 * header is for the rest of the server. delays.c explains what happens when the coordinator
 * changes. */
#ifndef SERVER_DISPATCH_DELAYS_H
#define SERVER_DISPATCH_DELAYS_H

#include "core/types/types_delayed.h"
#include "core/types/types_record.h"
#include "front/delays.h"

struct deletions;

/* Creates the table of delays, and fills it from the records in the store. Logs a warning if they
 * cannot be read. Call it after dispatch_open() and before the store's thread starts. The other
 * functions, except delays_close(), need the table, and run on the loop's thread. */
void delays_open(struct server *s);
/* Frees the table. The records stay in the store, so the next start finds the messages again. Call
 * it after the engine's threads have ended. Does nothing if delays_open() was not called. */
void delays_close(struct server *s);
/* Updates the table for a record whose key begins with DELAY_RECORDS. Call it when the record is on
 * disk. A record with an empty body is a deletion, and removes its delay. A malformed record adds
 * no delay, and a delay that is in the table already keeps its due time. The table grows as needed:
 * the limits of front/delays.h apply only when a client publishes.
 *
 * The call publishes nothing, but requests a turn with dispatch_wake(). It also passes the record
 * to groups_require_record(), so that a new coordinator publishes no delayed message until it has
 * this record, too. If the ID in the key is malformed, the call does nothing at all. */
void delays_on_record(struct server *s, const struct record *r);
/* Removes the messages that `set` covers from the table, and appends the key of each one's record
 * and a newline to `keys`. The caller has to remove these records from the store. */
void delays_drop_deleted(struct server *s, const struct deletions *set, struct buf *keys);
/* Returns whether the table has any delayed message, due or not. */
bool delays_are_pending(const struct server *s);
/* Returns whether this broker has published or dropped a due message, and is still waiting for the
 * deletion of its record to reach the disk. Meanwhile dispatch_turn() holds back this broker's
 * report to a new coordinator, which would otherwise publish the message again.
 *
 * The wait also ends 10 s after the deletion was sent, if storing it has failed or this broker may
 * no longer publish. The message then counts as due again. */
bool delays_are_publishing(const struct server *s);
/* Finds the messages that have become due, and starts to publish them if `may_publish` is true.
 * dispatch_turn() calls this function. It passes true only if this broker is the coordinator, has
 * caught up, is not stopping, and has all deletions that the reachable brokers have stored
 * (groups_is_informed_leader()). It thus knows which messages earlier coordinators have published.
 *
 * The call only starts to read up to 100 records; the messages are published when the read is done.
 * A message is dropped if its sender may no longer publish to its topic. If 2 s or more have passed
 * since the previous call, publishing pauses for 2 s, since there may be a new coordinator. The
 * time before a delay was added to an empty table does not count. */
void delays_turn(struct server *s, bool may_publish);

#endif
