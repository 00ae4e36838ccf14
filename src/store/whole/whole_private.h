/* whole_private.h - the state and functions that the source files of whole.h share.
 *
 * whole.c opens and copies a broker.db and checks its pages, whole_log.c checks the log, and
 * whole_tables.c checks the other tables.  Only this folder includes this header. */
#ifndef STORE_WHOLE_PRIVATE_H
#define STORE_WHOLE_PRIVATE_H

#include "store/whole/whole.h"

#include <sqlite3.h>

struct whole {
    sqlite3 *db;
    char    *path, *cluster;
    int64_t  schema;
    uint64_t pages, free_pages;
};

/* Describes the last SQLite error on w->db in `problem`, and returns it as INVALID, CORRUPT, FULL,
 * BUSY or IO. */
enum err whole_failed(const struct whole *w, struct buf *problem);
/* Runs `sql` and returns the first column of its first row, or 0 if there is no row or the query
 * fails. */
int64_t whole_query_int(const struct whole *w, const char *sql);

struct check {
    const struct whole_observer *watch;
    struct whole_report         *found;
};
/* Counts a fault, and passes its text to the observer if it is among the first 100. */
void check_fault(struct check *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Walks the log, and reports faults in its hash chains, numbers, digests and dependencies with
 * check_fault().  Returns an error, described in `problem`, only if the walk cannot be done. */
enum err check_log(struct check *c, struct whole *w, struct buf *problem);
/* Checks the hashes of the kept and retained messages, the records and the local state, and counts
 * the topics. */
void check_tables(struct check *c, struct whole *w);

#endif
