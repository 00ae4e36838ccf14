/* field_types.h - keeps a field of a measurement to one type within a week, as InfluxDB does.
 *
 * A script that sometimes writes "unavailable" instead of a number relies on InfluxDB to refuse
 * that line: Grafana cannot draw a column with both.  InfluxDB fixes the type in each shard, which
 * by default is a week from Monday UTC, so a writer can still change a type for good.
 *
 * A table in memory has the types that each field has ever had, from the notes in kinds.h, and its
 * types in the weeks that have been written to, which include points that are not counted yet.
 * Only for a field with several types does the first point of a week cause a search of the file. */
#ifndef STORE_STATISTICS_FIELD_TYPES_H
#define STORE_STATISTICS_FIELD_TYPES_H

#include "history/decode/offer.h"
#include "history/store/kinds.h"

enum types_verdict {
    TYPES_KNOWN,    /* each field has its type in the point's week already */
    TYPES_NEW,      /* call field_types_reserve() if the point is admitted */
    TYPES_CONFLICT, /* a field has only another type in that week */
};

/* For a conflict, it appends InfluxDB's error to `why`, unless that is NULL. */
enum types_verdict field_types_judge(struct statistics *st, const struct offered_point *p,
                                     struct buf *why);
void               field_types_reserve(struct statistics *st, const struct offered_point *p);
/* Call the first when a reading has made a note grow, and the second when readings are removed. */
void field_types_note(struct statistics *st, const struct kept_topic *t, const struct reading *r,
                      int64_t ms);
void field_types_forget(struct statistics *st);

#endif
