/* table.h - what the files that import a table of readings share.
 *
 * The meaning of a cell depends on its whole column: the last row may be the first to show that
 * 05/06/2025 is in June.  So a table is read twice.  The *survey* counts the forms of each column's
 * cells, and copies the rows to a temporary file, since a pipe cannot be read again.  The
 * *judgement* gives each column a role and a format, or refuses the file.  Only then do the copied
 * rows become readings.  In joined files, each different header begins another table.  The readings
 * wait in a spool, so their instants can still refute the judgement before anything is stored.
 *
 *     table_header.c   rows, the header, and the columns of the time
 *     table_columns.c  the survey and the judgement
 *     table_copy.c     the temporary copy of the rows
 *     table_names.c    the judgement of names
 *     table_rivals.c   further columns of dates
 *     table_zone.c     from local times to instants
 *     history_table.c  both passes */
#ifndef CLI_DATA_TABLE_H
#define CLI_DATA_TABLE_H

#include "cli/history/cell_time.h"
#include "cli/history/history_input.h"

enum { COLUMNS_MAX = 2000, NO_COLUMN = COLUMNS_MAX, TIME_COLUMNS_MAX = 7, DISTINCT_BITS = 4096 };
enum { HEAD_ROWS = 128, STRAY_ROWS = 3 };

struct table_row {
    struct buf bytes;             /* each cell after its length, unless the cells are borrowed */
    size_t     count, used_count; /* the latter is without the empty cells at the end */
    bool       is_damaged;
    struct str cell[COLUMNS_MAX];
};

enum column_role {
    /* A table has at most one column with each of these roles. */
    COLUMN_TOPIC,
    COLUMN_FIELD,
    COLUMN_BODY,
    COLUMN_BASE64,
    COLUMN_KIND,
    SINGLE_ROLES,
    COLUMN_VALUES = SINGLE_ROLES,
    COLUMN_TIME,
    COLUMN_NAME, /* its cell becomes a level of the topic */
    COLUMN_UNIT,
    COLUMN_UNUSED,
};

struct column {
    struct str       title;
    struct unit      title_unit;
    bool             is_chosen; /* by an option */
    enum column_role role;
    bool             has_name_title, has_time_title; /* the latter: its title is a time itself */

    /* The survey. */
    uint64_t   filled_count, kind_count[CELL_KINDS];
    uint64_t   digits_count, hundreds_count; /* cells with only digits, and those with three */
    uint64_t   mark_count[DECIMAL_MARKS];    /* numbers that fit only this mark */
    uint64_t   differ_count;                 /* clashing rows that differ in this column */
    uint64_t   distinct_count;               /* too low if hashes collide in the next array */
    uint64_t   change_count, last_hash;      /* of words and integers, from one row to the next */
    uint64_t   run_length, lone_count; /* of equal cells in a row; the runs of a single cell */
    uint64_t   nonzero_count;
    bool       has_both_marks; /* in one number, such as 1.250,5 */
    double     sum[DECIMAL_MARKS];
    uint8_t    seen[DISTINCT_BITS / 8];
    struct str first, other_text, two_ways; /* examples: any cell, no number, a number like 1,250 */
    uint64_t   state_count;                 /* different cells that are words such as "idle" */
    double     min, max;                    /* of the cells with only digits, like the next three */
    double     previous;
    uint64_t   adjacent_count;  /* those that differ by 1 from the previous one */
    uint64_t   round_count;     /* multiples of 5 */
    double     head[HEAD_ROWS]; /* the numbers in the first rows, or 0 */
    struct rival *rival;        /* NULL unless the column may be the one with the times */
    bool          varies, has_units, is_in_first_row;
    bool          is_shared; /* one of its series has rows with different names */

    /* The judgement. */
    enum decimal_mark mark;
    size_t            unit_column;
    bool              has_no_thousands;    /* each mark is a decimal mark */
    bool              is_strict;           /* a malformed number is an error, and not a text */
    bool              may_have_names;      /* so name_changes.h watches its cells */
    bool              has_permanent_names; /* see struct name_cell */
    const char       *reason;              /* for COLUMN_UNUSED */
    struct str        topic, field;        /* unless the row gives them */
};

