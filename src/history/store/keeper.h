/* keeper.h - what the files of the statistics share.  Only this folder includes it.
 *
 *     file.c           opens the file, runs statements, commits, and goes back after an error
 *     catalog.c        the topics and series in memory, and their limits
 *     families.c       limits the series that a tag can make
 *     admit.c          tells a writer which points cannot be kept
 *     follow.c         follows the log, and orders all work
 *     review.c         counts the packed writes that release 0.4.0 has passed over
 *     count.c          decides which readings are kept
 *     recall.c         finds the time at which the rows have counted a message before
 *     buffer.c         holds the newest samples, until they become a fragment
 *     blocks.c         reads and writes single blocks
 *     scan.c           yields the samples of a topic in their order
 *     crowds.c         orders the blocks of a millisecond with very many samples
 *     rows.c           reads and writes single rows
 *     derive.c         computes rows from blocks
 *     export.c         yields the readings for an export
 *     points.c         checks the pages of an import
 *     query.c          chooses the topics and days of a read
 *     query_part.c     reads the rows and blocks of one topic and day
 *     query_figures.c  does the same for averages and increases
 *     list.c           lists the series
 *     tidy.c           merges small blocks, and removes old readings
 *     ageing.c         follows the clock and the limits, closes hours, and removes old rows
 *     owners.c         says whose room a topic takes, and divides the series
 *     room.c           divides the bytes, and keeps the file within its size
 *     trim.c           removes the past of the topics that keep less than the others
 *     forecast.c       says for how long single readings will be kept
 *     deleted_rows.c   finds the rows that a deletion touches
 *     applied.c        remembers which deletions the file has applied
 *     row_walk.c       compares the rows of a series with its readings
 *     outdated.c       marks the bare rows that lack a change
 *     footprint.c      says which rows an import has changed, and checks an undo
 *     repair.c         applies deletions and new rules
 *     kinds.c          notes which fields have texts or other types
 *     other_numbers.c  finds out whether a series has other numbers than 0 and 1
 *     field_types.c    finds the points whose types conflict with earlier ones
 *     holes.c          knows which ids the blocks lack
 *     exchange.c       fetches their readings from the peers
 *     pages.c          carries bare rows between files
 *     damage.c         puts a damaged file aside, and copies what is readable
 *     bundle.c         puts the tables into a backup, and takes them out again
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
#include "core/types/stamp.h"
#include "history/series/block.h"
#include "history/decode/clock_watch.h"
#include "history/decode/decode.h"
#include "history/series/figures.h"
#include "history/series/ids.h"
#include "history/store/doubt.h"
#include "history/store/owners.h"
#include "history/store/pages.h"
#include "store/store.h"
#include "store/wal/store_vfs.h"

#include <sqlite3.h>
#include <stdatomic.h>

#define STEPS_KEPT_MS (30 * DAY_MS)
#define PLAUSIBLE_MS INT64_C(1000000000000) /* an earlier time shows that no clock was set */
#define DAMAGED_SUFFIX ".damaged"

enum { STATISTICS_APPLICATION_ID = 0x48727374, STATISTICS_VERSION = 2 };

enum { STEPS_AN_HOUR = 12, HOURS_A_DAY = 24 };
#define NO_KEY INT64_MAX

/* A row that has been changed, but not written.  `index` counts its table's rows from 1970. */
struct cached_row {
    int64_t        index;
    struct summary values; /* count 0: there is none */
};

/* The progress of other_numbers.h in one series. */
struct number_search {
    enum number_search_state { SEARCH_NEW, SEARCH_RUNNING, SEARCH_FOUND, SEARCH_EXHAUSTED } state;
    int32_t day; /* the next one to search, or the one that had such a number */
};

struct kept_series {
    int64_t             id, first_day, last_day;
    struct kept_topic  *topic;
    struct kept_series *next; /* of the same topic, in the order of their ids */
    struct str          field;
    struct field_kinds *kinds; /* its note in kinds.c, which saves a lookup; may be NULL */
    struct cached_row   row[ROW_TABLES];
    uint64_t            message_serial; /* of the last message that had the field */
    bool                is_listed;      /* in `dirty` */
    bool                may_have_ends;  /* if false, deletions skip statistics_ends */
    bool                is_bare;        /* its row at the topic's `checked` times */
    uint32_t            fold_index;     /* while its rows are derived */
    uint64_t page_serial, page_number;  /* the last page that has named it, and its number there */

    struct number_search other_numbers;
};

/* The samples of a topic that are in the buffer. */
struct waiting {
    struct buf    packed;
    struct sample last; /* without its readings */
    struct span   times;
    uint32_t      sample_count, weight;
    bool          lacks_rows;
    bool          may_be_known; /* the blocks may have some of them already */
    uint32_t      base_count;
    uint64_t      base[]; /* the last value at each position that the first sample has had */
};

