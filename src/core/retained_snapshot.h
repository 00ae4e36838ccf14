/* retained_snapshot.h - copies the retained messages that are in memory only, for one page of a
 * read.
 *
 * A device that subscribes expects the newest retained messages.  Some of them may be deferred, or
 * may wait for room (unstored.h), and a commit for each SUBSCRIBE would wear the disk.  So the
 * server takes a snapshot of them before it reads the disk, and merges the two.  A message that is
 * committed in between is in both, and never in neither. */
#ifndef CORE_RETAINED_SNAPSHOT_H
#define CORE_RETAINED_SNAPSHOT_H

#include "core/log/retained_table.h"
#include "core/topics/readable.h"

/* With more deferred messages than this, a commit is cheaper than a search for each page. */
enum { SNAPSHOT_SEARCHED_MAX = 4096 };

struct retained_query {
    struct str      filter, from;
    struct readable readable;
    size_t          bytes_max;
    /* If this is not NULL, it replaces `filter`. */
    bool (*matches)(const void *ctx, struct str topic);
    const void *ctx;
};

/* A zeroed struct is empty. */
struct retained_snapshot {
    struct retained_table table;
    bool                  is_cut; /* the topics after the last one in the table were left out */
    bool needs_commit;            /* the deferred messages have to be committed before the read */
};

struct broker;

/* The caller frees the table of the result. */
struct retained_snapshot retained_snapshot_take(const struct broker         *b,
                                                const struct retained_query *q);

#endif
