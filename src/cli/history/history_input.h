/* history_input.h - reads old readings from the files that `hearsay import --history` takes.
 *
 * The readers put the readings into a spool, with times in nanoseconds since 1970.  A line that
 * cannot be used is reported and counted, and the readers go on.  docs/reference/STATISTICS.md
 * describes the formats.
 *
 *     history_input.c   the kind of the file, names, and the lines of an export
 *     table.h           tables
 *     history_influx.c  InfluxDB's line protocol */
#ifndef CLI_DATA_HISTORY_INPUT_H
#define CLI_DATA_HISTORY_INPUT_H

#include "cli/args/options.h"
#include "cli/history/aliases.h"
#include "cli/history/labels.h"
#include "cli/history/name_changes.h"
#include "cli/history/spool.h"
#include "cli/lines.h"
#include "cli/print/progress.h"
#include "history/decode/decode.h"

#define HISTORY_FIGURES_ADVICE                                                                     \
    "it has a chart's figures for each step, and not the readings: write those with 'hearsay "     \
    "export --history'"
#define HISTORY_CHART_ADVICE                                                                       \
    "it looks like the table of 'hearsay history --columns', which has a figure for each step: "   \
    "write the readings with 'hearsay export --history'. If it does have readings, give "          \
    "--time-column time"

#define HISTORY_HEAD_LIMIT "the first 200 rows and 64 KiB"

/* These titles count the rows within a timestamp, so their numbers start over like ids. */
#define HISTORY_COUNTER_TITLES "ms,msec,millis,milliseconds,sec,second,seconds,sample,seq,sequence"

/* Stands for all topics that are one level below --topic. */
#define HISTORY_ANY_SUBTOPIC STR("+")

/* The options for tables.  Those that are not given are zero. */
struct table_layout {
    const struct option_value *time_columns, *columns, *name_columns, *units;
    const char                *time_format, *zone, *header;
    char                       decimal;
    bool                       is_given; /* any of them */
    bool is_for_tables; /* any but --name-column none, which line protocol also takes */
};

/* A cell of the current row that may name the thing which the row is about. */
struct name_cell {
    struct str title, text;
    size_t     column;
    bool       is_permanent; /* another name cannot be a successor (name_changes.h) */
};

struct history_input {
    struct table_layout layout;
    struct map          levels; /* hashes of the levels of the broker's topics below --topic */
    struct lines        lines;
    struct spool        spool;
    struct decoder      decoder;
    struct reading_rule rule;
    struct str          topic;                                  /* of --topic; may be empty */
    struct str          database, default_policy, dropped_tags; /* likewise, for line protocol */
    int64_t             now_ms;
    struct map          paths;          /* see history_note_series() */
    bool                is_offline;     /* a dry run that gets no list of series */
    uint64_t            listed_count;   /* of the broker's series */
    uint64_t            lost_row_count; /* the bare hours of a series that the file would replace */
    struct labels       labels;
    struct aliases      aliases;    /* only its renames, which units.h needs */
    struct buf          name_cells; /* of struct name_cell */
    struct name_changes name_changes;
    uint32_t            source;        /* of the current line's readings (spool.h) */
    int64_t             chart_step_ms; /* 0 unless the table looks like `history --columns` */
    struct progress     progress;
    uint64_t            bytes, total_bytes; /* `total_bytes` is 0 for a pipe */

    uint64_t   line, bad_count;        /* the latter counts lines or rows */
    uint64_t   text_count;             /* of values that the file itself marks as texts */
    uint64_t   known_text_count;       /* of those, the ones that --fill-gaps has left out */
    enum err   failure;                /* of reading or of the temporary file; INVALID: refused */
    uint64_t   bad_line;               /* the line of the last complaint */
    uint64_t   reserved_count;         /* entries left out because their topic begins with $ */
    uint64_t   reserved_message_count; /* of those; unlike the others, they never were series */
    uint64_t   future_count, next_day_count; /* lines in the future; those that a zone explains */
    uint64_t   warning_count;
    struct buf notes, warnings;
    struct buf joined, path;
};

/* Notes a series of the broker.  Telegraf calls the field ENERGY.Power "ENERGY_Power", and imported
 * readings with that name continue the broker's series. */
void history_note_series(struct history_input *in, struct str topic, struct str field);
/* Reads the whole input.  Returns false, after saying why, if nothing is to be imported. */
bool history_read(struct history_input *in);
void history_input_fini(struct history_input *in);

/* Returns the ending of a noun after this count. */
static inline const char *
history_plural(uint64_t count)
{
    return count == 1 ? "" : "s";
}

/* ---- for the readers ---- */

/* Returns the next line, or false at the end, after a failure and after a signal.  While
 * `is_unfinished` is true for the text, further lines are joined to it. */
bool history_next_line(struct history_input *in, bool (*is_unfinished)(struct str text),
                       struct str           *text);
void history_complain(struct history_input *in, const char *why);
/* Says why nothing is imported, and ends the reading.  Only the first call counts. */
void history_refuse(struct history_input *in, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Adds a line to the report that --dry-run prints. */
void history_note(struct history_input *in, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Notes a doubt, which the command prints on standard error, also with --quiet. */
void history_warn(struct history_input *in, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void history_refuse_many_labels(struct history_input *in);
/* Returns NULL after refusing the file.  A label of a series that the broker no longer has is
 * replaced by `text`, like a missing one. */
struct label *history_find_label(struct history_input *in, const struct spool_name *field,
                                 struct str title, struct str text);
/* Starts the estimate of the remaining time again. */
void history_begin_step(struct history_input *in);
/* Returns true after --name-column none, by which the user vouches that no series mixes things. */
bool history_has_all_names(const struct history_input *in);
/* Returns true if a series of the broker has this level below --topic. */
bool history_knows_level(const struct history_input *in, struct str name);
/* Returns true if the broker has this series.  `topic` may be HISTORY_ANY_SUBTOPIC, and `name` a
 * path or Telegraf's name for it. */
bool history_knows_field(const struct history_input *in, struct str topic, struct str name);
/* Returns false, after complaining, unless readings can have this topic and time. */
bool history_accepts(struct history_input *in, struct str topic, int64_t ms);
/* Adds to `ms` the further digits of the text that it was read from. */
int64_t history_time_ns(int64_t ms, struct str text);
/* Returns the field that a name stands for.  `name` is a path, or with `is_key` a single key. */
struct str history_find_path(struct history_input *in, struct str topic, struct str name,
                             bool is_key);
void       history_add_reading(struct history_input *in, struct str topic, int64_t time_ns,
                               struct reading r);
/* `unit` may be NULL. */
void history_add_measured(struct history_input *in, const struct spooled *item,
                          const struct unit *unit);
/* `id` is the text with which the file names the message, and may be empty. */
void history_add_message(struct history_input *in, const struct entry *e, struct str id);

/* Both return false, and read nothing, if `head`, the start of the input, has another format. */
bool history_read_table(struct history_input *in, struct str head);
bool history_read_influx(struct history_input *in, struct str head);

#endif
