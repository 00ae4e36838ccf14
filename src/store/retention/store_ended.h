/* store_ended.h - remembers streams that peers retired before this broker had all their messages.
 *
 * Suppose that a broker was switched off for weeks, and still has old messages of a stream that the
 * others have retired.  The others must not accept those messages as new.  Memory alone is not
 * enough for that, because all of them may restart at the same time.  A broker that retires a
 * stream itself records that in the table `streams`.  A broker that is told of the retirement, and
 * lacks some or all of the stream, stores the stream's last seq in the table `ended`.
 *
 * The table holds at most RETIRED_MAX rows.  Further streams are remembered only in memory.
 *
 * Both functions return OK, or SQLite's error as FULL, BUSY, CORRUPT or IO. */
#ifndef STORE_RETENTION_STORE_ENDED_H
#define STORE_RETENTION_STORE_ENDED_H

#include "store/store_private.h"

/* Adds or replaces a row for each stream in the list.  If the list might not fit, the function
 * first deletes the rows of streams that this broker has since retired itself, or now has up to
 * their end.  It skips the streams that still do not fit, which is not an error.  A replaced row
 * counts as a new one for this, so a full table is not updated.  Call it inside a transaction, and
 * roll that back after an error. */
enum err ended_write(struct store *s, const struct ended_list *list);

/* At a start, loads the table into a new array s->recovered.ended, and sets
 * s->recovered.ended_count.  It does not free an earlier array.  load_recovered_fini() frees the
 * new one, also after an error.  Rows that do not match their hash are skipped; peers announce
 * those streams again. */
enum err ended_load(struct store *s);

#endif
