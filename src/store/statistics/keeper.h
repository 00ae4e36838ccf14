/* keeper.h - what the files of the statistics share.  Only this folder includes it.
 *
 *     file.c      opens the file, runs statements, commits, and goes back after an error
 *     catalog.c   the topics and series in memory, and their limits
 *     rows.c      reads and changes single rows
 *     count.c     follows the log
 *     ageing.c    closes hours, and removes old rows
 *     repair.c    applies deletions and new rules; deleted_rows.c finds the rows of a deletion
 *     query.c     answers reads
 *     pages.c     writes and merges pages
 *     damage.c    puts a damaged file aside, and copies its readable rows
 *     bundle.c    puts the tables into a backup, and takes them out again
 *
 * An hour is *closed* when it has ended and its rows have been summed up from the steps.  Writing
 * those rows with every commit would rewrite the pages of a whole day each time.  A reading for a
 * closed hour changes both tables.
 *
 * The first error of SQLite is kept in `error`, and makes all further statements do nothing.  So
 * only the public functions look at it, by calling keeper_settle(). */
#ifndef STORE_STATISTICS_KEEPER_H
#define STORE_STATISTICS_KEEPER_H

#include "base/map.h"
#include "store/statistics/doubt.h"
#include "store/statistics/pages.h"
#include "store/store_walk.h"
#include "store/wal/store_vfs.h"

#include <sqlite3.h>
#include <stdatomic.h>

#define STEPS_KEPT_MS (30 * DAY_MS)
#define DAMAGED_SUFFIX ".damaged"

enum { STATISTICS_APPLICATION_ID = 0x48727374, STATISTICS_VERSION = 1 };

enum row_table { STEPS, HOURS, ROW_TABLES };
enum { STEPS_AN_HOUR = 12, HOURS_A_DAY = 24 };
#define NO_KEY INT64_MAX

/* A row that has been changed, but not written.  `index` counts its table's rows from 1970. */
struct cached_row {
    int64_t        index;
    struct summary values; /* count 0: there is none */
};

struct kept_series {
    int64_t             id, first_day, last_day;
    struct kept_topic  *topic;
    struct kept_series *next; /* of the same topic */
    struct str          field;
    struct cached_row   row[ROW_TABLES];
    uint64_t            message_serial; /* of the last message that had the field */
    bool                is_listed;      /* in `dirty` */
    uint64_t page_serial, page_number;  /* the last page that has named it, and its number there */
};

struct kept_topic {
    struct kept_series
               messages; /* its rows count the messages, and its `next` is the first field */
    struct str name;
    struct reading_rule rule;
    uint32_t            field_count;
    bool                is_partial;
    struct stale       *stale;     /* a list, or NULL */
    int64_t             late_hour; /* the last row of statistics_late that was written */
    struct span         late;
};

/* A row of statistics_stale. */
struct stale {
    struct stale *next;
    struct span   times;
    bool          is_pause;
};

/* The numbers in statistics_state. */
#define STATE_NUMBERS(X)                                                                           \
    X(aged_ms)       /* the wall clock at its last reading; see ageing.c */                        \
    X(was_synced)    /* 1: the kernel has vouched for that reading */                              \
    X(kept_from_ms)  /* no older reading counts; the start of a day */                             \
    X(steps_from_ms) /* no older reading gets a step; the start of an hour */                      \
    X(closed_until_ms)                                                                             \
    X(hole_from_ms)                                                                                \
    X(hole_until_ms)                                                                               \
    X(unsent_from_ms) /* the times of imported rows that no peer has fetched yet */                \
    X(unsent_until_ms)                                                                             \
    X(missed)                                                                                      \
    X(counted_ms)                                                                                  \
    X(keep_ms) /* this and the next three are the settings that the rows reflect */                \
    X(bytes_max)                                                                                   \
    X(rules_version)                                                                               \
    X(deletions_version)                                                                           \
    X(wanted_keep_ms) /* these two take effect after wait_ms of running time */                    \
    X(wanted_bytes_max)                                                                            \
    X(wait_ms)                                                                                     \
    X(seeks_topics) /* 1: the repair also counts the topics that have no series */
#define STATE_DOUBT(X, of) X(of.ms) X(of.lasting_ms) X(of.lasted_ms)
#define STATE_DOUBTS(X) STATE_DOUBT(X, steps_doubt) STATE_DOUBT(X, hours_doubt)

struct saved_state {
    struct doubt steps_doubt, hours_doubt;
#define X(name) int64_t name;
    STATE_NUMBERS(X)
#undef X
};

enum repair_phase { REPAIR_NONE, REPAIR_DROP_STEPS, REPAIR_DROP_HOURS, REPAIR_COUNT };

struct repair {
    enum repair_phase phase;
    int64_t           key; /* the next step or day to drop */
    struct store_walk walk;
};

enum statement {
#define STATEMENT(name, text) name,
#include "store/statistics/statements.def"
#undef STATEMENT
    STATEMENT_COUNT
};

enum { BLOCKED_PATTERNS_MAX = 64 };

