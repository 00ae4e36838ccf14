/* rotation.h - names and removes the copies in the folder of `hearsay backup --rotate`.
 *
 * A copy is called hearsay-DATE-ID-NUMBER.db, such as hearsay-2027-01-31-5e1f03a7-12.db.  NUMBER
 * orders the copies, so a wrong clock cannot make a new copy look old.  ID is random, and is kept
 * in the broker's data folder.  Only files with that ID are ever removed.  So brokers can share a
 * folder, and a broker that has lost its disk does not replace its old copies with empty ones.
 *
 * The newest copy is never removed.  If its successor is in worse condition, the copy gets the
 * suffix KEPT_SUFFIX, and leaves the rotation.
 *
 * A function that returns false has printed the reason. */
#ifndef CLI_BACKUP_ROTATION_H
#define CLI_BACKUP_ROTATION_H

#include "cli/data/new_file.h"

#include <dirent.h>
#include <stdint.h>

#define KEPT_SUFFIX ".before-damage"

/* From best to worst.  The name of a copy shows its condition. */
enum copy_condition {
    COPY_INTACT,
    COPY_DAMAGED,    /* some blocks of readings are damaged, but their aggregates are there */
    COPY_INCOMPLETE, /* messages or whole parts of the statistics may be missing */
};

struct rotated_copy {
    char                name[80];
    uint64_t            number, bytes;
    enum copy_condition condition;
};

struct rotation {
    const char          *folder;
    DIR                 *dir;
    int                  data_fd; /* the data folder, locked against a second rotation */
    char                 id[9];
    struct rotated_copy *copies; /* the earlier copies, newest first */
    size_t               count;
};

/* Creates `folder` if needed, lists its copies, and removes the files that a killed run has left.
 * `folder` is borrowed.  Call rotation_close() even after a failure. */
bool rotation_open(struct rotation *r, const char *folder, const char *data_folder);
/* Removes the oldest copies until `wanted_bytes` are free.  If that would take the newest copy, the
 * function fails and removes nothing. */
bool rotation_make_room(struct rotation *r, uint64_t wanted_bytes);
/* Calls new_file_open() for the next copy. */
bool rotation_begin_copy(const struct rotation *r, struct new_file *to);
/* Calls new_file_finish(), and then removes the oldest copies until `keep_count` are left.  If the
 * copy is incomplete or has new damage, it is kept, but the function fails, so that somebody looks
 * at the disk. */
bool rotation_finish_copy(struct rotation *r, struct new_file *to, enum copy_condition condition,
                          size_t keep_count);
void rotation_close(struct rotation *r);

#endif
