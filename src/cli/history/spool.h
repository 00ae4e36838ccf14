/* spool.h - sorts the readings of an import by topic and time, in bounded memory.
 *
 * A file may have its readings in any order, but a block needs those of one topic in the order of
 * time.  So the spool writes sorted *runs* to a temporary file, and merges them.  Most files have
 * each topic in order already, which SQLite's sorter cannot exploit.  Times are nanoseconds since
 * 1970.
 *
 * A point hides the earlier readings of its series and time.  A sensor may report twice within one
 * tick of its logger's clock, so readings that repeat a time get the following nanoseconds, in the
 * order of the file.  But a reading that the file has twice counts once:
 *
 *     - In line protocol and below $influx, the last of the repeats wins, as it does in InfluxDB.
 *     - A repeat is a *copy* if it has the same *source*, such as the id of a message.
 *     - In a table, a series may *return* to a time after it has had other times.  With the same
 *       value, two downloads overlap, and that is a copy; with another value, two things share the
 *       series.  Rows that are merely up to a minute late are not returns. */
#ifndef CLI_DATA_SPOOL_H
#define CLI_DATA_SPOOL_H

#include "base/buf.h"
#include "base/map.h"
#include "cli/history/cell_number.h"
#include "cli/history/repeats.h"
#include "history/decode/sample.h"

#include <stdio.h>

#define NS_PER_MS INT64_C(1000000)

/* Nanoseconds cover only the years from 1685 to 2255, so other times move to these. */
static inline int64_t
spool_time_ns(int64_t ms)
{
    const int64_t limit_ms = INT64_C(9000000000000);
    return time_max(-limit_ms, time_min(ms, limit_ms)) * NS_PER_MS;
}

/* The numbers before this time get a unit that is `factor` times as large as that of later ones. */
struct unit_change {
    int64_t until_ms;
    double  factor;
};

/* The numbers of one field.  The figures are in the base of the unit. */
struct spool_series {
    uint64_t    count;
    int64_t     first_ns, last_ns;
    double      first, last, min, max;
    struct unit unit;               /* the base, if the numbers had several units */
    bool        is_converted;       /* spool_next() converts the numbers to `unit` */
    double      bare_max, unit_max; /* the largest magnitudes as written, without and with one */
    double      bare_factor;        /* of the unit that such numbers are taken to have, or 0 */
    double      last_factor;        /* of the unit in which the file has its latest number */
    bool        has_risen, has_fallen;
    int64_t     previous_ns;  /* of the number that was added or read last */
    double      previous;     /* that number; while reading, the first of its time */
    bool        has_returned; /* while reading, to that time */
    uint64_t    lag_ns;       /* the farthest that a number was behind an earlier row */
    struct repeats *repeats;  /* NULL until a time repeats */

    /* For units.h.  With changes, `unit` holds only after the last of them. */
    bool                      has_changing_unit; /* and still needs its label */
    struct unit               file_unit;
    const struct unit_change *changes;
    size_t                    change_count;

    /* The comparison with the broker (overlap.h). */
    bool        has_new_name; /* see name_changes.h */
    struct span known_days, shared_times;
    uint64_t    shared_count;
};

/* A topic, or one of its fields. */
struct spool_name {
    struct spool_name   *topic;    /* NULL if it is a topic itself */
    struct spool_name   *follower; /* the field that was added after this one the last time */
    struct spool_series *series;   /* NULL without a number */
    struct str           text;
    uint32_t             index, series_count, place; /* the last is for sorting a run */
    int64_t              given_ns;     /* the latest time that was added, or that was read */
    bool                 keeps_last;   /* of a topic's repeats */
    int64_t              last_text_ns; /* INT64_MIN without a text */

    /* These belong to a topic. */
    bool     is_excluded;              /* see exclusions.h */
    uint64_t point_count, empty_count; /* that were sent; the latter have no value, only ends */
};

struct spooled {
    struct str         topic;
    int64_t            time_ns;
    struct reading     reading;
    uint32_t           source; /* for spool_add(): a hash, or 0 if it is unknown */
    struct spool_name *name;   /* of its field, from spool_next() */
};

struct spool {
    uint64_t series_count;  /* the fields that have numbers */
    uint64_t refused_count; /* readings beyond the limits on series and fields */
    uint64_t added_count, read_count;
    uint64_t repeat_count;   /* numbers with the same time as the one before them */
    bool     has_failed;     /* the temporary file cannot be written or read */
    bool     checks_returns; /* set it before adding, like the next */
    bool     keeps_last;
    bool     has_written_points; /* a topic lies below $influx */
    bool     needs_recount; /* the figures may include repeats that do not count, or lack a unit */
    bool     is_recounting;
    bool     may_return; /* the times of a series neither only rise nor only fall */

    /* The copies and the conflict that spool_next() has found since the last rewind. */
    uint64_t       copy_count;
    struct spooled conflict; /* its topic is empty if there is none */

    struct spool_name **name, *latest; /* all `names`, by their index */
    struct map          names;
    struct arena        arena;
    FILE               *file;
    struct buf          waiting, values, runs;
    struct spool_run  **heap;
    size_t              heap_count;
    struct buf          text;     /* of the current reading */
    struct buf          sources;  /* of the readings with its topic and time */
    struct buf          left_out; /* a bit for each reading */
};

/* Returns the product of the factors of the changes that come after this time. */
double unit_changes_factor(const struct unit_change *changes, size_t count, int64_t ms);

/* Returns TMPDIR or /var/tmp. */
const char *spool_folder(void);
/* Returns a file without a name in that folder, or NULL. */
FILE *spool_new_file(void);

void spool_open(struct spool *s);
void spool_close(struct spool *s);
/* `unit` may be NULL.  Returns NULL, or the series if its unit cannot be converted to this one. */
const struct spool_series *spool_add(struct spool *s, const struct spooled *item,
                                     const struct unit *unit);
/* Returns NULL unless a reading has had this field. */
struct spool_name *spool_find(struct spool *s, struct str topic, struct str field);
/* Ends the adding, and goes to the first reading.  It may be called again. */
void spool_rewind(struct spool *s);
/* Rewinds, and lets spool_next() compute the figures of the series again. */
void spool_recount(struct spool *s);
/* Makes later passes skip the reading after which `read_count` had this value. */
void spool_leave_out(struct spool *s, uint64_t read_count);
/* Returns false at the end.  A text is valid until the next call, and names as long as the spool.
 * The times of a topic fall only after a reading that has got a later nanosecond. */
bool spool_next(struct spool *s, struct spooled *item);

#endif
