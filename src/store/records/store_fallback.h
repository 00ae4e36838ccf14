/* store_fallback.h - the file `fallback`, which takes a little local state while the disk is full.
 *
 * SQLite needs free space even to delete a row.  This file gets 256 KiB when it is first written,
 * and is then overwritten in place.  Longer contents need free space, and so does any write on a
 * file system that copies on write.  The file begins with the length of its contents, in 8 bytes,
 * little-endian.  A crash may leave a mixture of the old and the new contents. */
#ifndef STORE_RECORDS_STORE_FALLBACK_H
#define STORE_RECORDS_STORE_FALLBACK_H

#include "store/store_private.h"

/* Replaces the contents and syncs them.  It logs a failure, since no caller could do better. */
void fallback_write(struct store *s, struct str contents);

#endif
