/* store_tombstones.h - keeps older retained messages away after a newer one was erased.
 *
 * core/types/types_erased.h explains tombstones.  The table `tombstones` has at most one for each
 * topic, of about 75 bytes, and keeps those of the TOMBSTONES_KEPT topics that got their first one
 * last.  The functions pass on SQLite's errors. */
#ifndef STORE_STORE_TOMBSTONES_H
#define STORE_STORE_TOMBSTONES_H

#include "store/store_private.h"

enum { TOMBSTONES_KEPT = 100000 };

#define TOMBSTONE_COLUMNS "b.id, b.topic, b.stream, b.seq, b.lamport, b.hash"

/* Reads a row that begins with TOMBSTONE_COLUMNS into *key, and into the mark and the stamp of *e.
 * Returns false if the row is damaged. */
bool tombstones_read_row(sqlite3_stmt *q, struct hash128 *key, struct entry *e);
/* Notes that the retained message with the lsn, mark and stamp of `e` is erased, and removes the
 * topic's retained message.  Does nothing if the topic has a newer retained message.  Call it
 * inside a transaction. */
enum err tombstones_put(struct store *s, struct hash128 key, const struct entry *e);
/* Sets *is_hidden to whether e->topic has a tombstone that is no older than `e`. */
enum err tombstones_hide(struct store *s, const struct entry *e, bool *is_hidden);
/* Offers tombstones_hide() to the store's SQL as is_hidden(topic, stream, seq, lamport). */
enum err tombstones_register(struct store *s);

#endif
