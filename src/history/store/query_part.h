/* query_part.h - adds one topic's readings of one *period*, which is at most a day, to a set.
 *
 * A row that lies within the range and within one step is simply added.  The other rows are split
 * (history/series/split_row.h), and a scan of the blocks follows for them.  For example, a series
 * from 10:02 with steps of an hour takes the rows from 11:00 on, and the hour before from the
 * blocks. If that hour turns out to be bare, its rows of 5 minutes get the same treatment.
 *
 * A busy topic's scan takes many slices.  It leaves out the messages that were counted after the
 * part began, since the rows lack them too. */
#ifndef STORE_STATISTICS_QUERY_PART_H
#define STORE_STATISTICS_QUERY_PART_H

#include "history/series/remainder.h"
#include "history/store/kinds.h"

/* Work is measured in the time that one sample takes. */
enum { ROW_WORK = 5, STATEMENT_WORK = 20, WINDOW_WORK = 1000 };

enum part_mode {
    PART_SUMS,
    PART_SAMPLES, /* on_sample() gets the samples, and all rows are split to find the bare ones */
    PART_CHECKS,  /* a further scan after that, which only counts */
};

/* Zero it, and set the first group of members.  It then serves for one part after another. */
struct query_part {
    struct statistics *st;
    struct remainder  *remainder;
    bool               is_rereading; /* the log may have the readings of bare rows */
    uint64_t           work;         /* of all parts so far */

    const struct claim *claim; /* NULL between two parts */
    struct part_column *column;
    uint32_t            column_count;
    struct span         period;
    enum part_mode      mode;
    struct scan         scan;
    uint64_t            lsn;  /* of the last milestone */
    struct ids          seen; /* by the statistics at that time */

    struct figures_part *figures; /* with NEEDS_FIGURES, instead of the columns */
};

/* Returns the index of the series in the set, or SERIES_NO_FIELD if the set needs none of its
 * readings in these times. */
uint32_t query_part_find_field(const struct series_set *set, const struct kept_series *s,
                               struct span times);
/* Does the same for the readings that rows cannot stand for. */
uint32_t query_part_find_kinds(const struct series_set *set, const struct kept_topic *t,
                               const struct field_kinds *k, struct span times);
/* A topic with only texts has no rows, and those that wait for a repair count deleted readings. */
bool query_part_has_valid_rows(const struct kept_series *s, struct span hour);
/* Returns false if the sample does not count, or is left to the log, which supplies no imports. */
bool query_part_take_sample(struct query_part *p, const struct kept_topic *t,
                            const struct sample *s);
/* Reads the rows.  The part may be over at once. */
void query_part_begin(struct query_part *p, const struct claim *claim, struct kept_topic *t,
                      struct span period);
/* Reads one window of samples. */
void query_part_continue(struct query_part *p);
void query_part_fini(struct query_part *p);

#endif