struct statistics {
    char                *path;
    struct buf           cluster;
    struct store_reader *log;
    sqlite3             *db; /* NULL after a failure, until the next attempt */
    sqlite3_stmt        *sql[STATEMENT_COUNT];
    struct meter         meter;
    atomic_bool          is_interrupted;
    bool                 is_damaged;       /* the file is only read, and its errors are skipped */
    bool                 has_rows_left;    /* with is_damaged: some rows may not have been copied */
    bool                 ignores_triggers; /* of other programs; see store/store_foreign.h */

    struct statistics_settings settings;
    struct clocks              now;

    enum err error, failure; /* of the open transaction; of the last one that was undone */
    uint64_t retry_at_ms;    /* by clocks.boot_ms, like the next two */
    uint64_t aged_at_ms, began_at_ms;
    int64_t  downtime_ms;  /* before this start, while it may still turn out to count */
    uint64_t change_count; /* since the last commit */
    int64_t  committed_step, file_bytes;
    uint64_t noted_deletions, erased_deletions;

    struct saved_state state;
    struct vector      cursor, committed; /* the latter stays while the file is closed */
    uint64_t           next_lsn;          /* 0: the cursor has to tell */
    uint64_t           hole_serial;
    struct span        touched;
    bool               is_catching_up;

    struct map topics, fields, ids; /* by name; by topic and field; by id */
    int64_t    last_id, newest_step;
    uint64_t   serial;        /* numbers messages and pages */
    struct buf dirty;         /* pointers to the series whose cached rows may be unwritten */
    struct buf values, paths; /* of one message */
    uint64_t   refused;
    uint64_t   blocked[BLOCKED_PATTERNS_MAX]; /* hashes of patterns that get no new series */
    uint32_t   blocked_count;
    uint64_t   sweep_at_ms, size_warning_at_ms;

    struct repair      repair;
    struct statistics *damaged; /* the file that was put aside, while its rows are copied */
    struct page_place  damaged_place;
    uint32_t           kept_file_count;
};

/* Returns a time that is not before the present, as far as any clock has told. */
static inline int64_t
keeper_now_ms(const struct statistics *st)
{
    return time_max(st->state.aged_ms, time_min(st->now.wall.ms, FAR_MS / 2));
}

/* ---- file.c ---- */

extern const char statistics_schema[];

/* Binds the numbers to the first parameters of the statement, and returns the statement. */
#define BIND(st, name, ...)                                                                        \
    keeper_bind(st, name, (const int64_t[]){__VA_ARGS__},                                          \
                sizeof((const int64_t[]){__VA_ARGS__}) / sizeof(int64_t))
sqlite3_stmt *keeper_bind(struct statistics *st, enum statement name, const int64_t *numbers,
                          size_t count);
void          keeper_bind_text(sqlite3_stmt *q, int index, struct str text);
struct str    keeper_text(sqlite3_stmt *q, int column);
/* Returns true if the statement has another row.  Otherwise it resets the statement. */
bool keeper_next(struct statistics *st, sqlite3_stmt *q);
void keeper_change(struct statistics *st, sqlite3_stmt *q);
/* Returns the statement's only value, or `otherwise` if that is NULL or missing. */
int64_t keeper_number(struct statistics *st, sqlite3_stmt *q, int64_t otherwise);
void    keeper_fail(struct statistics *st, enum err e);
/* Returns true if the file is open.  It tries to open the file again if that is due. */
bool keeper_is_ready(struct statistics *st);
/* Returns OK, or the error; the function has then gone back to the last commit. */
enum err keeper_settle(struct statistics *st);
void     keeper_commit(struct statistics *st);
/* Returns true if neither the file nor its WAL has the bytes of a deleted row any more. */
bool keeper_empty_wal(struct statistics *st);
void keeper_widen_hole(struct statistics *st, struct span times);
/* Opens a file only to read what is left of it.  That may be nothing. */
struct statistics *keeper_open_damaged(const char *path, struct store_reader *log);
void               keeper_free(struct statistics *st);

/* ---- catalog.c ---- */

void                catalog_load(struct statistics *st);
void                catalog_clear(struct statistics *st);
struct kept_topic  *catalog_topic(const struct statistics *st, struct str name);
struct kept_series *catalog_series(const struct statistics *st, const struct kept_topic *t,
                                   struct str field);
struct kept_series *catalog_by_id(const struct statistics *st, int64_t id);
/* Removes fleeting series if their limit is reached. */
void catalog_make_room(struct statistics *st);
/* Finds or adds a series, and its topic.  Returns NULL if a limit keeps it out.  `siblings` is the
 * number of fields that come with this one. */
struct kept_series *catalog_admit(struct statistics *st, struct str topic, struct str field,
                                  uint32_t siblings);
/* Does the same for the series that counts the messages of a topic. */
struct kept_series *catalog_admit_topic(struct statistics *st, struct str topic);
/* Notes that the series has a row at this time. */
void catalog_extend(struct statistics *st, struct kept_series *s, int64_t ms);
void catalog_save(struct statistics *st, const struct kept_series *s);
/* Removes the series for which `is_gone` is true, and the topics that are left without one.  Those
 * series must have no rows. */
