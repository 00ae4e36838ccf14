/* store_start.h - what a start of store_sqlite is made of; nobody outside src/store/ sees it.
 *
 *   store_open.c    opening, closing        store_aside.c   files that are put aside
 *   store_schema.c  making and migrating    store_heads.c   do streams say what batches say?
 *   store_rewrite.c what a failed sync left in memory alone
 *   store_load.c    what is found: heads, members, token, topics */
#ifndef STORE_STORE_START_H
#define STORE_STORE_START_H

#include "store/store_private.h"

/* Before the file is opened: on OK all of the WAL is on the disk, and its index void.  IO: errno
 * says why, and *suffix which file it is. */
enum err rewrite_wal(const struct store *s, const char **suffix);
/* write() of all of it; false: errno says why. */
bool write_whole(int fd, const void *p, size_t n);

/* Sets *is_due if the file was found broken while it was in use, or if its WAL lies there alone.
 * IO: a file cannot be examined, so nothing may be moved; errno says why, and *suffix which. */
enum err aside_check_due(const struct store *s, bool *is_due, const char **suffix);
/* Runs SQLite's own check on a file that the store cannot use, and has closed.  Returns CORRUPT if
 * the check fails.  Otherwise it returns another error, and appends advice to `problem`. */
enum err aside_check_file(const struct store *s, struct buf *problem);
enum err aside_put(struct store *s, struct buf *problem);
/* Behind the first read of a file that was just opened, and before anything is written. */
void     aside_check_wal(struct store *s);
enum err aside_sync_folder(const struct store *s);

enum err schema_ready(struct store *s, struct str cluster, struct buf *problem);

/* Before anything is loaded.  CORRUPT: rows of streams contradict the batches. */
enum err heads_check(struct store *s);

/* Fills s->recovered, once. */
enum err load_recovered(struct store *s);
void     load_recovered_fini(struct store *s);

#endif