struct kept_topic {
    struct kept_series
        messages;             /* its rows count the messages, and its `next` is the first field */
    struct kept_topic  *next; /* in the order of their ids */
    struct str          name;
    struct reading_rule rule;
    struct owner       *owner;
    uint32_t            field_count;
    bool                is_partial;
    struct clock_watch  clock;
    struct stale       *stale; /* a list, or NULL */
    uint32_t            guess; /* at the earlier rule for its times; see recall.c */
    bool                has_guess;

    struct field_kinds *kinds; /* a list (kinds.h), or NULL */
    uint32_t            kinds_count;

    struct waiting *waiting;   /* in the buffer, or NULL */
    struct span     underived; /* hours whose blocks have readings that their rows may lack */
    int64_t         block_bytes, first_block_day; /* no block lies before that day */
    uint64_t        points_until; /* above the Lamport times of its points; saved with the size */
    int64_t         samples_until_ms; /* above the times of its samples; 0: not known yet */
    int64_t         newest_ns;        /* see newest.h */
    bool            has_newest;
    struct span     checked;      /* by outdated_check_rows(); emptied when the result may change */
    bool            has_bare_row; /* at those times */
    bool            has_new_size, is_busy; /* the latter: it is in `busy_topics` */

    double day_bytes[ROW_TABLES], day_block_bytes; /* its daily growth; see forecast.c */
};

/* A row of statistics_stale. */
struct stale {
    struct stale *next;
    struct span   times;
    bool          is_pause;
    /* The id of the series whose rows are stale.  The topic's own id stands for all its series, and
     * its negative for none: only the blocks are searched. */
    int64_t series;
};

/* The numbers in statistics_state. */
#define STATE_NUMBERS(X)                                                                           \
    X(aged_ms)       /* the wall clock at its last reading; see ageing.c */                        \
    X(was_synced)    /* 1: the kernel has vouched for that reading */                              \
    X(kept_from_ms)  /* no older reading counts; the start of a day */                             \
    X(steps_from_ms) /* no older reading gets a step; the start of an hour */                      \
    X(closed_until_ms)                                                                             \
    X(cut_until_ms)   /* blocks before this time may have gone for lack of room */                 \
    X(cut_at_ms)      /* when they last did */                                                     \
    X(unsure_from_ms) /* see outdated.h */                                                         \
    X(unsure_until_ms)                                                                             \
    X(hole_from_ms)                                                                                \
    X(hole_until_ms)                                                                               \
    X(unsent_from_ms) /* the times of imported rows that no peer has fetched yet */                \
    X(unsent_until_ms)                                                                             \
    X(missed)                                                                                      \
    X(counted_ms)                                                                                  \
    X(keep_ms) /* this and the next four are the settings that the rows reflect */                 \
    X(bytes_max)                                                                                   \
    X(rules_version)                                                                               \
    X(deletions_version)                                                                           \
    X(readings_ms)                                                                                 \
    X(durations) /* of the rules whose durations are in force */                                   \
    X(wait_ms)   /* the running time after which `wanted` takes effect */                          \
    X(skipped)                                                                                     \
    X(damaged_blocks)                                                                              \
    X(damaged_from_ms) /* the times of those whose readings may still be lacking */                \
    X(damaged_until_ms)                                                                            \
    X(is_refilling)                                                                                \
    X(is_rereading)                                                                                \
    X(reread_until_ms) /* rereading takes all readings before this time */                         \
    X(predates_zones)  /* 1: version 0.3.0 has made the rows, and knew no `time-zone` */           \
    X(old_ends_ms)     /* version 0.4.0 has counted the messages up to this time, or 0 */          \
    X(passed_stamp)    /* 0.4.0 may have passed over the writes from this stamp on; or 0 */        \
    X(seeks_topics)    /* 1: it also takes those of unknown topics */
#define STATE_DOUBT(X, of) X(of.ms) X(of.lasting_ms) X(of.lasted_ms)
#define STATE_PARTS(X)                                                                             \
    STATE_DOUBT(X, steps_doubt)                                                                    \
    STATE_DOUBT(X, sections_doubt)                                                                 \
    X(wanted.durations)                                                                            \
    STATE_DOUBT(X, hours_doubt)                                                                    \
    STATE_DOUBT(X, blocks_doubt) X(wanted.keep_ms) X(wanted.bytes_max) X(wanted.readings_ms)

struct saved_state {
    struct doubt             steps_doubt, hours_doubt, blocks_doubt, sections_doubt;
    struct statistics_limits wanted;
#define X(name) int64_t name;
    STATE_NUMBERS(X)
#undef X
};

