/* store_estimate.h - estimates the messages and bytes that each topic has in the log.
 *
 * An exact sum reads every row, which takes a minute for 5 GB.  But the table `topics` has the
 * number of rows of each topic, and a sample tells how many of them are not erased, and how large
 * those are.  The sample consists of short runs of rows, evenly spread, so it reads few parts of
 * the file and covers all ages.  A topic that the sample misses is judged by its newest message. So
 * a burst of large messages is found however long the log is.
 *
 * Call the functions on the reader's thread. */
#ifndef STORE_STORE_ESTIMATE_H
#define STORE_STORE_ESTIMATE_H

#include "store/store.h"

enum { ESTIMATE_RUNS = 1024, ESTIMATE_RUN_ROWS = 256 };

/* Zero it, and set `run_rows`. */
struct size_estimate {
    uint32_t run_rows;
    bool     is_done;
    /* The estimate leaves out the rows from here on, which the table has not counted yet.  It is 0,
     * and no topic is visited, if the log is no longer than the sample. */
    uint64_t lsn_end;

    /* private */
    uint64_t             lsn_first, rows; /* of the estimated part */
    uint32_t             run;
    bool                 has_deletions;
    uint64_t             topic_id, topic_count;
    struct topic_sample *sample; /* by id */
};

/* `topic` is borrowed.  `bytes` is the size of the messages' headers and bodies. */
typedef void store_estimate_visitor(void *ctx, struct str topic, uint64_t messages, uint64_t bytes);
/* Does a few milliseconds of work.  Repeat it until `is_done`.  Errors are those of store_read().
 */
MUST_USE enum err store_estimate(struct store_reader *r, struct size_estimate *at,
                                 store_estimate_visitor *visit, void *ctx);
void              store_estimate_fini(struct size_estimate *at);

#endif
