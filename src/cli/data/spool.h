/* spool.h - sorts the readings of an import by topic and time, in bounded memory.
 *
 * A file may have its readings in any order, but a block needs those of one topic in the order of
 * time.  So they go through a temporary database, which SQLite puts into TMPDIR or /var/tmp without
 * a name.  Times are nanoseconds since 1970.
 *
 * A point hides the earlier readings of its series and time.  All readings of a file are to count,
 * so those that repeat a time get the following nanoseconds, in the order of the file. */
#ifndef CLI_DATA_SPOOL_H
#define CLI_DATA_SPOOL_H

#include "base/buf.h"
#include "base/map.h"
#include "series/sample.h"

#define NS_PER_MS INT64_C(1000000)

/* Nanoseconds cover only the years from 1685 to 2255, so other times move to these. */
static inline int64_t
spool_time_ns(int64_t ms)
{
    const int64_t limit_ms = INT64_C(9000000000000);
    return time_max(-limit_ms, time_min(ms, limit_ms)) * NS_PER_MS;
}

struct spool {
    uint64_t series_count;  /* the fields that have numbers */
    uint64_t refused_count; /* readings beyond the limits on series and fields */
    bool     has_failed;    /* the temporary file cannot be written or read */

    struct sqlite3      *db;
    struct sqlite3_stmt *insert, *select;
    struct arena         arena;
    struct map           names, names_by_id; /* of topics and fields */
    /* A row of the database has neighbouring readings of one topic and time. */
    struct spool_name *topic;
    int64_t            time_ns;
    struct buf         row;
    struct str         unread;
};

struct spooled {
    struct str     topic;
    int64_t        time_ns;
    struct reading reading;
};

void spool_open(struct spool *s);
void spool_close(struct spool *s);
void spool_add(struct spool *s, const struct spooled *item);
/* Ends the adding, and goes to the first reading.  It may be called again. */
void spool_rewind(struct spool *s);
/* Returns false at the end.  A text is valid until the next call, and names as long as the spool.
 * The times of a topic fall only after a reading that has got a later nanosecond. */
bool spool_next(struct spool *s, struct spooled *item);

#endif