/* Of this topic's blocks, none that begins before `from_ms` has a sample from `at_ms` on.  A flood
 * makes a million blocks a day, and this saves a scan from passing them again for each window. */
struct block_shortcut {
    int64_t topic, at_ms, from_ms;
};

/* Rows that are being derived.  The folds have all samples of the topic from the start of an hour
 * up to `until_ms`.  No derivation stays open when a public function returns. */
struct derivation {
    struct kept_topic *topic; /* NULL: none is open */
    struct fold       *folds; /* one for each series that the topic had at the beginning */
    uint32_t           fold_count;
    int64_t            until_ms;
    bool               drops_rows; /* instead of writing them */
};

/* In all sets but `import_ids`, the id of a series is the stream, and its hours are the seqs. */
struct outdated {
    struct ids marks;
    struct ids imported; /* the marks whose only cause is one import */
    struct ids whole;    /* hours without a bare row, by topic; saves late points a scan each */

    struct ids import_hours; /* that the current message of an import has met with a mark */
    struct ids import_ids;   /* of that message, and of the earlier ones that it continues */
    int64_t    import_topic; /* the id of their topic, or 0 */

    struct ids doubted, confirmed; /* by the current pass from a peer */
};

struct families {
    struct map by_hash;
    uint32_t   series_count, largest_count; /* of all families, and of one */
    bool       is_built;
};

enum repair_phase { REPAIR_NONE, REPAIR_DROP_STEPS, REPAIR_DROP_HOURS, REPAIR_BLOCKS };

/* The progress of kinds_check_words() in one topic. */
struct word_check {
    uint32_t confirmed_count; /* the notes for which it has found a word */
    int64_t  searched_ms;     /* of the next note's days, from their beginning */
};

struct repair {
    enum repair_phase phase;
    int64_t           key;   /* the next step or day */
    int64_t           topic; /* the id of the next one, or 0 for the first */
    struct word_check words;
};

/* The review of the ids that an earlier release has passed.  A zeroed struct has nothing to do. */
struct review {
    struct ids ids;      /* all unreviewed ones */
    struct ids suspects; /* they may be packed writes that were never counted */
    struct ids removed;  /* by retention */
    enum review_phase { REVIEW_START, REVIEW_LOG, REVIEW_KEPT } phase;
    uint64_t lsn, lsn_last; /* of the next read */
    bool     is_exact; /* the file had vouched ids, so `ids` has none from before the way back */
    bool     has_kept_write; /* the last write has left the log uncounted */
};

/* These numbers are in the file.  A block that is more than half full is not merged again. */
enum block_stage { STAGE_FRAGMENT, STAGE_MERGED, STAGE_FULL, STAGE_DAMAGED };

struct block_place {
    int64_t day, topic;
};

/* A day or step is NO_KEY if there is none. */
struct tidying {
    struct block_place place; /* of the current round */
    int64_t            step,
        hour_ms;       /* of the last round, and of the last one that has tidied the current day */
    int64_t noted_day; /* it is in statistics_untidy */
    bool    has_new_blocks; /* the round's day has got fragments behind its place */
    int64_t old_day,
        aged_days;          /* the next day to look at for old blocks; changes when more are due */
    int64_t  trimmed_topic; /* the last id that the round of trim.c has passed */
    uint64_t expiry_at_ms;
    bool     has_expired_bytes; /* the file or its WAL may still have removed readings */
};

struct forecast {
    enum readings_room room;
    uint64_t           days;
    char               topics[OWNER_TEXT_BYTES];
    int64_t hour, block_bytes; /* when the rates were measured; the hour 0 asks for new ones */
    int64_t file_bytes, limit, spare_bytes; /* when the forecast was made */
};

enum statement {
#define STATEMENT(name, text) name,
#include "history/store/statements.def"
#undef STATEMENT
    STATEMENT_COUNT
};

enum { BLOCKED_PATTERNS_MAX = 64, NOTED_IDS = 512 };
enum { ROW_BYTES = 64 }; /* about what a row, or the keys of a block, take in the file */

enum { WIDE_WARNINGS_MAX = 16 }; /* topics that the log names in an hour */

