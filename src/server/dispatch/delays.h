/* delays.h - delayed messages: a client publishes now, and subscribers get the message later.
 *
 * Until it is due, a delayed message is stored as a replicated record with the key "delay/ID".
 * Every broker tracks the due times of all these records, but only the coordinator publishes the
 * messages and deletes their records. Fronts submit delayed messages through front/delays.h; this
 * header is for the rest of the server. delays.c explains what happens when the coordinator
 * changes. */
#ifndef SERVER_DISPATCH_DELAYS_H
#define SERVER_DISPATCH_DELAYS_H

#include "core/types/types_record.h"
#include "front/delays.h"

#define DELAY_RECORDS "delay/"

/* Creates the table of delays, and fills it from the records in the store. Logs a warning if they
 * cannot be read. Call it after dispatch_open() and before the store's thread starts. The other
 * functions, except delays_close(), need the table, and run on the loop's thread. */
void delays_open(struct server *s);
/* Frees the table. The records stay in the store, so the next start finds the messages again. Call
 * it after the engine's threads have ended. Does nothing if delays_open() was not called. */
void delays_close(struct server *s);
/* Updates the table for a record whose key begins with DELAY_RECORDS. Call it when the record is on
 * disk. A record with an empty body is a deletion, and removes its delay. A malformed record is
 * ignored, and a delay that is in the table already keeps its due time. The call publishes nothing;
 * it only requests a turn with dispatch_wake(). */
void delays_on_record(struct server *s, const struct record *r);
/* Returns whether the table has any delayed message, due or not. */
bool delays_are_pending(const struct server *s);
/* Returns whether this broker has published or dropped a due message whose deletion is not on disk
 * yet. */
bool delays_are_publishing(const struct server *s);
/* Finds the messages that have become due, and starts to publish them if `may_publish` is true. The
 * caller passes true only if this broker is the coordinator and knows which delayed messages the
 * other brokers have published. dispatch_turn() calls this function.
 *
 * The call only starts to read up to 100 records; the messages are published when the read is done.
 * A message is dropped if its sender may no longer publish to its topic. If 2 s or more have passed
 * since the previous call, publishing pauses for 2 s, since there may be a new coordinator. */
void delays_turn(struct server *s, bool may_publish);

#endif
