/* renaming.h - keeps the renames of a cluster (history/series/renames.h) in records.
 *
 * The key is "rename/" and a hash of the old name, so the last write for a name wins.  The body has
 * three lines: the old name, the new name, and the time.  An undone rename keeps only the first
 * line, because a broker that was away would not be told of a deleted record. */
#ifndef SERVER_EMBEDDED_RENAMING_H
#define SERVER_EMBEDDED_RENAMING_H

#include "base/buf.h"
#include "base/map.h"
#include "core/types/types_record.h"

#define RENAME_RECORDS "rename/"

struct server;

/* A zeroed struct is ready. */
struct renaming {
    struct map      records; /* by the hash of their keys */
    struct renames *renames; /* made from the records when needed; NULL after a change */
};

/* Loads the records.  Call it before the store's thread starts. */
MUST_USE enum err renaming_open(struct server *s, struct buf *problem);
/* Takes a record below RENAME_RECORDS that has reached the disk. */
void renaming_on_record(void *server, const struct record *r);
void renaming_fini(struct renaming *x);

#endif
