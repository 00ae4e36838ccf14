/* whole_private.h - the state and functions that the source files of whole.h share.
 *
 * whole.c opens and copies a broker.db.  whole_pages.c checks its pages, whole_log.c the log, and
 * whole_tables.c the other tables.  Only this folder includes this header. */
#ifndef STORE_WHOLE_PRIVATE_H
#define STORE_WHOLE_PRIVATE_H

#include "store/whole/whole.h"

#include <sqlite3.h>

struct whole {
    sqlite3 *db;
    char    *path, *cluster;    /* both owned; `cluster` is NULL if the file names none */
    int64_t  schema;            /* the file's PRAGMA user_version */
    uint64_t pages, free_pages; /* as of whole_open(); `pages` includes the free ones */
    bool     is_immutable;      /* SQLite takes no locks, and ignores a WAL */
    bool     is_copied;         /* it was opened with WHOLE_COPIED */
};

/* Opens w->path for reading, in place of any connection that `w` has.  Returns SQLite's result
 * code.  The caller closes w->db, also after a failure. */
int whole_connect(struct whole *w);

/* Appends a description of the last SQLite error on w->db to `problem`, and returns that error as
 * INVALID (not an SQLite file), CORRUPT, FULL, BUSY or IO, never OK.  Call it right after the
 * SQLite call that failed. */
enum err whole_failed(const struct whole *w, struct buf *problem);
/* Runs `sql` and returns the first column of its first row, or 0 if there is no row or the query
 * fails. */
int64_t whole_query_int(const struct whole *w, const char *sql);
/* Returns false for an older file, which lacks the view `heads` and has no lagging rows. */
bool whole_has_heads(const struct whole *w);

/* The context of one whole_check().  The first two pointers are borrowed from its caller. */
struct check {
    const struct whole_observer *watch;
    struct whole_report         *found;
    struct page_check           *pages;     /* while that check runs */
    enum err                     pages_err; /* why it has ended early, as from whole_failed() */
    struct buf                   pages_problem;
};
/* Starts the check of SQLite's pages on another thread. */
void check_pages_begin(struct check *c, const struct whole *w);
/* Waits for that check, reports its faults, and sets c->pages_err and c->pages_problem.  Does
 * nothing when it is called again. */
void check_pages_end(struct check *c);
/* Counts a fault in c->found->faults.  If the fault is among the first 100, formats its text, cuts
 * it to 511 bytes, replaces control characters with '?', and passes it to c->watch->fault(). */
void check_fault(struct check *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Walks the log, and checks its hash chains, digests and dependencies, and the order of its seqs,
 * lsns and Lamport times.  Reports faults with check_fault().  Adds the counts of messages, gaps
 * and streams to c->found, which the caller has zeroed.  Call it inside a read transaction.
 *
 * Returns OK even if there are faults.  A damaged SQLite page in the table of messages is a fault,
 * after which the walk goes on at the next row that it can read.  Returns an error from
 * whole_failed() only if the walk cannot start or continue.  `problem` must be empty, because the
 * function may clear it, and it is empty after OK. */
enum err check_log(struct check *c, struct whole *w, struct buf *problem);
/* Checks the hashes of the kept and retained messages, the records and the local state, and that
 * the topic ids have no holes.  Reports faults with check_fault(), and sets c->found->topics to the
 * number of topics outside $hearsay/.  Call it inside the same transaction as check_log(), either
 * before or after that function.
 *
 * The check of hashes silently skips a table that an older file lacks.  If SQLite cannot read a
 * row, it silently skips the rest of that table, too.  In contrast, a table of topics that cannot
 * be read is a fault, and c->found->topics may then be 0. */
void check_tables(struct check *c, struct whole *w);

#endif