/* How the times of a table look if its dates have a certain order. */
struct order_survey {
    uint64_t count, rise_count, fall_count;
    int64_t  first_ms, previous_ms, min_ms, max_ms;
    int64_t  step_ms;     /* the smallest change, or 0 */
    bool     turns_early; /* in their first hour, the times go back and forth, or repeat */
    uint64_t future_count;
    /* The changes of the date, and those that take about a year or more, at most a week, and at
     * most half a day, as when a logger runs through midnight. */
    uint64_t date_count, yearly_count, daily_count, midnight_count;
};

/* Where a local time lies when summer time begins. */
enum spring_hour { HOUR_ORDINARY, HOUR_SKIPPED, HOUR_AFTER_SKIPPED, SPRING_HOURS };

struct table {
    struct arena   arena;
    struct column *column;
    size_t         width, single[SINGLE_ROLES], id_column;
    size_t         time[TIME_COLUMNS_MAX], time_count;
    bool           has_dates_in_titles;
    struct str     unknown_zone_title; /* of a column of zones that cannot be read */
    struct str
        title_time; /* the first title that is a time, as in a table with a row for each day */

    /* The survey.  A row *clashes* with an earlier one that has its time and its known names. */
    uint64_t   row_count, clock_count, offset_count, span_count, zone_count;
    bool       first_clashes, last_clashes; /* the first row with the second; the last with any */
    int32_t    head_clock_ms[HEAD_ROWS];    /* the times of day in the first rows */
    uint32_t   head_topic[HEAD_ROWS];       /* the hashes of their topics */
    uint64_t   dots_count, two_ways_count, iso_count; /* of dates */
    uint64_t   clash_count, clash_rows_max;
    uint64_t   repeat_count; /* of rows with the key of an earlier one, whether they clash or not */
    uint64_t   chart_time_count; /* of times in the two forms of `history --columns` */
    uint64_t   json_count;       /* of the bodies */
    struct map first_rows; /* the hashes of their cells, and the number of rows with their key */
    struct map owners;     /* for each series, the hash of the names in its first row */
    uint32_t  *last_row;
    uint64_t   last_key;
    struct order_survey orders[DATE_ORDERS];
    struct str          two_ways;        /* a date that depends on the order */
    uint64_t            other_tags_hash; /* of the influx shell's tags other than "topic" */
    bool                has_number_times, other_tags_vary;

    /* The judgement. */
    enum date_order order; /* DATE_ORDERS: only dates that need none are valid */
    bool            has_names;
    bool            repeats_are_copies; /* of rows with one series and time */

    /* table_zone.c */
    struct zone     *zone; /* NULL: that of the process */
    struct str       zone_name;
    struct map       folds;
    int64_t          cached_day, offset_ms[2]; /* before and after that day */
    enum spring_hour hour;                     /* of the latest instant */
    uint64_t         hour_count[SPRING_HOURS]; /* of the numbers and messages */
    int64_t          winter_offset_ms;
};

/* The rows between the two passes. */
struct table_copy {
    FILE      *file;
    struct buf chunk;      /* the rows that are being written or read */
    struct str unread;     /* a part of the chunk */
    uint64_t   line;       /* of the previous row */
    size_t     cell_count; /* likewise, but 0 at the start of a chunk */
    struct {
        uint32_t at, bytes;
    } cell[COLUMNS_MAX]; /* that row's cells in the chunk */
};

struct table_file {
    struct history_input *in;
    uint8_t               separator; /* a blank for the aligned columns of the influx shell */
    uint64_t              header_rows, remark_count;
    uint64_t              lost_titles_row; /* above the header; its titles may be the better ones */
    bool                  is_windows_text;
    bool begins_like_chart, begins_like_web_ui; /* like `history --columns`, or a saved chart */
    struct table      table;
    struct table_row  row, header, next_header, units;
    struct buf        remarks; /* the remarks that may mention a zone */
    struct buf        measurement, tags, aligned_titles, dashes; /* lines of the influx shell */
    struct buf        scratch, joined_time, topic, zone_name;
    struct buf        time_text; /* the latest one of table_parse_time(), with its result: */
    struct cell_time  time;
    bool              is_time;
    struct table_copy copy;
    uint64_t moment, moment_rows; /* a hash of the last topic and time, and their rows before it */
};

