/* feed.h - brings the readings of one stored topic to a fold, under the names of the query.
 *
 * A topic has one feed, or one for each of its legs if it is renamed (renames.h).  Rows, blocks and
 * the log all reach the fold through feeds, so the rules for names, times and factors exist only
 * here. */
#ifndef HISTORY_SERIES_FEED_H
#define HISTORY_SERIES_FEED_H

#include "history/series/renames.h"
#include "history/series/series_query.h"

struct feed {
    const struct series_query *query;
    struct series_fold        *fold;
    const struct rename_view  *renames; /* NULL unless the topic is renamed */
    struct leg                 leg;
};

/* Moves to the topic's next feed within the times, or returns false.  `leg.to` is empty at first.
 */
static inline bool
feed_next(struct feed *f, struct span times)
{
    bool is_first = f->leg.to.n == 0;
    if (!f->renames) {
        f->leg = (struct leg){f->leg.from, f->leg.from, SPAN_ALL};
        return is_first;
    }
    f->leg.times.from = is_first ? times.from : f->leg.times.from;
    return renames_next_leg(f->renames, &f->leg, times.until);
}

static inline struct span
feed_times(const struct feed *f)
{
    return span_common(series_query_times(f->query), f->leg.times);
}

static inline bool
feed_has_time(const struct feed *f, int64_t ms, uint32_t ns)
{
    const struct series_query *q = f->query;
    return (ms >= q->range.from - (ns + q->from_lead_ns >= MS_NS) || q->need == NEEDS_FIGURES) &&
           ms < q->range.until - (ns + q->until_lead_ns >= MS_NS) && span_has(f->leg.times, ms);
}

/* Returns true if the answer prefers the twin on the day of this time. */
static inline bool
feed_leaves_out(const struct feed *f, int64_t ms)
{
    return f->query->leaves_out && f->query->leaves_out(f->query->twin_ctx, f->leg.to, ms);
}

/* Returns the index in the query of the field with this stored path, or SERIES_NO_FIELD. */
uint32_t feed_find_field(const struct feed *f, struct str path);
bool     feed_counts_messages(const struct feed *f);
/* The field has to be one that feed_find_field() finds. */
struct rename_effect feed_find_effect(const struct feed *f, struct str path);
/* Returns true if a row that begins in the leg has its last reading under another factor.  No
 * factor suits such a row, so only its single readings can count. */
bool feed_mixes_units(const struct feed *f, struct str path, int64_t last_ms);

/* The samples must be sorted, with their hidden readings marked. */
void feed_samples(const struct feed *f, const struct sample *samples, size_t count);
void feed_sum(const struct feed *f, struct str path, const struct series_sum *sum);
void feed_name(const struct feed *f, struct str path, unsigned kinds);

#endif
