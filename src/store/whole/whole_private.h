/* whole_private.h - the parts of whole.h; nobody outside this folder sees it. */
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

/* The error of the last call on w->db, as a line in `problem`. */
enum err whole_failed(const struct whole *w, struct buf *problem);
/* The first column of the first row; 0: there is none, or it cannot be read. */
int64_t whole_query_int(const struct whole *w, const char *sql);

struct check {
    const struct whole_observer *watch;
    struct whole_report         *found;
};
/* Counts it, and says it unless there were many. */
void check_fault(struct check *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* In the order of the log: chains, numbers, digests, dependencies; then what is beside it. */
enum err check_log(struct check *c, struct whole *w, struct buf *problem);
void     check_tables(struct check *c, struct whole *w);

#endif
