/* series_figures.h - the reads behind GET /series?with=average,increase,integral,
 * and behind increase() and average() of InfluxQL.
 *
 * The figures (history/series/course.h) need readings beyond the range, so they have reads of their
 * own, which follow that of the points.  The planner's probes then look for the last reading
 * before the range, for each series that still lacks it. */
#ifndef HISTORY_STORE_SERIES_FIGURES_H
#define HISTORY_STORE_SERIES_FIGURES_H

#include "history/series/chart.h"
#include "history/series/course.h"

struct series_figures {
    struct courses        courses;
    struct series_query   query;
    struct series_fold    fold;
    struct source        *source; /* of the current read */
    struct reading_rules *rules;
    enum log_probe probe; /* PROBE_NONE reads the window: the range, with a meter's margins */
    size_t         lacking_count; /* of the courses without a start */
    bool may_lack_series; /* a newest message lacks a field, which any earlier one may have */
    struct ranked_course *ranked; /* all courses, in the order in which they are folded */
    size_t                fold_at;
    uint32_t              omitted_count; /* of the silent series for which the answer has no room */
    bool                  is_approximate;                  /* one of the folded courses is */
    bool                  has_leaps, has_ignored_readings; /* likewise */
};

/* Borrows what the query borrows.  Takes over the reference to the rules. */
struct series_figures *series_figures_new(const struct series_query *points,
                                          struct reading_rules *rules, struct wall now,
                                          bool wants_increase);
/* Accepts NULL. */
void series_figures_free(struct series_figures *f);

/* Replaces f->source with that of the next read.  Returns false after the last one. */
bool series_figures_plan_read(struct series_figures *f);
/* These two serve the visitor of such a read. */
bool series_figures_wants_topic(const struct series_figures *f, struct str topic);
bool series_figures_visit(struct series_figures *f, const struct entry *e);

/* Folds one course, and gives `points` an empty point for each of its steps without a reading.
 * Topics without a reading in the range get the room that is left, the most recently heard first.
 * Returns true if all are done, or if `points` has met a limit. */
bool series_figures_fold(struct series_figures *f, struct chart *points);

#endif
