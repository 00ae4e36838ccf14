/* store_ended.h - remembers streams that peers retired before this broker had all their messages.
 *
 * Suppose that a broker was switched off for weeks, and still has old messages of a stream that the
 * others have retired.  The others must not accept those messages as new.  Memory alone is not
 * enough for that, because all of them may restart at the same time.  So each broker stores the end
 * of such a stream in the table `ended`.
 *
 * The table holds at most RETIRED_MAX rows.  Further streams are remembered only in memory. */
#ifndef STORE_RETENTION_STORE_ENDED_H
#define STORE_RETENTION_STORE_ENDED_H

#include "store/store_private.h"

/* Adds or replaces a row for each stream in the list.  If the table is full, the function first
 * deletes obsolete rows, and skips the streams that still do not fit.  Call it inside a
 * transaction. */
enum err ended_write(struct store *s, const struct ended_list *list);

/* Loads the table into s->recovered at a start.  Skips damaged rows; peers announce those streams
 * again. */
enum err ended_load(struct store *s);

#endif
