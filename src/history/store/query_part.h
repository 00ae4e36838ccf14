/* query_part.h - gives one feed its readings of one *period*, which is at most a day.
 *
 * A row that lies within the range and within one step is simply passed on.  The other rows are
 * *split*, and a scan of the blocks sums up their *pieces*.  For example, a series from 10:02 with
 * steps of an hour takes the rows from 11:00 on, and the hour before from the blocks.  If the scan
 * finds too few readings, the row is *bare*.  A bare hour's rows of 5 minutes get the same
 * treatment, and any other bare row counts as a whole in the step in which it begins.
 *
 * A busy topic's scan takes many slices.  It leaves out the messages that were counted after the
 * part began, since the rows lack them too. */
#ifndef STORE_STATISTICS_QUERY_PART_H
#define STORE_STATISTICS_QUERY_PART_H

#include "history/store/kinds.h"
#include "history/store/source.h"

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
    struct source     *source;
    struct grid        grid;

    uint64_t            work; /* of all parts so far */
    size_t              piece_bytes;
    struct claim       *claim; /* NULL between two parts */
    const struct claim *twin;  /* NULL unless the samples are joined with its own (source.h) */
    const struct feed  *feed;
    struct part_column *column;
    uint32_t            column_count;
    struct span         period;
    enum part_mode      mode;
    struct scan         scan;
    uint64_t            lsn;  /* of the last milestone */
    struct ids          seen; /* by the statistics at that time */

    struct figures_part *figures; /* with NEEDS_FIGURES, instead of the columns */
};

/* Returns the index of the series in the query, or SERIES_NO_FIELD if the fold needs none of its
 * readings in these times. */
uint32_t query_part_find_field(const struct feed *f, const struct kept_series *s,
                               struct span times);
/* Returns true if the fold needs readings in these times that rows cannot stand for. */
bool query_part_needs_kinds(const struct feed *f, const struct field_kinds *k, struct span times);
/* A topic with only texts has no rows, and those that wait for a repair count deleted readings. */
bool query_part_has_valid_rows(const struct kept_series *s, struct span hour);
/* Returns false if the sample does not count, or is left to the log, which supplies no imports. */
bool query_part_take_sample(struct query_part *p, const struct kept_topic *t,
                            const struct sample *s);
/* The legs of a renamed twin may each join the same sample, and only one copy stays. */
static inline bool
query_part_needs_all_fields(const struct query_part *p)
{
    return p->twin && p->feed->renames;
}
/* Reads the rows.  The part may be over at once. */
void query_part_begin(struct query_part *p, const struct feed *f, struct claim *claim,
                      struct kept_topic *t, struct span period);
/* Reads one window of samples. */
void query_part_continue(struct query_part *p);
void query_part_fini(struct query_part *p);

#endif