/* The bodies that had more fields than the statistics keep of one body. */
struct wide_bodies {
    uint64_t refused; /* their readings, which also count in statistics.refused */
    char     last_topic[TOPIC_BYTES_MAX + 1];
    uint64_t warned[WIDE_WARNINGS_MAX]; /* the hashes of the topics that the log has named */
    uint32_t warned_count;
    uint64_t forget_at_ms;
};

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
    uint64_t           finished_lsn;      /* see struct statistics_status */
    uint64_t           hole_serial;
    struct span        touched;
    bool               is_catching_up;
    bool               is_log_older; /* than the file; only until the first deletions are noted */
    uint64_t           stamp;        /* see struct statistics_status; a rollback leaves it alone */

    struct map         topics, fields, ids, kinds; /* by name; by topic and field; by id */
    struct kept_topic *first_topic, *last_topic;
    int64_t            last_id, newest_step;
    bool               is_newest_step_empty; /* in the file; saves a lookup for each series */
    uint64_t           serial;               /* numbers messages and pages */
    struct buf         dirty; /* pointers to the series whose cached rows may be unwritten */
    uint64_t           refused;
    struct wide_bodies wide;
    uint64_t blocked[BLOCKED_PATTERNS_MAX]; /* hashes of patterns that get no new series */
    uint32_t blocked_count;
    uint64_t sweep_at_ms, size_warning_at_ms, blocks_warning_at_ms, refusal_warning_at_ms;
    uint32_t clock_warning_count;

    struct owners   owners;
    struct forecast forecast;
    struct families families;
    struct map      field_types; /* see field_types.h */
    bool            has_field_types;

    struct decoder      decoder;
    struct block_coder *coder;
    struct buf          block;   /* the one that is being written */
    struct samples      flushed; /* its samples */
    struct buf busy_topics; /* the ids of those that may have waiting samples, or underived hours */
    uint32_t   packed_topic_count; /* of those, the ones with `messages = no` */
    size_t     buffer_bytes;
    int64_t    block_bytes, blocks_from_ms; /* older messages get no block */

    struct saved_state    last_state; /* of a damaged file; zeroed if that is unreadable */
    int64_t               noted_ids[NOTED_IDS][3]; /* a cache of ranges in statistics_ids */
    struct block_shortcut shortcut;
    struct tidying        tidying;
    struct derivation     derivation;
    struct points_result  derived, points_results[POINTS_RESULTS]; /* the latter is a ring */
    uint64_t              points_count;

    struct map crowd_notes;      /* see crowds.h */
    int64_t    last_noted_block; /* the highest id in those notes */

    struct ids      seen, lacking, hole;         /* see holes.c */
    uint64_t        reread_lsn, reread_lsn_last; /* the first is 0 at the beginning */
    uint64_t        opening;                     /* differs each time that the file is opened */
    struct sources *sources;
    bool            has_stale_sources;

    struct outdated    outdated;
    struct review      review;
    struct repair      repair;
    struct statistics *damaged; /* the file that was put aside, while its rows are copied */
    struct page_place  damaged_place;
    struct block_place damaged_blocks_place;
    uint32_t           kept_file_count;
};

/* Returns a time that is not before the present, as far as any clock has told. */
static inline int64_t
keeper_now_ms(const struct statistics *st)
{
    return time_max(st->state.aged_ms, time_min(st->now.wall.ms, FAR_MS / 2));
}

/* A higher time than any clock would accept comes from damage, and must not hide the true one. */
static inline void
keeper_note_stamp(struct statistics *st, uint64_t stamp)
{
    if (stamp > st->stamp && stamp <= RAISED_STAMP_MAX)
        st->stamp = stamp;
}

static inline struct statistics_limits
keeper_limits(const struct statistics *st)
{
    return (struct statistics_limits){st->state.keep_ms, st->state.bytes_max, st->state.readings_ms,
                                      st->state.durations};
}

/* An `other` limit of 0 stands for none. */
static inline int64_t
lower_limit(int64_t limit, int64_t other)
{
    return other > 0 ? time_min(limit, other) : limit;
}

