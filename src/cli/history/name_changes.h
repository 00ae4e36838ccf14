/* name_changes.h - judges a column that may have names, if its text changes within a series.
 *
 * Such a change may mean that two things share the series.  But a meter also gets replaced, and a
 * speed test picks another server for each row.  So a change alone causes only a warning.  The file
 * is refused if the readings show things that report side by side:
 *
 *     - the names share times, or each has a block of rows in which the time starts over
 *     - the names come back at their own steady pace, or each has only one row, within hours
 *     - at least half of the fields are much smoother within a name than from one name to the next
 *
 * If the name differs from that of an earlier import (labels.h), the file must not overlap the
 * broker's readings.  A place or a quantity is never replaced, so its name must not change. */
#ifndef CLI_DATA_NAME_CHANGES_H
#define CLI_DATA_NAME_CHANGES_H

#include "base/arena.h"
#include "base/map.h"

struct history_input;
struct spool_name;

/* A zeroed struct is ready. */
struct name_changes {
    struct map         trails; /* by series and title */
    struct name_trail *first, *last;
    size_t             name_count;
    struct arena       arena;
};

/* Takes a number of the current row, whose names are in->name_cells. */
void name_changes_note(struct history_input *in, struct spool_name *field, int64_t ms,
                       double number);
/* Call this after the last row.  It sets `has_new_name` in the series that need the next one. */
void name_changes_judge(struct history_input *in);
/* Call this after overlap_check(). */
void name_changes_judge_overlap(struct history_input *in, bool fills_gaps);
void name_changes_fini(struct name_changes *all);

#endif
