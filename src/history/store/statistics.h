/* statistics.h - keeps every reading of the log for years, in the file statistics.db.
 *
 * A house adds 0.45 GB a day to the log, so an SD card holds two weeks, and a chart reads every
 * message in its range.  The statistics keep the same readings in about a byte each:
 *
 *     message -- decode --> sample --> buffer --> blocks --> rows
 *     import -----------------^                     '-> peers
 *
 * *Blocks* (history/series/block.h) are a set of samples, so they can be merged, fetched twice, or
 * lose a deleted reading.  *Rows* have the minimum, sum, maximum, last value and count of each
 * *series*, which is a field of a topic: for each 5 minutes of the last 30 days, and for each hour.
 * They make long charts fast, and outlast the blocks.
 *
 * The statistics are a reader of the log.  Their *cursor* covers the messages that they have
 * counted, and is committed together with the blocks and rows.  So each message counts once,
 * whatever crashes.  One transaction stays open for about five minutes, and reads see its changes.
 * After an error, the statistics go back to their last commit, and read the log again from there.
 *
 * Messages may be gone before they are counted.  Their ids are the *hole*, which the peers fill
 * with their readings (exchange.h).  Rows whose readings no broker has travel as pages (pages.h).
 *
 * The file stands on its own, because the log may be rebuilt or restored without it.  It remembers
 * which deletions it has applied, and the highest Lamport time of its readings.
 *
 * One thread at a time may call the functions, except for statistics_interrupt().  keeper.h says
 * which file does what, and docs/internals/READINGS.md follows a reading to its chart. */
#ifndef STORE_STATISTICS_STATISTICS_H
#define STORE_STATISTICS_STATISTICS_H

#include "base/buf.h"
#include "base/instant.h"
#include "base/map.h"
#include "core/types/types_points.h"
#include "history/series/series_query.h"
#include "history/series/statistics_status.h"

struct deletions;
struct ids;
struct statistics;
struct store_reader;

#define STATISTICS_FILE "statistics.db"
/* A message on this topic announces imported rows.  Its body is "NONCE FROM UNTIL", with the nonce
 * of the process that has the rows, and their times plus FAR_MS. */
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
    uint64_t keep_ms;     /* 0: count nothing, and remove only the rows that deletions cover */
    uint64_t bytes_max;   /* of the file (room.c); 0: no limit */
    uint64_t readings_ms; /* for how long blocks are kept, within keep_ms */
    uint64_t disk_bytes;  /* of the file system; beyond half of it, blocks go; 0: unknown */
    uint64_t spare_bytes; /* the file can grow by this much before the disk is full; 0: unknown */
    bool     keeps_texts;
    uint64_t nonce;           /* of this process */
    bool     shrinks_at_once; /* lowered limits need not wait */
    bool     is_refilling;    /* the file only remembers it; see history/server/history.c */
    bool     is_alone;        /* the cluster has no other member */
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
/* Treats an empty file as damaged, which statistics_open() would take for a new one.  The same goes
 * for a missing file if the file `marker` exists, which is then kept instead.  Call this function
 * first, if the broker has run before. */
void statistics_keep_lost_file(const char *path, const char *marker);
/* Call it once after statistics_open(), with the heads and the highest Lamport time of the log.  If
 * the file has counted all of that log and more, the log comes from an earlier backup.  The
 * deletions of the first settings then count as applied, even if the file does not remember them.
 */
void statistics_compare_log(struct statistics *st, const struct vector *log_end,
                            uint64_t log_stamp);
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

/* Likewise, for all ids that the statistics know, also in streams that have left the log. */
const struct ids *statistics_seen(const struct statistics *st);

/* ---- counting ---- */

struct logged_batch {
    struct batch *batch;
    uint64_t      lsn;
};

struct statistics_news {
    /* The last batches that were stored, in the order of the log.  They save a read. */
    const struct logged_batch *batch;
    uint32_t                   count;
    uint64_t                   lsn_last; /* the end of the log on disk */
    const struct vector       *end;      /* the same as a vector, or NULL */
    struct vector retired;      /* the heads of the cursor's streams that the log has retired */
    bool          has_room;     /* without room on the disk, nothing is counted */
    bool          wants_commit; /* the log is waiting to erase messages */
};

/* Does some milliseconds of work: applies deletions, counts messages, removes old rows, and commits
 * if that is due.  Returns true if more work is waiting. */
bool statistics_work(struct statistics *st, const struct statistics_news *news);
/* Counts one message, which need not be in any log.  Without an id, it only adds to the rows. */
void statistics_count(struct statistics *st, const struct entry *e);
/* Adds one reading without a message to the rows. */
void statistics_count_value(struct statistics *st, struct str topic, struct str field, int64_t ms,
                            double value);
/* Returns OK, or the error that has undone all changes since the last commit. */
enum err statistics_commit(struct statistics *st);
/* Packing a bulk of points (buffer.c) takes seconds, for which writers and queries must not wait.
 * This packs a slice of it, and commits after the last one.  Returns true if more is left. */
bool statistics_commit_slice(struct statistics *st);
/* If an error has closed the file, tries to open it now instead of after the usual wait. */
void statistics_retry(struct statistics *st);

/* ---- imports ---- */

enum { POINTS_BLOCKS_MAX = 16, POINTS_RESULTS = 512 }; /* the first is for one message */

struct points_result {
    struct mark id;
    uint64_t    key;                      /* hash64() of the message's headers */
    uint64_t    row_count, changed_count; /* the rows of the hours that have got points */
    uint64_t    bare_count;               /* those that stay, because they count more readings */
    uint64_t    refused_count;  /* points that the rules, a limit or their age have kept out */
    uint64_t    excluded_count; /* those that have lost a value to a rule or a limit */
    int64_t     kept_from_ms;   /* earlier points are too old */
};

/* Returns false if the message is not among the last POINTS_RESULTS that were counted. */
bool statistics_find_points_result(const struct statistics *st, uint64_t key,
                                   struct points_result *result);

/* ---- reading ---- */

/* Decides which topics a read sees. */
struct topic_choice {
    struct str filter;
    bool (*allows)(const void *ctx, struct str topic);
    const void *ctx;
};

/* Runs a whole query (query.h) at once, for a caller that does not read the log. */
void statistics_read(struct statistics *st, const struct series_query *query,
                     struct series_fold *fold);

/* Visits the series in the order of their topics and fields, beginning with the topic `from`, until
 * the visitor returns false.  `days` includes all rows of the series. */
typedef bool statistics_lister(void *ctx, struct str topic, struct str field, struct span days);
MUST_USE enum err statistics_list(struct statistics *st, const struct topic_choice *topics,
                                  struct str from, statistics_lister *visit, void *ctx);

#endif
