/* series_source.h - runs a source (history/store/source.h) as a read of front/range.h. */
#ifndef HISTORY_SERVER_SERIES_SOURCE_H
#define HISTORY_SERVER_SERIES_SOURCE_H

#include "front/range.h"
#include "history/decode/influx_topic.h"
#include "history/store/source.h"

const struct range_source *series_source(bool uses_statistics);

/* The read's visitor has to call source_add() and source_finish(), and may then free the source.  A
 * written point may have any time, whenever its message came. */
static inline struct range
source_range(struct source *s)
{
    const struct series_query *q     = &s->query;
    const struct span          times = influx_topic_has_prefix(q->filter) ? SPAN_ALL : q->range;
    return (struct range){
        .filter         = &q->filter,
        .filter_count   = 1,
        .since          = times.from > -FAR_MS ? (struct wall){times.from} : RANGE_NO_SINCE,
        .until          = times.until < FAR_MS ? (struct wall){times.until} : RANGE_NO_UNTIL,
        .is_backward    = q->probe != PROBE_NONE && q->is_backward,
        .is_newest_only = q->probe == PROBE_NEWEST || q->need == NEEDS_NAMES,
        .brief_bytes    = READING_BODY_BYTES_MAX,
        .source         = series_source(q->rules && q->probe == PROBE_NONE),
        .source_ctx     = s};
}

#endif