/* No older reading of the topic gets a step. */
static inline int64_t
topic_steps_from(const struct statistics *st, const struct kept_topic *t)
{
    return time_max(st->state.steps_from_ms, t->owner->from_ms[STEPS]);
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
/* Reads a stream and two seqs, beginning at the column. */
struct id_range keeper_id_range(sqlite3_stmt *q, int column);
/* Compares two int64_t for qsort(). */
int keeper_compare_numbers(const void *a, const void *b);
/* Sets file_bytes. */
void keeper_measure(struct statistics *st);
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
struct kept_topic  *catalog_topic_by_id(const struct statistics *st, int64_t id);
/* Removes fleeting series of the house if they keep this topic out. */
void catalog_make_room(struct statistics *st, struct str topic);
/* Finds or adds a series, and its topic.  Returns NULL if a limit keeps it out.  `siblings` is the
 * number of fields that come with this one. */
struct kept_series *catalog_admit(struct statistics *st, struct str topic, struct str field,
                                  uint32_t siblings);
/* Does the same for the series that counts the messages of a topic. */
struct kept_series *catalog_admit_topic(struct statistics *st, struct str topic);
/* Notes that the series has a row at this time. */
void catalog_extend(struct statistics *st, struct kept_series *s, int64_t ms);
void catalog_save(struct statistics *st, const struct kept_series *s);
void catalog_save_sizes(struct statistics *st);
/* Removes the series for which `is_gone` is true, and the topics that are left with nothing.  Those
 * series must have no rows. */
typedef bool series_test(struct statistics *st, struct kept_series *s, void *ctx);
void         catalog_remove(struct statistics *st, series_test *is_gone, void *ctx);
/* Appends the pattern of the topics that have the most series. */
void catalog_name_largest(struct statistics *st, struct buf *out);

/* The order of the ids is that of the file, so statements for all topics touch each page once. */
#define TOPICS_EACH(t, st) for (struct kept_topic *t = (st)->first_topic; t; t = t->next)
/* Includes the series that counts the messages. */
#define SERIES_EACH(s, t) for (struct kept_series *s = &(t)->messages; s; s = s->next)

/* ---- families.c ---- */

/* Returns true if a topic below $influx/ may get this many more series. */
bool families_have_room(struct statistics *st, struct str topic, uint32_t count);
/* Returns true if no topic below $influx/ is near a limit of series. */
bool families_are_all_small(struct statistics *st);
/* Call it before any topic is made, or gets a further field.  Returns false if there is no room. */
bool families_take_room(struct statistics *st, struct str topic, bool is_new_topic);
void families_explain_limit(struct statistics *st, struct str topic, struct buf *out);
/* Call it when series leave the catalog. */
void families_forget(struct statistics *st);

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
bool rows_are_equal(const struct summary *a, const struct summary *b); /* but for `last_ms` */
/* These four bypass the cached rows.  The count is 0 if there is no such row. */
struct summary rows_get(struct statistics *st, enum row_table table, const struct kept_series *s,
                        int64_t index);
void rows_put(struct statistics *st, enum row_table table, struct kept_series *s, int64_t index,
              const struct summary *values);
void rows_put_figures(struct statistics *st, struct kept_series *s, int64_t hour,
                      struct figures *f);
void rows_drop(struct statistics *st, enum row_table table, const struct kept_series *s,
               int64_t index);
/* Puts a row that comes from another file, and so may have readings that the blocks lack. */
void rows_put_bare(struct statistics *st, enum row_table table, struct kept_series *s,
                   int64_t index, const struct summary *values);
/* Completes *f, which has its `values`, from FIGURES_GET.  Returns false if the row has no valid
 * figures. */
bool rows_read_figures(sqlite3_stmt *q, struct span hour, struct figures *f);
/* These three are for statistics_ends.  Call the first when the catalog has been loaded. */
void rows_load_ends(struct statistics *st);
void rows_add_end(struct statistics *st, struct kept_series *s, int64_t ms);
void rows_drop_ends(struct statistics *st, const struct kept_series *s, struct span times);
/* Adds a reading to its rows.  The time must not be before kept_from_ms. */
void rows_add(struct statistics *st, struct kept_series *s, int64_t ms, double value);
/* Writes the cached rows if this time begins a new step. */
void rows_note_time(struct statistics *st, int64_t ms);
/* Writes the cached rows, and forgets them.  Call it before any other statement uses the tables. */
void rows_flush(struct statistics *st);
void rows_flush_series(struct statistics *st, struct kept_series *s);
/* Defines the SQL functions of statements.def, and returns SQLite's result code. */
int rows_define_functions(struct statistics *st);
/* Returns the time of the last reading in the rows of that day, if it is after `from_ms`. */
int64_t rows_find_last_ms(struct statistics *st, struct kept_series *s, int64_t day,
                          int64_t from_ms);
/* Reads the hours of a day.  Those without a row get the count 0. */
void rows_get_day(struct statistics *st, const struct kept_series *s, int64_t day,
                  struct summary hour[HOURS_A_DAY]);
/* Reads the steps of an hour, and returns their sum. */
struct summary rows_get_steps(struct statistics *st, const struct kept_series *s, int64_t hour,
                              struct summary step[STEPS_AN_HOUR]);
/* Sums up the steps of an hour, and writes its row unless that has a higher count. */
void rows_sum_hour(struct statistics *st, struct kept_series *s, int64_t hour);
/* Does the same, whatever the count of its row. */
void rows_replace_hour(struct statistics *st, struct kept_series *s, int64_t hour);
/* Does what rows_sum_hour() does for all series. */
void rows_close_hour(struct statistics *st, int64_t hour);
/* Returns the first step or day from `key` on that has rows, or NO_KEY. */
int64_t rows_next_key(struct statistics *st, enum row_table table, int64_t key);
/* Returns a time on the first day with a row of the series, or FAR_MS if it has none. */
int64_t rows_first_ms(struct statistics *st, const struct kept_series *s);
/* Drops the rows before `until_ms`, which is the start of a day. */
void rows_drop_series(struct statistics *st, const struct kept_series *s, int64_t until_ms);
/* These two return about the size of a row in bytes.  The statement has SIZES from column 1 on. */
int rows_weigh(enum row_table table, double max, double sum, int runs_bytes);
int rows_weigh_columns(enum row_table table, sqlite3_stmt *q);
/* Adds some rows of an earlier release to their owners' sizes.  Returns false if none were left. */
bool rows_count_some(struct statistics *st);
bool rows_are_counted(const struct statistics *st);

/* ---- follow.c ---- */

/* Begins to reread the log.  Besides the lacking and paused messages, it takes all before the time.
 */
void follow_reread(struct statistics *st, int64_t until_ms);
void keeper_commit_if_due(struct statistics *st);

/* ---- review.c ---- */

/* Takes what review_save() has written, if anything, and the stamp that the file has.  The state
 * and `seen` must be loaded. */
void review_load(struct statistics *st, struct str vouched_bytes, uint64_t saved_stamp);
void review_save(const struct statistics *st, struct buf *out);
void review_clear(struct review *r);
/* Returns false if the log cannot be read at present. */
bool review_continue(struct statistics *st, uint64_t lsn_last);

static inline bool
review_is_due(const struct statistics *st)
{
    return st->review.ids.count > 0;
}

/* Returns true while the log may have readings behind the cursor that the blocks lack. */
static inline bool
keeper_is_rereading(const struct statistics *st)
{
    return st->state.is_rereading || review_is_due(st);
}

/* ---- count.c ---- */

enum sample_source {
    SAMPLE_NEW,     /* no row can have it */
    SAMPLE_FETCHED, /* or imported, copied from a damaged file, or reread after a pause */
    SAMPLE_REREAD,  /* a row may have it at the time that an earlier rule gave it */
};

void count_message(struct statistics *st, const struct entry *e, enum sample_source source);
/* Changes *s.  Returns false if a limit or its age has kept a reading out.  The rules do not apply
 * here, because a topic that they leave out keeps the readings that it had. */
bool count_sample(struct statistics *st, struct str topic, struct sample *s,
                  enum sample_source source);
/* Counts imported or fetched samples through buffer_bypass(), and changes the list. */
void count_block(struct statistics *st, struct str topic, struct samples *list, struct str packed);

/* ---- recall.c ---- */

/* Returns the time at which the file's rows count the message, or most likely would.  `s` is what
 * the rule has decoded.  The messages of a topic have to come in the order of the log. */
int64_t recall_time(struct statistics *file, const struct entry *e, const struct reading_rule *rule,
                    const struct sample *s);

/* ---- buffer.c ---- */

enum { BULK_TOPICS_MIN = 500 };

/* `series` has that of each reading, or NULL.  With `lacks_rows`, the rows are derived later. */
void buffer_add(struct statistics *st, struct kept_topic *t, const struct sample *s,
                struct kept_series *const *series, bool lacks_rows);
/* Appends the waiting samples.  Their texts are valid until the statistics change. */
void buffer_read(const struct statistics *st, const struct kept_topic *t,
                 struct field_choice fields, struct samples *out);
/* These two write the waiting samples as fragments, and derive the rows that lack readings. */
void buffer_settle_topic(struct statistics *st, struct kept_topic *t);
void buffer_flush(struct statistics *st);
/* Writes samples that lack their rows as fragments at once, and changes the list.  Their hours
 * may stay underived.  `packed` is empty, or a block that has exactly these samples; in that case,
 * call derive_finish() after the last block. */
void buffer_bypass(struct statistics *st, struct kept_topic *t, struct samples *list,
                   struct str packed);
void buffer_drop(struct statistics *st, struct waiting *w);
/* Returns true if the buffer has a *bulk* of points, which is committed only twice an hour. */
bool buffer_has_bulk(const struct statistics *st);
bool buffer_is_nearly_full(const struct statistics *st);
/* Does a part of buffer_flush(), and returns true if topics are left. */
bool buffer_flush_some(struct statistics *st);

/* ---- blocks.c ---- */

struct listed_block {
    int64_t          id;
    struct span      times;
    enum block_stage stage;
};

/* Writes sorted samples as new blocks. */
void blocks_write(struct statistics *st, struct kept_topic *t, const struct sample *at,
                  size_t count, enum block_stage stage);
/* Stores a block as it is.  It must have exactly these sorted samples, which lie within one day. */
void blocks_write_packed(struct statistics *st, struct kept_topic *t, const struct samples *list,
                         struct str packed);
/* Moves to the first place from there on that has blocks.  Returns false if there is none. */
bool blocks_next_place(struct statistics *st, struct block_place *place);
/* Returns the first day that meets the times and has blocks of the topic, or NO_KEY. */
int64_t blocks_next_day(struct statistics *st, const struct kept_topic *t, struct span times);
/* Returns the hours that may have some of the ids, on the first such day from `from_day` on. */
struct span blocks_find_ids(struct statistics *st, const struct ids *ids, int64_t from_day);
/* These go through the blocks that meet some times of one day, by their beginnings, and return
 * false after the last one.  Only one such walk can be open, and blocks_stop() ends it early. */
bool blocks_first(struct statistics *st, const struct kept_topic *t, struct span times,
                  struct listed_block *b);
bool blocks_next(struct statistics *st, struct listed_block *b);
void blocks_stop(struct statistics *st);
/* Lists the same blocks.  The caller frees *list. */
size_t blocks_list(struct statistics *st, const struct kept_topic *t, struct span times,
                   struct listed_block **list);
/* Appends the samples.  Returns false after an error, or if the block is damaged. */
bool blocks_read(struct statistics *st, const struct kept_topic *t, const struct listed_block *b,
                 struct field_choice fields, struct samples *out);
/* Does the same for the samples within the times. */
bool blocks_read_part(struct statistics *st, const struct kept_topic *t,
                      const struct listed_block *b, struct field_choice fields, struct span times,
                      struct samples *out);
/* `t` may be NULL. */
void blocks_drop(struct statistics *st, struct kept_topic *t, int64_t id);
/* Drops about so many bytes of the topic's first day.  Returns false if it has no blocks. */
bool blocks_drop_oldest(struct statistics *st, struct kept_topic *t, int64_t bytes);
/* Takes samples out of the blocks that blocks_list() gives.  The test may also shorten a sample.
 * A damaged block may have them, and goes. */
typedef bool sample_test(struct statistics *st, struct kept_topic *t, struct sample *s, void *ctx);
void         blocks_purge(struct statistics *st, struct kept_topic *t, struct span times,
                          sample_test *is_gone, void *ctx);

/* ---- scan.c ---- */

/* Zero it, and set the first member or two.  The statistics may change between two windows. */
struct scan {
    struct span         times;
    struct field_choice fields;
    bool keeps_removed; /* also yields the readings that wait for a repair, as the rows do */
    /* The current window: sorted, with hidden readings marked, and with samples that have expired
     * but are not removed yet.  Its texts are valid until the statistics change. */
    struct samples samples;
    struct sample  next; /* the next window begins here; only its order counts */
    bool           has_begun;
    int64_t        whole_block; /* the id of a block that has exactly the window's samples, or 0 */

    const struct held_topic
        *held; /* NULL, or further blocks; with them, `st` and `t` may be NULL */

    /* Set it if you look at `is_hidden`.  Otherwise only the points of the same window hide a
     * reading.  The scan may then leave out hidden points, but keeps a field's first number of each
     * time, which the rows may have counted. */
    bool applies_points;
};

/* Moves to the next window, which is never empty.  Returns false at the end. */
bool scan_next(struct statistics *st, const struct kept_topic *t, struct scan *scan);
void scan_fini(struct scan *scan);

/* ---- derive.c ---- */

/* Derives the rows of all hours that meet the times. */
void derive_rows(struct statistics *st, struct kept_topic *t, struct span times);
/* Does the same, but leaves the steps as they are. */
void derive_hour_rows(struct statistics *st, struct kept_topic *t, struct span times);
/* Drops the rows that derive_rows() would write, so that only the bare ones stay. */
void derive_drop_rows(struct statistics *st, struct kept_topic *t, struct span times);
/* Returns for each series, in the order of SERIES_EACH, the count with which the blocks could
 * replace the row of these times.  With `only`, it is the number of visible readings that have such
 * ids.  The times lie within one hour.  The caller frees the array. */
uint64_t *derive_count_readings(struct statistics *st, struct kept_topic *t, struct span row,
                                const struct ids *only);
/* Derives the rows of whole hours, but leaves the last one in t->underived. */
void derive_soon(struct statistics *st, struct kept_topic *t, struct span hours);
/* Leaves all of the hours there, so that consecutive blocks are read only once. */
void derive_later(struct statistics *st, struct kept_topic *t, struct span hours);
/* Derives rows from the sorted samples of a new block, so that it need not be decoded again.  The
 * topic must have no other sample within the block's times.  Returns false if the hours are better
 * derived later.  Otherwise the derivation stays open for the topic's next block. */
bool derive_from_samples(struct statistics *st, struct kept_topic *t, struct samples *list);
/* Completes the open derivation, if there is one.  Call it before a series leaves the catalog. */
void derive_finish(struct statistics *st);

/* ---- tidy.c ---- */

void tidy_note_day(struct statistics *st, int64_t day);
/* These two do a little work, and return true if more may be waiting. */
bool tidy_merge(struct statistics *st);
bool tidy_remove(struct statistics *st);

/* ---- holes.c and exchange.c ---- */

void holes_add(struct statistics *st, struct id_range r);
/* Looks in the log and at the peers for the readings before this time, which a limit now admits. */
void holes_add_older(struct statistics *st, int64_t until_ms);
/* Notes that the log has supplied these ids. */
void holes_fill(struct statistics *st, struct id_range r);
/* Notes that all members were asked for some ids of the hole, and which ids they have supplied. */
void holes_close(struct statistics *st, const struct ids *asked, const struct ids *supplied);
/* Puts the ids of a damaged block with these times into the hole. */
void holes_add_damaged(struct statistics *st, struct span times);
/* Forgets such blocks when their readings are back, or would have aged out. */
void holes_review_damage(struct statistics *st);
/* Forgets the hours and streams of which nothing is left.  The buffer must be empty. */
void holes_forget_old(struct statistics *st);
/* Has all members asked again. */
void exchange_reset(struct statistics *st);
void exchange_free(struct statistics *st);

/* ---- ageing.c ---- */

/* Moves the times from which rows are kept. */
void ageing_advance(struct statistics *st);
/* Returns true if the sample has aged out by the wall clock, even if that is still in doubt. */
bool ageing_is_overdue(const struct statistics *st, const struct kept_topic *t,
                       const struct sample *s);
/* Closes an hour, or removes some old rows.  Returns false if there was nothing to do. */
bool ageing_work(struct statistics *st);

/* ---- room.c ---- */

/* Returns the size beyond which readings and steps go, or 0. */
int64_t room_limit_bytes(const struct statistics *st);
/* Sets the usage of each owner.  Their bytes add up to the size of the file. */
void room_sum_usage(struct statistics *st);
/* Sets the `allowed_bytes` of each owner, if all together may have this many. */
void room_divide(struct statistics *st, double bytes);
bool room_has_old_steps(struct statistics *st, const struct owner *o);
/* These two make a little room.  They return false if the file fits, or no owner can pay. */
bool room_drop_details(struct statistics *st);
bool room_drop_hours(struct statistics *st);

/* ---- trim.c ---- */

/* Returns the time before which no reading of the topic counts.  `t` is NULL for a new topic. */
int64_t trim_kept_from(struct statistics *st, const struct kept_topic *t, struct str name);
void    trim_begin(struct statistics *st);
/* Continues the round.  Returns false if there was nothing to do. */
bool trim_work(struct statistics *st);

/* ---- forecast.c ---- */

/* Costs next to nothing unless the sizes or the limits have changed. */
void forecast_update(struct statistics *st);
/* Returns true if rows fill the share of the topic's owner.  NULL stands for an empty owner. */
bool forecast_has_no_room(const struct statistics *st, const struct kept_topic *t);

/* ---- applied.c ---- */

struct deletion;

enum deletion_past {
    DELETION_NEW,
    DELETION_IN_FORCE, /* it was applied, and has kept its readings out ever since */
    DELETION_RETURNED, /* it was applied, but the log has lacked it for some time */
};

enum deletion_past applied_find(struct statistics *st, const struct deletion *d);
/* Notes that the log has exactly these deletions now, and that they are applied. */
void applied_note(struct statistics *st, const struct deletions *set);
/* Takes over the earlier deletions of a damaged file, before its rows are copied. */
void applied_inherit(struct statistics *st, struct statistics *old);

/* ---- repair.c ---- */

/* Reads statistics_stale, once the catalog is loaded. */
void repair_load(struct statistics *st);
/* Marks the rows that the settings have made stale, and begins a repair if there are any. */
void repair_plan(struct statistics *st);
void repair_mark(struct statistics *st, struct kept_topic *t, struct span times, bool is_pause);
/* Returns true if rows of the topic in these times wait for the current repair. */
bool repair_is_due(const struct kept_topic *t, struct span times);
/* Does the same for the rows of one series. */
bool repair_is_due_for(const struct kept_series *s, struct span times);
bool repair_is_paused(const struct kept_topic *t, int64_t ms);
bool repair_is_deleted(const struct statistics *st, struct str topic, const struct sample *s);
/* Call it when the messages of the pauses have been reread. */
void repair_end_pauses(struct statistics *st);
void repair_work(struct statistics *st);

/* ---- damage.c ---- */

bool damage_is_file_empty(const char *path);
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
