/* store_ended.h - remembers streams that peers have retired before this broker.
 *
 * A peer that was switched off for weeks may come back with old messages of a stream that the
 * cluster has retired meanwhile.  This broker must not accept those messages as new.  It has to
 * remember the retirement on disk, because all brokers that know of it may restart at the same
 * time.  A broker that retires a stream itself records that in the table `streams`.  A broker that
 * is told of the retirement, and lacks or still keeps some of the stream, stores the stream's last
 * seq in the table `ended`.
 *
 * A row also keeps the retired head of a revived stream (core/log/journal.h).  The stream's head is
 * then above the row's seq.
 *
 * Each row also stores a hash of its values, because a damaged row could end a stream that is still
 * in use.  The table holds at most RETIRED_MAX rows.  Further streams are remembered only in
 * memory.
 *
 * Both functions return OK, or SQLite's error as FULL, BUSY, CORRUPT or IO. */
#ifndef STORE_RETENTION_STORE_ENDED_H
#define STORE_RETENTION_STORE_ENDED_H

#include "store/store_private.h"

/* Inserts or overwrites a row for each stream in the list.  If the list might not fit, the function
 * first deletes the rows of streams that this broker has since retired itself, or now has up to
 * their end.  It skips the streams that still do not fit, and returns OK all the same.  It counts
 * every stream of the list against RETIRED_MAX, even one that has a row already, so it does not
 * update any row of a full table.  Call it inside a transaction, and roll that back after an
 * error. */
enum err ended_write(struct store *s, const struct ended_list *list);

/* At a start, loads the table into a new array s->recovered.ended, and sets
 * s->recovered.ended_count.  It needs no transaction, and does not free an earlier array.  After an
 * error, the array and the count hold the rows that were read until then.  In either case,
 * load_recovered_fini() frees the array.  The function skips rows that do not match their hash;
 * peers announce those streams again. */
enum err ended_load(struct store *s);

#endif
