/* store_survey.h - measures the part of the file that does not belong to the log.
 *
 * Retention cannot remove the newest message of a topic, retained messages, the names of topics,
 * records or saved sessions.  If these *side tables* counted towards the limit on the log's size, a
 * few thousand abandoned topics could fill it, and each new message would be removed at once.  So
 * the size of the log is that of the file's used pages, less that of the side tables.
 *
 * A *survey* walks through the side tables and their indexes, a few thousand rows in each step of
 * retention.  It counts the pages that SQLite fetches for the walk, so the result includes the
 * unused space in those pages.  Between surveys, the writers add a generous estimate for each new
 * row; an estimate that is too high only lets the log grow a little.  The next survey begins when
 * these estimates reach 1/32 of the limit and 1/16 of the side tables, or after an hour. */
#ifndef STORE_STORE_SURVEY_H
#define STORE_STORE_SURVEY_H

#include "store/store.h"

enum side_kind { SIDE_NEWEST, SIDE_RETAINED, SIDE_RECORDS, SIDE_KINDS };

/* A zeroed struct is ready for use. */
struct survey {
    bool        is_running, has_result;
    uint64_t    measured_bytes; /* the result of the last survey */
    uint64_t    added_bytes;    /* the estimates since that survey began */
    uint64_t    removed_bytes;  /* taken from the log since then */
    uint64_t    warned_bytes;   /* the result at the last warning; 0: the side tables are small */
    struct wall began;

    /* The running survey. */
    uint32_t              tree;     /* index of the table or index that it walks through */
    struct sqlite3_value *last_key; /* where the walk continues; NULL: at the first row */
    uint64_t              pages[SIDE_KINDS];
    uint64_t              added_before; /* added_bytes when it began */
};

/* Begins a survey if one is due, and continues a running one for about a millisecond.  `limit` is
 * the limit on the log's size, or 0, and `used` the bytes of the file's used pages.  Logs a warning
 * if the side tables have outgrown the log.  Skips a damaged table, and passes on SQLite's other
 * errors. */
enum err survey_step(struct store *s, uint64_t limit, uint64_t used, struct wall now);
/* Notes that a side table may have got a new row with texts of so many bytes. */
void survey_add_row(struct survey *v, uint64_t text_bytes);
/* Returns how many of the file's `used` bytes belong to the log, or 0 before the first result. */
uint64_t survey_log_bytes(const struct survey *v, uint64_t used);
void     survey_fini(struct survey *v);

#endif
