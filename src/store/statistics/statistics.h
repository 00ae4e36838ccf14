/* statistics.h - keeps the sums of all numbers in the log for years, in the file statistics.db.
 *
 * A house adds 0.45 GB a day to the log, so an SD card holds two weeks, and a chart reads every
 * message in its range.  The statistics have the minimum, sum, maximum, last value and count of
 * each *series*, which is a field of a topic.  They have a row for each 5 minutes of the last 30
 * days, and one for each hour for as long as the operator wants.
 *
 * The statistics are a reader of the log.  Their *cursor* covers the messages that they have
 * counted, and is committed together with the rows.  So each message counts once, whatever crashes.
 * One transaction stays open for about five minutes, and reads see its rows.  After an error, the
 * statistics go back to their last commit, and read the log again from there.
 *
 * Messages may be gone before they are counted.  The times that may lack readings for that reason
 * are the *hole*.  Peers fill it with *pages* of their rows (pages.h), and so do imports.
 *
 * One thread at a time may call the functions, except for statistics_interrupt().  keeper.h says
 * which file does what. */
#ifndef STORE_STATISTICS_STATISTICS_H
#define STORE_STATISTICS_STATISTICS_H

#include "base/buf.h"
#include "series/series.h"
#include "series/statistics_status.h"

struct deletions;
struct statistics;
struct store_reader;

#define STATISTICS_FILE "statistics.db"
/* A message on this topic announces an import.  Its body is "NONCE FROM UNTIL", with the nonce of
 * the process that has the rows, and their times plus FAR_MS. */
#define STATISTICS_IMPORT_TOPIC "$hearsay/statistics"
#define STATISTICS_DAMAGE_ADVICE                                                                   \
    "Get the missing rows from other brokers or a backup (docs/reference/STATISTICS.md), and "     \
    "then move the file away"
/* A lowered limit takes effect after this much running time, so that a slip can be taken back. */
#define STATISTICS_LOWERING_MS DAY_MS

enum {
    STATISTICS_SERIES_MAX = 100000,
    STATISTICS_FIELDS_MAX = 1000, /* of one topic */
};

struct statistics_settings {
    uint64_t keep_ms;         /* 0: count nothing, and remove only the rows that deletions cover */
    uint64_t bytes_max;       /* beyond it, the oldest rows go; 0: no limit */
    uint64_t nonce;           /* of this process */
    bool     shrinks_at_once; /* lowered limits need not wait */
    /* The statistics take their own references to these blobs.  `deletions` may be NULL. */
    struct reading_rules *rules;
    struct deletions     *deletions;
};

/* Compares two values of bytes_max. */
static inline bool
statistics_is_smaller(uint64_t bytes_max, uint64_t other)
{
    return bytes_max != 0 && (other == 0 || bytes_max < other);
}

/* Opens or makes the file.  A damaged file is put aside, and its readable rows are copied later.
 * Returns INVALID if the file is not of this cluster, or STALE if a newer release has written it;
 * `problem` then says what to do.  After other errors, the statistics begin with a pause.  `log`
 * may be NULL if nothing is counted from a log, and has to outlive the statistics otherwise. */
MUST_USE enum err statistics_open(struct statistics **st, const char *path, struct str cluster,
                                  struct store_reader *log, struct buf *problem);
/* Commits, and frees the statistics.  Accepts NULL. */
void statistics_close(struct statistics *st);
/* Makes a long read end soon, and all later ones at once.  Any thread may call it. */
void statistics_interrupt(struct statistics *st);

/* Call this before the other functions, and whenever a setting may have changed.  From then on,
 * reads leave out the rows that the deletions cover. */
void statistics_configure(struct statistics *st, const struct statistics_settings *settings,
                          const struct clocks *now);
struct statistics_status statistics_status(const struct statistics *st);
/* The result is valid until the next call of another function. */
const struct vector *statistics_cursor(const struct statistics *st);
/* Likewise, for the cursor of the last commit. */
const struct vector *statistics_committed(const struct statistics *st);

/* ---- counting ---- */

struct logged_batch {
    struct batch *batch;
    uint64_t      lsn;
};

struct statistics_news {
    /* The last batches that were stored, in the order of the log.  They save a read, and still
     * have the messages that `keep` or expiry has erased since. */
    const struct logged_batch *batch;
    uint32_t                   count;
    uint64_t                   lsn_last; /* the end of the log on disk */
    const struct vector       *end;      /* the same as a vector, or NULL */
    struct vector retired;  /* the heads of the cursor's streams that the log has retired */
    bool          has_room; /* without room on the disk, nothing is counted */
};

/* Does some milliseconds of work: applies deletions, counts messages, removes old rows, and commits
 * if that is due.  Returns true if more work is waiting. */
bool statistics_work(struct statistics *st, const struct statistics_news *news);
/* Counts one message, which need not be in any log. */
void statistics_count(struct statistics *st, const struct entry *e);
/* Counts one reading without a message. */
void statistics_count_value(struct statistics *st, struct str topic, struct str field, int64_t ms,
                            double value);
/* Returns OK, or the error that has undone all changes since the last commit. */
enum err statistics_commit(struct statistics *st);

/* ---- reading ---- */

/* Decides which topics a read sees. */
struct topic_choice {
    struct str filter;
    bool (*allows)(const void *ctx, struct str topic);
    const void *ctx;
};

/* Gives a new set its rows and its source.  After an error, the set is empty again, so that its
 * passes read everything from the log. */
void statistics_read(struct statistics *st, const struct topic_choice *topics,
                     struct series_set *set);

/* Visits the series in the order of their topics and fields, beginning with the topic `from`, until
 * the visitor returns false.  `days` includes all rows of the series. */
typedef bool statistics_lister(void *ctx, struct str topic, struct str field, struct span days);
MUST_USE enum err statistics_list(struct statistics *st, const struct topic_choice *topics,
                                  struct str from, statistics_lister *visit, void *ctx);

#endif
