/* move_record.h - remembers, in the new cluster, what `hearsay copy --move` has carried there.
 *
 * Without it, a later run could not tell something that it has yet to carry from something that an
 * operator has removed since, such as a user.  The record is a set of facts such as "user alice".
 * It only grows, and lies in the retained messages below "$hearsay-move/carried/", each of which
 * has one fact on each line.
 *
 * A function that returns an int returns an exit code (cli.h), and has printed the reason for a
 * failure. */
#ifndef CLI_DATA_MOVE_RECORD_H
#define CLI_DATA_MOVE_RECORD_H

#include "base/buf.h"
#include "base/map.h"
#include "core/types/types.h"
#include "hearsay.h"

enum move_fact { MOVED_USER, MOVED_GROUP, MOVED_DELAYED };

/* A zeroed struct is empty. */
struct move_record {
    struct map    hashes;  /* of the lines */
    struct vector copied;  /* of the old log; its lines are "through ID" */
    struct buf    unsaved; /* lines */
};

/* Adds the facts that the broker's cluster has. */
int  move_record_load(struct move_record *r, struct hearsay *h);
bool move_record_has(const struct move_record *r, enum move_fact kind, struct str name);
void move_record_add(struct move_record *r, enum move_fact kind, struct str name);
/* Adds that all messages which `copied` covers have had their copies. */
void move_record_add_copied(struct move_record *r, const struct vector *copied);
/* Publishes the facts that have been added since the last success. */
int  move_record_save(struct move_record *r, struct hearsay *h);
void move_record_fini(struct move_record *r);

#endif