static inline struct str
table_cell(const struct table_row *row, size_t column)
{
    return column < row->count ? row->cell[column] : STR("");
}

/* A few rows also clash when summer time ends. */
static inline bool
table_clashes_often(const struct table *t)
{
    return t->clash_count > 0 && 10 * t->clash_count >= t->row_count;
}

static inline bool
table_has_few(const struct table *t, uint64_t row_count)
{
    return 20 * row_count <= t->row_count;
}

static inline bool
table_has_messages(const struct table *t)
{
    return t->single[COLUMN_BODY] != NO_COLUMN || t->single[COLUMN_BASE64] != NO_COLUMN;
}

/* ---- table_header.c ---- */

/* Moves the first row of *rest to `row`, in UTF-8.  The cells may borrow from *rest. */
void table_take_row(struct table_file *f, struct str *rest, struct table_row *row);
/* Gives `to` its own copy of the cells. */
void table_keep_row(struct table_row *to, const struct table_row *from);
/* Finds the separator and the header.  If it fails, it refuses a file that looks like a table. */
bool table_find_header(struct table_file *f, struct str head);
/* Returns true if f->row, which has no time, is a further header. */
bool table_is_header(const struct table_file *f);
/* Chooses the columns of the time from f->header and f->row. */
bool table_choose_time(struct table_file *f);
/* Parses the time of f->row, followed by `title`.  Leaves that text in f->time_text. */
bool table_parse_time(struct table_file *f, struct str title, struct cell_time *time);
/* Returns the column that an option names by its title or its number, or NO_COLUMN. */
size_t table_find_column(const struct table_row *header, struct str name);
/* Returns true if the titles show that the times of the readings are not in this other column. */
bool table_rules_out_time(const struct table_file *f, size_t column);
bool title_is_of_epoch(struct str title);
bool title_is_clock(struct str title);
bool title_has_word(struct str title, const char *list);

/* ---- table_copy.c; each function returns false if the file fails ---- */

bool table_copy_write(struct table_copy *c, const struct table_row *row, uint64_t line);
/* Ends the writing, and goes to the first row. */
bool table_copy_rewind(struct table_copy *c);
/* The cells borrow from the copy, and `row` must not change between two calls. */
bool table_copy_read(struct table_copy *c, struct table_row *row, uint64_t *line);
/* Prepares for writing the next table. */
bool table_copy_reset(struct table_copy *c);

/* ---- table_columns.c ---- */

void table_begin(struct table_file *f);
void table_survey_row(struct table_file *f, const struct cell_time *time);
void table_judge(struct table_file *f);
/* Returns true if f->row has the sums of the other rows that the survey has counted. */
bool table_row_has_sums(const struct table_file *f, bool is_surveyed);

bool title_is_value(struct str title);
bool title_is_unit(struct str title);

/* ---- table_names.c ---- */

/* Gives the columns of names their role, and sets `may_have_names` and `has_names`. */
void table_judge_names(struct table_file *f);

bool title_is_name(struct str title);
/* Returns true for a title such as "firmware" or "id", whose cells are not measured. */
bool title_is_of_labels(struct str title);
/* Returns true for a title such as "qos", which a log of messages has beside the bodies. */
bool title_is_of_message(struct str title);
bool cell_is_state(struct str cell);
bool column_has_numbers(const struct column *c);
bool column_has_times(const struct column *c);

/* ---- table_rivals.c ---- */

/* Takes a cell that is not a number, before the survey counts the row's `time`. */
void table_survey_rival(struct table_file *f, struct column *c, struct str cell,
                        const struct cell_time *time);
void table_judge_rivals(struct table_file *f);

/* ---- table_zone.c ---- */

void table_choose_zone(struct table_file *f);
/* `series` tells apart the rows that may share a time.  Returns false if the date does not fit the
 * table's order, or after refusing the file. */
bool table_find_instant(struct table_file *f, const struct cell_time *time, uint64_t series,
                        int64_t *ns);
/* Refuses the file if its instants contradict a zone or an order that no option has given. */
void table_judge_instants(struct table_file *f);

#endif
