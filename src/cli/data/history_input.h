/* history_input.h - reads old readings from the files that `hearsay import --history` takes.
 *
 * The readers put the readings into statistics of their own, in a temporary file.  A line that
 * cannot be used is reported and counted, and the readers go on.  docs/reference/STATISTICS.md
 * describes the formats.
 *
 *     history_input.c   the kind of the file, names, and the lines of an export
 *     history_table.c   tables
 *     history_influx.c  InfluxDB's line protocol */
#ifndef CLI_DATA_HISTORY_INPUT_H
#define CLI_DATA_HISTORY_INPUT_H

#include "cli/lines.h"
#include "cli/print/progress.h"
#include "store/statistics/statistics.h"

struct history_input {
    struct lines       lines;
    struct statistics *sums;
    struct str         topic; /* of --topic; may be empty */
    int64_t            now_ms;
    struct map         paths; /* see history_note_series() */
    struct progress    progress;
    uint64_t           bytes, total_bytes; /* `total_bytes` is 0 for a pipe */

    uint64_t   line, used_count, bad_count; /* the latter two count lines or rows */
    enum err   failure;                     /* of reading, or of the temporary file */
    struct buf joined, path;
};

/* Notes a series of the broker.  Telegraf calls the field ENERGY.Power "ENERGY_Power", and imported
 * readings with that name continue the broker's series. */
void history_note_series(struct history_input *in, struct str topic, struct str field);
/* Reads the whole input.  Returns false, after saying why, if it has none of the formats. */
bool history_read(struct history_input *in);
void history_input_fini(struct history_input *in);

/* ---- for the readers ---- */

/* Returns the next line, or false at the end, after a failure and after a signal.  While
 * `is_unfinished` is true for the text, further lines are joined to it. */
bool history_next_line(struct history_input *in, bool (*is_unfinished)(struct str text),
                       struct str           *text);
void history_complain(struct history_input *in, const char *why);
/* Returns false, after complaining, unless readings can have this topic and time. */
bool history_accepts(struct history_input *in, struct str topic, int64_t ms);
/* Counts the text, if it is a value.  `name` is a path, or with `is_key` a single key. */
void history_add_value(struct history_input *in, struct str topic, struct str name, bool is_key,
                       int64_t ms, struct str text);
void history_add_message(struct history_input *in, const struct entry *e);

/* Both return false, and read nothing, if `head`, the start of the input, has another format. */
bool history_read_table(struct history_input *in, struct str head);
bool history_read_influx(struct history_input *in, struct str head);

#endif
