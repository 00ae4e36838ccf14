/* store_lagging_heads.h - spares a small commit the page of the table `streams`.
 *
 * The head of a stream repeats what the stream's last row in `batches` says.  Writing it would cost
 * each small commit a third page, so the row in `streams` may lag, and the view `heads` derives the
 * head.  The view relies on two rules:
 *
 *   - A row lags only behind ordinary batches.  The head is written with each gap and each pack,
 *     and before retention or a repair changes any batch.
 *   - A row lags only if its head_lsn is above meta.topics_lsn, and all rows are written whenever
 *     that number moves, which happens every few seconds.  So the view searches the batches only
 *     for streams that are in use.
 *
 * The head is also the second copy from which a damaged last batch is rebuilt.  While the row lags,
 * the store's readers get that copy from memory, through this module.  After a crash, the batch is
 * in the WAL, which has checksums.  The heads are written when the WAL is emptied or begins anew,
 * at an orderly stop, and into each backup, so a file at rest has both copies. */
#ifndef STORE_STORE_LAGGING_HEADS_H
#define STORE_STORE_LAGGING_HEADS_H

#include "base/err.h"

#include <sqlite3.h>

struct store;
struct lagging_heads;

/* The result is shared by the store's thread and its readers, and has to outlive them. */
struct lagging_heads *lagging_heads_new(void);
void                  lagging_heads_free(struct lagging_heads *all);

/* Ends the appending of a transaction: writes the rows of streams unless they all may lag. */
MUST_USE enum err lagging_heads_write_if_needed(struct store *s);
/* Shows the readers the heads that lag now.  Call it just before COMMIT. */
void lagging_heads_publish(struct store *s);

/* Gives a reader's connection the function behind LAGGING_HEAD().  Returns SQLite's result. */
int lagging_heads_register(struct lagging_heads *all, sqlite3 *db);

/* An SQL expression for one of the columns head, head_chain, head_stamp and head_lsn, in a query of
 * the view `heads`.  It prefers the value in memory, unless that is ahead of the reader's snapshot.
 */
#define LAGGING_HEAD(column)                                                                       \
    "ifnull(head_in_memory(stream, '" column "', (SELECT max(lsn) FROM messages)), " column ")"

/* Brings the rows up to date in a file that no broker has open. */
#define LAGGING_HEADS_WRITE_SQL                                                                    \
    "UPDATE streams SET (head, head_chain, head_stamp, head_lsn, head_ms) ="                       \
    " (SELECT head, head_chain, head_stamp, head_lsn, head_ms FROM heads h"                        \
    " WHERE h.stream = streams.stream)"                                                            \
    " WHERE stream IN (SELECT stream FROM heads WHERE head_lsn <> written_lsn)"

#endif