typedef bool series_test(struct statistics *st, struct kept_series *s, void *ctx);
void         catalog_remove(struct statistics *st, series_test *is_gone, void *ctx);
/* Appends the pattern of the topics that have the most series. */
void catalog_name_largest(struct statistics *st, struct buf *out);

#define TOPICS_EACH(t, st)                                                                         \
    for (size_t at_ = 0, once_ = 1; once_; once_ = 0)                                              \
        for (struct kept_topic * t; (t = map_next(&(st)->topics, &at_));)
/* Includes the series that counts the messages. */
#define SERIES_EACH(s, t) for (struct kept_series *s = &(t)->messages; s; s = s->next)

/* ---- rows.c ---- */

static inline int64_t
row_ms(enum row_table table)
{
    return table == STEPS ? STEP_MS : HOUR_MS;
}

static inline struct span
row_span(enum row_table table, int64_t index)
{
    return (struct span){index * row_ms(table), (index + 1) * row_ms(table)};
}

static inline struct span
series_days(const struct kept_series *s)
{
    return (struct span){s->first_day * DAY_MS, (s->last_day + 1) * DAY_MS};
}

/* Reads the six values of a row from a statement, beginning at `column`.  Returns false if they
 * contradict each other. */
bool rows_read(sqlite3_stmt *q, int column, struct span row, struct summary *values);
bool rows_are_valid(struct span row, const struct summary *values);
/* These two bypass the cached rows.  The count is 0 if there is no such row. */
struct summary rows_get(struct statistics *st, enum row_table table, const struct kept_series *s,
                        int64_t index);
void rows_put(struct statistics *st, enum row_table table, struct kept_series *s, int64_t index,
              const struct summary *values);
/* Adds a reading to its rows.  The time must not be before kept_from_ms. */
void rows_add(struct statistics *st, struct kept_series *s, int64_t ms, double value);
/* Writes the cached rows if this time begins a new step. */
void rows_note_time(struct statistics *st, int64_t ms);
/* Writes the cached rows, and forgets them.  Call it before any other statement uses the tables. */
void rows_flush(struct statistics *st);
/* Reads the steps of an hour, and returns their sum. */
struct summary rows_get_steps(struct statistics *st, const struct kept_series *s, int64_t hour,
                              struct summary step[STEPS_AN_HOUR]);
/* Sums up the steps of an hour, and writes its row unless that has a higher count. */
void rows_sum_hour(struct statistics *st, struct kept_series *s, int64_t hour);
/* Returns the first step or day from `key` on that has rows, or NO_KEY. */
int64_t rows_next_key(struct statistics *st, enum row_table table, int64_t key);
/* Returns a time on the first day with a row of the series, or FAR_MS if it has none. */
int64_t rows_first_ms(struct statistics *st, const struct kept_series *s);
void    rows_drop_series(struct statistics *st, const struct kept_series *s);

/* ---- count.c ---- */

/* Counts the readings of a message.  For a repair, it counts only those of stale rows. */
void count_message(struct statistics *st, const struct entry *e, bool is_repair);

/* ---- ageing.c ---- */

/* Moves the times from which rows are kept. */
void ageing_advance(struct statistics *st);
/* Closes an hour, or removes some old rows.  Returns false if there was nothing to do. */
bool ageing_work(struct statistics *st);

/* ---- repair.c ---- */

/* Reads statistics_stale, once the catalog is loaded. */
void repair_load(struct statistics *st);
/* Marks the rows that the settings have made stale, and begins a repair if there are any. */
void repair_plan(struct statistics *st);
void repair_mark(struct statistics *st, struct kept_topic *t, struct span times, bool is_pause);
/* Returns true if rows of the topic in these times wait for the current repair. */
bool repair_is_due(const struct kept_topic *t, struct span times);
/* Begins the repair anew, for marks that were added. */
void repair_restart(struct statistics *st);
/* Forgets the progress of the repair. */
void repair_cancel(struct statistics *st);
/* Does a part of the repair.  Returns false if the log cannot be read at present. */
bool repair_work(struct statistics *st, uint64_t lsn_last);

/* ---- query.c ---- */

/* Returns the times of the messages that have brought late readings for these times. */
struct span query_late_messages(struct statistics *st, const struct kept_topic *t,
                                struct span readings);

/* ---- damage.c ---- */

/* Renames the closed file, so that the next attempt makes a new one. */
void damage_put_aside(struct statistics *st);
/* Opens the file that was put aside as st->damaged, if there is one. */
void damage_begin_copy(struct statistics *st);
void damage_continue_copy(struct statistics *st);
/* In these two, `path` is that of statistics.db.  The first gives `file` the next numbered name, or
 * returns false and sets errno. */
bool     damage_keep_file(const char *path, const char *file);
uint32_t damage_count_kept_files(const char *path);

#endif
