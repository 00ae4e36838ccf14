/* renaming.h - keeps the renames of a cluster (history/series/renames.h) in records.
 *
 * The key is "rename/" and a hash of the old name, so the last write for a name wins.  The body has
 * three lines: the old name, the new name, and the time.  An undone rename keeps only the first
 * line, because a broker that was away would not be told of a deleted record.
 * A factor is a fourth line.
 *
 * Earlier releases would drop a rename with a further line.  So the *declaration* that both names
 * are the same meter is a record of its own, which they keep, pass on and ignore.  Its key has
 * "meter-" before the hash, and its body has the two names, or only the old one if it is withdrawn.
 * It holds only if it is newer than the rename.  Thus an undo ends it, at any release, and a
 * declaration never overwrites what the other side of a partition has done to the rename. */
#ifndef SERVER_EMBEDDED_RENAMING_H
#define SERVER_EMBEDDED_RENAMING_H

#include "base/buf.h"
#include "base/map.h"
#include "core/types/types_record.h"

#define RENAME_RECORDS "rename/"
#define METER_RECORDS RENAME_RECORDS "meter-"

struct server;

/* A zeroed struct is ready. */
struct renaming {
    struct map      records, declarations; /* by the hash of their keys */
    struct renames *renames; /* made from the records when needed; NULL after a change */
};

/* Loads the records.  Call it before the store's thread starts. */
MUST_USE enum err renaming_open(struct server *s, struct buf *problem);
/* Takes a record below RENAME_RECORDS that has reached the disk. */
void renaming_on_record(void *server, const struct record *r);
void renaming_fini(struct renaming *x);

#endif
